import { expect, test } from "vitest"
import { type KeyedRow, rowEdits } from "./row-edits.ts"

/** A letter is a key, and its case is the row's value. */
function rowsOf(text: string): KeyedRow[] {
  return Array.from(text, (letter) => ({ key: letter.toLowerCase(), bytes: Buffer.from(letter) }))
}

function* listsOf(keys: string): Generator<string> {
  yield ""
  for (const key of keys)
    for (const rest of listsOf(keys.replace(key, ""))) yield* [key + rest, key.toUpperCase() + rest]
}

test("the edits produce every list of up to five rows", () => {
  for (const after of listsOf("abcde")) {
    const copy = ["a", "b", "c", "d"]
    for (const { row, from, to } of rowEdits(rowsOf("abcd"), rowsOf(after))!) {
      if (from !== null) copy.splice(from, 1)
      if (to !== null) copy.splice(to, 0, row.toString())
    }
    expect(copy.join("")).toBe(after)
  }
})

test.each(["bcda", "dabc", "bcAd", "eabcd", "bcd"])("abcd becomes %s in one edit", (after) => {
  expect(rowEdits(rowsOf("abcd"), rowsOf(after))).toHaveLength(1)
})

test("a long list that changes completely is replaced", () => {
  const rows = Array.from({ length: 5000 }, (_, key) => ({ key: String(key), bytes: Buffer.alloc(0) }))
  expect(rowEdits(rows, rows.toReversed())).toBeNull()
})
