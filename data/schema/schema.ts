// The schema as plain data.
//
// Descriptors, and the types that they contain, are carried by the cluster metadata log and written to disk. They are
// serialized as JSON, so they have no Maps or cycles, and their property names are part of the format. `TableSchema`
// and `Schema` are the resolved forms that code works with. `resolveSchema` builds them from descriptors. They are
// immutable, so a schema change creates new ones.
import type { Annotation } from "./annotations.ts"
import type { Cassandra6Options } from "./cassandra-6-options.ts"
import type { ScyllaOptions } from "./scylla-options.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { CqlType, UdtField } from "../types/cql-type.ts"
import type { FillRecord } from "./fill-descriptors.ts"
import type { SasiIndex } from "../indexes/sasi-index.ts"
import type { Row } from "../rows/row.ts"
import type { KeyForm } from "../types/key-form.ts"
import type { ColumnId, Epoch, TableId } from "./schema-ids.ts"
import type { ColumnDescriptor, ColumnKind, Computation, Evaluator } from "./column-descriptor.ts"
import type { ViewDescriptor, ViewSemantics } from "./view-descriptor.ts"

export type { ColumnId, Epoch, TableId } from "./schema-ids.ts"
export type {
  ColumnDescriptor,
  ColumnKind,
  Computation,
  ComputedColumn,
  Evaluator,
  HiddenRole,
  MaskDescriptor,
} from "./column-descriptor.ts"
export type {
  JoinSide,
  ViewCopy,
  ViewDescriptor,
  ViewEqualForms,
  ViewFilter,
  ViewGroups,
  ViewJoin,
  ViewMaintenance,
  ViewPart,
  ViewRanking,
  ViewUnion,
  ViewUnnest,
  WrittenView,
  ViewSemantics,
} from "./view-descriptor.ts"

export const FIRST_USER_TABLE: TableId = 1000

export interface TableOptions extends Cassandra6Options {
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
  /** ScyllaDB's options. Absent if there are none. */
  readonly scylla?: ScyllaOptions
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
  /** Set for a local index, which serves only queries within one partition. */
  readonly isLocal?: true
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
  /** The columns in the order of CREATE TABLE. Absent for views. A stored table may lack it too. */
  readonly declaredOrder?: readonly ColumnId[]
  readonly droppedColumns: readonly DroppedColumn[]
  readonly options: TableOptions
  /** The view definition if this table is a materialized view, and null otherwise. */
  readonly view: ViewDescriptor | null
  /**
   * The number of the release that compiled this view or result table. This stamp is absent
   * from views of Cassandra's own kind. Other stored views may lack it too, and then keep their earlier plan.
   */
  readonly featureLevel?: number
  /** Set beside `featureLevel` on a copy or an index of a view without one. It is read by the rules of that view's release. */
  readonly hasEarlierPlan?: true
  /**
   * Set on an outdated view whose text the release with this number has compiled again. The view waits for its rebuild, or
   * keeps its plan for the reason in `refusal` (cql/views/stored/outdated-views.ts).
   */
  readonly recompilation?: { readonly release: number; readonly refusal?: string }
  /**
   * Set on all tables of a view with aggregation = 'totals', which hold no rows. A read takes the groups of those marked
   * "totals" from the replicas of a user's table, and computes the others (docs/internals/totals.md).
   */
  readonly unstored?: "totals" | "computed"
  /** Set on a view that has no entries, and derives them from its table. `bucket` is a computed key column of it. */
  readonly readsTable?: { readonly bucket: ColumnId; readonly perSecond?: number }
  /** Only in a backup: the record of a table that a view fills or has filled. */
  readonly filled?: FillRecord
  /**
   * Set on a view whose reads fail until it has caught up, because no earlier version can serve them (cql/lifecycle). It
   * is unrelated to the option `fills`.
   */
  readonly isFilling?: true
  /** The first type of each column that a replacement of this view has retyped or removed. */
  readonly firstTypes?: readonly (readonly [column: string, type: string])[]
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
  readonly stage?: {
    readonly source: TableId
    /** The positions of the clustering columns that can be null in the view, and are wrapped here. */
    readonly nullable?: readonly number[]
    /** Set if only the view's indexes read this result. Unlike the one for other views, it belongs to one version. */
    readonly isForIndexes?: true
  }
  /**
   * The positions of the partition key's wrappers that are stored bare (bare-keys.ts). They are the same in a view, its
   * parts and its result table. Even if there are none, drivers see the view's columns without wrappers.
   */
  readonly bareKey?: readonly number[]
  /** Absent for 'off'. */
  readonly transactionalMode?: "mixed_reads" | "full"
  /**
   * When writers began to take a lock for this table's readers (atomic-views.ts). On a user's table it stands for
   * `serial_scans`. On a view, it is set by the first transaction that needs locks on its partitions.
   */
  readonly lockedSinceMicros?: number
  /** Set while `node` makes the table transactional, and coordinators hold its writes (write-fence.ts). */
  readonly fence?: { readonly id: number; readonly node: number; readonly isSealed: boolean }
  /** The epoch at which the fence was sealed. Replicas refuse older writes, also once the table is transactional. */
  readonly sealedEpoch?: Epoch
  /** Set on the hidden tables that hold the state of transactions (transactional.ts). */
  readonly isTransactionState?: true
  /** The table's purge mark, in seconds since 1970, when gc_grace_seconds was last raised (purge-mark.ts). */
  readonly purgeMark?: number
  /** Set while rows are loaded from files (table-loads.ts). */
  readonly load?: TableLoad
  /** Epoch of the last change of this table. */
  readonly epoch: Epoch
  /** Increases with every TRUNCATE of the table or, for a view, of its base table. */
  readonly truncationEpoch: Epoch
}

