// Scans a table for a SELECT whose replicas can filter or aggregate its rows (docs/internals/scans.md).
//
// 1. One replica scans a piece of the range. It divides the piece into LEAVES of a few hundred rows, and returns each leaf's
//    bound, its hash, and what is left of its rows after the reduction.
// 2. The other replicas that the consistency level needs hash their own rows between the same bounds.
// 3. A leaf on which all agree is passed to the SELECT. Any other is read in the ordinary way, which merges and repairs it.
//
// The ordinary read also takes over, for a growing number of rows, whenever a replica cannot be asked or gives no response.
// All errors therefore come from it. Unlike it, a reduced scan ignores the command's limit, and ends when the SELECT stops it.
import { type Consistency, UnavailableError } from "../../cql/errors.ts"
import type { ReducibleSink, Reduction } from "../../cql/select/run/reduction.ts"
import { type ReadCommand, copyReadCommand } from "../../data/store/read-command.ts"
import type { RowPosition } from "../../data/store/row-observer.ts"
import { equalTokens, rangeContains, unwrap } from "../../data/ring/token.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Random } from "../../runtime/random.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { ringPieces } from "../cluster/ring-pieces.ts"
import { type ReadAdmission, overloadedByReads } from "../reads/read-admission.ts"
import type { ReadPath } from "../reads/read-path.ts"
import { chooseReplicasOf } from "../reads/read-replicas.ts"
import type { ReplicaLatency } from "../reads/replica-latency.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { timeLeftMs } from "../requests/deadline.ts"
import type { Trace } from "../requests/trace.ts"
import { LeafSink } from "./leaf-sink.ts"
import type { Bound, Leaf, ScanRequest } from "./scan-messages.ts"
import type { ScanReplicas } from "./scan-replicas.ts"

/** The first piece is small, because a LIMIT may need few rows. Each is twice the last. */
const FIRST_PIECE_LEAVES = 2
const MAX_PIECE_LEAVES = 64
/** There is no speculative retry. After this part of the time that is left, the ordinary read takes over, which has one. */
const TIMEOUT_FRACTION = 1 / 10

export interface ScanParts {
  readonly deps: CoordinatorDeps
  readonly view: ClusterView
  readonly latency: ReplicaLatency
  readonly admission: ReadAdmission
  readonly reads: ReadPath
  readonly replicas: ScanReplicas
  readonly random: Random
}

export class ReducedScan {
  readonly #parts: ScanParts
  readonly #command: ReadCommand
  readonly #consistency: Consistency
  readonly #select: ReducibleSink
  readonly #sink: LeafSink
  readonly #completion: Completion
  readonly #trace: Trace | null
  #pieceLeaves = FIRST_PIECE_LEAVES
  #failures = 0
  #leaves = 0
  #differing = 0

  constructor(
    parts: ScanParts,
    command: ReadCommand,
    level: Consistency,
    select: ReducibleSink,
    completion: Completion,
  ) {
    this.#parts = parts
    this.#command = copyReadCommand(command)
    this.#consistency = level
    this.#select = select
    this.#sink = new LeafSink(command.table, select)
    this.#completion = completion
    this.#trace = parts.deps.router.tracing.trace
  }

  /** Rejects with a RequestError, or with an error of the SELECT. The caller must then call the completion. */
  async run(whole: TokenRange, reduction: Reduction): Promise<void> {
    const { after } = this.#command
    const ranges = unwrap(whole)
    const first =
      after === null ? 0 : ranges.findIndex((range) => rangeContains(range, after.token.high, after.token.low))
    let position = after && ({ ...after.token, key: after.key, clustering: after.clustering } as RowPosition)
    for (let range of ranges.slice(Math.max(first, 0))) {
      while (!this.#sink.isStopped) {
        this.#checkWanted()
        const [piece, nodes] = this.#nextPiece(range, position)
        position = await this.#readPiece(piece, nodes, position, reduction)
        if (position !== null) continue
        if (equalTokens(piece.end, range.end)) break
        range = { start: piece.end, end: range.end }
      }
    }
    this.#checkWanted()
    this.#trace?.event(
      `Replicas filtered or aggregated ${this.#leaves} batches of rows, of which ${this.#differing} differed and were read again`,
    )
    this.#sink.end()
    if (!this.#sink.isStopped) this.#select.exhausted()
  }

  /** Returns the part of the range that has the position and one set of replicas, and those to ask. */
  #nextPiece(range: TokenRange, position: RowPosition | null): [TokenRange, readonly NodeId[]] {
    const { view, latency, admission } = this.#parts
    const { keyspace, id } = this.#command.table
    const rest = { target: { kind: "range", range } as const, after: position && { ...position, token: position } }
    const [piece] = ringPieces(rest, view.snapshot().ranges(keyspace), (node) => view.isAlive(node))
    if (piece === undefined || admission.isFullFor(id)) return [piece?.range ?? range, []]
    const replicas = chooseReplicasOf(view, latency, this.#command.table, piece.placement.read, this.#consistency)
    return [piece.range, replicas instanceof UnavailableError ? [] : replicas.contacts]
  }

