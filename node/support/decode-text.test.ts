import { expect, test } from "vitest"
import { decodeText } from "./decode-text.ts"

const TEXT = "a: 1\nb: Zoë €\n"

test.each([
  ["UTF-8", Buffer.from(TEXT)],
  ["UTF-8 with a byte order mark", Buffer.from(`\ufeff${TEXT}`)],
  ["UTF-16LE with a byte order mark", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
  ["UTF-16BE with a byte order mark", Buffer.from(`\ufeff${TEXT}`, "utf16le").swap16()],
  ["UTF-16LE", Buffer.from(TEXT, "utf16le")],
  ["UTF-16BE", Buffer.from(TEXT, "utf16le").swap16()],
])("%s is recognized", (_, bytes) => {
  expect(decodeText(bytes, "f")).toBe(TEXT)
})

test("another encoding is rejected with the line, unless it is declared", () => {
  const bytes = Buffer.from("a: 1\nb: Zo\xeb \x80\n", "latin1")
  expect(() => decodeText(bytes, "f")).toThrow(
    "f:2: the text is not valid UTF-8 (it may be Windows-1252 or Latin-1): save it as UTF-8",
  )
  expect(decodeText(bytes, "f", "cp1252")).toBe(TEXT)
  expect(() => decodeText(bytes, "f", "klingon")).toThrow("f: unknown encoding: klingon")
  expect(() => decodeText(Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), "f")).toThrow("UTF-32")
  expect(() => decodeText(Buffer.from([0x61, 0x0a, 0xc3]), "f")).toThrow("f:2: ")
})
