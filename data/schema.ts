// The schema as plain data.
//
// Descriptors, and the types that they contain, are carried by the cluster metadata log and written to disk. They are
// serialized as JSON, so they have no Maps or cycles, and their property names are part of the format. `TableSchema`
// and `Schema` are the resolved forms that code works with. `resolveSchema` builds them from descriptors. They are
// immutable, so a schema change creates new ones.
//
// A stored view row is called an entry. Its hidden columns hold the context (a copy of the base cells that determine
// its key and filter), the witness (a flag that the base row matched the key) and virtual cells (unselected cells
// without their values). A key form is the one encoding shared by equal values such as 1.5 and 1.50. See
// docs/reference/glossary.md and docs/internals/views.md.
import type { Buffer } from "../runtime/pure.ts"
import type { CqlType } from "./cql-type.ts"
import type { SasiIndex } from "./sasi-index.ts"
import type { Row } from "./row.ts"
import type { KeyForm } from "./types/key-form.ts"

/**
 * Identifies a table in all binary formats. It is an unsigned 32-bit number that the cluster metadata assigns and never
 * reuses. System tables have the ids 1-999.
 */
export type TableId = number
export const FIRST_USER_TABLE: TableId = 1000
/** The position of a change in the cluster metadata log, from 1. */
export type Epoch = number
/**
 * Identifies a column within its table. It is an unsigned 16-bit number, which is reused only when a dropped column is
 * added again (dropped-cells.ts).
 */
export type ColumnId = number

export type ColumnKind = "partition_key" | "clustering" | "static" | "regular"
/**
 * The purpose of a hidden column, which CQL statements cannot name. "context", "witness" and "virtual" are parts of a
 * view entry (view-entry.ts). "source" holds an input of a view's computed column. "compact" is an implicit column of a
 * COMPACT STORAGE table. "condition" is a computed column that must be true in the rows that a view returns.
 * "rank" is the unselected rank of a top-N view, or its condition on ranked rows. "match" is the ON of a LEFT JOIN.
 */
export type HiddenRole = "context" | "witness" | "virtual" | "source" | "compact" | "condition" | "rank" | "match"

export interface ColumnDescriptor {
  readonly id: ColumnId
  readonly name: string
  readonly type: CqlType
  readonly kind: ColumnKind
  /** The index within the partition key or the clustering, or -1 for a non-key column. */
  readonly position: number
  /**
   * True for a descending clustering column, and for a view's partition key column that is descending in the base
   * table.
   */
  readonly reversed: boolean
  /** The role of a hidden column, or null for an ordinary one. */
  readonly hidden: HiddenRole | null
  /** The column's MASKED WITH clause, if it has one. */
  readonly mask?: MaskDescriptor
  /**
   * Set on a regular view column that stores no cells, and is instead computed from other view columns at read time.
   */
  readonly computed?: Computation
  /** Set on a partition key column of a result table that holds key forms, and that views therefore compare by value. */
  readonly isKeyForm?: true
}

/** A deterministic function of columns of one row. */
export interface Computation {
  /** A CQL selector in which the sources are called s0, s1 and so on. */
  readonly text: string
  readonly sources: readonly ColumnId[]
}

/**
 * Evaluates a computation on the values of its sources, and keeps no reference to them. Returns null if the result is
 * null or cannot be computed.
 */
export type Evaluator = (values: readonly (Buffer | null)[]) => Buffer | null

/** A value that a view computes from base columns, for use in its key or its filters. */
export interface ComputedColumn extends Computation {
  /** An id of at least FIRST_COMPUTED_ID, which is used wherever the id of a base column would be. */
  readonly id: ColumnId
  readonly type: CqlType
}

/** A column mask (dynamic data masking): the function that is applied to the column's value. */
export interface MaskDescriptor {
  /** The function's keyspace, which is `system` for a built-in function. */
  readonly keyspace: string
  readonly name: string
  /** The types of the arguments that follow the column's value. */
  readonly argumentTypes: readonly CqlType[]
  /** The values of those arguments, serialized and in base64. */
  readonly arguments: readonly (string | null)[]
}

