import { expect, test } from "vitest"
import type { Prepared } from "../../cql/plan.ts"
import { Buffer } from "../../runtime/pure.ts"
import { PreparedCache, sizeOf } from "./prepared-cache.ts"

const NO_LIMIT = Infinity

function statement(text: string, tokenCount = 1): Prepared {
  return {
    text,
    tokenCount,
    plan: { kind: "read" },
    resultMetadata: { columns: [], id: Buffer.from(text) },
  } as unknown as Prepared
}

test("holds at most its capacity, and evicts unused statements", () => {
  const cache = new PreparedCache(3, NO_LIMIT)
  for (const name of ["a", "b", "c"]) cache.set(name, statement(name))
  expect(cache.get("a")?.prepared.text).toBe("a")
  cache.set("d", statement("d"))
  expect([..."abcd"].filter((name) => cache.get(name) !== null)).toEqual(["a", "c", "d"])
  expect(cache.size).toBe(3)
})

test("stays bounded when every statement is in use", () => {
  const cache = new PreparedCache(3, NO_LIMIT)
  for (let index = 0; index < 100; index++) {
    cache.set(String(index), statement(String(index)))
    for (let used = 0; used <= index; used++) cache.get(String(used))
    expect(cache.size).toBeLessThanOrEqual(3)
  }
})

test("a recompiled statement replaces the old one", () => {
  const cache = new PreparedCache(3, NO_LIMIT)
  const entry = cache.set("a", statement("old"))
  expect(cache.set("a", statement("new"))).toBe(entry)
  expect([entry.prepared.text, entry.resultMetadataId, cache.size]).toEqual(["new", "new", 1])
})

test("stays within its byte limit across evictions, replacements and deletions", () => {
  const size = sizeOf(statement("0", 1000))
  const cache = new PreparedCache(1000, size * 4)
  for (let round = 0; round < 3; round++) {
    for (let index = 0; index < 10; index++) cache.set(String(index), statement(String(index), 1000))
    expect(cache.size).toBe(4)
    // A recompiled statement may have grown. The next insertion evicts enough to make up for it.
    cache.set("9", statement("9", 3000))
    cache.set("x", statement("x", 1000))
    expect(cache.size).toBeLessThan(4)
    for (const name of ["9", "x", "x"]) cache.delete(name)
  }
  cache.set("large", statement("l", 10_000))
  expect(cache.size).toBe(1)
})
