// Valid statements of every production, some thousand of one seed; the long tier asks them by the million. What is
// wrong is printed with the few steps that show it. By environment: GENERATOR_SEED (1), GENERATOR_STATEMENTS (3,000) on
// one node, GENERATOR_CLUSTER_STATEMENTS (600) on three, GENERATOR_REPORT=1 for what was refused and why.
import { expect, test } from "vitest"
import { NATIVE_TYPE_NAMES, nativeType } from "../../data/types/type-name.ts"
import type { CqlType } from "../../data/cql-type.ts"
import { failureText, runCampaign } from "./campaign.ts"
import { EVERYTHING } from "./choices.ts"
import { signaturesFor, uncalledFunctions } from "./signatures.ts"

const SEED = Number(process.env["GENERATOR_SEED"] ?? 1)
const STATEMENTS = Number(process.env["GENERATOR_STATEMENTS"] ?? 3000)
const CLUSTER_STATEMENTS = Number(process.env["GENERATOR_CLUSTER_STATEMENTS"] ?? 600)
/** A failure takes its time to be cut down. */
const LEAST_TIMEOUT_MS = 200_000
/** In 100. Division by zero, say, is refused, and is to be tried. */
const LEAST_ACCEPTED = 85
/** A production that was asked so often must have been accepted once. */
const ASKED_ENOUGH = 30
/** Of all statements: the share that a view must answer with rows, or comparing rewrite on and off shows little. */
const LEAST_REWRITTEN = 0.015
/** Shorter runs have too few worlds for that share to be steady. */
const ENOUGH_FOR_REWRITES = 3000

test("every function of the registry is called", () => {
  const natives = NATIVE_TYPE_NAMES.map(nativeType)
  const int = nativeType("int")
  const others: CqlType[] = [
    { kind: "list", element: int, frozen: false },
    { kind: "map", key: int, value: int, frozen: false },
    { kind: "vector", element: nativeType("float"), dimension: 2 },
  ]
  // These two have places of their own: token takes the table's partition key, from_json what the place asks for.
  expect(uncalledFunctions(signaturesFor([...natives, ...others], [])).sort()).toEqual([
    "from_json",
    "fromjson",
    "token",
  ])
})

for (const [nodes, statements] of [
  [1, STATEMENTS],
  [3, CLUSTER_STATEMENTS],
] as const) {
  test(
    `${statements} valid statements, nodes: ${nodes}`,
    async () => {
      const { counts, failures } = await runCampaign({ seed: SEED, statements, nodes })
      if (process.env["GENERATOR_REPORT"] === "1") console.log(String(counts).replaceAll(/^/gm, "reported: "))
      expect(failures.map(failureText).join("\n\n")).toBe("")
      expect(counts.share, String(counts)).toBeGreaterThan(LEAST_ACCEPTED)
      expect(counts.neverAccepted(ASKED_ENOUGH), String(counts)).toEqual([])
      if (statements < ENOUGH_FOR_REWRITES) return
      expect(counts.rewrites.withRows, String(counts)).toBeGreaterThan(LEAST_REWRITTEN * statements)
    },
    LEAST_TIMEOUT_MS + 20 * statements,
  )
}

test.each([
  [14007, "writetime() of a set in the first row of a group"],
  [32742, "an index of a key column, built while the only cell of a row was dropped"],
])("world %i, which once failed: %s", async (seed) => {
  // With extensions, the same seed would draw other statements.
  const profile = { ...EVERYTHING, hasExtensions: false }
  expect((await runCampaign({ seed, statements: 400, nodes: 1, profile })).failures.map(failureText)).toEqual([])
})
