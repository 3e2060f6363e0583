// The stored description of a materialized view. Property names are part of the format (schema.ts).
//
// A stored view row is called an entry. Its hidden columns hold the context (a copy of the base cells that determine
// its key and filter), the witness (a flag that the base row matched the key) and virtual cells (unselected cells
// without their values). A key form is the one encoding shared by equal values such as 1.5 and 1.50. See
// docs/reference/glossary.md and docs/internals/views.md.
import type { ColumnDescriptor, Computation, ComputedColumn, Revision } from "./column-descriptor.ts"
import type { ViewFills } from "./fill-descriptors.ts"
import type { ColumnId, TableId } from "./schema-ids.ts"

/** See refresh-times.ts. */
export interface ViewSchedule {
  readonly everySeconds: number
  /** The time of day. If it is set, the period divides a day or is a number of days. */
  readonly atSeconds?: number
  /** If it is set, so is `atSeconds`, and the period is a number of weeks. */
  readonly weekday?: "monday" | "tuesday" | "wednesday" | "thursday" | "friday" | "saturday" | "sunday"
  /** The time of the first scheduled refresh. */
  readonly startSeconds?: number
}

/** The options that control when a view is updated, and which reads it serves. */
export interface ViewMaintenance {
  /** The `query_rewrite` option: if set, the view may serve queries that do not name it. */
  readonly rewritesQueries?: true
  /** Its place among the keyspace's views with that option (rewrite-order.ts). */
  readonly rewriteOrder?: number
  /** Set for `security = 'definer'`: SELECT on the view suffices to read its result. */
  readonly isDefiner?: true
  readonly refresh: "immediate" | "on_demand" | ViewSchedule
  readonly isSynchronous: boolean
  /** If true, the view is neither built nor updated until its first REFRESH. */
  readonly isDeferred: boolean
  /** Readers get a warning if the last refresh is older than this. 0 disables the warning. */
  readonly maxStalenessSeconds: number
  /**
   * The time, in seconds since 1970, at which the view started or stopped being immediate (updated by every write), or
   * its deferred build began. It also advances when the view stops being synchronous.
   */
  readonly sinceSeconds: number
}

/**
 * The definition of a materialized view. Base columns are identified by their ids in the base table. Its
 * Revision covers all its expressions, and applies to those of `groups` and `clock`.
 */
export interface ViewDescriptor extends Revision {
  readonly baseTable: TableId
  readonly includeAllColumns: boolean
  /** Set on a view that follows PostgreSQL, and on all its hidden views and parts. Otherwise it follows CQL. */
  readonly semantics?: "sql"
  /** Set on the same views from release 0.9.0 on (data/views/empty-values.ts), unless they are `standsInForTable`. */
  readonly nullsEmptyValues?: true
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
  /** Those of them that a row of the view may lack. Its key then holds a null (null-entry.ts). */
  readonly nullableKeyColumns?: readonly ColumnId[]
  /** The context columns that every row of the view lacks, because of IS NULL. All its entries are then null entries. */
  readonly absentColumns?: readonly ColumnId[]
  /** Maps each selected regular base column to its view column. Key columns are not included. */
  readonly selected: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /**
   * Maps each context column (the new key columns, then the filter columns) to the hidden view column that holds its
   * cell.
   */
  readonly context: readonly { readonly base: ColumnId; readonly view: ColumnId }[]
  /**
   * Used if there are no new key columns, or nullable ones. Maps each unselected regular base column to a hidden view
   * column, which stores its cells without values so that they keep the view row alive.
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
  /**
   * Set on a hidden view that is an intermediate result, an index or a `copy` of the view with this id. It may have parts
   * and inner views of its own.
   */
  readonly innerOf?: TableId
  /** The columns of `SELECT *`. If absent, it returns all of them in a table's order. */
  readonly listed?: readonly string[]
  /** Set if `listed` comes from the option `listed_columns`, instead of the select list. */
  readonly hasListedColumns?: true
  /** From ORDER BY without LIMIT: the order of the reads that have none of their own. */
  readonly order?: readonly { readonly column: string; readonly descending: boolean; readonly nullsFirst?: boolean }[]
  /** The columns that can be null, and the column that holds each in wrapped form (cql/views/plan/nullable-keys.ts). */
  readonly wrappedColumns?: readonly { readonly column: string; readonly key: string; readonly nullsFirst?: true }[]
  /** Set on a view with inner views or `listed`: its query and any PRIMARY KEY as they were written, for DESCRIBE. */
  readonly queryText?: string
  /**
   * Set if the PRIMARY KEY in `queryText` is valid only because it is provably unique, to the number of its clustering
   * columns. Any further ones come from the key of a stage.
   */
  readonly provenClustering?: number
  /** The column list that was written before `queryText`. */
  readonly columnNames?: readonly string[]
  /** Set on a view and its parts if one of its base tables is a result table (stages.ts). */
  readonly isStaged?: true
  /** Set on every view of a hidden copy, which exists while a view is rebuilt (cql/views/stored/versions.ts). */
  readonly copy?: ViewCopy
  /**
   * Set on the root of a successor. The views on a refreshed view stay. A replacement also has successors of the dependent
   * views, and `head` is the id of the first successor of that group. Only the head has `drops`.
   */
  readonly rebuild?: {
    readonly kind: "replace" | "refresh"
    readonly head: TableId
    readonly drops?: readonly PendingDrop[]
    /** Set if no statement has asked for the successor, which has the recompiled plan of an outdated view. */
    readonly isAutomatic?: true
  }
  /** Set if the rows may be wrong because a base table has dropped a column or was truncated. */
  readonly needsRebuild?: true
  readonly indexes?: readonly ViewIndex[]
  /**
   * Set to 2 if the view's rows depend on version 2 of the view rules: IS NOT NULL applies outside the key, and groups
   * and joins compare by value. It is absent if neither rule affects this view, or if the view still follows the
   * earlier rules (cql/views/stored/rules.ts).
   */
  readonly rules?: 2
  /** Set if the view uses SQL beyond CQL. It decides how the view's stored texts are read. */
  readonly needsSqlViews?: true
  /** Set if reading a row can raise the error of an expression, so that a stored result needs a column for it. */
  readonly canFail?: true
  /**
   * Never stored. A stage sets it on a copy of the descriptor, to read the rows that fail: expressions then yield
   * placeholders, and HAVING does not apply.
   */
  readonly toleratesFailures?: true
  /** Never stored either. An expression under 'cql' that exceeds a row's work is null, instead of failing the read. */
  readonly toleratesRowWork?: true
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
  /** Set on a view with window functions. It stores every matching row, even if readers see only the top N. */
  readonly ranking?: ViewRanking
  /** Set on a view with UNNEST or hop. It stores one entry per element or window of each base row. */
  readonly unnest?: ViewUnnest
  /** Set on an inner view whose stage reads the clock. Only the result table shows its effect. */
  readonly clock?: ViewClock
  /** Set on the root of a view that writes its rows to a user's table. */
  readonly fills?: ViewFills
}

