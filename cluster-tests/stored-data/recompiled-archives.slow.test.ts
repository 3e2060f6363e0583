// Opens each archive that has extended views, and follows its views to the current compiler.
import { expect, test } from "vitest"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { typesOf } from "../../cql/lifecycle/changed-types.ts"
import { outdatedViews, planStateOf } from "../../cql/views/stored/outdated-views.ts"
import { holdRecompilation } from "../simulated/previous-release.ts"
import { contentsOf } from "./archive-contents.ts"
import { install, startTogether } from "./open-archive.ts"
import { nodesOf, storedDataOf } from "./stored-data.ts"

const rebuilt = (...names: string[]) => Object.fromEntries(names.map((name) => [name, "rebuilt"]))

/** For each archive, the views that do not take their new descriptor in place, and what becomes of them. */
const OUTCOMES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "2aff1fc-views": {
    ...rebuilt("tagged", "sent", "sent_ids", "later", "per_price", "per_lot", "matched"),
    sent_per_shop: "awaitsRefresh",
  },
  "2aff1fc-shapes": {},
  "level4-views": {},
  "94ba2146-shapes": {},
  "2a2e6b22-shapes": rebuilt(
    "null_groups",
    "null_ranking",
    "sql_join_groups",
    "full_join",
    "cross_join",
    "unsold",
    "either",
    "on_window",
  ),
  "e67343f4-shapes": rebuilt("bare_key"),
  "d7e03db3-shapes": {},
  "d7e03db3-maintained": {},
  "ad4e9042-shapes": {},
  "ad4e9042-filled": {},
  "e9f755d5-shapes": {},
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

  const outcomes = stored.flatMap((old) => {
    const view = cluster.table("ks", old.name).descriptor
    expect(typesOf(view), old.name).toEqual(typesOf(old))
    expect(view.options, old.name).toEqual(old.options)
    const state = view.recompilation?.refusal ?? planStateOf(keyspace(), view, RELEASE)
    return state !== "current" ? [[old.name, state]] : view.id === old.id ? [] : [[old.name, "rebuilt"]]
  })
  expect(Object.fromEntries(outcomes)).toEqual(OUTCOMES[archive])
})
