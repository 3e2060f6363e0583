// The schema as plain data. Descriptors are what the cluster metadata log carries and what is written to disk: JSON,
// no maps, no cycles. `TableSchema` and `Schema` are the resolved forms that code works with, built from descriptors by
// `resolveSchema`; they are immutable, and a change makes a new one.
import type { Buffer } from "../runtime/pure.ts"
import type { CqlType } from "./cql-type.ts"
import type { SasiIndex } from "./sasi-index.ts"
import type { Row } from "./row.ts"
import type { KeyForm } from "./types/key-form.ts"

/** Names a table in every byte format: given by the cluster metadata, unsigned 32 bits, never reused. 1-999 are the system's. */
export type TableId = number
export const FIRST_USER_TABLE: TableId = 1000
/** The position of a change in the cluster metadata log, from 1. */
export type Epoch = number
/** A column's number within its table: unsigned 16 bits, never reused but by a column that is dropped and added again (dropped-cells.ts). */
export type ColumnId = number

export type ColumnKind = "partition_key" | "clustering" | "static" | "regular"
/** What a hidden column is for: in a view what views.md says (3.1 and 3.2); in a compact table what the form asks for. No statement names them. */
export type HiddenRole = "context" | "witness" | "virtual" | "source" | "compact"

export interface ColumnDescriptor {
  readonly id: ColumnId
  readonly name: string
  readonly type: CqlType
  readonly kind: ColumnKind
  /** Index within the partition key or the clustering; -1 for others. */
  readonly position: number
  /** In descending order: a clustering column, or one in the partition key of a view whose base has it so. */
  readonly reversed: boolean
  /** Set on hidden columns. */
  readonly hidden: HiddenRole | null
  /** MASKED WITH; absent: nothing. */
  readonly mask?: MaskDescriptor
  /** Of a regular column of a view that has no cells: it is computed from other columns of the view when it is read. */
  readonly computed?: Computation
}

/** A deterministic function of columns of one row. */
export interface Computation {
  /** A CQL selector in which the sources are called s0, s1 and so on. */
  readonly text: string
  readonly sources: readonly ColumnId[]
}

/** Takes the values of a computation's sources, and keeps no reference to them. Null: the result is null, or there is none. */
export type Evaluator = (values: readonly (Buffer | null)[]) => Buffer | null

/** What a view computes from columns of its base for its key or its conditions. */
export interface ComputedColumn extends Computation {
  /** From FIRST_COMPUTED_ID on. It stands where the id of a base column would. */
  readonly id: ColumnId
  readonly type: CqlType
}

