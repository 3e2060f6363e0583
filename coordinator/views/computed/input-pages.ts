// Runs one SELECT of a computed query, page by page, and returns its rows as those of the input (cql/preview/inputs.ts).
import type { ReadPlan } from "../../../cql/plan.ts"
import type { Input } from "../../../cql/preview/inputs.ts"
import type { BoundValues } from "../../../cql/request.ts"
import { INTERNAL_OPTIONS } from "../../../cql/select/stage-select.ts"
import { ResponseTooLargeError } from "../../../cql/unexpected.ts"
import { ByteReader, TooLargeError } from "../../../data/support/bytes.ts"
import { normalizePartitionKey } from "../../../data/schema/key-forms.ts"
import type { KeyedRow } from "../../../data/store/local-store.ts"
import { partitionKeyOf } from "../../../data/ring/partition-key.ts"
import { decodeRow, encodeClustering } from "../../../data/rows/row-format.ts"
import type { ColumnId } from "../../../data/schema/schema.ts"
import { MIN_TOKEN } from "../../../data/ring/token.ts"
import { Buffer, md5 } from "../../../runtime/pure.ts"
import { plainRow } from "../entries/plain-row.ts"
import { resultValues } from "../stages/result-keys.ts"
import type { InputRow } from "../totals/row-step.ts"
import type { ComputingRequest } from "./computing-request.ts"
import { MAX_WORKSPACE_BYTES } from "./workspaces.ts"

/** The estimated memory of an entry in a Set or Map, besides its text. */
export const ENTRY_BYTES = 64

export interface InputPage {
  readonly rows: readonly InputRow[]
  readonly bytes: number
  readonly pagingState: Buffer | null
}

export class InputPages {
  readonly #run: ComputingRequest
  readonly #input: Input
  readonly #plan: ReadPlan
  /** The index of each regular column's value, by its id. */
  readonly #slots: number[] = []
  /** How often each visible key has occurred, if the source can repeat one. */
  readonly #occurrences = new Map<string, number>()
  #pageRows: number

  constructor(run: ComputingRequest, input: Input, plan: ReadPlan) {
    this.#run = run
    this.#input = input
    this.#plan = plan
    this.#pageRows = run.sizes.stagePageRows
    for (const [at, { id }] of input.regulars.entries()) this.#slots[id] = input.keyLength + at
  }

  /** Rejects with a RequestError. */
  async read(values: BoundValues, pagingState: Buffer | null, maxRows: number): Promise<InputPage> {
    const run = this.#run
    const { consistency, refreshedAt } = run.options
    const pageSize = Math.min(this.#pageRows, maxRows)
    const maxResultBytes = pageSize === 1 ? MAX_WORKSPACE_BYTES : 2 * run.sizes.stagePageBytes
    try {
      const options = { ...INTERNAL_OPTIONS, consistency, values, pageSize, pagingState, maxResultBytes }
      const select = this.#plan.bind(options, refreshedAt(this.#input.source) ?? run.nowSeconds)
      for (let command = select.next(); command !== null; command = select.next()) await run.read(command, select)
      const page = select.result()
      const bytes = page.rows.length
      if (2 * bytes < run.sizes.stagePageBytes) this.#pageRows = Math.min(2 * this.#pageRows, run.sizes.stagePageRows)
      return {
        rows: this.#decode(Buffer.from(page.rows)),
        bytes,
        pagingState: page.pagingState && Buffer.from(page.pagingState),
      }
    } catch (error) {
      if (!(error instanceof ResponseTooLargeError || error instanceof TooLargeError) || pageSize === 1) throw error
      this.#pageRows = Math.ceil(pageSize / 8)
      return this.read(values, pagingState, maxRows)
    }
  }

  #decode(bytes: Buffer): InputRow[] {
    const { selectors, source } = this.#input
    const rows: InputRow[] = []
    for (let at = 0; at < bytes.length;) {
      const values = selectors.map(() => {
        const size = bytes.readInt32BE(at)
        at += 4
        return size < 0 ? null : bytes.subarray(at, (at += size))
      })
      // As for a view, a partition that has only static cells has no row.
      if (source.statics.length > 0 && values[source.partitionKey.length] === null) continue
      rows.push(new SelectedRow(this.#input, this.#slots, this.#keyOf(values), values))
    }
    return rows
  }

  /** An id is the same on every node and page, but reveals nothing about the key. */
  #idOf(key: readonly (Buffer | null)[]): Buffer {
    const name = JSON.stringify(key.map((value) => value?.toString("base64")))
    const count = this.#occurrences.get(name) ?? 0
    if (this.#input.repeatsKeys) {
      if (count === 0) this.#run.charge(ENTRY_BYTES + name.length)
      this.#occurrences.set(name, count + 1)
    }
    return md5(`${name} ${count} ${this.#run.options.secret}`)
  }

  #keyOf(values: readonly (Buffer | null)[]): Buffer[] {
    const { source, table, keyLength, hasRowIds } = this.#input
    if (hasRowIds) return [this.#idOf(values.slice(0, keyLength))]
    const key = values.slice(0, keyLength)
    if (source.keyForms.partition === null && table.descriptor.stage?.nullable === undefined && !key.includes(null))
      return key as Buffer[]
    const { length } = table.partitionKey
    const partition = normalizePartitionKey(source.keyForms.partition, values.slice(0, length) as Buffer[])
    return partition.concat(resultValues(table, values.slice(length, keyLength)))
  }
}

class SelectedRow implements InputRow {
  readonly primaryKey: Buffer[]
  readonly #input: Input
  readonly #slots: readonly number[]
  readonly #values: readonly (Buffer | null)[]

  constructor(input: Input, slots: readonly number[], primaryKey: Buffer[], values: readonly (Buffer | null)[]) {
    this.primaryKey = primaryKey
    this.#input = input
    this.#slots = slots
    this.#values = values
  }

  readonly cell = (id: ColumnId): Buffer | null => {
    const slot = this.#slots[id]
    return slot === undefined ? null : (this.#values[slot] ?? null)
  }

  keyed(): KeyedRow {
    const { table, regulars, withCells, keyLength } = this.#input
    const { length } = table.partitionKey
    const values = regulars.map((column) => (withCells.includes(column) ? null : this.cell(column.id)))
    const row = plainRow(encodeClustering(this.primaryKey.slice(length)), regulars, values)
    const stored = this.#values
      .slice(keyLength + regulars.length)
      .flatMap((each) => decodeRow(new ByteReader(each as Buffer)).cells)
    return {
      token: MIN_TOKEN,
      key: partitionKeyOf(table, this.primaryKey.slice(0, length)),
      row: stored.length === 0 ? row : { ...row, cells: row.cells.concat(stored).sort((a, b) => a.column - b.column) },
    }
  }
}
