// Runs a few thousand valid statements, generated from one seed and covering every grammar production. The long tier
// runs millions. A failure is printed with the few steps that reproduce it.
//
// Environment variables: GENERATOR_SEED (1), GENERATOR_STATEMENTS (3,000, on one node), GENERATOR_CLUSTER_STATEMENTS
// (600, on three nodes), and GENERATOR_REPORT=1 to print which statements were rejected and why.
import { expect, test } from "vitest"
import { NATIVE_TYPE_NAMES, nativeType } from "../../data/types/type-name.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { failureText, replay, runCampaign } from "./campaign.ts"
import { EVERYTHING } from "./choices.ts"
import { signaturesFor, uncalledFunctions } from "./signatures.ts"
import { type Request, literally } from "./world.ts"
import { sampled } from "../tiers/sample.ts"

const SEED = Number(process.env["GENERATOR_SEED"] ?? 1)
const STATEMENTS = Number(process.env["GENERATOR_STATEMENTS"] ?? sampled(1500, 3000))
const CLUSTER_STATEMENTS = Number(process.env["GENERATOR_CLUSTER_STATEMENTS"] ?? sampled(300, 600))
/** Shrinking a failure takes time. */
const MIN_TIMEOUT_MS = 600_000
/**
 * The minimum percentage of accepted statements. Some, such as a division by zero, are generated on purpose although
 * they are rejected.
 */
const MIN_ACCEPTED_PERCENT = 85
/** A production that was tried this many times must have been accepted at least once. */
const ASKED_ENOUGH = 30
/**
 * The minimum fraction of all statements that query rewrite must serve from a view with a non-empty result. Below it,
 * comparing rewrite on and off proves little.
 */
const MIN_REWRITTEN_FRACTION = 0.015
/** Runs with fewer statements generate too few schemas for MIN_REWRITTEN_FRACTION to be met reliably. */
const ENOUGH_FOR_REWRITES = 3000

test("every function of the registry is called", () => {
  const natives = NATIVE_TYPE_NAMES.map(nativeType)
  const int = nativeType("int")
  const others: CqlType[] = [
    { kind: "list", element: int, frozen: false },
    { kind: "map", key: int, value: int, frozen: false },
    { kind: "vector", element: nativeType("float"), dimension: 2 },
  ]
  // These two functions are generated separately: token takes the table's partition key, and from_json returns the type
  // that its context expects.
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
  test(`${statements} valid statements, nodes: ${nodes}`, { timeout: MIN_TIMEOUT_MS + 20 * statements }, async () => {
    const { counts, failures } = await runCampaign({ seed: SEED, statements, nodes })
    if (process.env["GENERATOR_REPORT"] === "1") console.log(String(counts).replaceAll(/^/gm, "reported: "))
    expect(failures.map(failureText).join("\n\n")).toBe("")
    expect(counts.acceptedPercent, String(counts)).toBeGreaterThan(MIN_ACCEPTED_PERCENT)
    expect(counts.neverAccepted(ASKED_ENOUGH), String(counts)).toEqual([])
    if (statements < ENOUGH_FOR_REWRITES) return
    expect(counts.rewrites.withRows, String(counts)).toBeGreaterThan(MIN_REWRITTEN_FRACTION * statements)
  })
}

test.each([
  [14007, "writetime() of a set in the first row of a group"],
  [32742, "an index of a key column, built while the only cell of a row was dropped"],
])("regression, seed %i: %s", async (seed) => {
  // With extensions, the same seed would draw other statements.
  const profile = { ...EVERYTHING, hasExtensions: false }
  expect((await runCampaign({ seed, statements: 400, nodes: 1, profile })).failures.map(failureText)).toEqual([])
})

test("a query that only a view can serve may be rejected by SQL's rules, as its PREVIEW is", async () => {
  const rules = { isOrdered: false, isRepeatable: true, partitionColumns: 0, altersViews: false }
  const requests: Request[] = [
    literally(["CREATE TABLE t (k int PRIMARY KEY, v decimal)"]),
    literally(["CREATE MATERIALIZED VIEW x AS SELECT k, v FROM t PRIMARY KEY (v, k) WITH query_rewrite = true"]),
    {
      ...literally(["SELECT k, log10((float) -1) FROM t WHERE v IN ()"]),
      rewrite: { table: "t", views: ["x"], ...rules },
    },
  ]
  const steps = requests.map((request) => ({ kind: "ask" as const, request, literal: null }))
  expect(await replay(steps, 1, { seed: 1, statements: steps.length, nodes: 1 })).toBeNull()
})
