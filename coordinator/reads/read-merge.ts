// Merges the responses of several replicas to one read command.
//
// 1. A response that reached a row or byte limit says nothing about the rows after its last position, its FRONTIER.
//    Past the lowest frontier, another replica's rows may have been deleted or overwritten on the replica that stopped.
//    They are left out, and the caller continues from the frontier (short read protection). Each round advances by at
//    least one row.
// 2. Partitions are merged in token and key order. The result has the newest partition deletion, the disjoint union of
//    the range tombstones, and each row reconciled from all versions, minus what those deletions cover.
// 3. Whatever a replica lacks of the merged partition becomes its read repair, except for dead data that it may have
//    purged (old-deaths.ts).
//
// A view's stored rows are called entries. They carry the base cells that determine their key, and have their own merge
// rule. They are never read-repaired, because a merged entry may describe a state that no base replica ever had
// (docs/internals/views.md, section 0).
import { ByteReader } from "../../data/support/bytes.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/store/read-command.ts"
import { mergeRows } from "../../data/rows/reconcile.ts"
import {
  type Bound,
  compareBounds,
  compareToBound,
  coveringDeletion,
  disjointRangeTombstones,
  endBound,
  startBound,
  strongerDeletion,
} from "../../data/rows/range-tombstones.ts"
import { decodeRow, rowBytes } from "../../data/rows/row-format.ts"
import type { Deletion, RangeTombstone, Row } from "../../data/rows/row.ts"
import { mergeEntries } from "../../data/entries/view-entry.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { type MergedPartition, type MergedRow, comparePartitions } from "./merged-partition.ts"
import { type ReadPosition, boundAfterRow } from "./read-position.ts"
import { type PartitionRepair, type ReplicaVersion, repairsOf } from "./read-repair.ts"
import { type ResponsePartition, type ResponseRow, rowClustering } from "./response-reader.ts"
import { isRowLive } from "./row-liveness.ts"

export interface DecodedResponse {
  readonly node: NodeId
  readonly partitions: readonly ResponsePartition[]
  /** See ReplicaVersion. Absent if the replica was not asked. */
  readonly repairedBefore?: number
}

export interface MergeResult {
  readonly partitions: MergedPartition[]
  readonly repairs: PartitionRepair[]
  /**
   * Whether some response ended at a limit. More rows may then follow `cutAt` in the last partition, or follow that
   * partition if `cutAt` is null.
   */
  readonly isCut: boolean
  readonly cutAt: Bound | null
  /** Whether some response ended at its byte limit. */
  readonly isFull: boolean
}

export function mergeResponses(command: ReadCommand, answers: readonly DecodedResponse[]): MergeResult {
  const merger = new Merger(command)
  return merger.merge(answers)
}

class Merger {
  readonly #command: ReadCommand

  constructor(command: ReadCommand) {
    this.#command = command
  }

  merge(answers: readonly DecodedResponse[]): MergeResult {
    const frontier = this.#frontier(answers)
    const partitions: MergedPartition[] = []
    const repairs: PartitionRepair[] = []
    const isFull = answers.some((answer) => answer.partitions.at(-1)?.cut !== undefined)
    for (const versions of groupPartitions(answers)) {
      const first = versions.find((version) => version !== null) as ResponsePartition
      if (frontier !== null && comparePartitions(first.token, first.key, frontier.token, frontier.key) > 0) break
      const isLast = frontier !== null && comparePartitions(first.token, first.key, frontier.token, frontier.key) === 0
      const end = this.#lower(isLast ? (frontier as ReadPosition).bound : null, this.#partitionFrontier(versions))
      const merged = this.#mergePartition(answers, versions, first, end, repairs)
      partitions.push(merged)
      // A scan needs no further round for a partition that has reached its own limit.
      if (end !== null && !isLast && this.#command.target.kind === "range" && this.#isAtLimit(merged)) continue
      if (end !== null) return { partitions, repairs, isCut: true, cutAt: end, isFull }
    }
    return { partitions, repairs, isCut: frontier !== null, cutAt: null, isFull }
  }

  #isAtLimit({ rows }: MergedPartition): boolean {
    return rows.filter(({ row, live }) => live && !row.isStatic).length >= this.#command.perPartitionLimit
  }

