import { expect, test } from "vitest"
import { Journal } from "./journal.ts"

const texts = (lines: readonly { text: string }[]): string => lines.map(({ text }) => text).join("")

test("returns the retained lines after a given line number", () => {
  const journal = new Journal(3)
  expect(journal.after(0)).toEqual([])
  for (const text of "abcde") journal.add(null, text)
  expect([texts(journal.after(0)), texts(journal.after(3)), texts(journal.after(5)), texts(journal.after(9))]).toEqual([
    "abcde",
    "de",
    "",
    "",
  ])
  journal.add("node1", "f")
  expect(texts(journal.after(0))).toBe("def")
  expect(journal.after(5)).toMatchObject([{ number: 6, node: "node1", text: "f" }])
})

test("a waiting reader gets the next line, or nothing after the timeout", async () => {
  const journal = new Journal(3)
  const next = journal.next(0, 60_000)
  journal.add(null, "a")
  expect(texts(await next)).toBe("a")
  expect(texts(await journal.next(0, 60_000))).toBe("a")
  expect(await journal.next(1, 5)).toEqual([])
})
