// Anti-entropy repair of one token range of one table.
//
// 1. The coordinator requests the Merkle tree leaf digests of the range from every replica (digest-exchange.ts).
// 2. A leaf that differs and has many rows is split and compared again.
// 3. The remaining differing ranges are read from all replicas and merged, as in a read repair at ALL, and each replica
//    receives what it lacks as mutations. The mutations carry the metadata epoch of the read, so a TRUNCATE between the
//    read and the write discards them.
//    Replicas apply them like any write, which also updates their views.
//
// Tombstones that are too old to be included in the digests are still sent for leaves that differ for another reason,
// since they may yet prevent a deleted row from being resurrected.
import { RequestError } from "../../cql/errors.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { RowSink } from "../../data/local-store.ts"
import type { LeafDigest } from "../../data/range-digest.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../cluster/cluster-metadata.ts"
import { failedReplicaOf } from "../reads/failed-replica.ts"
import type { ReadPosition } from "../reads/read-position.ts"
import { ScanPage } from "../reads/scan-page.ts"
import type { DigestResponse, DigestExchange } from "./digest-exchange.ts"
import { type Difference, FANOUT, differences, joinNeighbours, splitRange } from "./merkle-tree.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"

const ATTEMPTS = 5
const RETRY_MS = 1000
/** A range that takes too long to read is split into this many parts, which are compared separately. */
const PARTS = 16

/** A repair cannot continue. The mutations that it has already sent remain valid. */
export class RepairError extends Error {
  override readonly name = "RepairError"
  /** The replica that made it fail, if one did: the others may still be repaired without it. */
  readonly replica: NodeId | null

  constructor(message: string, replica: NodeId | null = null) {
    super(message)
    this.replica = replica
  }
}

export interface RangeRepairOptions {
  readonly sizes: InternalSizes
  readonly self: NodeId
  readonly digests: DigestExchange
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  /** See NodeCoordinator.reconcile. */
  reconcile(command: ReadCommand, replicas: readonly NodeId[], sink: RowSink): Promise<number>
}

/** The unit of repair: one token range of one table, with one set of replicas. */
export interface RepairSession {
  readonly table: TableSchema
  readonly range: TokenRange
  readonly replicas: readonly NodeId[]
  /** Whether some replicas were left out, in which case the range is not recorded as repaired. */
  readonly isPartial?: boolean
}

export interface RangeTask extends RepairSession {
  /** Whether replicas throttle their scans, to leave most of their time to client requests. */
  readonly isSlow: boolean
  /** Tombstones from this second on are compared and sent even if they are older than gc_grace_seconds. */
  readonly unprovenFrom: number
  /** Returns false once the repair should stop. */
  shouldContinue(): boolean
}

/**
 * Repairs the range, and resolves with the number of mutations sent to replicas. Rejects with RepairError.
 * REQUIRES: the range does not wrap around.
 */
export function repairRange(options: RangeRepairOptions, task: RangeTask): Promise<number> {
  return new RangeRepair(options, task).compare(task.range, Infinity)
}

class RangeRepair {
  readonly #options: RangeRepairOptions
  readonly #task: RangeTask

  constructor(options: RangeRepairOptions, task: RangeTask) {
    this.#options = options
    this.#task = task
  }

  /**
   * Compares a range and repairs its differences, recursively. `rows` is its row count, or Infinity if that is unknown.
   */
  async compare(range: TokenRange, rows: number): Promise<number> {
    const leaves = splitRange(range, FANOUT)
    const digests = await this.#digests(range)
    if (digests === null) return this.#compareInParts(range)
    const pageRows = this.#options.sizes.repairPageRows
    let mutations = 0
    const small: Difference[] = []
    for (const difference of differences(leaves, digests)) {
      // If one leaf holds all rows of the range, it is probably a single partition, and splitting it would not help.
      if (difference.rows <= pageRows || difference.rows >= rows || leaves.length === 1) small.push(difference)
      else mutations += await this.compare(difference.range, difference.rows)
    }
    for (const difference of joinNeighbours(small, pageRows)) mutations += await this.#reconcile(difference)
    return mutations
  }

