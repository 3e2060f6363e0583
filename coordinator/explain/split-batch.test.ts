import { expect, test } from "vitest"
import { SyntaxError } from "../../cql/errors.ts"
import type { ClientState } from "../../cql/request.ts"
import { noteInvalidQuery } from "./split-batch.ts"

test.each([
  ["EXPLAIN BEGIN BATCH a;", true],
  ["EXPLAIN ANALYZE BEGIN BATCH a;", true],
  ["explain plan for\nbegin unlogged batch a;", true],
  ["EXPLAIN ANALYZE BEGIN BATCH a; APPLY BATCH;", false],
  ["EXPLAIN SELECT 'begin;", false],
])("%j starts a split batch: %s", (text, isSplit) => {
  const client = { isInSplitExplain: false } as ClientState
  noteInvalidQuery(text, new SyntaxError("invalid"), client)
  expect(client.isInSplitExplain).toBe(isSplit)
})
