// Reads the distinct counts of some consecutive groups from one hidden part of a view.
//
// The first group is read by itself, and a scan of groups continues after it. If the scan gives up because the replicas
// differ, one page of rows is counted instead, and all this repeats from the group in which that page ended.
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { SCAN_LEVEL, groupDepth } from "../../data/view-groups.ts"
import { Buffer } from "../../runtime/pure.ts"
import { NO_VALUES } from "../terms/bind-variables.ts"
import type { DistinctPart } from "./distinct-plan.ts"
import { afterGroup, afterRow, compareGroups, groupOf, readAggregates, scanGroups } from "./group-reading.ts"
import { ReadCondition } from "./read-condition.ts"
import { type Reads, STORED_ROWS } from "./row-source.ts"
import { aggregateCommand } from "./select-partial-aggregates.ts"
import { RowReader } from "./select-row-reader.ts"
import { bindTerms } from "./selection.ts"
import { type SourceRow, readPage } from "./source-pages.ts"
import type { AggregateResult, Group } from "./view-aggregates.ts"

export interface CountedGroup extends Group {
  /** The distinct counts, by their indexes among the aggregates of the SELECT. A missing one is 0. */
  readonly counts: (Uint8Array | null)[]
}

const NO_BOUND = Buffer.alloc(0)

export class DistinctPartRead {
  readonly #part: DistinctPart
  readonly #groups: readonly CountedGroup[]
  readonly #command: ReadCommand
  readonly #sizes: InternalSizes
  /** The number of groups that have their counts. */
  #done = 0

  /** REQUIRES: `command` returned the groups from the view itself, and they are in ascending order. */
  constructor(part: DistinctPart, groups: readonly CountedGroup[], command: ReadCommand, sizes: InternalSizes) {
    this.#part = part
    this.#groups = groups
    this.#command = command
    this.#sizes = sizes
  }

  *run(): Reads {
    while (this.#left > 0) {
      yield* this.#readGroup(this.#groups[this.#done] as Group)
      if (this.#left > 0 && this.#part.isCached) {
        const scan = { ...this.#rest(), limit: this.#left, aggregateLevel: SCAN_LEVEL }
        if (yield* scanGroups(scan, (group, { states }) => this.#found(group, states))) return
      }
      if (this.#left > 0 && (yield* this.#countRows(this.#rest(), 1))) return
    }
  }

  get #left(): number {
    return this.#groups.length - this.#done
  }

  *#readGroup(group: Group): Reads {
    const command = aggregateCommand(this.#part.table, group, this.#command.nowSeconds)
    const aggregates = this.#part.isCached ? yield* readAggregates(command) : null
    const done = this.#done + 1
    if (aggregates === null) yield* this.#countRows(command, Infinity)
    else this.#found(group, aggregates.states)
    this.#done = done
  }

  /** Returns a command that covers the remaining groups. REQUIRES: at least one is done. */
  #rest(): ReadCommand {
    const [previous, last] = [this.#groups[this.#done - 1], this.#groups.at(-1)] as [Group, Group]
    const command = aggregateCommand(this.#part.table, last, this.#command.nowSeconds)
    const isOnePartition = previous.key.equals(last.key)
    return {
      ...command,
      target: isOnePartition ? command.target : this.#command.target,
      slices: [
        { start: NO_BOUND, startInclusive: true, end: isOnePartition ? last.prefix : NO_BOUND, endInclusive: true },
      ],
      after: afterGroup(previous),
    }
  }

  /** Takes the part's next group. Those before it have no values. Returns true if more are needed. */
  #found(group: Group, states: readonly AggregateResult[]): boolean {
    for (; this.#left > 0; this.#done++) {
      const wanted = this.#groups[this.#done] as CountedGroup
      const order = compareGroups(this.#part.table, wanted, group)
      if (order > 0) return true
      if (order < 0) continue
      for (const { selected, stored } of this.#part.counts) wanted.counts[selected] = states[stored]?.compute() ?? null
    }
    return false
  }

  /** Counts the groups that end within so many pages of rows. Returns true if the command has no more rows. */
  *#countRows(command: ReadCommand, pages: number): Reads<boolean> {
    const { table, selection } = this.#part
    const { joinCommandRows: limit, joinCommandBytes } = this.#sizes
    const { nowSeconds } = command
    const [depth, condition] = [groupDepth(table), ReadCondition.of(table)]
    const states = selection.aggregates.map((call) => call.function.newState())
    const reader = new RowReader(table, selection.fetched, selection.needsCells)
    const scope = { row: reader, terms: bindTerms(selection, NO_VALUES), aggregates: [], nowSeconds }
    let open: Group | null = null
    for (let page = 0, { after } = command; page < pages; page++) {
      const next = { ...command, after, limit, aggregateLevel: undefined }
      const { rows, isCut } = yield* readPage(STORED_ROWS, next, joinCommandBytes)
      for (const row of rows) {
        const group = groupOf(row, depth)
        if (open !== null && compareGroups(table, open, group) !== 0) {
          this.#found(open, states)
          for (const state of states) state.reset()
        }
        open = group
        if (condition?.holds(group.key, row.bytes, 0, nowSeconds) === false) continue
        reader.partition(group.key)
        reader.row(row.bytes, 0, nowSeconds)
        selection.aggregates.forEach((call, at) => states[at]?.add(call.arguments.map((each) => each.evaluate(scope))))
      }
      if ((rows.length < limit && !isCut) || (table.clustering.length === 0 && command.target.kind === "partition")) {
        if (open !== null) this.#found(open, states)
        return true
      }
      after = afterRow(rows.at(-1) as SourceRow)
    }
    return false
  }
}
