// Row sources serve the read commands of a SELECT on a view whose rows are derived when it is read, such as a join or a
// top-N view. The SELECT runs as if those rows were stored. A source reads other sources, and in the end stored tables,
// whose replicas' responses the coordinator merges as usual.
import type { RowSink } from "../../../data/store/local-store.ts"
import type { ReadCommand, ReadOmissions } from "../../../data/store/read-command.ts"
import type { Deletion } from "../../../data/rows/row.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import type { Token } from "../../../data/ring/topology.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { Select } from "../../plan.ts"
import { type PagingState, decodePagingState, encodePagingState } from "./paging-state.ts"
import type { AggregateResult, AggregatesSink, Group, GroupAggregates } from "./view-aggregates.ts"

/** A command that requests aggregates comes with the methods that receive them. */
type StoredSink = RowSink & Partial<AggregatesSink>

/** A coroutine that yields reads of stored tables, and is resumed when the sink has received the rows. */
export type Reads<Result = void> = Generator<{ readonly command: ReadCommand; readonly sink: StoredSink }, Result, void>

export interface SourceCommand extends ReadCommand {
  /** An estimate of the number of groups that are needed. If set, a source may pass on more groups than `limit`. */
  readonly groups?: number | undefined
}

/** What a source has computed for a group. The sink may keep it. */
export interface Supplied {
  /** The error that aggregating the group's rows would raise. */
  readonly error?: Error | undefined
  /** Results for the whole group, by the index of the aggregate in the SELECT. The sink computes the others. */
  readonly results: readonly (AggregateResult | undefined)[]
  /** True if the group has no rows after all. */
  readonly isEmpty?: boolean
}

/** Stands for all rows of a group, including those that have already been passed on. */
export interface WholeGroup extends Group, Supplied {
  /** The group's first row, if its key is needed as that row has it. */
  readonly firstRow: Buffer | undefined
  /** The estimated memory use of `results`. */
  readonly bytes: number
}

export interface SourceSink extends RowSink {
  row(bytes: Uint8Array, from: number, to: number, live: boolean, supplied?: Supplied): boolean
  /** Called outside any partition, and not by a read that also passes on rows. Returns false to stop the read. */
  wholeGroup(group: WholeGroup): boolean
}

/** A source serves one page of one SELECT. */
export interface RowSource {
  /**
   * Passes rows to the sink as a table would: fewer live rows than the limit mean that there are no more. A source may
   * instead return whether more may follow. If so, it has passed on at least one, and the caller resumes after the last.
   */
  read(command: SourceCommand, sink: SourceSink): Reads<boolean | void>
  /** Returns bytes for the paging state that save the next page work. A source must also resume without them. */
  bookmark?(state: PagingState): Buffer | undefined
  /** Receives the previous page's state before the first read. */
  resume?(state: PagingState): void
}

/** The compiled form of a source and its inputs (../sources/select-source.ts). */
export interface SourcePlan {
  /** Creates the source for one page. Null if the rows are read as they are stored. */
  readonly open: (() => RowSource) | null
  /** What the sources do, for EXPLAIN, starting with the innermost. */
  readonly steps: readonly string[]
  /** The tables that store the rows. */
  readonly tables: readonly TableSchema[]
  /** True if the source tests the view's read condition (read-condition.ts), which is otherwise left to its caller. */
  readonly appliesCondition?: true
}

export const STORED_ROWS: RowSource = {
  *read(command, sink) {
    yield { command, sink }
  },
}

/** The SELECT that issues the commands (select-run.ts). */
export interface SourceReader extends Select, Pick<SourceSink, "wholeGroup"> {
  /** `hasMore` is what the source has returned for the previous command. */
  next(hasMore?: boolean | void): SourceCommand | null
  /** Called after the last command. Returns true if a sort needs all rows again, and `next` then starts over. */
  nextPass(): boolean
}

/** Runs a SELECT on a source. The coordinator sees only the reads of stored tables. */
export class SourcedSelect implements Select, AggregatesSink {
  readonly ignoresRangeTombstones = true
  readonly omissions: ReadOmissions | undefined
  /** A group that a replica has aggregated counts as one row. */
  rowsExamined = 0
  readonly #table: TableId
  readonly #select: SourceReader
  /** Null if the rows are sorted, because a page then does not resume where the last one stopped reading. */
  readonly #resumable: RowSource | null
  readonly #reads: Reads
  #sink: StoredSink

  constructor(
    table: TableId,
    select: SourceReader,
    open: () => RowSource,
    pagingState: Uint8Array | null,
    isSorted: boolean,
  ) {
    this.omissions = select.omissions
    this.#table = table
    this.#select = this.#sink = select
    const source = open()
    this.#resumable = isSorted ? null : source
    this.#reads = readsFor(select, source, open)
    if (pagingState !== null) this.#resumable?.resume?.(decodePagingState(table, pagingState))
  }

  next(): ReadCommand | null {
    const step = this.#reads.next()
    if (step.done === true) return null
    this.#sink = step.value.sink
    return step.value.command
  }

  result(): ReturnType<Select["result"]> {
    const result = this.#select.result()
    if (result.pagingState === null || this.#resumable?.bookmark === undefined) return result
    const state = decodePagingState(this.#table, result.pagingState)
    const bookmark = this.#resumable.bookmark(state)
    return { ...result, pagingState: encodePagingState(this.#table, { ...state, bookmark }) }
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#sink.partition(token, key, deletion)
  }
  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    this.rowsExamined++
    return this.#sink.row(bytes, from, to, live)
  }
  rangeTombstone(): void {}
  partitionEnd(): void {
    this.#sink.partitionEnd()
  }

  aggregates(aggregates: GroupAggregates | null): void {
    if (aggregates !== null) this.rowsExamined++
    this.#sink.aggregates?.(aggregates)
  }
  group(group: Group, aggregates: GroupAggregates): boolean {
    this.rowsExamined++
    return this.#sink.group?.(group, aggregates) === true
  }
  scanEnded(isComplete: boolean): void {
    this.#sink.scanEnded?.(isComplete)
  }
}

function* readsFor(select: SourceReader, first: RowSource, open: () => RowSource): Reads {
  for (let source = first; ; source = open()) {
    let command = select.next()
    while (command !== null) command = select.next(yield* source.read(command, select))
    if (!select.nextPass()) return
  }
}