  /** The lowest end position among the responses that reached a limit, or null if all are complete. */
  #frontier(answers: readonly DecodedResponse[]): ReadPosition | null {
    let lowest = null as ReadPosition | null
    for (const { partitions } of answers) {
      let live = 0
      for (const partition of partitions) live += partition.live
      const last = partitions.at(-1)
      const isAtLimit = live >= this.#command.limit
      if (last === undefined || (last.cut === undefined && !isAtLimit)) continue
      const bound = this.#lower(last.cut ?? null, isAtLimit ? this.#afterLastRow(last) : null)
      const end: ReadPosition = { token: last.token, key: last.key, bound }
      if (lowest === null || this.#comparePositions(end, lowest) < 0) lowest = end
    }
    return lowest
  }

  /** The frontier within one partition, among the responses that reached the per-partition limit. */
  #partitionFrontier(versions: readonly (ResponsePartition | null)[]): Bound | null {
    let lowest = null as Bound | null
    if (this.#command.perPartitionLimit === NO_LIMIT) return null
    for (const version of versions) {
      if (version === null || version.live < this.#command.perPartitionLimit) continue
      lowest = this.#lower(lowest, this.#afterLastRow(version))
    }
    return lowest
  }

  /**
   * How far into the partition a response that reached a row limit has read. Null means to its end. Its `cut` may lie
   * further on, because a replica skips the rest of a partition that has reached its own limit.
   */
  #afterLastRow({ rows }: ResponsePartition): Bound | null {
    const last = rows.at(-1)
    return last === undefined || last.isStatic ? null : boundAfterRow(rowClustering(last.bytes), this.#command.reversed)
  }

  /** Returns the earlier bound in reading order. Null stands for the end of the partition. */
  #lower(a: Bound | null, b: Bound | null): Bound | null {
    if (a === null) return b
    if (b === null) return a
    return this.#compareBounds(a, b) <= 0 ? a : b
  }

  #compareBounds(a: Bound, b: Bound): number {
    const order = compareBounds(a, b, this.#command.table.compareClustering)
    return this.#command.reversed ? -order : order
  }

  #isPast(clustering: Buffer, { prefix, side }: Bound): boolean {
    const order = compareToBound(clustering, 0, clustering.length, prefix, side, this.#command.table.compareClustering)
    return this.#command.reversed ? order < 0 : order > 0
  }

