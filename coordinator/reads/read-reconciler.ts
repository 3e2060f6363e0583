// The slow half of a read: full data from all replicas contacted, merged (read-merge.ts), those that were behind repaired
// and waited for, and on past the frontier until the limit is reached or all is read.
//
// It reads one page: when an answer ends at its byte limit, the sink gets what is merged so far and is told the cut.
import type { Consistency, RequestError } from "../../cql/errors.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { RowSink } from "../../data/local-store.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { Epoch } from "../../data/schema.ts"
import { ReadFailureError, ReadTimeoutError, WriteFailureError, WriteTimeoutError } from "../../cql/errors.ts"
import { disjointRangeTombstones, strongerDeletion } from "../../data/range-tombstones.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { ringPieces } from "../cluster/ring-pieces.ts"
import { caughtUpOr } from "../requests/catch-up.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { Exchanges } from "./exchanges.ts"
import { withFailedReplica } from "./failed-replica.ts"
import { VERB } from "../requests/messages.ts"
import type { Trace } from "../requests/trace.ts"
import type { ExchangeListener, ReadExchange } from "./read-exchange.ts"
import { type MergedPartition, comparePartitions, emitPartition, liveRows } from "./merged-partition.ts"
import { type MergedAnswer, mergeAnswers } from "./read-merge.ts"
import { laterPartitions, restOfPartition } from "./read-position.ts"
import type { PartitionRepair } from "./read-repair.ts"
import type { ReadReplicas } from "./read-replicas.ts"
import { readResponse } from "./response-reader.ts"
import type { WritePath } from "../writes/write-path.ts"

export class ReadReconciler {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #exchanges: Exchanges
  readonly #writes: WritePath

  constructor(deps: CoordinatorDeps, view: ClusterView, exchanges: Exchanges, writes: WritePath) {
    this.#deps = deps
    this.#view = view
    this.#exchanges = exchanges
    this.#writes = writes
  }

  /** Merged rows go to the sink; rejects with RequestErrors only. REQUIRES: every contact is needed. `repaired` is told how many mutations each round has sent. */
  async read(
    command: ReadCommand,
    replicas: ReadReplicas,
    consistency: Consistency,
    sink: RowSink,
    trace: Trace | null,
    repaired: ((mutations: number) => void) | null = null,
  ): Promise<void> {
    /** The partition that is being read on; its rows are kept until it is whole, since its tombstones go first. */
    let open: MergedPartition | null = null
    let left = command.limit
    let next: ReadCommand | null = command
    const emit = (partition: MergedPartition): boolean => {
      const live = Math.min(liveRows(partition), command.perPartitionLimit, left)
      left -= live
      return emitPartition(partition, live, sink) && left > 0
    }
    while (next !== null) {
      const merged: MergedAnswer = await this.#round(next, replicas, consistency, trace)
      repaired?.(merged.repairs.length)
      for (const partition of merged.partitions) {
        if (open !== null && comparePartitions(open.token, open.key, partition.token, partition.key) === 0) {
          extend(open, partition, command)
          continue
        }
        if (open !== null && !emit(open)) return
        open = partition
      }
      next = open === null ? null : continuation(command, next, open, merged, left)
      if (next !== null && open !== null && merged.isFull) {
        const limit = Math.min(command.perPartitionLimit, left)
        if (emitPartition(open, limit, sink, true)) sink.cut?.(next.target.kind === "partition" ? merged.cutAt : null)
        return
      }
    }
    if (open !== null) emit(open)
  }

