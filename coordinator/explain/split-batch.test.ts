import { expect, test } from "vitest"
import { SyntaxError } from "../../cql/errors.ts"
import type { ClientState } from "../../cql/request.ts"
import { noteInvalidQuery } from "./split-batch.ts"

test.each([
  ["EXPLAIN BEGIN BATCH a;", "batch"],
  ["EXPLAIN ANALYZE BEGIN BATCH a;", "batch"],
  ["explain plan for\nbegin unlogged batch a;", "batch"],
  ["EXPLAIN ANALYZE BEGIN BATCH a; APPLY BATCH;", undefined],
  ["EXPLAIN BEGIN TRANSACTION a;", "transaction"],
  ["EXPLAIN SELECT 'begin;", undefined],
])("%j starts a split statement: %s", (text, kind) => {
  const client = {} as ClientState
  noteInvalidQuery(text, new SyntaxError("invalid"), client)
  expect(client.splitExplain).toBe(kind)
})
