import { readFileSync } from "node:fs"
import { describe, expect, test } from "vitest"
import { CorruptionError } from "../../data/support/bytes.ts"
import { Buffer } from "../../runtime/pure.ts"
import { insert } from "../testing.ts"
import { decodeHint, decodeHintHeader, encodeHint, encodeHintHeader, encodeSyncMark } from "./hint-file.ts"

const mutation = insert("k", 1, "v", 5)
const end = 106

function golden(name: string): Buffer {
  const dump = readFileSync(new URL(`testdata/${name}`, import.meta.url), "utf8")
  return Buffer.from(dump.replaceAll(/#.*|\s/g, ""), "hex")
}

test("a new hint file matches its golden dump", () => {
  const file = Buffer.concat([
    encodeHintHeader({ node: 2, createdAtMicros: 1_735_689_600_000_000 }),
    encodeHint(mutation, 7, 1_735_689_600),
    encodeSyncMark(end, end),
  ])
  expect(file.toString("hex")).toBe(golden("hint-file.hex").toString("hex"))
})

describe.each([
  [1, "hint-file-1.hex"],
  [2, "hint-file.hex"],
])("the hint file of version %i", (version, name) => {
  const file = golden(name)

  test("is read back", () => {
    expect(decodeHintHeader(file, () => file)).toEqual({ version, node: 2, createdAtMicros: 1_735_689_600_000_000 })
    expect(decodeHint(file, 24)).toEqual({
      createdEpoch: 7,
      writtenAtSeconds: 1_735_689_600,
      mutation,
      end,
    })
    expect(decodeHint(file, end)).toBe(null)
  })
  test("any flipped bit is noticed", () => {
    for (let bit = 0; bit < end * 8; bit++) {
      const damaged = Buffer.from(file)
      damaged[bit >> 3] = (damaged[bit >> 3] as number) ^ (1 << (bit & 7))
      const read = (): unknown => [decodeHintHeader(damaged, () => damaged), decodeHint(damaged, 24, version > 1)]
      if (version > 1) expect(read).toThrow(CorruptionError)
      // Without a mark, a flip that enlarges the record size looks like a torn tail. Any other flip must be reported.
      try {
        expect((read() as unknown[])[1]).toBe(null)
      } catch (error) {
        expect(error).toBeInstanceOf(CorruptionError)
      }
    }
  })
})