  async #round(
    command: ReadCommand,
    replicas: ReadReplicas,
    consistency: Consistency,
    trace: Trace | null,
  ): Promise<MergedAnswer> {
    const { exchange, epoch } = await this.#exchange(command, replicas, consistency, trace)
    try {
      const merged = mergeAnswers(
        command,
        exchange.answers.map(({ node, bytes }) => ({ node, partitions: readResponse(bytes) })),
      )
      for (const batch of batches(merged.repairs, this.#deps.sizes)) {
        await this.#deps.router.tracing.run(trace, () => this.#repair(command, batch, epoch, replicas, consistency))
      }
      return merged
    } finally {
      exchange.release()
    }
  }

  /** `epoch`: of this node when it asked. The answers are kept until they are released. */
  async #exchange(
    command: ReadCommand,
    replicas: ReadReplicas,
    consistency: Consistency,
    trace: Trace | null,
  ): Promise<{ exchange: ReadExchange; epoch: Epoch }> {
    for (;;) {
      const { epoch } = this.#view.snapshot()
      // Part of the answer may be with the client: only the same replicas can go on with it.
      if (!this.#areOwners(command, replicas))
        throw new ReadTimeoutError(consistency, replicas.required, replicas.required, false)
      const { exchange, error } = await new Promise<{ exchange: ReadExchange; error: RequestError | null }>(
        (resolve) => {
          const listener: ExchangeListener = {
            keepsAnswers: true,
            exchanged: (done, failed) => resolve({ exchange: done, error: failed }),
          }
          this.#deps.router.tracing.run(trace, () =>
            this.#exchanges.start(command, consistency, replicas, false, listener),
          )
        },
      )
      if (error === null) return { exchange, epoch }
      exchange.release()
      if (exchange.staleEpoch <= epoch) {
        const silent = replicas.contacts.filter((node) => !exchange.answers.some((answer) => answer.node === node))
        throw withFailedReplica(error, silent.find((node) => !exchange.waiting.includes(node)) ?? silent[0])
      }
      await caughtUpOr(this.#deps, exchange.staleEpoch, error)
    }
  }

  #areOwners(command: ReadCommand, { contacts }: ReadReplicas): boolean {
    const {
      table: { keyspace },
      target,
    } = command
    const snapshot = this.#view.snapshot()
    const placements =
      target.kind === "partition"
        ? [snapshot.placement(keyspace, target.token.high, target.token.low)]
        : ringPieces(command, snapshot.ranges(keyspace), (node) => contacts.includes(node)).map(
            ({ placement }) => placement,
          )
    return placements.every(({ read }) => contacts.every((node) => read.includes(node)))
  }

  /**
   * Waits for every repair: a later read at this level must not find less. They were made when they were read, at `readAt`: a
   * TRUNCATE since then has made them void.
   */
  async #repair(
    command: ReadCommand,
    repairs: readonly PartitionRepair[],
    readAt: Epoch,
    replicas: ReadReplicas,
    consistency: Consistency,
  ): Promise<void> {
    await Promise.all(
      repairs.map(
        ({ node, mutation }) =>
          new Promise<void>((resolve, reject) => {
            const fail = (error: RequestError): void => reject(withFailedReplica(error, node))
            const completion: Completion = {
              done: (error) => {
                if (error === null) resolve()
                else if (error instanceof WriteTimeoutError)
                  fail(new ReadTimeoutError(consistency, replicas.required - 1, replicas.required, true))
                else if (error instanceof WriteFailureError)
                  fail(
                    new ReadFailureError(consistency, replicas.required - 1, replicas.required, error.failures, true),
                  )
                else fail(error)
              },
            }
            this.#writes.deliver(VERB.readRepair, command.table.keyspace, mutation, readAt, node, completion)
          }),
      ),
    )
  }
}

function* batches(repairs: readonly PartitionRepair[], sizes: InternalSizes): Generator<PartitionRepair[]> {
  let batch: PartitionRepair[] = []
  let bytes = 0
  for (const repair of repairs) {
    batch.push(repair)
    bytes += repair.mutation.length
    if (batch.length < sizes.readRepairBatch && bytes < sizes.readRepairBatchBytes) continue
    yield batch
    batch = []
    bytes = 0
  }
  if (batch.length > 0) yield batch
}

/** Where to read on; null: the limit is reached or everything was read. */
function continuation(
  whole: ReadCommand,
  round: ReadCommand,
  open: MergedPartition,
  merged: MergedAnswer,
  left: number,
): ReadCommand | null {
  // A live static row counts only when no row behind it does: until the partition is whole it takes up no limit.
  const rows = open.rows.filter(({ row, live }) => live && !row.isStatic).length
  const inPartition = Math.min(left, whole.perPartitionLimit) - rows
  const more = left - Math.min(liveRows(open), whole.perPartitionLimit)
  const position = { token: open.token, key: open.key, bound: merged.cutAt }
  const rest = inPartition > 0 ? restOfPartition(whole, position) : null
  // The rest of this partition first, by itself: its own limit is partly used up.
  if (rest !== null) return { ...rest, limit: inPartition, perPartitionLimit: NO_LIMIT }
  const isPart = round.target.kind === "partition"
  // A range goes on behind the partition when its answers were cut there, or when the partition was finished by itself.
  const later = more > 0 && (merged.isCut || isPart) ? laterPartitions(whole, position) : null
  return later === null ? null : { ...later, limit: more }
}

/** Adds what a later round found of the same partition; the static row has been seen. */
function extend(open: MergedPartition, more: MergedPartition, command: ReadCommand): void {
  open.deletion = strongerDeletion(open.deletion, more.deletion)
  open.tombstones = disjointRangeTombstones(
    [...open.tombstones, ...more.tombstones],
    open.deletion,
    command.table.compareClustering,
  )
  for (const row of more.rows) if (!row.row.isStatic) open.rows.push(row)
}