export interface TableOptions {
  readonly comment: string
  readonly gcGraceSeconds: number
  readonly defaultTimeToLive: number
  readonly bloomFilterFpChance: number
  readonly caching: Readonly<Record<string, string>>
  readonly compaction: Readonly<Record<string, string>>
  readonly compression: Readonly<Record<string, string>>
  readonly memtable: string
  readonly crcCheckChance: number
  readonly minIndexInterval: number
  readonly maxIndexInterval: number
  readonly memtableFlushPeriodInMs: number
  readonly speculativeRetry: string
  readonly additionalWritePolicy: string
  readonly readRepair: string
  readonly cdc: boolean
  readonly allowAutoSnapshot: boolean
  readonly incrementalBackups: boolean
  readonly extensions: Readonly<Record<string, string>>
}

/** The options that control when a view is updated. */
export interface ViewMaintenance {
  /** The `query_rewrite` option: if set, the view may serve queries on its base table. */
  readonly rewritesQueries?: true
  readonly refresh: "immediate" | "on_demand" | { readonly everySeconds: number }
  readonly isSynchronous: boolean
  /** If true, the view is neither built nor updated until its first REFRESH. */
  readonly isDeferred: boolean
  /** Readers get a warning if the last refresh is older than this. 0 disables the warning. */
  readonly maxStalenessSeconds: number
  /**
   * The time, in seconds since 1970, at which the view started or stopped being immediate (updated by every write), or
   * its deferred build began.
   */
  readonly sinceSeconds: number
}

/** The definition of a materialized view. Base columns are identified by their ids in the base table. */
export interface ViewDescriptor {
  readonly baseTable: TableId
  readonly includeAllColumns: boolean
  /** If absent, every write updates the view, and is acknowledged without waiting for that update. */
  readonly maintenance?: ViewMaintenance
  /** The WHERE clause as CQL text, normalised. */
  readonly whereClause: string
  /** The base column for each primary key column of the view, in key order (partition key, then clustering). */
  readonly keyColumns: readonly ColumnId[]
  /**
   * The new key columns (K+ in docs/internals/views.md): the regular base columns that are in `keyColumns` or are
   * sources of a computed key column, in key order.
   */
  readonly newKeyColumns: readonly ColumnId[]
  /** Maps each selected regular base column to its view column. Key columns are not included. */
  readonly selected: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /**
   * Maps each context column (the new key columns, then the filter columns) to the hidden view column that holds its
   * cell.
   */
  readonly context: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /**
   * Used if there are no new key columns. Maps each unselected regular base column to a hidden view column, which
   * stores its cells without values so that they keep the view row alive.
   */
  readonly virtual: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /** The hidden column that holds the witness. */
  readonly witness: ColumnId
  /**
   * The conditions on base columns that the key does not imply, all of which must hold. Each `value` is the serialized
   * operand in base64.
   */
  readonly filters: readonly ViewFilter[]
  /** The computed columns that `keyColumns` and `filters` refer to, if any. */
  readonly computed?: readonly ComputedColumn[]
  /** The definition as the user wrote it. It is absent if the view only selects base columns under their own names. */
  readonly written?: WrittenView
  /** Set on a view with JOIN. The view itself stores the rows of the left side. */
  readonly join?: ViewJoin
  /** The view's parts (view-parts.ts), except `join.right`. Other properties refer to them by index. */
  readonly parts?: readonly ViewPart[]
  /** Set on a view with UNION ALL, or on such a view. It stores the first branch, and its parts store the others. */
  readonly union?: ViewUnion
  /** Set on every view that stores a branch of a union. */
  readonly isBranch?: true
  /**
   * Set on a hidden view, to the id of the view that it belongs to: the view of which it is a part, or the view
   * that it is a `copy` of. Operators see hidden views, but clients do not.
   */
  readonly partOf?: TableId
  /** Set on a hidden view that computes an intermediate result for this visible view. It may have parts of its own. */
  readonly innerOf?: TableId
  /** Set on a view with inner views: its query and any PRIMARY KEY as they were written, for DESCRIBE. */
  readonly queryText?: string
  /** Set on a view and its parts if one of its base tables is a result table (stages.ts). */
  readonly isStaged?: true
  /** Set on a hidden copy of the view `partOf`, which exists while that view is rebuilt (cql/schema/view-copies.ts). */
  readonly copy?: ViewCopy
  /**
   * Set to 2 if the view's rows depend on version 2 of the view rules: IS NOT NULL applies outside the key, and groups
   * and joins compare by value. It is absent if neither rule affects this view, or if the view still follows the
   * earlier rules (cql/schema/view-rules.ts).
   */
  readonly rules?: 2
  /** Set if releases below FEATURE_LEVEL.sqlViews could misread the view (coordinator/cluster/required-release.ts). */
  readonly needsSqlViews?: true
  /**
   * If set, only the values count towards the size limit of the view's clustering. Otherwise each column counts four
   * more bytes.
   */
  readonly longKeys?: true
  /**
   * The key columns in which equal values can have different bytes, and which must be compared differently than in an
   * ordinary table with the view's key (key-forms.ts). It is absent if there are none, or if a release without key
   * forms created the view.
   */
  readonly equalForms?: ViewEqualForms
  /**
   * Set on an aggregate view. The view stores one entry per matching base row, and readers see one aggregated row per
   * group.
   */
  readonly groups?: ViewGroups
  /** Set on a top-N view. It stores every matching row, and readers see the first ones of each partition. */
  readonly ranking?: ViewRanking
  /** Set on a view with UNNEST or hop. It stores one entry per element or window of each base row. */
  readonly unnest?: ViewUnnest
}

