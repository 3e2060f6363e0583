import { expect, test } from "vitest"
import { complete } from "./completion.ts"

const refuse = (): Promise<never> => Promise.reject(new Error("keywords need no schema"))
const NO_SCHEMA = { keyspace: null, query: refuse, connection: refuse }

test.each([
  ["prev", ["PREVIEW "]],
  ["PREVIEW ", ["CREATE", "SELECT", "WITH"]],
  ["expl", ["EXPLAIN "]],
  ["HELP expl", ["EXPLAIN "]],
  ["EXPLAIN ", ["BEGIN", "CREATE", "DELETE", "INSERT", "SELECT", "UPDATE"]],
  ["EXPLAIN CREATE ", ["MATERIALIZED "]],
  ["EXPLAIN BEGIN u", ["UNLOGGED "]],
  ["EXPLAIN SELECT * ", ["FROM "]],
  ["subs", ["SUBSCRIBE "]],
  ["SUBSCRIBE ", ["TO "]],
  ["SUBSCRIBE TO ", ["(SELECT "]],
  ["SUBSCRIBE TO (s", ["SELECT "]],
  ["SUBSCRIBE TO (SELECT * ", ["FROM "]],
])("completes %j", async (before, expected) => {
  expect((await complete(NO_SCHEMA, before, ""))[0]).toEqual(expected)
})
