// When a SELECT from a view with groups asks for the figures of a group instead of its rows.
//
// A statement that names its groups asks at once. Any other has to find them: it reads a few rows, takes the figures of the group in
// which these end, and goes on behind that group. While groups turn out small it reads more rows at a time, which saves round trips.
//
// A group shows its key as its first row in clustering order has it. A reversed read skips that row, so where 1.5 and
// 1.50 could differ, it fetches the row before it asks for the figures.
import { componentCount } from "../../data/comparator.ts"
import { type ClusteringSlice, NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import { clusteringEnd, clusteringStart, rowBytes } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { tokenOf } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { GROUP_LEVEL, groupDepth, showsWrittenKey } from "../../data/view-groups.ts"
import { Buffer } from "../../runtime/pure.ts"
import { prefixOf } from "./select-groups.ts"
import type { GroupFigures } from "./view-aggregates.ts"

/** Reading so many rows costs about as much as the two round trips that skip them. */
const LARGE_GROUP_ROWS = 200

interface Group {
  readonly token: Token
  readonly key: Buffer
  /** The clustering values that its rows share. */
  readonly prefix: Buffer
}

/** Of one page. */
export class FigureChoice {
  /** The limit of the next command for rows. */
  rows: number
  /** The current command is for the first row of the group, not for its figures. */
  isSeekingFirstRow = false
  readonly #needsFirstRow: boolean
  #firstClustering: Buffer | null = null
  readonly #firstRows: number
  readonly #view: TableSchema
  /** Of the only group that is wanted of each partition; null: there may be several. */
  readonly #prefix: Buffer | null
  #isWithinGroup = false
  #asked: Group | null = null

  constructor(view: TableSchema, slices: readonly ClusteringSlice[] | null, firstRows: number, isReversed: boolean) {
    this.#needsFirstRow = isReversed && showsWrittenKey(view)
    this.rows = firstRows
    this.#firstRows = firstRows
    this.#view = view
    this.#prefix = onlyPrefix(groupDepth(view), slices)
  }

  get isOneGroup(): boolean {
    return this.#prefix !== null
  }

  /** A command has brought as many rows as it was allowed. */
  rowsRanOut(): void {
    this.#isWithinGroup = true
  }

  /** The group to ask for now; null: rows are read. `key`: of the partition to read, null for a range. */
  next(key: Buffer | null, after: ReadCommand["after"]): Group | null {
    if (this.isSeekingFirstRow) {
      this.isSeekingFirstRow = false
      return this.#asked
    }
    this.#asked = null
    this.#firstClustering = null
    if (this.#isWithinGroup && after !== null && after.clustering !== null) {
      const prefix = prefixOf(Buffer.from(after.clustering), 0, groupDepth(this.#view))
      this.#asked = { token: after.token, key: Buffer.from(after.key), prefix }
    } else if (key !== null && after === null && this.#prefix !== null && !showsWrittenKey(this.#view)) {
      // Where 1.5 also finds 1.50, a row has to tell how the key was written.
      this.#asked = { token: tokenOf(key), key, prefix: this.#prefix }
    }
    this.#isWithinGroup = false
    this.isSeekingFirstRow = this.#asked !== null && this.#needsFirstRow
    return this.#asked
  }

  /** The command for the group that `next` returned. */
  command(group: Group, nowSeconds: number): ReadCommand {
    const command = figuresCommand(this.#view, group, nowSeconds)
    return this.isSeekingFirstRow ? { ...command, limit: 1, figures: undefined } : command
  }

  foundFirstRow(bytes: Buffer, from: number): void {
    this.#firstClustering ??= Buffer.from(bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from)))
  }

  /** The row that names the group whose figures were asked for. */
  groupRow(): Buffer {
    return rowOfGroup(this.#firstClustering ?? (this.#asked as Group).prefix)
  }

  /** Returns the group that the figures are of. */
  answered({ rows }: GroupFigures): Group {
    this.rows = rows >= LARGE_GROUP_ROWS ? this.#firstRows : Math.min(2 * this.rows, NO_LIMIT)
    return this.#asked as Group
  }
}

export function figuresCommand(table: TableSchema, { token, key, prefix }: Group, nowSeconds: number): ReadCommand {
  return {
    table,
    nowSeconds,
    target: { kind: "partition", token, key },
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    slices: [{ start: prefix, startInclusive: true, end: prefix, endInclusive: true }],
    after: null,
    figures: GROUP_LEVEL,
  }
}

/** A row with nothing but the clustering values of a group. */
export function rowOfGroup(prefix: Buffer): Buffer {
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