/**
 * The view is defined over the base table and two pseudo-columns (view-elements.ts). `keyColumns` has ELEMENT_PATH, whose
 * last occurrence is compared by bytes. The regular columns behind `source` are new key columns; the pseudo-columns are not.
 */
export interface ViewUnnest {
  /** The base or computed column that holds the collection, or the timestamp of `hop`. */
  readonly source: ColumnId
  /** ELEMENT_PATH and, for a list or map, ELEMENT_VALUE. */
  readonly columns: readonly ColumnDescriptor[]
  /** Sliding windows, which start at multiples of `slideMs` since 1970. */
  readonly hop?: { readonly slideMs: number; readonly sizeMs: number }
}

/** Rows are ranked within each partition, in clustering order. In CQL texts, `function` without OVER is the rank. */
export interface ViewRanking {
  readonly function: "row_number" | "rank" | "dense_rank"
  /** The greatest rank that readers see. */
  readonly limit: number
  /** The number of clustering columns that come from ORDER BY. Rows that are equal in them are tied. */
  readonly orderColumns: number
  /** The rank: a regular bigint column without cells. It can be a source of computed columns. */
  readonly column: ColumnId
  /** A computed column that must be true in the rows that readers see. The other rows still take up their ranks. */
  readonly filter?: ColumnId
  /** The condition of `filter`, as CQL text over the columns of FROM. */
  readonly filterText?: string
  /** Set if there is no PARTITION BY. The partition key is then a constant. */
  readonly isWhole?: true
}

/** The `groups` or `ranking` of a union apply to its merged rows. */
export interface ViewUnion {
  /** The columns of the merged rows. They have their ids in the first branch, and the same names in all branches. */
  readonly columns: readonly ColumnDescriptor[]
  /** The regular columns that some branch computes or converts, and that therefore have no write time or TTL. */
  readonly withoutCells: readonly ColumnId[]
}

export interface ViewPart {
  /** A hidden view of `base`, or `base` itself if that is read directly. */
  readonly table: TableId
  readonly base: TableId
}

/** A rebuild fills a new copy of a view, the successor, and then briefly keeps the old one, the predecessor. */
export type ViewCopy = "successor" | "predecessor"

/** A table of a join. Those after the first two are numbered from 2 (join-sides.ts). */
export type JoinSide = "left" | "right" | number

export interface ViewJoin {
  /** True for a LEFT JOIN. */
  readonly isOuter: boolean
  /** The table named after JOIN. */
  readonly rightTable: TableId
  /**
   * The table that holds the right side's rows, keyed by the join columns: either `rightTable` or a hidden view of it.
   */
  readonly right: TableId
  /** The names of the first two tables in the view's CQL text. */
  readonly aliases: Readonly<Record<"left" | "right", string>>
  /** The FROM and ON clauses, as CQL text. */
  readonly from: string
  readonly on: string
  /** The joins after the first. Each is stored in the element of the view's `parts` that has the same index. */
  readonly further?: readonly (Pick<ViewJoin, "isOuter" | "from" | "on"> & { readonly alias: string })[]
  /** For a LEFT JOIN whose ON is tested when reading: the computed column that is true if the side's row matches. */
  readonly matches?: readonly { readonly side: number; readonly column: ColumnId }[]
  /** The columns that readers see, described like those of a table. A column's id is its index in this array. */
  readonly columns: readonly ColumnDescriptor[]
  /** For each of `columns` that is not computed, in order: its id (`shown`), and the side and column that store it. */
  readonly origins: readonly { readonly shown: ColumnId; readonly side: JoinSide; readonly stored: ColumnId }[]
  /** The clustering columns in which equal values with different bytes are different rows, as in ViewEqualForms. */
  readonly apart: readonly ColumnId[]
}

