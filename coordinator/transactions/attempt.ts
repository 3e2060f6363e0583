// One attempt of a transaction, up to its decision: it takes the locks, reads, and computes the writes.
import { whyClosed } from "../../data/table-loads.ts"
import { InvalidRequestError } from "../../cql/errors.ts"
import { asBuffer } from "../../data/bytes.ts"
import { combineMutations } from "../../data/combine-mutations.ts"
import { type PartitionUpdate, decodeMutations } from "../../data/decode-mutation.ts"
import type { RowSink } from "../../data/local-store.ts"
import { MutationWriter } from "../../data/mutation.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { decodeClustering } from "../../data/row-format.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import { highOf, lowOf } from "../../data/timestamp.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { ResponseWriter, replayResponse } from "../reads/read-response.ts"
import { MODE, partitionName } from "./intents.ts"
import type { Locks } from "./locks.ts"
import type { Quorums } from "./quorums.ts"
import { EMPTY } from "./state-rows.ts"
import type { Body, Encode, Scope } from "./transaction.ts"
import { type Clocks, StoredRows, commandsFor, withDatedTombstones, RowBudget } from "./whole-rows.ts"
import { WriteSet, tooManyBytes } from "./write-set.ts"
import { checkRowCount } from "../../cql/writes/transactional-writes.ts"
import type { CopySession } from "../node-coordinator.ts"
import { MAX_CLOCK_LAG_MICROS } from "../../data/transactional.ts"

export class Attempt implements Scope {
  /** The metadata from before the first read. */
  readonly snapshot: Snapshot
  readonly writes: WriteSet
  /** When the first live data in the written rows expires. After that, a commit could bring it back. */
  expirySeconds = Infinity
  readonly #truncations: Pick<CopySession, "isTruncatedOrDropped">
  readonly #quorums: Quorums
  readonly #locks: Locks
  readonly #nowSeconds: number
  readonly #tables = new Set<TableSchema>()
  /** The responses for single rows, which a transaction often reads for a LET, for an increment and for its write. */
  readonly #responses = new Map<string, Promise<Buffer>>()
  #encode: Encode | null = null

  constructor(quorums: Quorums, locks: Locks, nowSeconds: number) {
    this.snapshot = quorums.deps.metadata.current()
    this.writes = new WriteSet(quorums.deps.coordinator.maxMutationBytes)
    this.#truncations = quorums.deps.coordinator.openCopySession()
    this.#quorums = quorums
    this.#locks = locks
    this.#nowSeconds = nowSeconds
  }

  /** Whether a table that the attempt has used was altered, truncated or dropped, or has other views now. */
  get isOutdated(): boolean {
    const { schema } = this.#quorums.deps.metadata.current()
    return [...this.#tables].some(
      (table) => schema.tableById(table.id) !== table || this.#truncations.isTruncatedOrDropped(table.id),
    )
  }