  /** Resolves with the position that it has reached. */
  async #readPiece(
    range: TokenRange,
    [first, ...others]: readonly NodeId[],
    after: RowPosition | null,
    reduction: Reduction,
  ): Promise<Bound> {
    const { deps } = this.#parts
    const request = this.#request(range, after, reduction, others.length > 0)
    const leaves = first === undefined ? [] : await this.#ask(first, request)
    const digest = { ...request, reduction: null, bounds: leaves.map(({ bound }) => bound) }
    const hashes = await Promise.all(leaves.length === 0 ? [] : others.map((node) => this.#ask(node, digest)))
    // A slow replica responds with fewer leaves.
    const count = hashes.reduce((least, { length }) => Math.min(least, length), leaves.length)
    if (count === 0) return this.#readRows(range, after, null, deps.sizes.selectCommandRows * 2 ** this.#failures++)
    this.#pieceLeaves = Math.min(2 * count, MAX_PIECE_LEAVES)
    for (const [index, { bound, high, low, items }] of leaves.slice(0, count).entries()) {
      if (this.#sink.isStopped) break
      this.#checkWanted()
      this.#leaves++
      if (hashes.every((each) => (each[index] as Leaf).high === high && (each[index] as Leaf).low === low))
        this.#sink.addItems(items)
      else {
        this.#differing++
        await this.#readRows(range, after, bound, Infinity)
      }
      after = bound
    }
    await deps.clock.nextSlice()
    return after
  }

  async #ask(node: NodeId, request: ScanRequest): Promise<Leaf[]> {
    const { view, replicas } = this.#parts
    const leaves = await replicas.ask(node, request)
    const work = request.reduction === null ? "Hashed" : "Scanned"
    this.#trace?.event(
      leaves.length === 0
        ? `/${view.addressOf(node)} refused or did not respond: reading all rows instead`
        : `${work} ${leaves.length} batches of rows on /${view.addressOf(node)}`,
    )
    return leaves
  }

  #request(range: TokenRange, after: RowPosition | null, reduction: Reduction, isCompared: boolean): ScanRequest {
    const { table, slices, bypassesCache = false, nowSeconds, limit, deadlineMs } = this.#command
    const { deps, view, random } = this.#parts
    const scope = { epoch: view.snapshot().epoch, table: table.id, range, after, slices, bypassesCache, nowSeconds }
    const seed = isCompared ? random.uint32() : null
    const timeoutMs = Math.ceil(TIMEOUT_FRACTION * timeLeftMs(deps.clock, deadlineMs, deps.timeouts.rangeMs))
    return {
      ...scope,
      timeoutMs,
      seed,
      reduction,
      bounds: [],
      maxLeaves: this.#pieceLeaves,
      maxRows: limit,
    }
  }

  /** Reads up to the bound, or about `maxRows` live rows, in the ordinary way. Resolves with the position reached. */
  async #readRows(range: TokenRange, from: RowPosition | null, bound: Bound, maxRows: number): Promise<Bound> {
    const { deps, reads } = this.#parts
    const [sink, whole] = [this.#sink, this.#completion]
    // Two at least, because a partition that is resumed counts as a row if it has a static one.
    const limit =
      2 + (bound === null ? Math.min(this.#command.limit, deps.sizes.selectCommandRows) : deps.sizes.scanStepRows)
    const target = { kind: "range", range: { start: range.start, end: bound ?? range.end } } as const
    for (let [rows, after] = [0, from]; ; after = sink.reached) {
      if (rows >= maxRows) return after
      this.#checkWanted()
      const command = { ...this.#command, target, limit, after: after && { ...after, token: after } }
      sink.beginRead(bound)
      await new Promise<void>((resolve, reject) => {
        const completion: Completion = {
          done: (error) => (error === null ? resolve() : reject(error)),
          holdsPart: true,
          get isUnwanted() {
            return whole.isUnwanted === true
          },
        }
        deps.router.tracing.run(this.#trace, () => reads.read(command, this.#consistency, sink, completion))
      })
      if (sink.isStopped || sink.isBeyond || sink.live < limit) return bound
      rows += sink.live
      await deps.clock.nextSlice()
    }
  }

  /** The client may have gone, or the statement may have timed out or been cancelled. */
  #checkWanted(): void {
    if (this.#completion.isUnwanted === true) throw overloadedByReads()
  }
}
