// Serves one read command on a top-N view (ranked-rows.ts). A rank depends on all earlier rows, so the input is always
// read forwards and from the head of a partition, or from a row of known rank. The command's slices apply afterwards.
//
// - A scan reads the first rows of many partitions with one command. Their number for each partition is the DEPTH. A
//   partition that needs more, because of ties or the view's WHERE, is finished with commands of its own. If that
//   happens often, the depth grows.
// - A reversed read keeps the last rows of a forward pass, as many as fit in memory, and repeats that for earlier rows.
import { partitionPoint } from "../../data/arrays.ts"
import { componentCount, componentEnd } from "../../data/comparator.ts"
import type { RowSink } from "../../data/local-store.ts"
import { compareToBound, sliceEnd } from "../../data/range-tombstones.ts"
import { type ClusteringSlice, NO_LIMIT, type ReadCommand, isInSlice } from "../../data/read-command.ts"
import { Buffer, assert } from "../../runtime/pure.ts"
import { RankCounter, type RankPosition, withRank } from "./rank-counter.ts"
import type { RankingPlan } from "./ranking-plan.ts"
import type { Reads, RowSource } from "./row-source.ts"
import { LimitedOutput, type Partition, type SourceRow, readPage } from "./source-pages.ts"

/** A scan would rather read this many unneeded rows than send another command. */
const ROWS_PER_COMMAND = 256
/** Rows that a partition read requests beyond its estimate, so that a few ties need no second command. */
const SPARE_ROWS = 4
const GROWTH = 4
const FROM_HEAD = { start: new Uint8Array(0), startInclusive: true }

type Visitor = (position: RankPosition, bytes: Buffer) => void

export class RankedRead {
  readonly #plan: RankingPlan
  readonly #input: RowSource
  readonly #command: ReadCommand
  readonly #output: LimitedOutput
  readonly #onRow: (position: RankPosition) => void
  /** True if every input row takes a rank of its own, so that the view's limit is a number of input rows. */
  readonly #isExact: boolean
  /** The part of each partition that the input is asked for. */
  #head: readonly ClusteringSlice[] | null

  /** `onRow` is called for each row that the sink receives. */
  constructor(
    plan: RankingPlan,
    input: RowSource,
    command: ReadCommand,
    sink: RowSink,
    onRow: (position: RankPosition) => void,
  ) {
    this.#plan = plan
    this.#input = input
    this.#command = command
    this.#output = new LimitedOutput(command, sink)
    this.#onRow = onRow
    this.#isExact = plan.ranking.function === "row_number" && plan.condition === null
    this.#head = command.slices?.slice(-1).map((last) => ({ ...last, ...FROM_HEAD })) ?? null
  }

