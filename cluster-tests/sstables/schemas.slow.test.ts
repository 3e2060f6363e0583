// Imports the snapshot of each awkward schema without system_schema. The rows must be those that Cassandra returned, and
// the columns those that its system_schema has.
import { describe, expect, test } from "vitest"
import type { Plan } from "../../cli/sstables/plan.ts"
import { offlineAnswers, planOf, schemaOf } from "./offline.ts"
import { type Files, recording, treeOf, without } from "./recordings.ts"

const QUERY = "SELECT * FROM t"

const only = (files: Files, folders: string): Files => without(files, new RegExp(`^(?!node1/(${folders})/)`))

function columnsOf(plan: Plan, keyspace: string): unknown {
  const { columns } = schemaOf(plan, keyspace).table(keyspace, "t")!
  return columns.map(({ name, kind, type, reversed }) => ({ name, kind, type, reversed }))
}

describe.each(["3.11.3", "3.11.19", "4.1.10", "5.0.6"])("Cassandra %s", (version) => {
  const { files, answers, nowSeconds } = recording(`schemas-${version}`)

  const planFor = (keyspace: string, more = ""): Plan =>
    planOf(treeOf(only(files, keyspace + more)), { keyspace: [keyspace] })
  const rowsOf = (plan: Plan, keyspace: string) => offlineAnswers(plan, [QUERY], nowSeconds, keyspace)[QUERY]

  test.each(Object.keys(answers).filter((keyspace) => keyspace !== "type_never_written"))("%s", (keyspace) => {
    const [whole, alone] = [planFor(keyspace, "|system_schema"), planFor(keyspace)]
    expect(rowsOf(whole, keyspace)).toEqual(answers[keyspace])
    expect(rowsOf(alone, keyspace)).toEqual(answers[keyspace])
    expect(columnsOf(alone, keyspace)).toEqual(columnsOf(whole, keyspace))
  })

  test("a type that neither the script nor any header has is named", () => {
    const keyspace = "type_never_written"
    expect(planFor(keyspace).notes.join()).toMatch(/types that no file defines .*: type_never_written.u/)
    expect(rowsOf(planFor(keyspace, "|system_schema"), keyspace)).toEqual(answers[keyspace])
  })

  test("one node's snapshot is complete, unless an index has overwritten a table's manifest", () => {
    const gapsOf = (keyspace: string) => planFor(keyspace, "|system|system_schema").coverage.gaps
    expect(gapsOf("type_plain")).toEqual([])
    expect(gapsOf("index_plain")).toHaveLength(version === "3.11.3" ? 2 : 0)
  })

  if (version !== "3.11.3")
    test("an index's file does not make up for the table's file of the same name", () => {
      const damaged = without(only(files, "index_of_two_files"), /moved\/\w+-1-/)
      expect(() => planOf(treeOf(damaged))).toThrow("the file is missing, although manifest.json lists it")
    })
})

test("a dropped column of a user type that Cassandra 3.0 did not mark as frozen is skipped", () => {
  const { files, answers, nowSeconds } = recording("schemas-3.11.19")
  const keyspace = "dropped_frozen_type"
  const snapshot = only(files, keyspace)
  const [path, content] = [...snapshot].find(([each]) => each.endsWith("Statistics.db"))!
  const marked = content.toString("latin1")
  const unmarked = marked.replace(/org[\w.]+FrozenType\((org[\w.]+UserType\(.*?\))\)/, (all, type) =>
    type.padEnd(all.length),
  )
  expect(unmarked).not.toBe(marked)
  const plan = planOf(treeOf(snapshot.set(path, Buffer.from(unmarked, "latin1"))))
  expect(offlineAnswers(plan, [QUERY], nowSeconds, keyspace)[QUERY]).toEqual(answers[keyspace])
})
