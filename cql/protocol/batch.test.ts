import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import { BatchDecoder } from "./batch.ts"
import { BodyReader } from "./primitives.ts"
import { PooledQueryOptions } from "./query-options.ts"

/** Decodes a logged batch of `count` statements "q", each with the value 0x07. Returns its frame. */
function decode(decoder: BatchDecoder, count: number): Buffer {
  const statement = "00" + "0000000171" + "0001" + "0000000107"
  const frame = Buffer.from(`0000${count.toString(16).padStart(2, "0")}${statement.repeat(count)}000100`, "hex")
  const body = new BodyReader()
  body.reset(frame, 0, frame.length)
  decoder.read(body, 4, new PooledQueryOptions())
  return frame
}

test("pooled entries keep no frame of an earlier batch alive", () => {
  const decoder = new BatchDecoder()
  const first = decode(decoder, 3)
  const pooled = [...decoder.entries]
  expect(pooled.map(({ values }) => values.buffer === first)).toEqual([true, true, true])
  decode(decoder, 1)
  expect(pooled.map(({ values }) => values.buffer === first)).toEqual([false, false, false])
  expect(pooled.map(({ query }) => query)).toEqual(["q", null, null])
})
