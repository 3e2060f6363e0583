// The cases that cluster-tests/clients/shell-display.processes.test.ts cannot compare with cqlsh: exports, and values that cqlsh
// prints wrongly.
import { expect, test } from "vitest"
import type { CqlType } from "../../../data/types/cql-type.ts"
import type { CqlValue } from "../../../data/types/operations.ts"
import { parseType } from "../../../data/types/type-name.ts"
import { encodeValue } from "../../../data/types/type-operations.ts"
import { DEFAULT_DISPLAY, type DisplayOptions, EXPORT_DISPLAY } from "./display-options.ts"
import { tableText } from "./table-text.ts"
import { isTimeZone } from "./time-zone.ts"
import { valueText } from "./value-text.ts"

type Case = readonly [type: string, expected: string, value: CqlValue]

const typeOf = (text: string): CqlType =>
  parseType(text, (_keyspace, name) => {
    const fields = [{ name: "first name", type: typeOf("text") }]
    return { kind: "udt", keyspace: "ks", name, fields, frozen: true }
  })
const print = (type: string, value: CqlValue, options: DisplayOptions): string =>
  valueText(typeOf(type), encodeValue(typeOf(type), value), options)

test.each<Case>([
  ["tuple<text, inet, timestamp, double>", "(None, None, None, None)", [null, null, null, null]],
  ["timestamp", "9999-12-31 23:59:59.999000+0000", 253_402_300_799_999n],
  ["set<double>", "{-0, 0}", [-0, 0]],
  [
    "map<frozen<map<int, int>>, int>",
    "{{1: 2}: 1, {3: 4}: 2}",
    new Map([
      [new Map([[1, 2]]), 1],
      [new Map([[3, 4]]), 2],
    ]),
  ],
  ["vector<frozen<person>, 1>", "[{first name: 'O''Neil'}]", [{ "first name": "O'Neil" }]],
])("prints the true value of a %s", (type, expected, value) => {
  expect(print(type, value, DEFAULT_DISPLAY)).toBe(expected)
})

test("a custom type prints as a blob", () => {
  const type: CqlType = { kind: "native", name: "blob", custom: { className: "example.Shape" } }
  expect(valueText(type, Buffer.from([0xca, 0xfe]), DEFAULT_DISPLAY)).toBe("0xcafe")
})

test.each<Case>([
  ["text", "a\\b\nc", "a\\b\nc"],
  ["timestamp", "0001-01-01 00:00:00.007+0000", -62_135_596_799_993n],
  ["duration", "0s", { months: 0, days: 0, nanoseconds: 0n }],
  ["tuple<int, text>", "(1, null)", [1, null]],
  ["double", "3.14159265359", Math.PI],
])("exports a %s in a form that can be read back", (type, expected, value) => {
  expect(print(type, value, EXPORT_DISPLAY)).toBe(expected)
})

test("exports a null, an empty int and an empty text differently", () => {
  const options = { ...EXPORT_DISPLAY, nullText: "N/A" }
  expect(valueText(typeOf("int"), null, options)).toBe("N/A")
  expect(valueText(typeOf("int"), Buffer.alloc(0), options)).toBe("0x")
  expect(valueText(typeOf("text"), Buffer.alloc(0), options)).toBe("")
})

test.each<Case>([
  ["bigint", "-9.223.372.036.854.775.807", 1n - 2n ** 63n],
  ["list<int>", "[0, -999, 1.000, 123.456]", [0, -999, 1000, 123_456]],
  ["decimal", "12.345.678.901.234.567,890", { unscaled: 12_345_678_901_234_567_890n, scale: 3 }],
  ["list<float>", "[1, '-0,5', '1.234,5', '1,01562', NaN]", [0.999999, -0.5, 1234.5, 1.015625, NaN]],
  ["double", "1.000.000.000.000.000.000.000", 1e21],
  ["list<boolean>", "[ja, nein]", [true, false]],
])("applies separators and styles to a %s", (type, expected, value) => {
  const styles = { decimalSeparator: ",", thousandsSeparator: ".", booleanStyles: ["ja", "nein"] } as const
  expect(print(type, value, { ...EXPORT_DISPLAY, ...styles })).toBe(expected)
})

test("a time zone's offset and name change at the instant of its transition", () => {
  const options = { ...DEFAULT_DISPLAY, timeZone: "Europe/Berlin", timestampFormat: "%T %z %Z" }
  const transition = BigInt(Date.parse("2024-03-31T01:00:00Z"))
  expect(print("timestamp", transition - 1n, options)).toBe("01:59:59 +0100 CET")
  expect(print("timestamp", transition, options)).toBe("03:00:00 +0200 CEST")
  expect(["Asia/Tokyo", "Mars/Olympus", "T10Z", ""].map(isTimeZone)).toEqual([true, false, false, false])
})

test("a later page omits the header or continues the row numbers", () => {
  const [columns, rows] = [[{ name: "name", type: typeOf("text") }], [[Buffer.from("a")]]]
  expect(tableText(columns, rows, DEFAULT_DISPLAY, { withHeader: false, withBlankLine: true })).toBe("    a\n\n")
  expect(tableText(columns, rows, DEFAULT_DISPLAY, { expanded: true, firstRowNumber: 101 })).toBe(
    "@ Row 101\n------+---\n name | a\n\n",
  )
})