/** A view definition as the user wrote it, before it was resolved against the base table. */
export interface WrittenView {
  /** The table or view in the FROM clause. `selectors` and the view's `whereClause` refer to its columns. */
  readonly from: TableId
  /** The select list. Each element stands for `text AS name`. */
  readonly selectors: readonly { readonly name: string; readonly text: string }[]
  /** Set on a branch of a union in FROM, to the query around it. The other texts are then those of the branch. */
  readonly outer?: { readonly selectors: WrittenView["selectors"]; readonly whereClause: string }
  /** Set if FROM itself has UNNEST or windows: the collection or time as CQL text, and the names of the added columns. */
  readonly unnest?: { readonly argument: string; readonly names: readonly string[] }
}

export interface ViewGroups {
  /** The columns that readers see, described like those of a table. The GROUP BY columns form the primary key. */
  readonly columns: readonly ColumnDescriptor[]
  /** For each of `columns`, the CQL selector that computes it from the view's rows. */
  readonly selectors: readonly string[]
  /** The HAVING condition as CQL text, if there is one. */
  readonly having?: string
  /** Set if the view has no GROUP BY. Its partition key is then a constant, and all rows form one group. */
  readonly isWhole?: true
  /** Set if lower() and upper() are native. In views of earlier releases, user-defined ones come first. */
  readonly callsNative?: true
  /**
   * For each count(DISTINCT) in `selectors` and then `having`: the index in `parts` of the hidden view that computes it,
   * and its index among the aggregates of that view.
   */
  readonly distinct?: readonly { readonly part: number; readonly aggregate: number }[]
  /** Set on such a hidden view. The rows of each group are sorted by the one argument of all its distinct counts. */
  readonly isSorted?: true
}

/**
 * The key columns of a view that compare equal values with different bytes in a special way. Ids are those of the view.
 */
export interface ViewEqualForms {
  /**
   * Partition key columns in which 1.5 and 1.50 identify the same partition: clustering columns of the base table, and
   * GROUP BY or JOIN columns.
   */
  readonly joined: readonly ColumnId[]
  /**
   * Clustering columns in which 1.5 and 1.50 are different rows, because they come from the base table's partition key.
   */
  readonly apart: readonly ColumnId[]
}

export interface ViewFilter {
  readonly column: ColumnId
  readonly operator: "=" | "<" | "<=" | ">" | ">=" | "IN" | "IS NOT NULL"
  /** The serialized operand in base64. For IN, it is a serialized list of the values. */
  readonly value: string
}

/** The index target: a column's whole value, or one aspect of a collection. */
export type IndexPart = "simple" | "keys" | "values" | "entries" | "full"

export interface IndexDescriptor {
  /**
   * The id of the hidden table that holds the index entries (index-table.ts). It comes from the same sequence as other
   * table ids.
   */
  readonly id: TableId
  readonly name: string
  readonly kind: "COMPOSITES" | "CUSTOM"
  readonly column: ColumnId
  readonly part: IndexPart
  /** The options given to CREATE INDEX, plus `class_name` for a CUSTOM index. */
  readonly options: Readonly<Record<string, string>>
}

