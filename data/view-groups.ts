// Where the groups of a view with aggregates lie among its entries, and how storage lets their figures follow the entries.
import type { Buffer } from "../runtime/pure.ts"
import type { ClusteringSlice } from "./read-command.ts"
import type { ColumnSchema, TableId, TableSchema, ViewGroups } from "./schema.ts"
import type { Token } from "./topology.ts"
import { keyFormOf } from "./types/key-form.ts"

const INDISTINCT: ReadonlySet<string> = new Set(["boolean", "float", "double"])

/** A group is a partition key and the values of this many clustering columns. REQUIRES: the view has groups. */
export function groupDepth({ view }: TableSchema): number {
  const groups = view?.groups as ViewGroups
  return groups.columns.filter(({ kind }) => kind === "clustering").length
}

/** Whether a group's key may have several forms that clients can tell apart. They cannot with NaN and with true. */
export function showsWrittenKey(view: TableSchema): boolean {
  if (view.keyForms.clustering === null) return false
  const hasForms = ({ type }: ColumnSchema): boolean => keyFormOf(type) !== null
  const isPlain = ({ type }: ColumnSchema): boolean => type.kind === "native" && INDISTINCT.has(type.name)
  return (
    view.clustering.slice(0, groupDepth(view)).some(hasForms) ||
    view.partitionKey.some((column) => hasForms(column) && !isPlain(column))
  )
}

/** The partition key, a text, of all entries of a view that aggregates a whole table. */
export const WHOLE_TABLE_KEY = "all"

/** Figures are kept for spans of entries on levels from 0 up. A span of this level is a whole group. */
export const GROUP_LEVEL = 3

/** Simulations make them small. Nodes whose sizes differ give the same answers, more slowly. */
export interface FigureSizes {
  /** A span of level 0 has 2^leafBits entries on average, any other 2^fanoutBits spans of the level below. */
  readonly leafBits: number
  readonly fanoutBits: number
  /** A replica answers with what it has when it has counted so many entries for one request. */
  readonly entriesPerRead: number
  /** Of all spans of a node. */
  readonly mostBytes: number
}

/** Told once, in the same turn, what a write did to an entry. */
export interface EntryChange {
  /** Each begins with the merged entry in the row format, and is valid during the call. Null: nothing is stored. */
  changed(before: Buffer | null, after: Buffer | null): void
  /** Storage cannot tell without waiting for the disk. */
  unknown(): void
}

/** Hears of everything that changes the entries of one view on this node. Must neither throw nor write. */
export interface EntryObserver {
  /** Before a write to an entry. Null: of no interest, and nothing is read for it. The bytes are valid until the change is told. */
  changing(key: Buffer, clustering: Buffer): EntryChange | null
  /** Compaction has removed what was deleted or expired. Readers see no difference, unless they ask about the past. */
  purged(): void
  /** Any entry may have changed: files came or went, or the view was emptied or dropped. The observer hears nothing more. */
  lost(): void
}

/** What the figures of groups ask of storage. Both throw UnknownTableError. */
export interface EntryStore {
  /** In the place of the view's observer so far. */
  observe(view: TableId, observer: EntryObserver): void
  /**
   * Hands the merged entries of a slice to `visit`, in order and in this turn, until it returns false. Blocks while the disk is read.
   * Throws CorruptFileError, DiskError.
   */
  scan(
    view: TableId,
    token: Token,
    key: Buffer,
    slice: ClusteringSlice,
    visit: (bytes: Buffer, at: number) => boolean,
  ): void
}
