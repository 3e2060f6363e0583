import { expect, test } from "vitest"
import { shrink, stepText } from "./shrink.ts"
import { type Step, literally } from "./world.ts"

function steps(texts: readonly string[]): Step[] {
  return texts.map((text) => ({ kind: "ask", request: literally([text]), literal: literally([text]) }))
}

test("removes irrelevant steps first, then irrelevant tokens", async () => {
  const others = Array.from({ length: 50 }, (_, index) => `INSERT INTO t${index % 3} (k) VALUES (${index})`)
  const given = steps([
    "CREATE TABLE t1 (k int PRIMARY KEY, v int)",
    ...others,
    "INSERT INTO t1 (k, v) VALUES (1, 2)",
    ...others,
    "SELECT k, v, 1 + v FROM t1 WHERE k = 1",
  ])
  let runs = 0
  const replay = (part: readonly Step[]): Promise<string | null> => {
    runs++
    const texts = part.map(stepText)
    const isThere =
      /^CREATE TABLE t1\b/.test(texts[0] ?? "") && texts.some((text) => /^INSERT INTO t1\b.*\bv\b/.test(text))
    return Promise.resolve(isThere && /^SELECT.*\+.*FROM t1/.test(texts.at(-1) ?? "") ? "wrong" : null)
  }
  expect((await shrink(given, replay, "wrong")).map(stepText)).toEqual([
    "CREATE TABLE t1;",
    "INSERT INTO t1 v;",
    "SELECT+FROM t1;",
  ])
  expect(runs).toBeLessThan(500)
})

test("does not mistake a different failure for the one being shrunk", async () => {
  const given = steps(["a", "b"])
  const replay = (part: readonly Step[]): Promise<string | null> =>
    Promise.resolve(part.length === 2 ? "wrong" : "otherwise wrong")
  expect((await shrink(given, replay, "wrong")).length).toBe(2)
})