export interface TableDescriptor {
  readonly id: TableId
  /** The id drivers see in system_schema.tables. */
  readonly uuid: string
  readonly keyspace: string
  readonly name: string
  readonly columns: readonly ColumnDescriptor[]
  readonly nextColumnId: ColumnId
  readonly droppedColumns: readonly DroppedColumn[]
  readonly options: TableOptions
  /** The view definition if this table is a materialized view, and null otherwise. */
  readonly view: ViewDescriptor | null
  /** Set if the table was created WITH COMPACT STORAGE. */
  readonly compact?: true
  /**
   * If set, sets and maps inside vectors are stored as the client bound them, without sorting. It is absent if the
   * table has no such column, or had one under a release that sorted them. In the latter case the table keeps sorting,
   * so that the same bound values still find its rows.
   */
  readonly keepsVectors?: true
  /** The table's secondary indexes, sorted by name. Absent means none. */
  readonly indexes?: readonly IndexDescriptor[]
  /** Set on the hidden table of an index, to the id of the indexed table. */
  readonly indexOf?: TableId
  /** Set on the hidden table that stores the result of the view `source` (stages.ts). */
  readonly stage?: { readonly source: TableId }
  /** Epoch of the last change of this table. */
  readonly epoch: Epoch
  /** Increases with every TRUNCATE of the table or, for a view, of its base table. */
  readonly truncationEpoch: Epoch
}

export interface DroppedColumn {
  readonly id: ColumnId
  readonly name: string
  readonly type: CqlType
  readonly kind: ColumnKind
  readonly droppedAtMicros: number
}

export interface TypeDescriptor {
  readonly name: string
  readonly fields: readonly { readonly name: string; readonly type: CqlType }[]
}

/** A user-defined function. Overloads have the same name and different argument types. */
export interface FunctionDescriptor {
  readonly name: string
  readonly argumentNames: readonly string[]
  readonly argumentTypes: readonly CqlType[]
  readonly returnType: CqlType
  /** False for RETURNS NULL ON NULL INPUT. */
  readonly calledOnNullInput: boolean
  readonly language: string
  readonly body: string
}

/** A user-defined aggregate. Its functions are in the same keyspace. */
export interface AggregateDescriptor {
  readonly name: string
  readonly argumentTypes: readonly CqlType[]
  readonly returnType: CqlType
  /** The name of the SFUNC, which takes the state and the arguments and returns the next state. */
  readonly stateFunction: string
  readonly stateType: CqlType
  readonly finalFunction: string | null
  /** The INITCOND, serialized and in base64, or null if the initial state is null. */
  readonly initialCondition: string | null
}

export interface KeyspaceDescriptor {
  readonly name: string
  readonly durableWrites: boolean
  /** As in system_schema.keyspaces: `class` is the full class name, the factors are decimal text. */
  readonly replication: Readonly<Record<string, string>>
  readonly tables: readonly TableDescriptor[]
  readonly types: readonly TypeDescriptor[]
  /**
   * Sorted by name, then by argument types. It is omitted when empty, so that it does not affect the digest of schemas
   * that never had functions.
   */
  readonly functions?: readonly FunctionDescriptor[]
  readonly aggregates?: readonly AggregateDescriptor[]
}

/**
 * The whole user schema, as stored in the metadata log. System tables are not included, because they are built into
 * each release.
 */
export interface SchemaDescriptor {
  readonly keyspaces: readonly KeyspaceDescriptor[]
  /** The id that the next table will get, starting at FIRST_USER_TABLE. */
  readonly nextTableId: TableId
}

/** A resolved column. */
export type ColumnSchema = ColumnDescriptor

/** A resolved index. */
export interface IndexSchema {
  readonly descriptor: IndexDescriptor
  readonly name: string
  /** The indexed column of the base table. */
  readonly column: ColumnSchema
  /** The type of the index terms: the column's type, or the type of its elements, keys or (key, value) pairs. */
  readonly termType: CqlType
  /** The hidden table that holds the index entries. */
  readonly table: TableSchema
  /** True for a StorageAttachedIndex (SAI), which supports more queries than other indexes. */
  readonly isStorageAttached: boolean
  /** The settings of a SASI index, or null for other indexes. */
  readonly sasi: SasiIndex | null
  /** The transformations that are applied to a text before it is compared, or null if there are none. */
  readonly analyzer: { readonly caseSensitive: boolean; readonly normalize: boolean; readonly ascii: boolean } | null
}

/** A table's functions for normalizing keys in which equal values can have different bytes (see key-forms.ts). */
export interface KeyForms {
  /**
   * Converts an encoded clustering or prefix to its key form. It is null if equal clusterings always have equal bytes.
   */
  readonly clustering: ((clustering: Uint8Array) => Buffer) | null
  /**
   * For a view, the key form of each partition key column, or null for a column that is compared by bytes. The property
   * is null if all columns are compared by bytes.
   */
  readonly partition: readonly (KeyForm | null)[] | null
}

