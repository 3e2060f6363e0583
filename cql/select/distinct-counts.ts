// The row source (row-source.ts) of a SELECT that needs a view's distinct counts. They come from hidden parts: views
// that are sorted by the counted values (cql/views/emit/distinct.ts).
//
// The view's own rows decide which groups exist. The SELECT evaluates HAVING and LIMIT as each group passes, so this
// source holds back a page of its input, reads the counts of its groups, and then passes both on.
import type { InternalSizes } from "../../data/internal-sizes.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import { clusteringStart } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { compareTokens } from "../../data/token.ts"
import { groupDepth } from "../../data/view-groups.ts"
import { Buffer } from "../../runtime/pure.ts"
import { NO_VALUES } from "../terms/bind-variables.ts"
import { CachedGroups } from "./cached-groups.ts"
import type { DistinctPart } from "./distinct-plan.ts"
import { ReadCondition } from "./read-condition.ts"
import {
  type Reads,
  type RowSource,
  STORED_ROWS,
  type SourceCommand,
  type SourceSink,
  type Supplied,
} from "./row-source.ts"
import { prefixOf } from "./select-groups.ts"
import { RowReader } from "./select-row-reader.ts"
import { bindTerms } from "./selection.ts"
import { LimitedOutput, type SourceRow, afterRow, readPage } from "./source-pages.ts"
import { type AggregateResult, type Group, aggregateCommand } from "./view-aggregates.ts"

interface CountedGroup extends Group {
  /** The distinct counts, by their indexes among the aggregates of the SELECT. */
  readonly counts: (AggregateResult | undefined)[]
}

const ZERO = resultOf(Buffer.alloc(8))
/** The number of groups that a command asks for is an estimate, which filters may show to be too low. */
const GROWTH = 4

export class DistinctCounts implements RowSource {
  readonly #parts: readonly DistinctPart[]
  readonly #input: RowSource
  readonly #sizes: InternalSizes
  /** The counts of a group that the parts lack. */
  readonly #zeros: CountedGroup["counts"] = []
  /** The most recent group, whose rows may continue in the next page of the input. */
  #last: CountedGroup | null = null
  #scale = 1