/**
 * Expressions over the view's columns, `current_timestamp()` and `current_date()`, as CQL text. For a given row, each
 * changes at most once within a day in UTC.
 */
export interface ViewClock {
  /** The result has only the rows that meet these. */
  readonly conditions: readonly string[]
  /** The result has these columns after those of the view. */
  readonly columns: readonly (Pick<ColumnDescriptor, "name" | "type"> & { readonly text: string })[]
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
  /**
   * Set under 'sql' for a list that an expression or a stage computes. Its elements can be null, so ELEMENT_VALUE holds
   * them wrapped (wrapped-values.ts). It can also be longer than other frozen collections.
   */
  readonly isWrapped?: true
  /** The new key columns whose context cells have no values. They belong to a result table, and only `source` reads them. */
  readonly valueless?: readonly ColumnId[]
  /** The key columns of the base table that hold a row's positions in earlier lists. They limit this one (frozen-elements.ts). */
  readonly positions?: readonly ColumnId[]
}

/** Rows are ranked within each partition, in clustering order. In CQL texts, ranking functions have no OVER. */
export interface ViewRanking {
  readonly function: "row_number" | "rank" | "dense_rank"
  /** The greatest rank that readers see, in a top-N view. */
  readonly limit?: number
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
  /** The other window functions. */
  readonly calls?: readonly ViewWindowCall[]
}

/** `text` calls a ranking function, an aggregate, last_value or nth_value, without OVER. */
export interface ViewWindowCall extends Computation {
  /** The result: a regular column without cells, like the rank. */
  readonly column: ColumnId
  /** Absent for a ranking function. */
  readonly frame?: ViewFrame
}

export interface ViewFrame {
  readonly unit: "rows" | "range" | "groups"
  readonly start: ViewFrameBound
  readonly end: ViewFrameBound
}

/**
 * Null is UNBOUNDED, and a number is the distance from the current row, which is 0 in RANGE. An offset of RANGE lies
 * where the computed column `value` equals the current row's `limit`.
 */
export type ViewFrameBound =
  | null
  | number
  | { readonly value: ColumnId; readonly limit: ColumnId; readonly isDescending: boolean }

/** The `groups` or `ranking` of a union apply to its merged rows. */
export interface ViewUnion {
  /** The columns of the merged rows. They have their ids in the first branch, and the same names in all branches. */
  readonly columns: readonly ColumnDescriptor[]
  /** The regular columns that some branch computes or converts, and that therefore have no write time or TTL. */
  readonly withoutCells: readonly ColumnId[]
}

export interface ViewIndex {
  readonly name: string
  readonly columns: readonly { readonly name: string; readonly isDescending?: true }[]
  readonly isUnique?: true
  /** The hidden view under this key. Absent if the view's own key serves. */
  readonly table?: TableId
  /** Set until that view has caught up once. */
  readonly isBuilding?: true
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
  /** Set if lower() and upper() are native. Without it, user-defined ones come first. */
  readonly callsNative?: true
  /**
   * For each sorted call (cql/expressions/sorted-calls.ts) in `selectors` and then `having`: the index in `parts` of the
   * hidden view that computes it, and its index among the aggregates of that view.
   */
  readonly distinct?: readonly { readonly part: number; readonly aggregate: number }[]
  /** Set on such a hidden view. The rows of each group are sorted by the one argument of all its aggregates. */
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

/** The rules for nulls, types, rounding and functions. */
export type ViewSemantics = "cql" | "sql"

/** Properties that a stored view or its groups may have, and that have no effect. */
export const RETIRED_FLAGS = ["hasAddedOperators", "sumsDurations"] as const
export type RetiredFlag = (typeof RETIRED_FLAGS)[number]

/** A table, view or column that is dropped at a switch, because the versions that serve reads until then need it. */
export interface PendingDrop {
  readonly table: string
  readonly column?: string
  /** From USING TIMESTAMP. */
  readonly atMicros?: number
}