/** A function of the column's value. */
export interface MaskDescriptor {
  /** `system`, or the user's. */
  readonly keyspace: string
  readonly name: string
  /** Behind the column's value. */
  readonly argumentTypes: readonly CqlType[]
  /** Serialised, in base64. */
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

/** When a view is brought up to date. */
export interface ViewMaintenance {
  /** query_rewrite: it may answer queries on its base table. Absent: no. */
  readonly rewritesQueries?: true
  readonly refresh: "immediate" | "on_demand" | { readonly everySeconds: number }
  readonly isSynchronous: boolean
  /** Not filled, and not updated, until its first REFRESH. */
  readonly isDeferred: boolean
  /** Readers are warned when the last refresh is older; 0: never. */
  readonly maxStalenessSeconds: number
  /** When it became immediate or ceased to be, or its deferred build began; since 1970. */
  readonly sinceSeconds: number
}

/** How a view re-keys its base table. Columns of the base are named by their ids there. */
export interface ViewDescriptor {
  readonly baseTable: TableId
  readonly includeAllColumns: boolean
  /** Absent: immediate and asynchronous. */
  readonly maintenance?: ViewMaintenance
  /** The WHERE clause as CQL text, normalised. */
  readonly whereClause: string
  /** Every primary key column of the view in key order (partition key, then clustering): the base column it holds. */
  readonly keyColumns: readonly ColumnId[]
  /** K+ of views.md: the base's regular columns that are among `keyColumns` or are their sources, in that order. */
  readonly newKeyColumns: readonly ColumnId[]
  /** Base column to view column, for every selected regular column (key columns are not among them). */
  readonly selected: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /** Context (K+, then the filter columns): base column to the hidden view column that holds its cell. */
  readonly context: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /** When K+ is empty: the base's unselected regular columns, shipped without value as evidence of life. */
  readonly virtual: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /** The hidden column of the witness bit W. */
  readonly witness: ColumnId
  /** Conditions on base columns that the key does not imply; all must hold. `value` is the operand's serialised bytes in base64. */
  readonly filters: readonly ViewFilter[]
  /** Those among `keyColumns` and `filters` that are computed. Absent: none. */
  readonly computed?: readonly ComputedColumn[]
  /** Absent: it selects columns of its base table under their own names. */
  readonly written?: WrittenView
  /** Of a view with JOIN. Its own rows are those of the left side. */
  readonly join?: ViewJoin
  /** Of the hidden view that holds the right side of a join: the view with the join. Operators see it, clients do not. */
  readonly partOf?: TableId
  /** Of a hidden copy of the view `partOf`, while that view is rebuilt (cql/schema/view-copies.ts). */
  readonly copy?: ViewCopy
  /**
   * 2: its rows depend on IS NOT NULL being applied outside the key, or on groups and joins comparing by value. Absent:
   * neither makes a difference to this view, or it still follows the earlier rules (cql/schema/view-rules.ts).
   */
  readonly rules?: 2
  /** Only the values count towards the limit of its clustering. Absent: so do four bytes for each column. */
  readonly longKeys?: true
  /** Key columns of the view where values that are equal may have other bytes and the base tells its rows apart otherwise than a
   * table with the view's key would. Absent: there are none, or the view is from a release that did not see to it. */
  readonly equalForms?: ViewEqualForms
  /** Of a view with GROUP BY. Its rows are those of the base that count, and readers see what is computed of each group of them. Absent: readers see the rows. */
  readonly groups?: ViewGroups
}

export type ViewCopy = "successor" | "predecessor"

export type JoinSide = "left" | "right"

export interface ViewJoin {
  /** LEFT JOIN. */
  readonly isOuter: boolean
  /** The table behind JOIN. */
  readonly rightTable: TableId
  /** Has its rows by the joined columns: that table itself, or a hidden view of it. */
  readonly right: TableId
  /** What the two tables are called in the view's texts. */
  readonly aliases: Readonly<Record<JoinSide, string>>
  /** Behind FROM and behind ON, as CQL text. */
  readonly from: string
  readonly on: string
  /** What readers see, as a table has it. Ids are indexes. */
  readonly columns: readonly ColumnDescriptor[]
  /** For each of these that is not computed, in their order: the column of a side that holds it. */
  readonly origins: readonly { readonly shown: ColumnId; readonly side: JoinSide; readonly stored: ColumnId }[]
  /** As in ViewEqualForms. */
  readonly apart: readonly ColumnId[]
}

/** A definition as it was given, before it was resolved to the base table. */
export interface WrittenView {
  /** The table or view behind FROM. `selectors` and the view's `whereClause` name its columns. */
  readonly from: TableId
  /** `text AS name`. */
  readonly selectors: readonly { readonly name: string; readonly text: string }[]
}

export interface ViewGroups {
  /** What readers see, as a table has it: the columns that are grouped by are its primary key. */
  readonly columns: readonly ColumnDescriptor[]
  /** For each of these columns what computes it from the view's rows, as CQL text. */
  readonly selectors: readonly string[]
  /** What a group must satisfy to be seen, as CQL text. Absent: nothing. */
  readonly having?: string
  /** Without GROUP BY: the only key column is a constant, and all rows are one group. */
  readonly isWhole?: true
}

/** Column ids of the view. */
export interface ViewEqualForms {
  /**
   * Columns of the view's partition key in which 1.5 and 1.50 name one partition: clustering columns of the base, and
   * columns that are grouped or joined by.
   */
  readonly joined: readonly ColumnId[]
  /** The view's clustering columns that are of the base's partition key: 1.5 and 1.50 are two rows. */
  readonly apart: readonly ColumnId[]
}

export interface ViewFilter {
  readonly column: ColumnId
  readonly operator: "=" | "<" | "<=" | ">" | ">=" | "IN" | "IS NOT NULL"
  /** For IN the values as those of a list. */
  readonly value: string
}

/** What of a column an index holds: its value, or parts of a collection. */
export type IndexPart = "simple" | "keys" | "values" | "entries" | "full"

export interface IndexDescriptor {
  /** Of the hidden table that holds its entries (index-table.ts); from the same numbers as tables. */
  readonly id: TableId
  readonly name: string
  readonly kind: "COMPOSITES" | "CUSTOM"
  readonly column: ColumnId
  readonly part: IndexPart
  /** As given to CREATE INDEX, and `class_name` of CUSTOM ones. */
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
  /** Non-null: this table is a materialized view. */
  readonly view: ViewDescriptor | null
  /** WITH COMPACT STORAGE. Absent: without. */
  readonly compact?: true
  /**
   * Sets and maps inside vectors are stored as the client bound them. Absent: the table has no such column, or it had
   * one under a release that sorted them, and keeps sorting so that its rows are found by the same bound values.
   */
  readonly keepsVectors?: true
  /** Its secondary indexes, by name; none when missing. */
  readonly indexes?: readonly IndexDescriptor[]
  /** Set on the hidden table of an index: the table that is indexed. */
  readonly indexOf?: TableId
  /** Epoch of the last change of this table. */
  readonly epoch: Epoch
  /** Rises with every TRUNCATE (of the base, for a view). */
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

/** A user-defined function. Several may have one name; the types of the arguments tell them apart. */
export interface FunctionDescriptor {
  readonly name: string
  readonly argumentNames: readonly string[]
  readonly argumentTypes: readonly CqlType[]
  readonly returnType: CqlType
  /** False: the function is null as soon as one argument is. */
  readonly calledOnNullInput: boolean
  readonly language: string
  readonly body: string
}

/** A user-defined aggregate. Its functions are of the same keyspace. */
export interface AggregateDescriptor {
  readonly name: string
  readonly argumentTypes: readonly CqlType[]
  readonly returnType: CqlType
  /** Called with the state and the arguments; gives the next state. */
  readonly stateFunction: string
  readonly stateType: CqlType
  readonly finalFunction: string | null
  /** The first state: serialised bytes in base64; null: null. */
  readonly initialCondition: string | null
}

export interface KeyspaceDescriptor {
  readonly name: string
  readonly durableWrites: boolean
  /** As in system_schema.keyspaces: `class` is the full class name, the factors are decimal text. */
  readonly replication: Readonly<Record<string, string>>
  readonly tables: readonly TableDescriptor[]
  readonly types: readonly TypeDescriptor[]
  /** Absent: none, which keeps the digest of schemas that never had any. Sorted by name, then by the types of the arguments. */
  readonly functions?: readonly FunctionDescriptor[]
  readonly aggregates?: readonly AggregateDescriptor[]
}

/** The whole user schema as the metadata log keeps it. System keyspaces are not in it: every release knows its own. */
export interface SchemaDescriptor {
  readonly keyspaces: readonly KeyspaceDescriptor[]
  /** The id the next table will get, from 1000. */
  readonly nextTableId: TableId
}

/** A resolved column. */
export type ColumnSchema = ColumnDescriptor

/** A resolved index. */
export interface IndexSchema {
  readonly descriptor: IndexDescriptor
  readonly name: string
  /** Of the table that is indexed. */
  readonly column: ColumnSchema
  /** Of what is looked for: the column's type, or that of elements, keys or (key, value) pairs. */
  readonly termType: CqlType
  /** The hidden table of its entries. */
  readonly table: TableSchema
  /** Of class StorageAttachedIndex: allows more queries than the others. */
  readonly isStorageAttached: boolean
  /** Of class SASIIndex; null: of another. */
  readonly sasi: SasiIndex | null
  /** What is done to a text before it is compared; null: nothing. */
  readonly analyzer: { readonly caseSensitive: boolean; readonly normalize: boolean; readonly ascii: boolean } | null
}

/** Where equal values may have other bytes: see key-forms.ts. */
export interface KeyForms {
  /** Brings an encoded clustering, or a prefix of one, into its key form. Null: equal ones have equal bytes. */
  readonly clustering: ((clustering: Uint8Array) => Buffer) | null
  /** Of views: the key form of each partition key column, null for those that go by bytes. Null: all do. */
  readonly partition: readonly (KeyForm | null)[] | null
}

/** Cells that are left out of rows: see dropped-cells.ts. */
export interface CellFilter {
  /** Whether a cell, or the deletion of a collection, with this timestamp is left out. */
  has(column: ColumnId, timestampHigh: number, timestampLow: number): boolean
  /** Whether the row at `bytes[at, …)` has any. Reads it in place. */
  touches(bytes: Buffer, at: number): boolean
  /** The row without them; the same object when there are none, null when nothing else was in it. */
  filter(row: Row): Row | null
  /** The same of the row at `bytes[at, …)`. */
  filterAt(bytes: Buffer, at: number): Row | null
}

export interface DroppedCells {
  /** What readers do not see. */
  readonly hidden: CellFilter
  /** What no reader will ever see. */
  readonly gone: CellFilter
  /** `hidden` without the columns that are dropped now, of which nobody asks for a value. Null: none was added again. */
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
  /** By name. */
  readonly statics: readonly ColumnSchema[]
  /** By name; without hidden columns. This is also the order of the ids at CREATE TABLE. */
  readonly regulars: readonly ColumnSchema[]
  readonly hidden: readonly ColumnSchema[]
  /** Order of `SELECT *`: partition key, clustering, statics, regulars. */
  readonly columns: readonly ColumnSchema[]
  readonly columnByName: ReadonlyMap<string, ColumnSchema>
  /** Indexed by column id; null for ids that are dropped or not used. Hidden columns are in it. */
  readonly columnById: readonly (ColumnSchema | null)[]
  /** Which cells do not count any more. Null: no column was ever dropped. */
  readonly dropped: DroppedCells | null
  readonly view: ViewDescriptor | null
  /** The views of this table, by name. */
  readonly views: readonly TableSchema[]
  /** Those of them that every write updates; the others wait for a refresh. */
  readonly immediateViews: readonly TableSchema[]
  /** By name. */
  readonly indexes: readonly IndexSchema[]
  readonly options: TableOptions
  /** Orders two encoded clusterings of this table (see row-format.ts). Compares the components both have; a shorter prefix equals. */
  compareClustering(a: Uint8Array, aFrom: number, aTo: number, b: Uint8Array, bFrom: number, bTo: number): number
  readonly keyForms: KeyForms
  /** Runs what views compute from this table's columns. Null in a schema that was resolved only to store rows. */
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
  /** UUID text: a digest of the descriptors, the same on every node that has the same schema. */
  readonly version: string
  tableById(id: TableId): TableSchema | null
  table(keyspace: string, name: string): TableSchema | null
}
