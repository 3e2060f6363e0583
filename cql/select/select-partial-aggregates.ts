// Decides when a SELECT on a view with GROUP BY requests a group's aggregates instead of reading the group's rows. Such
// a view stores one row for each base row, and its replicas cache partial aggregates: the aggregates' states over parts
// of a group.
//
// A query that names one group in each of its partitions requests the aggregates immediately. A forward read of a token
// range or of one slice has the replicas scan the groups. Any other query, and one whose scan gives up, has to discover
// the groups: it reads a few rows, requests the aggregates of the group in which they end, and resumes after that
// group. While groups turn out to be small, it reads more rows at a time, which saves round trips.
//
// If equal keys can differ in bytes (1.5 and 1.50), a group shows the key of its first row in clustering order, so
// every query starts by reading rows. A reversed read would skip that first row, so it fetches the row before it
// requests the aggregates.
import { componentCount } from "../../data/comparator.ts"
import { type ClusteringSlice, NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import { clusteringEnd, clusteringStart, rowBytes } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { tokenOf } from "../../data/token.ts"
import { GROUP_LEVEL, SCAN_LEVEL, groupDepth, showsWrittenKey } from "../../data/view-groups.ts"
import { Buffer } from "../../runtime/pure.ts"
import { prefixOf } from "./select-groups.ts"
import type { Group, GroupAggregates } from "./view-aggregates.ts"
import { conditionColumn } from "../../data/view-shape.ts"

/** Reading this many rows costs about as much as the two round trips needed to skip them. */
const LARGE_GROUP_ROWS = 200

const NO_PREFIX = Buffer.alloc(0)
const WHOLE_PARTITION: ClusteringSlice = { start: NO_PREFIX, startInclusive: true, end: NO_PREFIX, endInclusive: true }
const ROW_WITHOUT_PREFIX = encodeGroupRow(NO_PREFIX)

/** Chooses between reading rows and requesting a group's aggregates, for one page of a query. */
export class AggregateReadPlanner {
  /** The row limit of the next command that reads rows. */
  rows: number
  /** True if the current command reads the group's first row rather than its aggregates. */
  isSeekingFirstRow = false
  /** False once rows have been requested, because the position may then be inside a group. */
  mayScan: boolean
  readonly #needsFirstRow: boolean
  #firstClustering: Buffer | null = null
  readonly #firstRows: number
  readonly #view: TableSchema
  /** The clustering prefix if the query selects exactly one group in each partition, otherwise null. */
  readonly #prefix: Buffer | null
  #isWithinGroup = false
  #requested: Group | null = null

  constructor(view: TableSchema, slices: readonly ClusteringSlice[] | null, firstRows: number, isReversed: boolean) {
    this.#needsFirstRow = isReversed && showsWrittenKey(view)
    this.mayScan = !isReversed && !showsWrittenKey(view)
    this.rows = firstRows
    this.#firstRows = firstRows
    this.#view = view
    this.#prefix = onlyPrefix(groupDepth(view), slices)
  }

  get isOneGroup(): boolean {
    return this.#prefix !== null
  }

  /** Called when a command has reached its row limit, possibly in the middle of a group. */
  onRowLimit(): void {
    this.#isWithinGroup = true
  }

  /**
   * Returns the group to request next, or null if rows should be read. `key` is the partition to read, or null for a
   * token range.
   */
  next(key: Buffer | null, after: ReadCommand["after"]): Group | null {
    if (this.isSeekingFirstRow) {
      this.isSeekingFirstRow = false
      return this.#requested
    }
    this.#requested = null
    this.#firstClustering = null
    if (this.#isWithinGroup && after !== null && after.clustering !== null) {
      const prefix = prefixOf(Buffer.from(after.clustering), 0, groupDepth(this.#view))
      this.#requested = { token: after.token, key: Buffer.from(after.key), prefix }
    } else if (key !== null && after === null && this.#prefix !== null && !showsWrittenKey(this.#view)) {
      // If equal keys can differ in bytes (1.5 and 1.50), a row must be read first to learn how the key was written.
      this.#requested = { token: tokenOf(key), key, prefix: this.#prefix }
    }
    this.#isWithinGroup = false
    this.isSeekingFirstRow = this.#requested !== null && this.#needsFirstRow
    return this.#requested
  }

  /** Returns a scan of about `groups` groups to replace a command that reads rows, or that command if there is none. */
  scanFor(command: ReadCommand, groups: number): ReadCommand {
    const { target, slices, after } = command
    const depth = groupDepth(this.#view)
    const clustering = after?.clustering ?? null
    this.mayScan &&=
      (slices === null || (slices.length === 1 && target.kind === "partition")) &&
      (clustering === null || componentCount(clustering, 0, clustering.length) >= depth)
    // A page can also end after the first rows of a group, if they fail the view's read condition.
    if (clustering !== null && conditionColumn(this.#view.descriptor) !== null)
      this.mayScan &&= componentCount(clustering, 0, clustering.length) === depth
    if (!this.mayScan) return command
    return {
      ...command,
      slices: slices ?? [WHOLE_PARTITION],
      // A page ends between groups, but its position may be the last row of one.
      after:
        after === null || clustering === null
          ? after
          : { ...after, clustering: prefixOf(Buffer.from(clustering), 0, depth) },
      limit: Math.min(groups, NO_LIMIT),
      aggregateLevel: SCAN_LEVEL,
    }
  }

  /** Returns the read command for the group that `next` returned. */
  command(group: Group, nowSeconds: number): ReadCommand {
    const command = aggregateCommand(this.#view, group, nowSeconds)
    return this.isSeekingFirstRow ? { ...command, limit: 1, aggregateLevel: undefined } : command
  }

  foundFirstRow(bytes: Buffer, from: number): void {
    this.#firstClustering ??= Buffer.from(bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from)))
  }

  /** Returns a row that holds only the clustering of the requested group. */
  groupRow(): Buffer {
    return rowOfGroup(this.#firstClustering ?? (this.#requested as Group).prefix)
  }

  /** Adjusts the row limit to the size of the group whose aggregates have arrived, and returns that group. */
  onAggregates({ rows }: GroupAggregates): Group {
    this.rows = rows >= LARGE_GROUP_ROWS ? this.#firstRows : Math.min(2 * this.rows, NO_LIMIT)
    return this.#requested as Group
  }
}

export function aggregateCommand(table: TableSchema, { token, key, prefix }: Group, nowSeconds: number): ReadCommand {
  return {
    table,
    nowSeconds,
    target: { kind: "partition", token, key },
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    slices: [{ start: prefix, startInclusive: true, end: prefix, endInclusive: true }],
    after: null,
    aggregateLevel: GROUP_LEVEL,
  }
}

/** Returns an encoded row that has only a group's clustering values. */
export function rowOfGroup(prefix: Buffer): Buffer {
  return prefix.length === 0 ? ROW_WITHOUT_PREFIX : encodeGroupRow(prefix)
}

function encodeGroupRow(prefix: Buffer): Buffer {
  return rowBytes({
    isStatic: false,
    clustering: prefix,
    marker: null,
    deletion: null,
    complexDeletions: [],
    cells: [],
  })
}

function onlyPrefix(depth: number, slices: readonly ClusteringSlice[] | null): Buffer | null {
  if (depth === 0) return Buffer.alloc(0)
  if (slices?.length !== 1) return null
  const { start, startInclusive, end, endInclusive } = slices[0] as ClusteringSlice
  const isOne =
    startInclusive &&
    endInclusive &&
    Buffer.compare(start, end) === 0 &&
    componentCount(start, 0, start.length) === depth
  return isOne ? Buffer.from(start) : null
}
