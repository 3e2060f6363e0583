// The leader's side of a counter update: the replica reads its own shard, adds the delta, and gives the result a new
// clock. A shard's clock is the write timestamp of its cell.
//
// 1. Updates of one partition run one at a time in arrival order, so that no two start from the same shard value.
// 2. The new clock is the current time in microseconds, but always later than the shard's previous clock and than every
//    deletion that covers the row. An update after a deletion therefore counts from zero and is not shadowed by it.
// 3. A deletion's timestamp is raised to at least the last clock issued, so that it covers the updates that this node
//    led before it. A future timestamp in one row, caused by a wrong clock, is not carried over to other rows.
// 4. The result is an ordinary mutation. It is in this node's memtable before the partition's next update reads. Only
//    its write to the replicas waits for a sync. After a power loss the node starts a new shard (own-shard.ts).
// 5. Only a replica of the partition holds its own shard. Ownership is checked when the update reaches the head of the
//    queue, and again after its reads.
//
// The result carries the metadata epoch (the version of the cluster metadata) at which the shards were read. Replicas
// discard it if the table was truncated after that epoch, because it would restore the old count.
import { ByteReader } from "../../data/support/bytes.ts"
import { withClientTimestamp, countOf, isCounterColumn, shardValue } from "../../data/rows/counters.ts"
import type { LocalStore, RowSink } from "../../data/store/local-store.ts"
import { MutationWriter, mutationKey, mutationTokenHigh, mutationTokenLow } from "../../data/rows/mutation.ts"
import { decodeUpdates } from "../../data/rows/mutation-parts.ts"
import { firstTable, tablesOf } from "../../data/rows/mutation-updates.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/store/read-command.ts"
import { compareCellPositions } from "../../data/rows/reconcile.ts"
import { CELL_KIND, type Cell, type Deletion, type RangeTombstone, type Row } from "../../data/rows/row.ts"
import { decodeRow } from "../../data/rows/row-format.ts"
import type { Epoch, Schema, TableSchema } from "../../data/schema/schema.ts"
import { compareInt64, highOf, lowOf, toNumber } from "../../data/support/timestamp.ts"
import { tokenOf } from "../../data/ring/token.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer, assert } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { LOCAL_PLACEMENT } from "../cluster/placement.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE, Refusal } from "../requests/failure.ts"
import { PartitionQueue } from "../requests/partition-queue.ts"
import type { CurrentTrace, Trace } from "../requests/trace.ts"
import { WriteTimestamps } from "../requests/write-timestamps.ts"
import type { LocalWrites } from "../writes/local-writes.ts"
import { OwnShard, shardPathIn } from "./own-shard.ts"

/** A counter update whose deltas have been replaced by new shard values. */
export interface Resolved {
  readonly mutation: Buffer
  /** Metadata epoch when the shards were read. */
  readonly readEpoch: Epoch
}

/** The leader met a damaged file before it changed anything, so another replica may lead the update. */
export class UnreadableShardError extends Error {
  override readonly name = "UnreadableShardError"
}

export class CounterLeader {
  readonly #store: LocalStore
  readonly #metadata: ClusterMetadata
  readonly #local: LocalWrites
  readonly #tracing: CurrentTrace
  readonly #self: NodeId
  readonly #ownShard: OwnShard
  /** Serializes updates by partition key alone, because one mutation may write several tables. */
  readonly #queue = new PartitionQueue()
  /**
   * Issues shard clocks. If a far-future timestamp in one row forces a later clock there, this generator does not
   * advance to it.
   */
  readonly #clocks: WriteTimestamps

  constructor(deps: CoordinatorDeps, local: LocalWrites) {
    const { store, metadata, clock, self, router } = deps
    this.#store = store
    this.#metadata = metadata
    this.#local = local
    this.#clocks = new WriteTimestamps(clock)
    this.#tracing = router.tracing
    this.#self = self
    this.#ownShard = new OwnShard(deps)
  }

