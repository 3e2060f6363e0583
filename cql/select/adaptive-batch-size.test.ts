import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import type { FunctionContext } from "../functions/context.ts"
import { AdaptiveBatchSize } from "./run/adaptive-batch-size.ts"
import { SelectSandbox } from "./testing-select.ts"

/** Returns the number of rows that each of `count` read commands requests, given the time that each row takes. */
function commands(count: number, microsPerRow: (row: number) => number): number[] {
  let micros = 1
  let rows = 0
  let begun = 0
  const scripts = { begin: () => void begun++, compile: () => () => null }
  const batchSize = new AdaptiveBatchSize({
    functions: { nowMicros: () => micros, randomBytes: () => Buffer.alloc(0), scripts },
    first: 1,
  })
  batchSize.start()
  return Array.from({ length: count }, () => {
    const wanted = batchSize.rows
    begun = 0
    for (let row = 0; row < wanted; row++) {
      batchSize.beginRow()
      micros += microsPerRow(rows++)
    }
    expect(begun, "each row has the time of a call").toBe(wanted)
    batchSize.endCommand()
    return wanted
  })
}

test("the batch size grows quickly for fast rows, and stays at one for slow rows", () => {
  expect(commands(8, () => 0.1)).toEqual([1, 4, 16, 64, 256, 1024, 4096, 16_384])
  expect(commands(5, () => 200_000)).toEqual([1, 1, 1, 1, 1])
})

test("the batch size shrinks when rows become slow", () => {
  const sizes = commands(8, (row) => (row < 300 ? 1 : 2000))
  expect(Math.max(...sizes)).toBe(256)
  expect(sizes.at(-1)).toBeLessThan(10)
})

/** A table of 600 rows, with an identity function `f` whose call takes `microsOf(value)` microseconds. */
class SlowTable extends SelectSandbox {
  /** The time spent in function calls, indexed by the number of the read command. */
  readonly microsByCommand: number[] = []
  #micros = 1
  override readonly functions: FunctionContext

  constructor(rowsPerPartition: number, microsOf: (value: number) => number) {
    super()
    const script = ([bytes]: readonly (Uint8Array | null)[]): Buffer => {
      const value = Buffer.from(bytes as Uint8Array)
      const micros = microsOf(value.readInt32BE())
      this.#micros += micros
      this.microsByCommand[this.commands.length] = (this.microsByCommand[this.commands.length] ?? 0) + micros
      return value
    }
    const scripts = { begin: () => {}, compile: () => script }
    this.functions = { nowMicros: () => this.#micros, randomBytes: () => Buffer.alloc(0), scripts }
    this.run("CREATE TABLE t (p int, c int, v int, s int STATIC, PRIMARY KEY (p, c))")
    this.run("CREATE FUNCTION f (x int) RETURNS NULL ON NULL INPUT RETURNS int LANGUAGE javascript AS 'return x'")
    for (let v = 0; v < 600; v++) this.put("t", { p: Math.floor(v / rowsPerPartition), c: v, v, s: 1 })
  }
}

test.each([
  [600, "SELECT f(v) FROM t WHERE p = 0"],
  [600, "SELECT sum(f(v)) FROM t"],
  [7, "SELECT p, max(f(v)) FROM t GROUP BY p"],
  [7, "SELECT f(v) FROM t PER PARTITION LIMIT 5"],
  [1, "SELECT f(v) FROM t"],
])("a command ends when its rows turn slow, and no row is lost: %i, %s", (rowsPerPartition, text) => {
  let calls = 0
  const table = new SlowTable(rowsPerPartition, () => (++calls > 100 && calls < 140 ? 150_000 : 1))
  expect(table.selectPaged(text, [], 500)).toEqual(new SlowTable(rowsPerPartition, () => 0).selectPaged(text, [], 500))
  expect(table.microsByCommand.filter((micros) => micros > 200_000)).toEqual([])
})

test("the function timeout holds for each row, not for a page or an aggregate", () => {
  const table = new SlowTable(600, () => 150_000)
  expect(table.select("SELECT sum(f(v)) FROM t").rows).toEqual([[(599 * 600) / 2]])
  expect(table.selectPaged("SELECT f(v) FROM t", [], 5000)).toHaveLength(600)
})
