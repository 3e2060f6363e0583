// Translates the views that release 0.8.0 stored for the generated definitions, as a restore does, and compares their
// columns and rows with those of that release. A sample is tested, or all views with ALL_VIEWS=1, which takes an hour.
import { expect, test } from "vitest"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { withAllRecompiled } from "../../cql/lifecycle/recompile-view.ts"
import { SchemaSandbox } from "../../cql/schema/testing-schema.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { everyNth } from "../tiers/sample.ts"
import { type Readings, readCqlViews, readingsOf, schemaOf, startSession } from "./cql-views.ts"

const { base, views } = readCqlViews()
const FULL_RUN = views.filter((_, at) => at % 15 === 0)
const CHOSEN = process.env["ALL_VIEWS"] === "1" ? views : everyNth(FULL_RUN, 6)

/** SQL's plan of these nested rankings and joins has other key columns. They keep their stored plan, and raise an alert. */
const REFUSED = new Set([
  307, 642, 694, 844, 941, 963, 1070, 1092, 1208, 1253, 1416, 1562, 1760, 1909, 2222, 2353, 2682, 2758, 2822, 2995,
  3129, 3167, 3239, 3293, 3504, 3591, 3689, 3806, 3858, 4066, 4125, 4245, 4341, 4397, 4468, 4761, 4779, 4811, 4827,
  4849, 4892,
])
/** A collection now passes through a stage, which freezes it. */
const FROZEN = new Set([603, 1739, 2551])
/** An average of decimals had too few digits, or a group whose key is null was missing. */
const CORRECTED = new Set([643, 1015, 2244, 3846, 4835, 2592, 2824])

function translated(stored: SchemaDescriptor): SchemaDescriptor {
  const { functions, nowMicros } = new SchemaSandbox()
  let uuids = 0
  return withAllRecompiled(stored, 0, {
    schema: resolveSchema(stored, []),
    nowMicros,
    newUuid: () => `00000000-0000-4000-8000-${String(++uuids).padStart(12, "0")}`,
    functions: { ...functions, hasViewExtensions: true, hasColumnMasks: true, featureLevel: RELEASE },
  })
}

const rowsIn = ({ built, changed }: Readings) => [built.rows, changed.rows]
const thawed = (columns: string) => columns.replaceAll(/frozen<([^<>]*<[^<>]*>)>/g, "$1")

test.for(CHOSEN)("the translation of definition $index has the recorded columns and rows", async (view) => {
  const schema = translated(schemaOf(base, view))
  const refusals = schema.keyspaces[0]!.tables.flatMap((table) => table.recompilation?.refusal ?? [])
  expect(refusals, view.text).toHaveLength(REFUSED.has(view.index) ? 1 : 0)
  const session = await startSession(base)
  await session.cluster.wait(session.cluster.startSchema(schema))
  const readings = await readingsOf(session, view.text)
  const comparable = FROZEN.has(view.index) ? thawed : String
  expect(comparable(readings.built.columns), view.text).toBe(comparable(view.built.columns))
  if (CORRECTED.has(view.index)) expect(rowsIn(readings), view.text).not.toEqual(rowsIn(view))
  else expect(rowsIn(readings), view.text).toEqual(rowsIn(view))
})
