// One node's coordinator: the write path, the read path and the replica's side, wired together.
import { CONSISTENCY, type Consistency, UnavailableError, type WriteType } from "../cql/errors.ts"
import type { CasRequest } from "../cql/plan.ts"
import type { FiguresSink } from "../cql/select/view-aggregates.ts"
import { clientErrorOf } from "../cql/unexpected.ts"
import type { RowSink } from "../data/local-store.ts"
import type { DirectRead, DirectSink } from "../data/direct-read.ts"
import type { ReadCommand } from "../data/read-command.ts"
import type { ReportBug } from "../runtime/bugs.ts"
import type { Epoch, TableId } from "../data/schema.ts"
import type { Clock } from "../runtime/clock.ts"
import type { NodeId } from "../runtime/network.ts"
import type { Buffer, Maybe } from "../runtime/pure.ts"
import type { Completion, Coordinator } from "./requests/coordinator.ts"
import { mutationTokenHigh, mutationTokenLow } from "../data/mutation.ts"
import { firstTable } from "../data/mutation-updates.ts"
import type { CoordinatorDeps } from "./requests/coordinator-deps.ts"
import { reportUnexpected } from "./requests/failure.ts"
import type { ClusterMetadata } from "./cluster/cluster-metadata.ts"
import { ClusterView } from "./cluster/cluster-view.ts"
import { isSerial } from "./cluster/consistency.ts"
import type { VoidedTables } from "./cluster/voided-tables.ts"
import { BatchLog, type BatchPart } from "./batchlog/batch-log.ts"
import { KeptBatches } from "./batchlog/kept-batches.ts"
import { CounterWrites } from "./counters/counter-writes.ts"
import { GroupRead, type GroupReadParts } from "./views/aggregates/group-reads.ts"
import { KeptFigures } from "./views/aggregates/kept-figures.ts"
import type { DeliverHint } from "./hints/hint-delivery.ts"
import { Exchanges } from "./reads/exchanges.ts"
import { IndexReads } from "./indexes/index-reads.ts"
import { NearestReads } from "./indexes/nearest-reads.ts"
import { PaxosProposer } from "./paxos/paxos-proposer.ts"
import { PaxosReplica } from "./paxos/paxos-replica.ts"
import { ReadPath } from "./reads/read-path.ts"
import { ReadReconciler } from "./reads/read-reconciler.ts"
import { Replica } from "./replica.ts"
import { ReplicaLatency } from "./reads/replica-latency.ts"
import { VERB } from "./requests/messages.ts"
import { RequestTable } from "./requests/request-table.ts"
import type { CurrentTrace } from "./requests/trace.ts"
import { TraceParts } from "./requests/trace-parts.ts"
import { WriteTimestamps } from "./requests/write-timestamps.ts"
import { LocalWrites, isVoid } from "./writes/local-writes.ts"
import { WritePath } from "./writes/write-path.ts"

/** Of rows that are read elsewhere for this node's store: since when they may have become void. */
export interface CopyTime {
  /** Writes one of them. False: a TRUNCATE or DROP has made it void. */
  apply(mutation: Buffer): Maybe<boolean>
  /** They are, if they are of this table. */
  isVoid(table: TableId): boolean
}

export class NodeCoordinator implements Coordinator {
  /** See requests/mutation-size.ts. */
  readonly maxMutationBytes: number
  readonly timeouts: CoordinatorDeps["timeouts"]
  readonly tracing: CurrentTrace
  readonly traceParts: TraceParts
  /** For writes whose client gave none. */
  readonly timestamps: WriteTimestamps
  /** Of the groups of views that this node is a replica of. */
  readonly figures: KeptFigures
  readonly #groupReads: GroupReadParts
  readonly #clock: Clock
  readonly #reportBug: ReportBug
  readonly #metadata: ClusterMetadata
  readonly #voided: VoidedTables
  readonly #local: LocalWrites
  readonly #view: ClusterView
  readonly #requests: RequestTable
  readonly #speculations: RequestTable
  readonly #exchanges: Exchanges
  readonly #writes: WritePath
  readonly #reads: ReadPath
  readonly #reconciler: ReadReconciler
  readonly #indexReads: IndexReads
  readonly #nearestReads: NearestReads
  readonly #counters: CounterWrites
  readonly #batches: BatchLog
  /** Conditional updates and serial reads. */
  readonly #paxos: PaxosProposer