  async #compareInParts(range: TokenRange): Promise<number> {
    const parts = splitRange(range, PARTS)
    if (parts.length === 1) throw new RepairError("a partition takes too long to read")
    let mutations = 0
    for (const part of parts) mutations += await this.compare(part, Infinity)
    return mutations
  }

  /** The leaf digests of each replica, or null if the range is too large for one request. */
  async #digests(range: TokenRange): Promise<(readonly LeafDigest[])[] | null> {
    const { table, replicas, isSlow, unprovenFrom } = this.#task
    for (let attempt = 1; ; attempt++) {
      this.#check()
      const answers = await this.#options.digests.requestDigests(replicas, {
        table,
        range,
        leaves: FANOUT,
        isSlow,
        unprovenFrom,
      })
      const found = answers
        .map((answer) => (answer.kind === "digests" ? answer.digests : null))
        .filter((digests) => digests !== null)
      if (found.length === answers.length) return found
      if (answers.some(({ kind }) => kind === "tooLarge")) return null
      if (attempt === ATTEMPTS) throw failureOf(this.#options.metadata.current(), replicas, answers)
      await this.#options.clock.sleep(RETRY_MS)
    }
  }

  /** Throws RepairError if the repair was stopped, the table was dropped, ownership changed or a replica is down. */
  #check(): void {
    const { table, range, replicas, shouldContinue } = this.#task
    const { self, metadata, liveness } = this.#options
    if (!shouldContinue()) throw new RepairError("Repair was stopped")
    const snapshot = metadata.current()
    if (snapshot.schema.tableById(table.id) === null)
      throw new RepairError(`Table ${table.keyspace}.${table.name} was dropped`)
    const { read } = snapshot.placement(table.keyspace, range.end.high, range.end.low)
    const isAnyMissed = read.length !== replicas.length && this.#task.isPartial !== true
    if (!replicas.every((node) => read.includes(node)) || isAnyMissed)
      throw new RepairError("The ownership of the range changed during the repair")
    for (const node of replicas)
      if (node !== self && !liveness.isAlive(node)) throw new RepairError(notAlive(snapshot, node), node)
  }

  async #reconcile({ range, rows, bytes }: Difference): Promise<number> {
    const { replicas } = this.#task
    // Replicas on older releases ignore the byte limit, so derive the row limit from the average row size.
    const { repairPageRows: pageRows, repairPageBytes: pageBytes } = this.#options.sizes
    const limit = Math.max(1, Math.min(pageRows, Math.floor(pageBytes / Math.max(1, bytes / Math.max(1, rows)))))
    let mutations = 0
    for (let from: ReadPosition | null = null; ;) {
      const start: ReadPosition | null = from
      const { end, sent } = await this.#withRetries(async () => {
        const nowSeconds = Math.floor(this.#options.clock.nowMicros() / 1e6)
        const page = new ScanPage(
          { table: this.#tableAt(nowSeconds), nowSeconds, range, limit, pageBytes },
          start,
          null,
        )
        return { sent: await this.#options.reconcile(page.command, replicas, page), end: page.end }
      })
      mutations += sent
      if (end === null) return mutations
      from = end
    }
  }

  /** The table with the options that make a read repair send everything that this repair must deliver. */
  #tableAt(nowSeconds: number): TableSchema {
    const { table, unprovenFrom } = this.#task
    const gcGraceSeconds = Math.max(table.options.gcGraceSeconds, nowSeconds - unprovenFrom)
    return { ...table, options: { ...table.options, readRepair: "BLOCKING", gcGraceSeconds } }
  }

  async #withRetries<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      this.#check()
      try {
        return await work()
      } catch (error) {
        if (!(error instanceof RequestError)) throw error
        if (attempt === ATTEMPTS) throw new RepairError(error.message, failedReplicaOf(error))
      }
      await this.#options.clock.sleep(RETRY_MS)
    }
  }
}

/** The error for the first replica that returned no digests. */
export function failureOf(
  snapshot: Snapshot,
  replicas: readonly NodeId[],
  answers: readonly DigestResponse[],
): RepairError {
  const index = answers.findIndex(({ kind }) => kind !== "digests")
  const node = replicas[index] as NodeId
  const address = addressOf(snapshot, node)
  const { kind } = answers[index] as DigestResponse
  if (kind === "late") return new RepairError(`The clock of ${address} is minutes ahead of this node's`, node)
  if (kind === "silent") return new RepairError(`Did not get replies from all endpoints: ${address}`, node)
  return new RepairError(`Validation failed in ${address}`, node)
}

export function notAlive(snapshot: Snapshot, node: NodeId): string {
  return `Endpoint not alive: ${addressOf(snapshot, node)}`
}

function addressOf({ nodes }: Snapshot, node: NodeId): string {
  const found = nodes.get(node)
  return found === undefined ? `node ${node}` : `/${formatEndpoint(found.listenAddress, found.listenPort)}`
}
