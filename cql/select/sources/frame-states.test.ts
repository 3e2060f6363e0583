import { expect, test } from "vitest"
import { Buffer } from "../../../runtime/pure.ts"
import { MAX_FRAME_BYTES, MovingFrame, ValueAt } from "./frame-states.ts"

test("a moving frame is limited by the rows that it holds, not by those that have passed", () => {
  const bytes = Buffer.alloc(MAX_FRAME_BYTES / 8)
  const row = { bytes, clustering: bytes, isMember: true, index: 0, group: 0 }
  const frame = new MovingFrame(() => new ValueAt("last"), false)
  for (let count = 0; count < 20; count++) {
    frame.add(row, [Buffer.of(count)])
    if (count > 1) frame.removeFirst()
  }
  expect(frame.compute()).toEqual(Buffer.of(19))
  frame.add(row, [null])
  expect(() => frame.add(row, [null])).toThrow("needs more than 64 MiB")
})
