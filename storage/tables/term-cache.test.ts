import { expect, test } from "vitest"
import { TermCache } from "./term-cache.ts"

const TERM = { owner: 0, hash: 0, prefix: Buffer.from("a"), nowSeconds: 5 }
const ENTRIES = [{ token: { high: -1, low: 2 ** 32 - 1 }, key: Buffer.from("key"), clustering: Buffer.from("row") }]

test("a collision does not return the entries of another term or index", () => {
  const cache = new TermCache(1000)
  cache.set(TERM, ENTRIES)
  expect(cache.get(TERM)).toEqual(ENTRIES)
  expect(cache.get({ ...TERM, prefix: Buffer.from("b") })).toBeNull()
  expect(cache.get({ ...TERM, owner: 1, hash: 0x9e3779b1 })).toBeNull()
})

test("a full cache starts over", () => {
  const cache = new TermCache(1000)
  for (let hash = 0; hash <= 20; hash++) cache.set({ ...TERM, hash }, ENTRIES)
  expect(cache.get(TERM)).toBeNull()
  expect(cache.get({ ...TERM, hash: 20 })).toEqual(ENTRIES)
})
