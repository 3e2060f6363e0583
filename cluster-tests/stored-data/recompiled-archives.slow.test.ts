// Opens each archive that has extended views, and follows its views to the current compiler.
import { expect, test } from "vitest"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { typesOf } from "../../cql/lifecycle/changed-types.ts"
import { outdatedViews, planStateOf } from "../../cql/views/stored/outdated-views.ts"
import { holdRecompilation } from "../simulated/previous-release.ts"
import { contentsOf } from "./archive-contents.ts"
import { install, startTogether } from "./open-archive.ts"
import { nodesOf, storedDataOf } from "./stored-data.ts"

/** For each archive, how many outdated views take their new descriptor in place, are rebuilt, or wait for a refresh. */
const OUTCOMES: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "2aff1fc-views": { rebuilt: 8, awaitsRefresh: 1 },
  "2aff1fc-shapes": { rebuilt: 11 },
  "level4-views": { inPlace: 1, rebuilt: 9 },
  "94ba2146-shapes": { inPlace: 5, rebuilt: 39 },
  "2a2e6b22-shapes": { inPlace: 8, rebuilt: 53 },
  "e67343f4-shapes": { inPlace: 12, rebuilt: 55 },
  "d7e03db3-shapes": { inPlace: 13, rebuilt: 58 },
  "d7e03db3-maintained": { rebuilt: 2 },
  "ad4e9042-shapes": { inPlace: 13, rebuilt: 60 },
  "ad4e9042-filled": { rebuilt: 2 },
  "e9f755d5-shapes": { inPlace: 14, rebuilt: 61 },
}

test.for(Object.keys(OUTCOMES))("the views of %s keep their names and types", async (archive) => {
  const begin = holdRecompilation()
  const cluster = install(archive, 60_000, (node) => ({
    hasViewExtensions: true,
    ...contentsOf(archive).configure?.(node),
  }))
  await startTogether(cluster, nodesOf(storedDataOf(archive).files))
  const keyspace = () => cluster.state.schema.keyspaces.find(({ name }) => name === "ks")!
  const stored = outdatedViews(keyspace(), RELEASE)
  expect(stored).not.toEqual([])
  begin()
  await cluster.sleep(60_000)

  const outcomes = stored.map((old) => {
    const view = cluster.table("ks", old.name).descriptor
    expect(typesOf(view), old.name).toEqual(typesOf(old))
    expect(view.options, old.name).toEqual(old.options)
    const state = view.recompilation?.refusal ?? planStateOf(keyspace(), view, RELEASE)
    return state !== "current" ? state : view.id === old.id ? "inPlace" : "rebuilt"
  })
  const counts = [...Map.groupBy(outcomes, (outcome) => outcome)].map(([outcome, all]) => [outcome, all.length])
  expect(Object.fromEntries(counts)).toEqual(OUTCOMES[archive])
})