  /** Registers its handlers with the router: before the router starts. */
  constructor(deps: CoordinatorDeps) {
    this.#clock = deps.clock
    this.#reportBug = deps.reportBug
    this.maxMutationBytes = deps.maxMutationBytes
    this.timeouts = deps.timeouts
    this.#requests = new RequestTable(deps.clock, deps.reportBug, deps.random.child("requests").uint32())
    this.#speculations = new RequestTable(deps.clock, deps.reportBug, 0)
    const view = new ClusterView(deps.self, deps.metadata, deps.liveness)
    const { router, clock, random } = deps
    this.tracing = router.tracing
    this.traceParts = new TraceParts({
      router,
      clock,
      random: random.child("tracing"),
      addressOf: (node) => view.addressOf(node),
    })
    this.#metadata = deps.metadata
    this.#voided = deps.voided
    const keptBatches = new KeptBatches()
    this.#local = new LocalWrites(deps, keptBatches)
    this.#view = view
    const latency = new ReplicaLatency(deps.random.child("replica latency"))
    this.figures = new KeptFigures(deps)
    const readLocally = (command: ReadCommand, sink: RowSink): Maybe<void> =>
      command.figures === undefined ? deps.store.read(command, sink) : this.figures.read(command, command.figures, sink)
    const exchanges = new Exchanges(deps, view, this.#requests, this.#speculations, latency, readLocally)
    this.#exchanges = exchanges
    this.#writes = new WritePath(deps, view, this.#requests, this.#local)
    this.#reconciler = new ReadReconciler(deps, view, exchanges, this.#writes)
    this.#reads = new ReadPath(deps, view, exchanges, this.#reconciler, latency)
    this.#nearestReads = new NearestReads({ deps, view, exchanges, latency }, this.#reads)
    this.#indexReads = new IndexReads({ deps, view, exchanges, latency }, (command, consistency, sink, completion) =>
      this.read(command, consistency, sink, completion),
    )
    this.#groupReads = { deps, view, exchanges, latency, reads: this.#reads }
    new Replica(deps, readLocally, () => acceptor.settled().then(deps.writesSettled), this.#local)
    this.#batches = new BatchLog(deps, view, this.#writes, this, keptBatches)
    this.#counters = new CounterWrites(deps, view, this.#requests, this.#writes)
    this.timestamps = new WriteTimestamps(deps.clock)
    const acceptor = new PaxosReplica(deps, this.timestamps)
    this.#paxos = new PaxosProposer(deps, view, this.#requests, this.#writes, this, acceptor, this.timestamps)
  }

  get batchReplay(): BatchLog["replay"] {
    return this.#batches.replay
  }
  /** Requests in flight to other nodes. */
  get inFlight(): number {
    return this.#requests.size
  }
  /** Of answers that reads in flight keep; see reads/held-answers.ts. */
  get heldAnswerBytes(): number {
    return this.#exchanges.held.bytes
  }

  write(
    keyspace: string,
    mutations: Buffer,
    count: number,
    consistency: Consistency,
    writeType: WriteType,
    completion: Completion,
    readAt?: Epoch,
  ): void {
    this.#writes.write(keyspace, mutations, count, consistency, writeType, completion, readAt)
  }

  read(command: ReadCommand, consistency: Consistency, sink: RowSink, completion: Completion): void {
    const { nearest } = command
    if (command.index !== undefined) this.#indexReads.read(command, consistency, sink, completion)
    else if (command.figures !== undefined)
      new GroupRead(this.#groupReads, command, consistency).start(sink as RowSink & FiguresSink, completion)
    else if (nearest !== undefined && command.target.kind === "range")
      this.#nearestReads.read(command, nearest, consistency, sink, completion)
    else if (isSerial(consistency) && command.target.kind === "partition" && command.table.kind === "table")
      this.#readSerially(command, consistency, sink, completion)
    else this.#reads.read(command, consistency, sink, completion)
  }

  /**
   * Reads from all of these replicas, and gives each what it lacks, before this resolves: with the number of mutations that took. Rejects with a RequestError.
   * It reads one page, and tells the sink's `cut` if that ends early. REQUIRES: they own the range of the command.
   */
  async reconcile(command: ReadCommand, replicas: readonly NodeId[], sink: RowSink): Promise<number> {
    let mutations = 0
    await this.#reconciler.read(
      command,
      { required: replicas.length, contacts: [...replicas], spares: [] },
      CONSISTENCY.all,
      sink,
      null,
      (sent) => {
        mutations += sent
      },
    )
    return mutations
  }

  /** See ReadPath.readFrom. Rejects with a RequestError. */
  readFrom(command: ReadCommand, nodes: readonly NodeId[], sink: RowSink): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#reads.readFrom(command, nodes, sink, { done: (error) => (error === null ? resolve() : reject(error)) })
    })
  }

  /** Whether this node keeps logged batches that are not finished. */
  keepsBatches(): Promise<boolean> {
    return this.#batches.keepsAny()
  }

  /** See ReadPath.isOneEnough, ReadPath.readDirect. */
  mayReadDirect(keyspace: string, consistency: Consistency): boolean {
    return !isSerial(consistency) && this.#reads.isOneEnough(keyspace, consistency)
  }
  readDirect(read: DirectRead, sink: DirectSink): boolean {
    return this.#reads.readDirect(read, sink)
  }

  #readSerially(command: ReadCommand, serial: Consistency, sink: RowSink, completion: Completion): void {
    this.#paxos.read(command, serial, sink).then(
      () => completion.done(null),
      (error: unknown) => completion.done(clientErrorOf(error)),
    )
  }

  /** A batch over several partitions, of which all takes effect or nothing. */
  writeLogged(parts: readonly BatchPart[], consistency: Consistency, completion: Completion, readAt?: Epoch): void {
    this.#batches.write(parts, consistency, completion, readAt)
  }

  /** As `write`, of counter tables. */
  writeCounters(
    keyspace: string,
    mutations: Buffer,
    count: number,
    consistency: Consistency,
    completion: Completion,
  ): void {
    this.#counters.write(keyspace, mutations, count, consistency, completion)
  }

  /** A conditional update: resolves with whether it was applied. `commit`: the level at which its write must be kept. */
  conditionalUpdate(
    request: CasRequest,
    serial: Consistency,
    commit: Consistency,
    nowSeconds: number,
  ): Promise<boolean> {
    return this.#paxos.update(request, serial, commit, nowSeconds)
  }

  /** For a snapshot that is imported into this node's store: applies its mutations. False: a TRUNCATE or DROP since now has made the mutation void. */
  beginImport(): (mutation: Buffer) => Maybe<boolean> {
    const madeAt = Math.max(this.#metadata.current().epoch, this.#voided.epoch)
    const batches = this.#metadata.current().schema.table("system", "batches")?.id
    return (mutation) =>
      this.#local.applyAt(CONSISTENCY.any, mutation, madeAt, firstTable(mutation) === batches ? "batch" : "stream")
  }

  /** For rows that are about to be read elsewhere and brought to this node's store. */
  beginCopy(): CopyTime {
    const madeAt = this.#metadata.current().epoch
    return {
      apply: (mutation) => this.#local.apply(mutation, madeAt, "stream"),
      // While a table is being emptied here the epoch for which that is done is still to come.
      isVoid: (table) => this.#voided.has(table) || isVoid(table, madeAt, this.#metadata.current()),
    }
  }

  /** Hints.start. */
  readonly deliverHint: DeliverHint = (keyspace, mutation, madeAt, to, completion, writtenAtSeconds) => {
    const told: Completion = {
      done: (error) => {
        reportUnexpected(error, this.#reportBug, `a hint for node ${to}`)
        completion.done(error)
      },
    }
    const { write } = this.#view.snapshot().placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
    // A hint belongs to its range: whoever has lost that must not get it back.
    if (write.includes(to)) this.#writes.deliver(VERB.hint, keyspace, mutation, madeAt, to, told)
    else this.#writes.replay(keyspace, mutation, CONSISTENCY.quorum, "SIMPLE", told, madeAt, writtenAtSeconds)
  }

  /** Why not every range of the keyspace has a quorum of replicas that are up; null: it has. */
  quorumUnavailable(keyspace: string): UnavailableError | null {
    const missing = this.#view.quorumMissing(keyspace, (node) => this.#view.isAlive(node))
    return missing === null ? null : new UnavailableError(CONSISTENCY.quorum, missing.required, missing.found)
  }
  /** Every range of the keyspace has a quorum of replicas that have applied the epoch. */
  isAppliedByQuorums(keyspace: string, epoch: Epoch): boolean {
    return this.#view.quorumMissing(keyspace, (node) => this.#metadata.appliedEpoch(node) >= epoch) === null
  }

  /** The node's clock, for what runs statements. */
  monotonicMs(): number {
    return this.#clock.monotonicMs()
  }
  atTurnEnd(fn: () => void): void {
    this.#clock.atTurnEnd(fn)
  }

  /** Requests in flight are never answered any more. */
  stop(): void {
    this.#batches.stop()
    this.#requests.stop()
    this.#speculations.stop()
  }
}
