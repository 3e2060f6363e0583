import { expect, test } from "vitest"
import { MarkQueue } from "./mark-queue.ts"

const isOwn = (id: string): boolean => id.startsWith("own")

test("a replica's own groups come first, and the others stay queued until they are taken or updated", () => {
  const queue = new MarkQueue()
  queue.add(new Set(["other1", "own1", "other2"]), 1)
  queue.add(new Set(["other2", "own2"]), 2)
  expect([1, 2, 3].map(() => queue.takeOwn(isOwn))).toEqual([
    { id: "own1", number: 1 },
    { id: "own2", number: 2 },
    null,
  ])
  expect([queue.ids, queue.lowestNumber]).toEqual([["other1", "other2"], 1])
  queue.delete("other1", 0)
  queue.delete("other2", 1)
  expect([1, 2].map(() => queue.takeOthers(1))).toEqual([{ id: "other2", number: 1 }, null])
  expect([queue.size, queue.lowestNumber]).toEqual([0, Infinity])
})
