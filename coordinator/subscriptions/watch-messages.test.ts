import { readFileSync, writeFileSync } from "node:fs"
import { expect, test } from "vitest"
import { ByteWriter } from "../../data/support/bytes.ts"
import { AnnotatingReader } from "../../data/testdata/annotating-reader.ts"
import { readWatchNotice, readWatchRequest, writeWatchNotice, writeWatchRequest } from "./watch-messages.ts"

test("the messages match their annotated example", () => {
  const added = [
    { id: 7, table: 1000, token: { high: -2, low: 0xfffffff0 } },
    {
      id: 9,
      table: 1000,
      token: { high: 1, low: 2 },
      slices: Buffer.from("00000001030005000000010700050000000107", "hex"),
    },
    { id: 8, table: 1001, token: null },
  ]
  const request = { sequence: 2, added, removed: [3] }
  const notice = { number: 41, sequence: 2, changed: [7, 8] }
  const out = new ByteWriter()
  writeWatchRequest(out, request)
  writeWatchNotice(out, notice)
  const reader = new AnnotatingReader(out.view())
  reader.heading("VERB.watch")
  expect(readWatchRequest(reader)).toEqual(request)
  reader.heading("VERB.watchNotice")
  expect(readWatchNotice(reader)).toEqual(notice)
  const file = new URL("testdata/watch-messages.hex", import.meta.url)
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(file, reader.dump)
  expect(reader.dump).toBe(readFileSync(file, "utf8"))
})
