// This replica's proofs that every replica has its tombstones. Compaction purges only what they cover
// (docs/internals/purging.md). A repair's coordinator takes every replica of the range through three steps
// (proof-round.ts):
//
//   open      before the comparison: the replica notes its own time as the bound of the proof
//   sync      after it: the replica syncs its commit log
//   confirm   after all have synced: the replica records the bound for the range
//
// INVARIANT: every tombstone or expired cell on this replica that died before a range's bound was here when that repair
// opened, or was written by it. Any other write that brings an older one lowers the table's bounds, including those of
// open repairs. A repair's own write lowers the other bounds of its range, because the repair may yet fail.
//
// A replica that cannot store writes is sent only corrections of the rows that it has. It then lacks tombstones that the
// proof covers, as if it had purged them. So no data that they hide may arrive: the proof ends at the table's purge mark,
// a read repair before the sync voids it, and one that began before the sync is refused afterwards.
//
// Proofs are void once the replicas or the grace change, a replica reports damage, or a peer's disk is rolled back. They
// are kept in memory, so that neither a crash nor a rollback of this node's own disk can leave a proof that is no
// longer true.
import { visitEarliestDeaths } from "../../data/rows/mutation-deaths.ts"
import { firstTable } from "../../data/rows/mutation-updates.ts"
import { purgeMarkOf } from "../../data/store/purge-mark.ts"
import { ringFraction } from "../../data/ring/range-set.ts"
import type { Epoch, TableId, TableSchema } from "../../data/schema/schema.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { ownReplicaSet } from "../cluster/replica-set.ts"
import { ProofBounds } from "./proof-bounds.ts"

export interface RepairProofsOptions {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  /** A counter that changes whenever a peer is admitted with an old copy of its disk. */
  rollbacks(): number
  canStore(): boolean
  /** See PurgePolicy.trustedSeconds. */
  trustedSeconds(): number
  /** See DelayedWrites.refuseEarlierCopies. */
  refuseEarlierCopies(table: TableId): void
}

interface TableProofs {
  readonly bounds: ProofBounds
  /** The replicas, disks and grace for which the proofs hold. */
  readonly conditions: string
}

export class RepairProofs {
  readonly #options: RepairProofsOptions
  readonly #tables = new Map<TableId, TableProofs>()
  /** For each table, the replica that made this node's last repair of it fail. */
  readonly #failures = new Map<TableId, { readonly replica: NodeId; readonly atSeconds: number }>()
  readonly #provenAtMs = new Map<TableId, number>()

  constructor(options: RepairProofsOptions) {
    this.#options = options
  }

  /**
   * Opens a proof, and returns the latest bound that this replica allows. Returns null if the range's owners are changing
   * or are not those of epoch `since`.
   */
  open(
    table: TableSchema,
    range: TokenRange,
    id: number,
    since: Epoch,
  ): { isFull: boolean; limitSeconds: number } | null {
    const { self, metadata, clock, canStore, trustedSeconds } = this.#options
    const replicas = ownReplicaSet(metadata.current().scopeOf(table), table.keyspace, self)
    if (replicas.moving.length > 0 || replicas.since !== since) return null
    const bounds = this.#current(table.id) ?? this.#create(table)
    const boundSeconds = Math.floor(clock.nowMicros() / 1e6)
    const { isFull } = bounds.open(id, { range, isFull: !canStore(), boundSeconds })
    return { isFull, limitSeconds: isFull ? Math.max(0, purgeMarkOf(table.descriptor, trustedSeconds())) : Infinity }
  }

  /** Must be called after the comparison. Returns false if the proof is void. */
  compared(table: TableId, id: number): boolean {
    const repair = this.#current(table)?.opened(id)
    if (repair?.isFull === true) this.#options.refuseEarlierCopies(table)
    return repair !== undefined
  }

  /** Records an open proof, with a bound of at most `limitSeconds`. Returns false if it is void. */
  confirm(table: TableId, id: number, limitSeconds: number): boolean {
    const bounds = this.#current(table)
    if (bounds?.opened(id) === undefined) return false
    bounds.confirm(id, limitSeconds)
    this.#provenAtMs.set(table, this.#options.clock.monotonicMs())
    return true
  }

