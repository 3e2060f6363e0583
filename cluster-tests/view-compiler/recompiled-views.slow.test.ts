// Compiles the views that release 0.8.0 stored for the generated definitions again, as the leader does after an upgrade.
import { expect, test } from "vitest"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { withExamined } from "../../cql/lifecycle/recompile-view.ts"
import { SchemaSandbox } from "../../cql/schema/testing-schema.ts"
import { outdatedViews, planStateOf } from "../../cql/views/stored/outdated-views.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { everyNth } from "../tiers/sample.ts"
import { readCqlViews, schemaOf } from "./cql-views.ts"

const { base, views } = readCqlViews()
/** The printed text adds IS NOT NULL for a constant of a union's branch, or numbers the computed keys in another order. */
const NEEDLESS_REBUILDS = new Set([
  163, 258, 280, 998, 1510, 1749, 1848, 2161, 2273, 2577, 2763, 2834, 4244, 4342, 5805, 7215,
])
/** The text that release 0.8.0 stored for this `*` names hidden key columns. */
const REFUSED: Readonly<Record<number, string[]>> = {
  3167: ["mv: column scope$key of mv would change from absent to tuple<boolean, text>"],
}

/** Examines each outdated view, and returns what those that remain outdated wait for. */
function remainingIn(stored: SchemaDescriptor): string[] {
  const { functions, nowMicros } = new SchemaSandbox()
  let [schema, uuids] = [stored, 0]
  for (const { id } of outdatedViews(stored.keyspaces[0]!, RELEASE))
    schema = withExamined(
      schema,
      schema.keyspaces[0]!.tables.find((each) => each.id === id)!,
      {
        schema: resolveSchema(schema, []),
        nowMicros,
        newUuid: () => `00000000-0000-4000-8000-${String(++uuids).padStart(12, "0")}`,
        functions: { ...functions, hasViewExtensions: true, hasColumnMasks: true, featureLevel: RELEASE },
      },
    )
  const [keyspace] = schema.keyspaces
  return outdatedViews(keyspace!, RELEASE).map(
    (view) => `${view.name}: ${view.recompilation?.refusal ?? planStateOf(keyspace!, view, RELEASE)}`,
  )
}

test("every stored view compiles again, and nearly all take their new descriptor in place", () => {
  for (const view of everyNth(views, 10)) {
    const expected = NEEDLESS_REBUILDS.has(view.index) ? ["mv: queued"] : (REFUSED[view.index] ?? [])
    expect.soft(remainingIn(schemaOf(base, view)), `${view.index} ${view.text}`).toEqual(expected)
  }
})
