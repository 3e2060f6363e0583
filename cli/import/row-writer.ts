// Writes rows to the target, so that writing a row twice has the same effect as writing it once.
//
// Counters and lists achieve that by reading the target first. They use consistency level ALL, because a quorum could
// miss an earlier attempt that reached only one replica.
import { CONSISTENCY } from "../../cql/errors.ts"
import { ServerError } from "../client/response.ts"
import { quoted } from "./cql-text.ts"
import { type Layout, keyText, whereKey } from "./layout.ts"
import { RowStatements, STATEMENT_BYTES } from "./row-statements.ts"
import { type CellRow, lookUp } from "./rows.ts"
import type { Statement, Writer } from "./session.ts"

const MAX_BATCH_STATEMENTS = 1000

export class RowWriter {
  readonly #target: Writer
  readonly #layout: Layout
  readonly #statements: RowStatements

  /** `layout` is the source's. A counter table is read in the same way on both sides. */
  constructor(target: Writer, layout: Layout, startedAtMicros: bigint) {
    this.#target = target
    this.#layout = layout
    this.#statements = new RowStatements(layout, startedAtMicros)
  }

  /** Resolves when the target has acknowledged the whole row. */
  async write(row: CellRow): Promise<void> {
    try {
      await this.#target.retry(() => (this.#layout.hasCounters ? this.#writeCounters(row) : this.#writeCells(row)))
    } catch (error) {
      if (!(error instanceof ServerError)) throw error
      throw new Error(`the target rejected the row ${keyText(this.#layout, row.key)}: ${error.message}`)
    }
  }

  async #writeCells(row: CellRow): Promise<void> {
    const hasList = row.cells.some(({ column }) => column.isMultiCell && column.type.kind === "list")
    // With `nowSeconds`, TTLs count from the read, so a delayed or repeated write keeps the expiry time.
    const options = { consistency: hasList ? CONSISTENCY.all : this.#target.consistency, nowSeconds: row.readAtSeconds }
    for (const batch of batchesOf(this.#statements.of(row))) await this.#target.write(batch, options)
  }

  /** Adds the difference between the source's counts and the target's. */
  async #writeCounters(row: CellRow): Promise<void> {
    const layout = this.#layout
    const existing = await lookUp(this.#target, layout, row, CONSISTENCY.all)
    const columns = row.isStatic ? layout.statics : layout.regulars
    const deltas = columns.map((column) => {
      const [wanted, found] = [row, existing].map((each) =>
        each?.cells.find((cell) => cell.column === column)?.value.readBigInt64BE(0),
      )
      if (wanted === undefined || wanted === found) return undefined
      const delta = Buffer.allocUnsafe(8)
      delta.writeBigInt64BE(BigInt.asIntN(64, wanted - (found ?? 0n)))
      return delta
    })
    if (deltas.every((delta) => delta === undefined)) return
    const operations = columns.map(({ name }) => `${quoted(name)} = ${quoted(name)} + ?`).join(", ")
    const text = `UPDATE ${layout.qualifiedName} SET ${operations} ${whereKey(layout, row.key.length)}`
    await this.#target.write([{ text, values: [...deltas, ...row.key] }], { consistency: CONSISTENCY.all })
  }
}

/** Most rows fit into one batch. */
function batchesOf(statements: readonly Statement[]): Statement[][] {
  const batches: Statement[][] = []
  let bytes = 0
  for (const statement of statements) {
    const size = statement.values.reduce((sum, value) => sum + 4 + (value?.length ?? 0), 0)
    const batch = batches.at(-1)
    bytes += size
    if (batch !== undefined && bytes <= STATEMENT_BYTES && batch.length < MAX_BATCH_STATEMENTS) batch.push(statement)
    else {
      batches.push([statement])
      bytes = size
    }
  }
  return batches
}