/** Filters the cells of dropped columns out of rows (see dropped-cells.ts). */
export interface CellFilter {
  /** Returns true if a cell or complex deletion with this column and timestamp is filtered out. */
  has(column: ColumnId, timestampHigh: number, timestampLow: number): boolean
  /** Returns true if the row at `bytes[at, …)` has anything to filter out. It does not decode the row. */
  touches(bytes: Buffer, at: number): boolean
  /** Returns the filtered row: the same object if nothing is filtered out, and null if nothing remains. */
  filter(row: Row): Row | null
  /** Like `filter`, for the encoded row at `bytes[at, …)`. */
  filterAt(bytes: Buffer, at: number): Row | null
}

export interface DroppedCells {
  /** Matches the cells that readers do not see under the current schema. */
  readonly hidden: CellFilter
  /** Matches the cells that readers will not see under any later schema either, and that compaction may purge. */
  readonly gone: CellFilter
  /**
   * Like `hidden`, but only for columns that were added again, since queries cannot select a column that is still
   * dropped. It is null if no column was added again.
   */
  readonly again: CellFilter | null
}

/** A resolved table or view. */
export interface TableSchema {
  readonly descriptor: TableDescriptor
  readonly id: TableId
  readonly keyspace: string
  readonly name: string
  readonly kind: "table" | "view" | "virtual" | "index"
  readonly partitionKey: readonly ColumnSchema[]
  readonly clustering: readonly ColumnSchema[]
  /** The static columns, sorted by name. */
  readonly statics: readonly ColumnSchema[]
  /** The regular columns without hidden ones, sorted by name. CREATE TABLE assigns their ids in this order. */
  readonly regulars: readonly ColumnSchema[]
  readonly hidden: readonly ColumnSchema[]
  /** The visible columns in the order of `SELECT *`: partition key, clustering, static, regular. */
  readonly columns: readonly ColumnSchema[]
  readonly columnByName: ReadonlyMap<string, ColumnSchema>
  /** All columns, including hidden ones, indexed by id. The element for a dropped or unused id is null. */
  readonly columnById: readonly (ColumnSchema | null)[]
  /** The filters for cells of dropped columns, or null if no column was ever dropped. */
  readonly dropped: DroppedCells | null
  readonly view: ViewDescriptor | null
  /** The views of this table, sorted by name. */
  readonly views: readonly TableSchema[]
  /** The views that every write updates. The others are updated only by a refresh. */
  readonly immediateViews: readonly TableSchema[]
  /** The secondary indexes, sorted by name. */
  readonly indexes: readonly IndexSchema[]
  readonly options: TableOptions
  /**
   * Compares two encoded clusterings of this table (see row-format.ts). Only the components that both have are
   * compared, so a prefix equals every clustering that starts with it.
   */
  compareClustering(a: Uint8Array, aFrom: number, aTo: number, b: Uint8Array, bFrom: number, bTo: number): number
  readonly keyForms: KeyForms
  /**
   * Returns the evaluator for a value that a view computes from this table's columns. It is null in a schema that was
   * resolved only to store rows.
   */
  readonly evaluatorOf: ((table: TableSchema, computation: Computation) => Evaluator) | null
}

export interface KeyspaceSchema {
  readonly name: string
  readonly durableWrites: boolean
  readonly replication: Readonly<Record<string, string>>
  /** Tables and views by name. */
  readonly tables: ReadonlyMap<string, TableSchema>
  readonly types: ReadonlyMap<string, TypeDescriptor>
  readonly functions: readonly FunctionDescriptor[]
  readonly aggregates: readonly AggregateDescriptor[]
  /** Virtual keyspaces hold no data: system_views, system_virtual_schema. */
  readonly virtual: boolean
}

export interface Schema {
  readonly keyspaces: ReadonlyMap<string, KeyspaceSchema>
  /**
   * The schema version as UUID text. It is a digest of the descriptors, so nodes with the same schema have the same
   * version.
   */
  readonly version: string
  tableById(id: TableId): TableSchema | null
  table(keyspace: string, name: string): TableSchema | null
}