  /** When it resolves, the attempt holds all its locks. Rejects with Restart or a RequestError. */
  async run<Result>(body: Body<Result>): Promise<Result> {
    const locks = this.#locks
    await Promise.all([
      ...body.writes.map((partition) => locks.acquire(partition, MODE.write)),
      ...body.reads.map((partition) => locks.acquire(partition, MODE.read)),
    ])
    this.#quorums.trace?.event("Transaction has locked its partitions")
    const result = await body.run(this)
    if (this.#encode !== null)
      await this.#computeWrites(this.#encode, this.#quorums.deps.coordinator.timestamps.nextMicros())
    await Promise.all(this.writes.viewPartitions.map((partition) => locks.acquire(partition, MODE.append)))
    return result
  }

  async read(given: ReadCommand, sink: RowSink): Promise<void> {
    const { target } = given
    if (target.kind !== "partition" || given.index !== undefined)
      throw new InvalidRequestError("Range queries and indexes are not allowed for reads within a transaction")
    const [table, key] = [this.#table(given.table.id), asBuffer(target.key)]
    await this.#locks.acquire({ table, key }, MODE.read)
    const command: ReadCommand = { ...given, isSerial: true }
    const clustering = singleRowOf(command)
    if (clustering === null) return this.#quorums.read(command, sink)
    const name = `${key.length} ${partitionName(table.id, key)}${asBuffer(clustering).toString("latin1")}`
    const response = this.#responses.get(name) ?? this.#fetch({ ...command, table })
    this.#responses.set(name, response)
    replayResponse(await response, sink)
  }

  write(encode: Encode): void {
    this.#encode = encode
  }

  async #fetch(command: ReadCommand): Promise<Buffer> {
    const response = new ResponseWriter(256)
    await this.#quorums.read(command, response)
    return response.out.view()
  }

  async #computeWrites(encode: Encode, micros: number): Promise<void> {
    const writer = new MutationWriter(256)
    const count = encode({
      writer,
      timestampHigh: highOf(micros),
      timestampLow: lowOf(micros),
      nowSeconds: this.#nowSeconds,
    })
    const updates = decodeMutations(
      combineMutations(writer.out.view(), count, { tableById: (id) => this.#table(id) }).bytes,
    )
    checkRowCount(updates.reduce((sum, { rows }) => sum + rows.length, 0))
    const nowSeconds = this.#nowSeconds
    const clocks = {
      nowSeconds,
      reachedSeconds: Math.min(nowSeconds, this.#quorums.deps.coordinator.purgeClockSeconds()),
    }
    const { maxMutationBytes } = this.#quorums.deps.coordinator
    const budget = new RowBudget(maxMutationBytes)
    const stored = await Promise.all(updates.map((update) => this.#rowsUnder(update, clocks, budget)))
    if (budget.isExceeded) throw tooManyBytes(maxMutationBytes)
    // Overwriting a collection also uses the timestamp before the transaction's.
    const minMicros =
      2 + stored.reduce((max, rows) => Math.max(max, rows.newestMicros, this.#lastDropMicros(rows.table)), 0)
    if (micros < minMicros) return this.#computeWrites(encode, minMicros)
    for (const rows of stored) {
      const purgeableSeconds = clocks.reachedSeconds - rows.table.options.gcGraceSeconds
      this.writes.add(rows, rows.changes(), (row) => withDatedTombstones(row, purgeableSeconds, nowSeconds))
      this.expirySeconds = Math.min(this.expirySeconds, rows.expirySeconds)
    }
  }

  /** A column that is added again hides earlier timestamps. A drop far in the future was the client's choice. */
  #lastDropMicros({ descriptor }: TableSchema): number {
    const isPast = (micros: number): boolean => micros < this.#quorums.deps.clock.nowMicros() + MAX_CLOCK_LAG_MICROS
    return descriptor.droppedColumns.reduce((max, { droppedAtMicros: at }) => (at > max && isPast(at) ? at : max), 0)
  }

  async #rowsUnder(update: PartitionUpdate, clocks: Clocks, budget: RowBudget): Promise<StoredRows> {
    const table = this.#table(update.table)
    await this.#locks.acquire({ table, key: update.key }, MODE.write)
    const rows = new StoredRows(table, update, clocks, budget)
    for (const command of commandsFor(table, update, this.#nowSeconds)) await this.read(command, rows)
    return rows
  }

  /** The statement may have been compiled against an earlier schema. */
  #table(id: TableId): TableSchema {
    const table = this.snapshot.schema.tableById(id)
    if (table === null) throw new InvalidRequestError("A table or view of the transaction was dropped")
    const closed = whyClosed(table.descriptor)
    if (closed !== null) throw new InvalidRequestError(closed)
    this.#tables.add(table)
    return table
  }
}

/** Returns the clustering if the command reads one row of a base table, and otherwise null. */
function singleRowOf({ table, slices, after, pageBytes }: ReadCommand): Uint8Array | null {
  if (table.view !== null || after !== null || pageBytes !== undefined) return null
  if (table.clustering.length === 0) return EMPTY
  const slice = slices?.length === 1 ? slices[0] : undefined
  if (slice === undefined || !slice.startInclusive || !slice.endInclusive || !asBuffer(slice.start).equals(slice.end))
    return null
  return decodeClustering(slice.start).length === table.clustering.length ? slice.start : null
}