  /**
   * Takes the place of `arrived` for a repair's write. Returns false if the write counts as an ordinary read repair,
   * because its proof is not open here, or the disk has filled up since the proof opened.
   */
  admitRepair(mutation: Buffer, id: number): boolean {
    const bounds = this.#current(firstTable(mutation))
    const repair = bounds?.opened(id)
    if (bounds === null || repair === undefined || !(repair.isFull || this.#options.canStore())) return false
    bounds.voidCorrecting(repair)
    visitEarliestDeaths(mutation, (_, second) => bounds.lowerBeside(repair, second))
    return true
  }

  /** Must be called in the turn in which the store accepts a mutation. */
  arrived(mutation: Buffer, isReadRepair: boolean): void {
    if (this.#tables.size === 0) return
    if (isReadRepair) this.#tables.get(firstTable(mutation))?.bounds.voidCorrecting()
    visitEarliestDeaths(mutation, this.#lower)
  }

  readonly #lower = (table: TableId, second: number): void => this.#tables.get(table)?.bounds.lowerTo(second)

  /** The range's bound in seconds since 1970, or 0 if part of it has no proof. */
  boundOf(table: TableId, range: TokenRange): number {
    return this.#current(table)?.of(range) ?? 0
  }

  /**
   * No replica has a value that is hidden by data of this node that died before the returned second. It is 0 while one of
   * this node's ranges is moving, and Infinity if this node is their only replica.
   */
  provenBefore({ id, keyspace }: TableSchema): number {
    const { self, metadata } = this.#options
    const { moving, shared } = ownReplicaSet(metadata.current().scopeOf({ id, keyspace }), keyspace, self)
    if (moving.length > 0) return 0
    if (shared.length === 0) return Infinity
    return this.#current(id)?.earliest(shared) ?? 0
  }

  /** When the table's last proof was confirmed, by the monotonic clock. */
  provenAtMs(table: TableId): number {
    return this.#provenAtMs.get(table) ?? -Infinity
  }

  /** Notes the replica that made a repair fail, for reports. */
  failed(table: TableId, replica: NodeId): void {
    this.#failures.set(table, { replica, atSeconds: Math.floor(this.#options.clock.nowMicros() / 1e6) })
  }

  /** The replica that made a repair of the table fail, unless all of this node's ranges were repaired since. */
  failedReplica(table: TableSchema): NodeId | null {
    const failure = this.#failures.get(table.id)
    return failure === undefined || this.provenBefore(table) >= failure.atSeconds ? null : failure.replica
  }

  #current(id: TableId): ProofBounds | null {
    const proofs = this.#tables.get(id)
    if (proofs === undefined) return null
    const table = this.#options.metadata.current().schema.tableById(id)
    if (table !== null && proofs.conditions === this.#conditionsOf(table)) return proofs.bounds
    this.#tables.delete(id)
    return null
  }

  #create(table: TableSchema): ProofBounds {
    const snapshot = this.#options.metadata.current()
    const { schema } = snapshot
    for (const byTable of [this.#tables, this.#failures, this.#provenAtMs])
      for (const id of byTable.keys()) if (schema.tableById(id) === null) byTable.delete(id)
    const { ringRanges } = ownReplicaSet(snapshot, table.keyspace, this.#options.self)
    const bounds = new ProofBounds(ringRanges)
    this.#tables.set(table.id, { bounds, conditions: this.#conditionsOf(table) })
    return bounds
  }

  #conditionsOf(table: TableSchema): string {
    const { id, keyspace } = table
    const { self, metadata, rollbacks } = this.#options
    const snapshot = metadata.current()
    const { since } = ownReplicaSet(snapshot, keyspace, self)
    const damage = snapshot.damage.of(table).map(({ node, ranges }) => `${node}:${ringFraction(ranges)}`)
    return `${since} ${damage.join()} ${snapshot.schema.tableById(id)?.options.gcGraceSeconds} ${rollbacks()}`
  }
}