  #compareClusterings(a: Buffer, b: Buffer): number {
    const order = this.#command.table.compareClustering(a, 0, a.length, b, 0, b.length)
    return this.#command.reversed ? -order : order
  }

  #comparePositions(a: ReadPosition, b: ReadPosition): number {
    const order = comparePartitions(a.token, a.key, b.token, b.key)
    if (order !== 0) return order
    if (a.bound === null || b.bound === null) return a.bound === b.bound ? 0 : a.bound === null ? 1 : -1
    return this.#compareBounds(a.bound, b.bound)
  }

  #mergePartition(
    answers: readonly DecodedResponse[],
    versions: readonly (ResponsePartition | null)[],
    first: ResponsePartition,
    end: Bound | null,
    repairs: PartitionRepair[],
  ): MergedPartition {
    const { table, omissions } = this.#command
    let deletion: Deletion | null = null
    const tombstones: RangeTombstone[] = []
    for (const version of versions) {
      if (version === null) continue
      deletion = strongerDeletion(deletion, version.deletion)
      for (const tombstone of version.tombstones) {
        // Past the frontier, a replica may have tombstones that it did not send. They must not be treated as missing.
        const first = this.#command.reversed ? endBound(tombstone) : startBound(tombstone)
        if (end === null || this.#compareBounds(first, end) < 0) tombstones.push(tombstone)
      }
    }
    const merged: MergedPartition = {
      token: first.token,
      key: first.key,
      deletion,
      rows: [],
      tombstones: disjointRangeTombstones(tombstones, deletion, table.compareClustering),
    }
    const replicaVersions = answers.map(({ node, repairedBefore = Infinity }, index): ReplicaVersion => ({
      node,
      repairedBefore,
      partition: versions[index] ?? null,
      rows: new Map(),
    }))
    this.#mergeRows(versions, merged, end, replicaVersions)
    if (table.kind === "view" || table.options.readRepair === "NONE" || omissions !== undefined) return merged
    for (const replica of replicaVersions)
      for (const mutation of repairsOf(this.#command, merged, replica, replicaVersions))
        repairs.push({ node: replica.node, mutation })
    return merged
  }

  /** Merges the replicas' sorted rows, taking all versions of the next clustering at each step. */
  #mergeRows(
    versions: readonly (ResponsePartition | null)[],
    merged: MergedPartition,
    end: Bound | null,
    replicaVersions: readonly ReplicaVersion[],
  ): void {
    const at = versions.map(() => 0)
    const next = versions.map((version) => version?.rows[0] ?? null)
    for (;;) {
      let lowest = null as ResponseRow | null
      for (const row of next) if (row !== null && (lowest === null || this.#compareRows(row, lowest) < 0)) lowest = row
      if (lowest === null) return
      if (end !== null && !lowest.isStatic && this.#isPast(rowClustering(lowest.bytes), end)) return
      const group: { readonly index: number; readonly row: Row }[] = []
      let agreeing = 0
      next.forEach((row, index) => {
        if (row === null || this.#compareRows(row, lowest) !== 0) return
        // An entry carries its deletions. A table's row may differ by an omitted one, and needs a read repair anyway.
        if (this.#command.table.kind === "view" || row.bytes.equals(lowest.bytes)) agreeing++
        group.push({ index, row: decodeRow(new ByteReader(row.bytes)) })
        next[index] = (versions[index] as ResponsePartition).rows[++(at[index] as number)] ?? null
      })
      const row = this.#mergeRow(
        group.map((member) => member.row),
        merged,
        agreeing === versions.length,
      )
      if (row === null) continue
      merged.rows.push(row)
      for (const member of group) replicaVersions[member.index]?.rows.set(row, member.row)
    }
  }

  #compareRows(a: ResponseRow, b: ResponseRow): number {
    if (a.isStatic || b.isStatic) return a.isStatic === b.isStatic ? 0 : a.isStatic ? -1 : 1
    return this.#compareClusterings(rowClustering(a.bytes), rowClustering(b.bytes))
  }

  #mergeRow(versions: Row[], merged: MergedPartition, isAgreed: boolean): MergedRow | null {
    const { table, nowSeconds } = this.#command
    const first = versions[0] as Row
    const { clustering } = first
    const ranged = first.isStatic
      ? null
      : coveringDeletion(merged.tombstones, clustering, 0, clustering.length, table.compareClustering)
    const covering = strongerDeletion(merged.deletion, ranged)
    let row: Row | null
    if (table.kind === "view") {
      if (covering !== null)
        versions.push({ ...first, marker: null, deletion: covering, complexDeletions: [], cells: [] })
      row = mergeEntries(table, versions)
    } else row = mergeRows(versions, covering)
    if (row === null) return null
    const live = isRowLive(table, merged.key, row, nowSeconds)
    // Live versions of a table's row can merge into a dead one, and only the lookup repairs them.
    return { row, bytes: rowBytes(row), live, isDisputed: !isAgreed && (live || table.kind !== "view") }
  }
}

/** Groups the responses by partition, in order. Each group has every response's version of the partition, or null. */
function groupPartitions(answers: readonly DecodedResponse[]): (ResponsePartition | null)[][] {
  const groups: (ResponsePartition | null)[][] = []
  const at = answers.map(() => 0)
  for (;;) {
    let lowest = null as ResponsePartition | null
    answers.forEach(({ partitions }, index) => {
      const next = partitions[at[index] as number]
      if (
        next !== undefined &&
        (lowest === null || comparePartitions(next.token, next.key, lowest.token, lowest.key) < 0)
      )
        lowest = next
    })
    if (lowest === null) return groups
    const { token, key } = lowest
    groups.push(
      answers.map(({ partitions }, index) => {
        const next = partitions[at[index] as number]
        if (next === undefined || comparePartitions(next.token, next.key, token, key) !== 0) return null
        at[index] = (at[index] as number) + 1
        return next
      }),
    )
  }
}