  /**
   * Applies the update locally and resolves with the mutation to send to all replicas. Resolves with null, having
   * changed nothing, if ownership or this node's shard changed meanwhile; the caller must then route the update again.
   *
   * If `isLate` returns true when the update reaches the head of the queue, this rejects without changing anything,
   * because the client has received a timeout and may have retried. `mutation` is retained, not copied. REQUIRES: its
   * tables exist.
   */
  lead(mutation: Buffer, isLate: () => boolean): Promise<Resolved | null> {
    const { schema } = this.#metadata.current()
    const { trace } = this.#tracing
    trace?.event("Acquiring counter locks")
    return this.#queue.run(0, mutationKey(mutation), () =>
      isLate() ? Promise.reject(new Refusal(FAILURE.timeout)) : this.#apply(mutation, schema, trace),
    )
  }

  async #apply(mutation: Buffer, schema: Schema, trace: Trace | null): Promise<Resolved | null> {
    if (!this.#owns(mutation, schema)) return null
    const tables = tablesOf(mutation)
    const path = this.#ownShard.path(tables)
    const readEpoch = this.#metadata.current().epoch
    const key = Buffer.from(mutationKey(mutation))
    const writer = new MutationWriter(256)
    writer.begin(key, 0, key.length)
    for (const update of decodeUpdates(mutation)) {
      const table = schema.tableById(update.table)
      assert(table !== null, "the tables of a counter update are known")
      const rows: Row[] = []
      const own = shardPathIn(table, path)
      for (const row of update.rows) rows.push(await this.#resolve(table, key, row, own, trace))
      writer.beginUpdate(table.id)
      if (update.deletion !== null) writer.partitionDeletion(this.#raisedDeletion(update.deletion))
      for (const tombstone of update.tombstones)
        writer.rangeTombstone({ ...tombstone, deletion: this.#raisedDeletion(tombstone.deletion) })
      for (const row of rows) writer.row(row)
      writer.endUpdate()
    }
    if (!this.#owns(mutation, schema) || this.#ownShard.path(tables) !== path) return null
    const resolved = Buffer.from(writer.end())
    await this.#tracing.run(trace, () => this.#local.apply(resolved, readEpoch, "client"))
    return { mutation: resolved, readEpoch }
  }

  #owns(mutation: Buffer, schema: Schema): boolean {
    const keyspace = schema.tableById(firstTable(mutation))?.keyspace ?? ""
    const snapshot = this.#metadata.current()
    const placement = snapshot.placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
    return placement === LOCAL_PLACEMENT || placement.read.includes(this.#self)
  }

  /** Returns the row with each delta replaced by the new value of this process's shard. */
  async #resolve(table: TableSchema, key: Buffer, row: Row, path: Buffer, trace: Trace | null): Promise<Row> {
    const isDelta = (cell: Cell): boolean =>
      cell.path === null &&
      cell.kind !== CELL_KIND.tombstone &&
      isCounterColumn(table.columnById[cell.column] ?? { type: { kind: "native", name: "int" } })
    if (!row.cells.some(isDelta)) {
      const complexDeletions = row.complexDeletions.map(({ column, deletion }) => ({
        column,
        deletion: this.#raisedDeletion(deletion),
      }))
      return { ...row, deletion: row.deletion === null ? null : this.#raisedDeletion(row.deletion), complexDeletions }
    }
    const existing = new ShardSink(row.isStatic, path)
    try {
      await this.#tracing.run(trace, () => this.#store.read(rowCommand(table, key, row), existing))
    } catch (cause) {
      const isDamaged = kindOfError(cause) === "expected" && !this.#store.damage.isSound(table.id)
      throw isDamaged ? new UnreadableShardError("the counter's shard is unreadable", { cause }) : cause
    }
    const cells = row.cells.map((cell) => (isDelta(cell) ? this.#incrementedShard(cell, existing) : cell))
    return { ...row, cells: cells.toSorted(compareCellPositions) }
  }

  /** Raises a deletion's timestamp to the last clock issued, so that it covers the increments that preceded it. */
  #raisedDeletion(deletion: Deletion): Deletion {
    const micros = toNumber(deletion.timestampHigh, deletion.timestampLow)
    const last = this.#clocks.lastMicros()
    return micros >= last ? deletion : { ...deletion, timestampHigh: highOf(last), timestampLow: lowOf(last) }
  }

  #incrementedShard(delta: Cell, existing: ShardSink): Cell {
    const shard = existing.shards.get(delta.column)
    const micros = Math.max(this.#clocks.nextMicros(), existing.newestMicros + 1)
    this.#clocks.follow(micros)
    const count = (shard === undefined ? 0n : countOf(shard.value as Uint8Array)) + countOf(delta.value as Uint8Array)
    const before = shard === undefined ? null : withClientTimestamp(shard)
    // The shard's value also records the latest client timestamp of the increments that it contains.
    const latest =
      before !== null &&
      compareInt64(before.timestampHigh, before.timestampLow, delta.timestampHigh, delta.timestampLow) > 0
        ? before
        : delta
    const value = shardValue(count, latest.timestampHigh, latest.timestampLow)
    return {
      column: delta.column,
      path: existing.path,
      kind: CELL_KIND.plain,
      timestampHigh: highOf(micros),
      timestampLow: lowOf(micros),
      ttlSeconds: 0,
      expiresAt: 0,
      value,
    }
  }
}

function rowCommand(table: TableSchema, key: Buffer, row: Row): ReadCommand {
  const { clustering } = row
  const slices =
    row.isStatic || table.clustering.length === 0
      ? null
      : [{ start: clustering, startInclusive: true, end: clustering, endInclusive: true }]
  return {
    table,
    nowSeconds: 0,
    target: { kind: "partition", token: tokenOf(key), key },
    slices,
    reversed: false,
    limit: row.isStatic ? 1 : NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    after: null,
    // The own shard was started after the marks.
    ignoresMarks: true,
  }
}

/** Collects this process's shards of one row, and the newest timestamp that a new clock must exceed. */
class ShardSink implements RowSink {
  readonly shards = new Map<number, Cell>()
  newestMicros = 0
  readonly path: Buffer
  readonly #isStatic: boolean

  constructor(isStatic: boolean, path: Buffer) {
    this.#isStatic = isStatic
    this.path = path
  }

  partition(_token: unknown, _key: Uint8Array, deletion: Deletion | null): void {
    this.#noteDeletion(deletion)
  }
  rangeTombstone({ deletion }: RangeTombstone): void {
    if (!this.#isStatic) this.#noteDeletion(deletion)
  }
  row(bytes: Uint8Array, from: number, to: number): boolean {
    const row = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
    if (row.isStatic !== this.#isStatic) return true
    this.#noteDeletion(row.deletion)
    for (const { deletion } of row.complexDeletions) this.#noteDeletion(deletion)
    for (const cell of row.cells) {
      if (cell.path === null || !this.path.equals(cell.path) || cell.value === null) continue
      this.shards.set(cell.column, cell)
      this.newestMicros = Math.max(this.newestMicros, toNumber(cell.timestampHigh, cell.timestampLow))
    }
    return true
  }
  partitionEnd(): void {}

  /**
   * Notes a deletion's timestamp. One above 2^53 is ignored, so it shadows the increment as it would any other write.
   */
  #noteDeletion(deletion: Deletion | null): void {
    if (deletion === null) return
    const micros = toNumber(deletion.timestampHigh, deletion.timestampLow)
    if (Number.isSafeInteger(micros)) this.newestMicros = Math.max(this.newestMicros, micros)
  }
}
