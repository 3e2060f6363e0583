import * as fc from "fast-check"
import { expect, test } from "vitest"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import { Centre } from "./centre-majorities.ts"

const ROLES = ["stays", "joins", "leaves", "gets its first tokens", "has no tokens"] as const
type Moment = "before" | "during" | "after"

function centreAt(moment: Moment, roles: readonly (typeof ROLES)[number][]): Centre {
  const members = roles.flatMap((role, node): Partial<NodeDescriptor>[] => {
    const owner = { node, state: "normal", tokens: ["1"] } as const
    const during = moment === "during"
    if (role === "stays") return [owner]
    if (role === "joins") return moment === "before" ? [] : [{ ...owner, state: during ? "joining" : "normal" }]
    if (role === "leaves") return moment === "after" ? [] : [{ ...owner, state: during ? "leaving" : "normal" }]
    if (role === "has no tokens" || moment === "before") return [{ ...owner, tokens: [] }]
    return [during ? { ...owner, tokens: [], nextTokens: ["1"] } : owner]
  })
  return new Centre(members as NodeDescriptor[])
}

test("a majority during a move shares a node with every majority before, during and after it", () => {
  const nodes = fc.array(fc.record({ role: fc.constantFrom(...ROLES), isChosen: fc.boolean() }), { maxLength: 7 })
  fc.assert(
    fc.property(nodes, fc.constantFrom<Moment>("before", "during", "after"), (all, moment) => {
      const roles = all.map(({ role }) => role)
      const [moving, other] = [centreAt("during", roles), centreAt(moment, roles)]
      fc.pre(other.nodes.length > 0)
      const areApart =
        moving.hasMajority((node) => all[node]!.isChosen) && other.hasMajority((node) => !all[node]!.isChosen)
      expect(areApart).toBe(false)
    }),
    { numRuns: 2000 },
  )
})
