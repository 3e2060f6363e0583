// Asserts the invariants of moves.ts for each entry of the metadata log.
//
// They compare the states before and after one entry, and assume nothing about the earlier state. A log must replay
// whichever release wrote it, so a stored state may be one that no new entry leads to.
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import { assert } from "../../runtime/pure.ts"
import type { Move, Ownership } from "./move.ts"

type Step = Move["step"] | "none"

const SUCCESSORS: Readonly<Record<Step, readonly Step[]>> = {
  none: ["copy"],
  copy: ["switch", "clean"],
  switch: ["revert", "clean"],
  revert: ["clean"],
  clean: ["none", "copy"],
}

export function assertTransition(before: Ownership, { move, nodes }: Ownership): void {
  const [from, to] = [before.move?.step ?? "none", move?.step ?? "none"] as const
  if (nodes !== before.nodes && !(from === "switch" && to === "clean"))
    assert(haveSameOwners(before.nodes, nodes), "the old owners keep their tokens until the switch step ends")
  if (from === to) return
  assert(SUCCESSORS[from].includes(to), "a move takes its steps in order, and ends with a cleanup")
  assert(move === null || move.done.length === 0, "no node has finished a step that has just begun")
  if (to === "clean")
    assert(
      nodes.every(({ state, nextTokens }) => state === "normal" && nextTokens === undefined),
      "no range is moving when the cleanup begins",
    )
  if (from === "clean" && to === "copy")
    assert(move?.kind === "join" || move?.kind === "replace", "only a new node gains ranges before a cleanup has ended")
}

function haveSameOwners(a: readonly NodeDescriptor[], b: readonly NodeDescriptor[]): boolean {
  const tokensOf = (nodes: readonly NodeDescriptor[]): Map<number, NodeDescriptor["tokens"]> =>
    new Map(nodes.filter(({ state }) => state !== "joining").map(({ node, tokens }) => [node, tokens]))
  const [ofA, ofB] = [tokensOf(a), tokensOf(b)]
  return ofA.size === ofB.size && [...ofA].every(([node, tokens]) => ofB.get(node) === tokens)
}
