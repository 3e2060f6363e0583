// Installs descriptors that release 0.8.0 stored for views with the semantics 'cql', and compares their rows with those
// of that release. A sample is tested, or all views with ALL_VIEWS=1, which takes minutes.
import { expect, test } from "vitest"
import { holdRecompilation } from "../simulated/previous-release.ts"
import { everyNth } from "../tiers/sample.ts"
import { installed, readCqlViews, readingsOf } from "./cql-views.ts"

const { base, views } = readCqlViews()
const FULL_RUN = views.filter((_, at) => at % 15 === 0)
const CHOSEN = process.env["ALL_VIEWS"] === "1" ? views : everyNth(FULL_RUN, 6)

test.for(CHOSEN)("the stored view of definition $index returns the recorded rows", async (view) => {
  holdRecompilation()
  const { text, built, changed } = view
  expect(await readingsOf(await installed(base, view), text), text).toEqual({ built, changed })
})
