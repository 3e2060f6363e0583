// Row sources serve the read commands of a SELECT on a view whose rows are derived when it is read, such as a join or a
// top-N view. The SELECT runs as if those rows were stored. A source reads other sources, and in the end stored tables,
// whose replicas' responses the coordinator merges as usual.
import type { RowSink } from "../../data/local-store.ts"
import type { ReadCommand, ReadOmissions } from "../../data/read-command.ts"
import type { Deletion } from "../../data/row.ts"
import type { TableId } from "../../data/schema.ts"
import type { Token } from "../../data/topology.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Select } from "../plan.ts"
import { type PagingState, decodePagingState, encodePagingState } from "./paging-state.ts"
import type { AggregatesSink, Group, GroupAggregates } from "./view-aggregates.ts"

/** A coroutine that yields reads of stored tables, and is resumed when the sink has received the rows. */
export type Reads<Result = void> = Generator<{ readonly command: ReadCommand; readonly sink: RowSink }, Result, void>

/** A source serves one page of one SELECT. */
export interface RowSource {
  /** Passes rows to the sink as a table would. Fewer live rows than the limit mean that there are no more. */
  read(command: ReadCommand, sink: RowSink): Reads
  /** Returns bytes for the paging state that save the next page work. A source must also resume without them. */
  bookmark?(state: PagingState): Buffer | undefined
  /** Receives the previous page's state before the first read. */
  resume?(state: PagingState): void
}

export const STORED_ROWS: RowSource = {
  *read(command, sink) {
    yield { command, sink }
  },
}

/** Runs a SELECT on a source. The coordinator sees only the reads of stored tables. */
export class SourcedSelect implements Select, AggregatesSink {
  readonly ignoresRangeTombstones = true
  readonly omissions: ReadOmissions | undefined
  readonly #table: TableId
  readonly #select: Select
  readonly #source: RowSource
  readonly #reads: Reads
  #sink: RowSink

  constructor(table: TableId, select: Select, source: RowSource, pagingState: Uint8Array | null) {
    this.omissions = select.omissions
    this.#table = table
    this.#select = this.#sink = select
    this.#source = source
    this.#reads = readsFor(select, source)
    if (pagingState !== null) source.resume?.(decodePagingState(table, pagingState))
  }

  next(): ReadCommand | null {
    const step = this.#reads.next()
    if (step.done === true) return null
    this.#sink = step.value.sink
    return step.value.command
  }

  result(): ReturnType<Select["result"]> {
    const result = this.#select.result()
    if (result.pagingState === null || this.#source.bookmark === undefined) return result
    const state = decodePagingState(this.#table, result.pagingState)
    const bookmark = this.#source.bookmark(state)
    return { ...result, pagingState: encodePagingState(this.#table, { ...state, bookmark }) }
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#sink.partition(token, key, deletion)
  }
  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    return this.#sink.row(bytes, from, to, live)
  }
  rangeTombstone(): void {}
  partitionEnd(): void {
    this.#sink.partitionEnd()
  }

  aggregates(aggregates: GroupAggregates | null): void {
    this.#aggregatesSink.aggregates(aggregates)
  }
  group(group: Group, aggregates: GroupAggregates): boolean {
    return this.#aggregatesSink.group(group, aggregates)
  }
  scanEnded(isComplete: boolean): void {
    this.#aggregatesSink.scanEnded(isComplete)
  }

  /** A command that requests aggregates comes with a sink for them. */
  get #aggregatesSink(): AggregatesSink {
    return this.#sink as RowSink & AggregatesSink
  }
}

function* readsFor(select: Select, source: RowSource): Reads {
  for (let command = select.next(); command !== null; command = select.next()) yield* source.read(command, select)
}