  /** `resumed` is the position of the command's `after`, if it is known. */
  *run(resumed: RankPosition | null): Reads {
    const { target, after, reversed, table } = this.#command
    assert(!reversed || target.kind === "partition", "only a partition is read in reverse")
    const first = target.kind === "partition" ? target : after
    if (first !== null && after?.clustering !== null) {
      const partition = { token: first.token, key: Buffer.from(first.key) }
      const from = after?.clustering ?? null
      if (reversed) yield* this.#backwards(partition, from)
      else
        yield* this.#finish(this.#enter(partition, resumed), (position, bytes) => {
          const { clustering } = position
          if (from === null || table.compareClustering(clustering, 0, clustering.length, from, 0, from.length) > 0)
            this.#emit(position, bytes)
        })
    }
    if (target.kind === "range") yield* this.#scan(after === null ? null : { ...after, clustering: null })
    this.#output.end()
  }

  *#scan(from: ReadCommand["after"]): Reads {
    const { ranking, sizes } = this.#plan
    const output = this.#output
    let after = from
    let depth = this.#estimate(ranking.limit, this.#command.perPartitionLimit) + (this.#isExact ? 0 : 1)
    // The cost of the commands for single partitions, in rows, less what a greater depth would have cost.
    let excessRows = 0
    for (let limit = output.wanted; output.wanted > 0; limit *= GROWTH) {
      limit = Math.min(limit, sizes.rankScanRows)
      const command = {
        ...this.#command,
        slices: this.#head,
        after,
        limit,
        perPartitionLimit: Math.min(depth, NO_LIMIT),
      }
      const { rows, hasMore } = yield* readPage(this.#input, command, sizes.rankCommandBytes)
      let next = 0
      while (next < rows.length && output.wanted > 0 && excessRows <= 2 * ROWS_PER_COMMAND) {
        const start = next
        const { partition } = rows[start] as SourceRow
        const counter = this.#enter(partition, null)
        while (rows[next]?.partition === partition) this.#count(counter, rows[next++] as SourceRow, this.#emit)
        const isTooShallow = next - start >= depth && this.#needsMore(counter)
        if (isTooShallow || (next === rows.length && hasMore)) yield* this.#finish(counter, this.#emit)
        excessRows = Math.max(0, excessRows + (isTooShallow ? ROWS_PER_COMMAND : 0) - depth)
        after = { ...partition, clustering: null }
      }
      if (!hasMore && next === rows.length) return
      if (excessRows > 2 * ROWS_PER_COMMAND) [depth, excessRows] = [2 * depth, 0]
    }
  }

  *#backwards(partition: Partition, from: Uint8Array | null): Reads {
    const output = this.#output
    const { table } = this.#command
    for (let end = from; ;) {
      // A joined row's clustering is not a valid bound: it may have nulls, or a component that belongs to no side.
      if (end !== null && table.view?.join === undefined) this.#head = [{ ...FROM_HEAD, end, endInclusive: false }]
      // The last rows, by their index in this pass.
      const kept = new Map<number, Parameters<Visitor>>()
      let [dropped, keptBytes] = [0, 0]
      const counter = this.#enter(partition, null)
      yield* this.#finish(counter, (position, bytes) => {
        const { clustering } = position
        if (end !== null && table.compareClustering(clustering, 0, clustering.length, end, 0, end.length) >= 0)
          return counter.stop()
        kept.set(dropped + kept.size, [position, bytes])
        keptBytes += bytes.length
        while (kept.size > output.room || (kept.size > 1 && keptBytes > this.#plan.sizes.rankCommandBytes)) {
          keptBytes -= (kept.get(dropped) as Parameters<Visitor>)[1].length
          kept.delete(dropped++)
        }
      })
      for (const [position, bytes] of [...kept.values()].reverse()) {
        this.#emit(position, bytes)
        if (output.room === 0) return
        end = position.clustering
      }
      if (dropped === 0) return
    }
  }

  /** Reads the counter's partition until it ends, the view's limit is reached or the sink has enough. */
  *#finish(counter: RankCounter, visit: Visitor): Reads {
    const { sizes } = this.#plan
    const { partition } = counter
    const target = { kind: "partition", ...partition } as const
    let limit = this.#estimate(counter.ranksLeft, this.#output.room) + (this.#isExact ? 0 : SPARE_ROWS)
    for (; this.#needsMore(counter); limit *= GROWTH) {
      limit = Math.min(limit, sizes.selectCommandRows, this.#isExact ? counter.ranksLeft : NO_LIMIT)
      const after = counter.seen === null ? null : { ...partition, clustering: counter.seen }
      const command = {
        ...this.#command,
        target,
        slices: this.#head,
        reversed: false,
        after,
        limit,
        perPartitionLimit: NO_LIMIT,
      }
      const { rows, hasMore } = yield* readPage(this.#input, command, sizes.rankCommandBytes)
      for (const row of rows) this.#count(counter, row, visit)
      if (!hasMore) return
    }
  }

  /** Estimates the input rows that a partition needs, if the sink accepts `room` rows of it. */
  #estimate(ranksLeft: number, room: number): number {
    const { slices, reversed } = this.#command
    const skipsRows = slices !== null || this.#plan.filter !== null
    return Math.max(1, Math.min(ranksLeft, reversed ? NO_LIMIT : room + (skipsRows ? ROWS_PER_COMMAND : 0)))
  }

  #enter(partition: Partition, last: RankPosition | null): RankCounter {
    this.#output.enter(partition)
    return new RankCounter(this.#plan, partition, this.#command.nowSeconds, last)
  }

  #needsMore(counter: RankCounter): boolean {
    return this.#output.room > 0 && !counter.isComplete
  }

  /** Ranks an input row, and visits it if the view shows it and it is in the command's slices. */
  #count(counter: RankCounter, { bytes }: SourceRow, visit: Visitor): void {
    const position = this.#needsMore(counter) ? counter.count(bytes) : null
    if (position !== null && isInSlices(this.#command, position.clustering)) {
      const { filter, ranking } = this.#plan
      if (
        filter?.holds(position.key, withRank(bytes, ranking.column, position.rank), 0, this.#command.nowSeconds) !==
        false
      )
        visit(position, bytes)
    }
  }

  readonly #emit: Visitor = (position, stored) => {
    const { readsRank, ranking } = this.#plan
    const bytes = readsRank ? withRank(stored, ranking.column, position.rank) : stored
    this.#onRow(position)
    this.#output.row(bytes, bytes.length)
  }
}

function isInSlices({ table, slices }: ReadCommand, clustering: Buffer): boolean {
  if (slices === null) return true
  const endsBefore = (slice: ClusteringSlice): boolean =>
    compareToBound(clustering, 0, clustering.length, slice.end, sliceEnd(slice).side, table.compareClustering) > 0
  const slice = slices[partitionPoint(slices, endsBefore)]
  if (slice === undefined || !isInSlice(table, clustering, slice)) return false
  // The null of a LEFT JOIN sorts first, but satisfies no bound.
  let at = 0
  while (at < clustering.length && clustering.readInt32BE(at) >= 0) at = componentEnd(clustering, at)
  const testsNull = (bound: Uint8Array): boolean =>
    componentCount(bound, 0, bound.length) > componentCount(clustering, 0, at) &&
    table.compareClustering(clustering, 0, at, bound, 0, bound.length) === 0
  return at === clustering.length || !(testsNull(slice.start) || testsNull(slice.end))
}