export interface TableLoad {
  /** Names the input for operators. Only a load with the same name may continue. */
  readonly id: string
  /** Set if the load has created the table. */
  readonly isNew?: true
  /** Set while a transactional table is closed, but not yet known to be empty. */
  readonly isUnchecked?: true
  /** For `nodetool import`: the nodes that have imported their snapshots since this truncation. */
  readonly imports?: { readonly nodes: readonly number[]; readonly truncationEpoch: Epoch }
  readonly progress?: LoadProgress
}

export interface LoadProgress {
  /** All partitions before this token are on the disks of their owners. It is "end" once all are. */
  readonly from: string
  /** That of the table when they were written. */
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
  readonly fields: readonly UdtField[]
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
  /** Absent for the default. */
  readonly fastPath?: Readonly<Record<string, string>>
  /** ScyllaDB's options. Absent if there are none. */
  readonly scylla?: ScyllaOptions
  /** As in system_schema.keyspaces: `class` is the full class name, the factors are decimal text. */
  readonly replication: Readonly<Record<string, string>>
  readonly tables: readonly TableDescriptor[]
  readonly types: readonly TypeDescriptor[]
  /** Comments and security labels. Absent if there are none. */
  readonly annotations?: readonly Annotation[]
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
  /**
   * The semantics of expressions over this table: a view's own, and 'cql' for a table. While a definition is compiled, the
   * tables that it reads have those of the new view (`underSemantics`).
   */
  readonly semantics: ViewSemantics
  /** The views of this table that store entries, sorted by name. */
  readonly views: readonly TableSchema[]
  /** The same, with those that keep totals or read the table instead. */
  readonly definedViews: readonly TableSchema[]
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
  /** Absent for the default. */
  readonly fastPath?: Readonly<Record<string, string>>
  /** ScyllaDB's options. Absent if there are none. */
  readonly scylla?: ScyllaOptions
  readonly replication: Readonly<Record<string, string>>
  /** Tables and views by name. */
  readonly tables: ReadonlyMap<string, TableSchema>
  readonly types: ReadonlyMap<string, TypeDescriptor>
  /** Comments and security labels. Absent if there are none. */
  readonly annotations?: readonly Annotation[]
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
