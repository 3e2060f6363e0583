// Installs descriptors that release 0.8.0 stored for views with the semantics 'cql', and compares their rows with those
// of that release. A sample is tested, or all views with ALL_VIEWS=1, which takes minutes.
import { expect, test } from "vitest"
import { compileStatement } from "../../cql/compile.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import { holdRecompilation } from "../simulated/previous-release.ts"
import { everyNth } from "../tiers/sample.ts"
import { installed, readCqlViews, readingsOf, schemaOf } from "./cql-views.ts"

const { base, views } = readCqlViews()
const FULL_RUN = views.filter((_, at) => at % 15 === 0)
const CHOSEN = process.env["ALL_VIEWS"] === "1" ? views : everyNth(FULL_RUN, 6)

test.for(CHOSEN)("the stored view of definition $index returns the recorded rows", async (view) => {
  holdRecompilation()
  const { text, built, changed } = view
  expect(await readingsOf(await installed(base, view), text), text).toEqual({ built, changed })
})

test("SUBSCRIBE accepts * on the stored views, whose keys may have columns that no query can name", () => {
  const functions = { nowMicros: () => 0, randomBytes: () => null, hasViewExtensions: true }
  for (const view of FULL_RUN) {
    const schema = resolveSchema(schemaOf(base, view), [])
    expect(() => compileStatement("SUBSCRIBE TO (SELECT * FROM mv)", schema, "ks", functions), view.text).not.toThrow()
  }
})
