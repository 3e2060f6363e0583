// This replica's proofs that every replica has its tombstones. Compaction purges only what they cover
// (docs/internals/purging.md). A repair's coordinator takes every replica of the range through three steps
// (proof-round.ts):
//
//   open      before the comparison: the replica notes its own time as the bound of the proof
//   sync      after it: the replica syncs its commit log
//   confirm   after all have synced: the replica records the bound for the range
//
// INVARIANT: every tombstone or expired cell on this replica that died before a range's bound was here when that repair
// opened. A write that brings an older one lowers the table's bounds, including those of open repairs. Read repairs do
// not, because their source keeps the tombstone until it has a proof of its own. The source may still lose it, so
// incremental repair relies on a second set of bounds, which read repairs lower too.
//
// Proofs are void once the replicas or the grace change, a replica reports damage, or a peer's disk is rolled back. They
// are kept in memory, so that neither a crash nor a rollback of this node's own disk can leave a proof that is no
// longer true.
import { visitEarliestDeaths } from "../../data/mutation-deaths.ts"
import { ringFraction } from "../../data/range-set.ts"
import type { Epoch, TableId, TableSchema } from "../../data/schema.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { ownReplicaSet } from "../cluster/replica-set.ts"
import { ProofBounds } from "./proof-bounds.ts"

/** What died before a `purgeable` bound may be purged. What died before a `compared` bound was also part of a repair. */
type BoundKind = "purgeable" | "compared"

export interface RepairProofsOptions {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  /** A counter that changes whenever a peer is admitted with an old copy of its disk. */
  rollbacks(): number
}

interface TableProofs extends Readonly<Record<BoundKind, ProofBounds>> {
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

  /** Opens a proof, and returns false if the range's owners are changing or are not those of epoch `since`. */
  open(table: TableSchema, id: number, since: Epoch): boolean {
    const { self, metadata, clock } = this.#options
    const replicas = ownReplicaSet(metadata.current(), table.keyspace, self)
    if (replicas.moving.length > 0 || replicas.since !== since) return false
    const proofs = this.#current(table.id) ?? this.#create(table)
    const nowSeconds = Math.floor(clock.nowMicros() / 1e6)
    proofs.purgeable.open(id, nowSeconds)
    proofs.compared.open(id, nowSeconds)
    return true
  }

  isOpen(table: TableId, id: number): boolean {
    return this.#current(table)?.purgeable.isOpen(id) === true
  }

  /** Records an open proof, with a bound of at most `limitSeconds`. Returns false if it is void. */
  confirm(table: TableId, id: number, range: TokenRange, limitSeconds: number): boolean {
    const proofs = this.#current(table)
    if (proofs === null || !proofs.purgeable.isOpen(id)) return false
    proofs.purgeable.confirm(id, range, limitSeconds)
    proofs.compared.confirm(id, range, limitSeconds)
    this.#provenAtMs.set(table, this.#options.clock.monotonicMs())
    return true
  }

  /** Must be called before a mutation is applied. The writes of a repair count as read repairs. */
  arriving(mutation: Buffer, isReadRepair = false): void {
    if (this.#tables.size > 0) visitEarliestDeaths(mutation, isReadRepair ? this.#lowerCompared : this.#lowerBoth)
  }

  readonly #lowerCompared = (table: TableId, second: number): void => this.#tables.get(table)?.compared.lowerTo(second)

  readonly #lowerBoth = (table: TableId, second: number): void => {
    const proofs = this.#tables.get(table)
    proofs?.purgeable.lowerTo(second)
    proofs?.compared.lowerTo(second)
  }

  /** The range's bound in seconds since 1970, or 0 if part of it has no proof. */
  boundOf(table: TableId, range: TokenRange, kind: BoundKind = "purgeable"): number {
    return this.#current(table)?.[kind].of(range) ?? 0
  }

  /**
   * Every replica has the data of this node that died before the returned second. It is 0 while one of this node's
   * ranges is moving, and Infinity if this node is their only replica.
   */
  provenBefore({ id, keyspace }: TableSchema, kind: BoundKind = "purgeable"): number {
    const { self, metadata } = this.#options
    const { moving, shared } = ownReplicaSet(metadata.current(), keyspace, self)
    if (moving.length > 0) return 0
    if (shared.length === 0) return Infinity
    return this.#current(id)?.[kind].earliest(shared) ?? 0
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

  #current(id: TableId): TableProofs | null {
    const proofs = this.#tables.get(id)
    if (proofs === undefined) return null
    const table = this.#options.metadata.current().schema.tableById(id)
    if (table !== null && proofs.conditions === this.#conditionsOf(table)) return proofs
    this.#tables.delete(id)
    return null
  }

  #create(table: TableSchema): TableProofs {
    const snapshot = this.#options.metadata.current()
    const { schema } = snapshot
    for (const byTable of [this.#tables, this.#failures, this.#provenAtMs])
      for (const id of byTable.keys()) if (schema.tableById(id) === null) byTable.delete(id)
    const { ringRanges } = ownReplicaSet(snapshot, table.keyspace, this.#options.self)
    const proofs = {
      conditions: this.#conditionsOf(table),
      purgeable: new ProofBounds(ringRanges),
      compared: new ProofBounds(ringRanges),
    }
    this.#tables.set(table.id, proofs)
    return proofs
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