  constructor(parts: readonly DistinctPart[], input: RowSource, sizes: InternalSizes) {
    this.#parts = parts
    this.#input = input
    this.#sizes = sizes
    for (const { indexes } of parts) indexes.forEach((index, at) => (this.#zeros[at] ??= index < 0 ? undefined : ZERO))
  }

  *read(command: SourceCommand, sink: SourceSink): Reads<boolean> {
    const { joinCommandRows, joinCommandBytes } = this.#sizes
    const limit = Math.min(command.limit, joinCommandRows)
    const groups = command.groups && Math.min(command.groups * this.#scale, joinCommandRows)
    const { rows, hasMore } = yield* readPage(this.#input, { ...command, limit, groups }, joinCommandBytes)
    if (hasMore) this.#scale = Math.min(this.#scale * GROWTH, joinCommandRows)
    const counted = yield* this.#count(rows, command)
    const output = new LimitedOutput({ ...command, limit: NO_LIMIT }, sink)
    for (const [index, { partition, bytes, supplied }] of rows.entries()) {
      if (output.wanted === 0) break
      const results = (counted[index] as CountedGroup).counts.map((count, at) => count ?? supplied?.results[at])
      output.enter(partition)
      output.row(bytes, bytes.length, { ...supplied, results })
    }
    output.end()
    return hasMore || output.wanted === 0
  }

  /** Returns the group of each row, with its counts. */
  *#count(rows: readonly SourceRow[], command: ReadCommand): Reads<CountedGroup[]> {
    const { table, slices, target, reversed } = command
    const depth = groupDepth(table)
    // Each run of groups takes one read of each part. The first partition has its own, as it may begin in the middle.
    const runs: CountedGroup[][] = []
    const counted = rows.map((row) => {
      const [last, group] = [this.#last, groupOf(row, depth)]
      if (last !== null && compareGroups(table, last, group) === 0) return last
      // If the command skips groups between these two, reading a part from one to the other could take much longer.
      const isNext =
        last?.key.equals(group.key) === true ? (slices?.length ?? 1) === 1 : slices === null && runs.length > 1
      if (runs.length === 0 || !isNext) runs.push([])
      this.#last = { token: group.token, key: group.key, prefix: group.prefix, counts: [...this.#zeros] }
      runs.at(-1)?.push(this.#last)
      return this.#last
    })
    for (const [index, run] of runs.entries()) {
      if (reversed) run.reverse()
      const [first, last] = [run[0], run.at(-1)] as [Group, Group]
      const slice = { start: first.prefix, startInclusive: true, end: last.prefix, endInclusive: true }
      const extent = first.key.equals(last.key)
        ? { slices: [slice] }
        : { target, slices: null, after: { ...(runs[index - 1]?.[0] as Group), clustering: null } }
      for (const part of this.#parts) {
        const read = { ...aggregateCommand(part.table, first, command.nowSeconds), aggregateLevel: undefined }
        yield* countFrom(part, run, { ...read, ...extent }, this.#sizes)
      }
    }
    return counted
  }
}

/** Sets the counts that one part has for the groups. REQUIRES: they ascend, and the command covers them. */
function* countFrom(part: DistinctPart, wanted: CountedGroup[], command: ReadCommand, sizes: InternalSizes): Reads {
  const { table, selection, indexes } = part
  const { nowSeconds } = command
  const cache = { indexes, firstRows: sizes.groupFirstRows, needsFirstRow: false, hasCondition: false }
  const source = part.isCached ? new CachedGroups(cache) : STORED_ROWS
  const [depth, condition] = [groupDepth(table), ReadCondition.of(table)]
  const states = selection.aggregates.map((call) => call.function.newState())
  const reader = new RowReader(table, selection.fetched, selection.needsCells)
  const scope = { row: reader, terms: bindTerms(selection, NO_VALUES), aggregates: [], nowSeconds }
  let done = 0
  /** The group whose rows are being added to `states`. */
  let open: Group | null = null
  /** Ends the open group. The wanted groups before it have no values in the part. */
  const close = (results: Supplied["results"] = indexes.map((index) => states[index])): void => {
    for (; open !== null && done < wanted.length; done++) {
      const group = wanted[done] as CountedGroup
      const order = compareGroups(table, group, open)
      if (order > 0) break
      if (order < 0) continue
      for (const [at, result] of results.entries())
        if (result !== undefined) group.counts[at] = resultOf(result.compute())
    }
    for (const state of states) state.reset()
    open = null
  }
  const limit = sizes.joinCommandRows
  for (let [after, scale] = [command.after, 1]; done < wanted.length; scale *= GROWTH) {
    const groups = Math.min((wanted.length - done) * scale, limit)
    const { rows, hasMore } = yield* readPage(source, { ...command, after, limit, groups }, sizes.joinCommandBytes)
    for (const row of rows) {
      const group = groupOf(row, depth)
      if (open !== null && compareGroups(table, open, group) !== 0) close()
      open = group
      if (row.supplied !== undefined) close(row.supplied.results)
      else if (condition?.holds(group.key, row.bytes, 0, nowSeconds) !== false) {
        reader.partition(group.key)
        reader.row(row.bytes, 0, nowSeconds)
        selection.aggregates.forEach((call, at) => states[at]?.add(call.arguments.map((each) => each.evaluate(scope))))
      }
    }
    if (hasMore) after = afterRow(rows.at(-1) as SourceRow)
    if (!hasMore || (after?.clustering === null && command.target.kind === "partition")) return close()
  }
}

function resultOf(value: Uint8Array | null): AggregateResult {
  return { compute: () => value }
}

function groupOf({ partition: { token, key }, bytes, supplied }: SourceRow, depth: number): Group {
  return { token, key, prefix: supplied?.prefix ?? prefixOf(bytes, clusteringStart(0), depth) }
}

function compareGroups(view: TableSchema, a: Group, b: Group): number {
  const order = compareTokens(a.token, b.token) || a.key.compare(b.key)
  if (order !== 0 || a.prefix.length === 0) return order
  return view.compareClustering(a.prefix, 0, a.prefix.length, b.prefix, 0, b.prefix.length)
}
