// The row source (row-source.ts) of a SELECT that needs a view's distinct counts.
//
// The view's own rows decide which groups exist. The SELECT evaluates HAVING and LIMIT as each group passes, so this
// source holds back a batch of rows or groups, reads their counts from the hidden parts, and then passes both on.
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { RowSink } from "../../data/local-store.ts"
import type { ClusteringSlice, ReadCommand } from "../../data/read-command.ts"
import { SCAN_LEVEL, groupDepth } from "../../data/view-groups.ts"
import { Buffer, assert } from "../../runtime/pure.ts"
import { type CountedGroup, DistinctPartRead } from "./distinct-part-read.ts"
import type { DistinctPart } from "./distinct-plan.ts"
import { afterGroup, afterRow, compareGroups, groupOf, readAggregates, scanGroups } from "./group-reading.ts"
import { type Reads, type RowSource, STORED_ROWS } from "./row-source.ts"
import { LimitedOutput, type SourceRow, readPage } from "./source-pages.ts"
import type { AggregatesSink, Group, GroupAggregates } from "./view-aggregates.ts"

interface CountsSink extends RowSink, AggregatesSink {
  /** Receives the distinct counts of the group whose rows or aggregates follow. */
  distinctCounts(counts: CountedGroup["counts"]): void
}

export class DistinctCounts implements RowSource {
  readonly #parts: readonly DistinctPart[]
  readonly #sizes: InternalSizes
  /** The most recent group, whose rows may continue in the next batch. */
  #last: CountedGroup | null = null

  constructor(parts: readonly DistinctPart[], sizes: InternalSizes) {
    this.#parts = parts
    this.#sizes = sizes
  }

  read(command: ReadCommand, sink: CountsSink): Reads {
    if (command.aggregateLevel === undefined) return this.#readRows(command, sink)
    return command.aggregateLevel === SCAN_LEVEL ? this.#scan(command, sink) : this.#readGroup(command, sink)
  }

  *#readGroup(command: ReadCommand, sink: CountsSink): Reads {
    const { target, slices } = command
    assert(target.kind === "partition" && slices !== null, "a group is a slice of one partition")
    const prefix = Buffer.from((slices[0] as ClusteringSlice).start)
    const aggregates = yield* readAggregates(command)
    if (aggregates !== null && aggregates.rows > 0) {
      const [group] = yield* this.#counted([{ token: target.token, key: Buffer.from(target.key), prefix }], command)
      sink.distinctCounts((group as CountedGroup).counts)
    }
    sink.aggregates(aggregates)
  }

  *#scan(command: ReadCommand, sink: CountsSink): Reads {
    // The command's limit is an estimate, which filters may show to be too low.
    for (let { after, limit: wanted } = command; ; wanted *= 4) {
      const limit = Math.min(wanted, this.#sizes.joinCommandRows)
      const groups: Group[] = []
      const results: GroupAggregates[] = []
      let freeBytes = this.#sizes.joinCommandBytes
      const hasRoom = (): boolean => groups.length < limit && freeBytes > 0
      const isComplete = yield* scanGroups({ ...command, after, limit }, (group, aggregates) => {
        groups.push(group)
        results.push(aggregates)
        freeBytes -= group.key.length + group.prefix.length + (aggregates.bytes ?? 0)
        return hasRoom()
      })
      for (const [index, group] of (yield* this.#counted(groups, command)).entries()) {
        sink.distinctCounts(group.counts)
        if (!sink.group(group, results[index] as GroupAggregates)) return sink.scanEnded(false)
      }
      if (hasRoom()) return sink.scanEnded(isComplete)
      after = afterGroup(groups.at(-1) as Group)
    }
  }

  *#readRows(command: ReadCommand, sink: CountsSink): Reads {
    const output = new LimitedOutput(command, sink)
    const depth = groupDepth(command.table)
    for (let { after } = command; output.wanted > 0;) {
      const limit = Math.min(output.wanted, this.#sizes.joinCommandRows)
      const { rows, isCut } = yield* readPage(STORED_ROWS, { ...command, after, limit }, this.#sizes.joinCommandBytes)
      const groups = yield* this.#counted(
        rows.map((row) => groupOf(row, depth)),
        command,
      )
      for (const [index, { partition, bytes }] of rows.entries()) {
        if (output.wanted === 0) break
        output.enter(partition)
        sink.distinctCounts((groups[index] as CountedGroup).counts)
        output.row(bytes, bytes.length)
      }
      if (rows.length < limit && !isCut) break
      after = afterRow(rows.at(-1) as SourceRow)
      if (after?.clustering === null && command.target.kind === "partition") break
    }
    output.end()
  }

  /** Returns the groups, which may repeat, with their counts. */
  *#counted(groups: readonly Group[], command: ReadCommand): Reads<CountedGroup[]> {
    const runs: CountedGroup[][] = []
    const counted = groups.map((group) => {
      const last = this.#last
      if (last !== null && compareGroups(command.table, last, group) === 0) return last
      if (last === null || runs.length === 0 || !readsAllBetween(command, last, group)) runs.push([])
      this.#last = { token: group.token, key: group.key, prefix: group.prefix, counts: [] }
      runs.at(-1)?.push(this.#last)
      return this.#last
    })
    for (const run of runs) {
      if (command.reversed) run.reverse()
      for (const part of this.#parts) yield* new DistinctPartRead(part, run, command, this.#sizes).run()
    }
    return counted
  }
}

/** If the command skips groups between these two, scanning a part from one to the other could take much longer. */
function readsAllBetween({ slices, aggregateLevel }: ReadCommand, a: Group, b: Group): boolean {
  return slices === null || aggregateLevel === SCAN_LEVEL || (slices.length === 1 && a.key.equals(b.key))
}
