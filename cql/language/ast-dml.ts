// Syntax tree types for the statements that read and write data.
import type { ComparisonOperator, Condition, Relation } from "./ast-relations.ts"
import type { Selectable, SortKey, Term } from "./ast-terms.ts"

/** An optionally qualified table name. Names are already folded to lower case unless they were quoted. */
export interface TableName {
  /** Null means the session's keyspace. */
  readonly keyspace: string | null
  readonly name: string
}

export interface Selector {
  readonly selectable: Selectable
  readonly alias: string | null
  /** The selector's text as written, without the alias. */
  readonly text: string
}

export interface SelectStatement {
  readonly kind: "select"
  readonly json: boolean
  readonly distinct: boolean
  /** Null for `SELECT *`. */
  readonly selectors: readonly Selector[] | null
  readonly table: TableName
  readonly where: readonly Relation[]
  /** The GROUP BY terms: columns, or functions of columns. */
  readonly groupBy: readonly Selectable[]
  /** The HAVING conditions, if there are any. */
  readonly having?: readonly GroupCondition[]
  /**
   * Set not by the parser but by query rewrite, which redirects a query on a table to one of its views (cql/rewrite/).
   * The WHERE clause selects one group of an aggregate view, and the query returns one row even if that group is empty.
   */
  readonly isTotal?: boolean
  /**
   * Set by query rewrite. The expressions in the view's definition replace the query's own, and must raise the same
   * errors as those would.
   */
  readonly isRewritten?: true
  readonly orderBy: readonly Ordering[]
  /** The ORDER BY of a query on a view, if CQL cannot express it. `orderBy` is then empty. */
  readonly sortBy?: readonly ResultOrdering[]
  readonly perPartitionLimit: Term | null
  readonly limit: Term | null
  readonly offset?: Term
  readonly allowFiltering: boolean
  /** True for WITH CHECK, which compares the rows of a view with its base table. */
  readonly isChecked?: true
  readonly indexHints?: IndexHints
  readonly bypassesCache?: boolean
  /** The value of USING TIMEOUT. */
  readonly timeout?: Term
  /** Set if the query is that of a SUBSCRIBE. `heartbeat` is a duration as written. */
  readonly subscription?: { readonly heartbeat: string | null }
}

/**
 * One condition of HAVING. It holds if it holds for any of `values`, so IN is represented as = with several values.
 * Any other SQL condition is represented as `condition = true`.
 */
export interface GroupCondition {
  readonly operand: Selectable
  readonly operator: ComparisonOperator
  readonly values: readonly Term[]
  /** The condition's text as written. */
  readonly text: string
}

/** The indexes named by `WITH included_indexes` and `excluded_indexes`. */
export interface IndexHints {
  readonly included: readonly TableName[]
  readonly excluded: readonly TableName[]
}

export interface ResultOrdering extends SortKey {
  /** Set for `v.a`, which never means an alias. */
  readonly isQualified?: true
}

export interface Ordering extends Pick<ResultOrdering, "isQualified"> {
  readonly column: string
  readonly descending: boolean
  /** The vector of `ORDER BY column ANN OF vector`. Null for an ordinary ordering. */
  readonly ann: Term | null
}

/** The USING clause. An option that is not given is null. */
export interface UsingClause {
  readonly timestamp: Term | null
  readonly timeToLive: Term | null
  /** Absent if not given. */
  readonly timeout?: Term
}

export interface InsertStatement {
  readonly kind: "insert"
  readonly table: TableName
  readonly columns: readonly string[]
  readonly values: readonly Term[]
  readonly ifNotExists: boolean
  readonly using: UsingClause
}

export interface InsertJsonStatement {
  readonly kind: "insertJson"
  readonly table: TableName
  /** A string constant or a bind marker. */
  readonly json: Term
  /** True for DEFAULT UNSET, with which columns that the JSON omits keep their values. */
  readonly defaultUnset: boolean
  readonly ifNotExists: boolean
  readonly using: UsingClause
}

export type Assignment =
  /** `c = t`. */
  | { readonly kind: "set"; readonly column: string; readonly value: Term }
  /** `c = c + t`, `c += t`, `c = c - t`, `c -= t`. */
  | { readonly kind: "add"; readonly column: string; readonly value: Term }
  | { readonly kind: "subtract"; readonly column: string; readonly value: Term }
  /** `c = t + c`. */
  | { readonly kind: "prepend"; readonly column: string; readonly value: Term }
  /** `c[k] = t`. */
  | { readonly kind: "setElement"; readonly column: string; readonly key: Term; readonly value: Term }
  /** `c.field = t`. */
  | { readonly kind: "setField"; readonly column: string; readonly field: string; readonly value: Term }

export interface UpdateStatement {
  readonly kind: "update"
  readonly table: TableName
  readonly using: UsingClause
  readonly assignments: readonly Assignment[]
  readonly where: readonly Relation[]
  readonly ifExists: boolean
  readonly conditions: readonly Condition[]
}

export type DeleteTarget =
  | { readonly kind: "column"; readonly column: string }
  | { readonly kind: "element"; readonly column: string; readonly key: Term }
  | { readonly kind: "field"; readonly column: string; readonly field: string }

export interface DeleteStatement {
  readonly kind: "delete"
  readonly table: TableName
  /** The columns, elements or fields to delete. If empty, whole rows are deleted. */
  readonly targets: readonly DeleteTarget[]
  /** DELETE accepts only a timestamp, so `timeToLive` is always null. */
  readonly using: UsingClause
  readonly where: readonly Relation[]
  readonly ifExists: boolean
  readonly conditions: readonly Condition[]
}

export type ModificationStatement = InsertStatement | InsertJsonStatement | UpdateStatement | DeleteStatement

export interface BatchStatement {
  readonly kind: "batch"
  /** Where the first statement is whose timestamp conflicts with the batch's, if the dialect reports that. */
  readonly timestampLocation?: string
  /** Returns the position of a statement, in a dialect whose errors show it. */
  readonly locationOf?: (index: number) => string
  readonly type: "LOGGED" | "UNLOGGED" | "COUNTER"
  readonly using: UsingClause
  readonly statements: readonly ModificationStatement[]
}

export interface TruncateStatement {
  readonly kind: "truncate"
  /** The value of USING TIMEOUT. */
  readonly timeout?: Term
  readonly table: TableName
}

export interface UseStatement {
  readonly kind: "use"
  readonly keyspace: string
}

export interface ViewWaitStatement extends Pick<ViewJobStatement, "timeout" | "limits"> {
  readonly kind: "viewWait"
  /** Null for WAIT FOR ALL VIEWS. */
  readonly views: readonly TableName[] | null
  /** The keyspace that WAIT FOR ALL VIEWS names, or null. */
  readonly keyspace: string | null
  readonly repairsBase: boolean
}

/** REPAIR, PRUNE or REFRESH MATERIALIZED VIEW. Cassandra has none of these statements. */
export interface ViewJobStatement {
  readonly kind: "viewJob"
  readonly isConcurrent?: true
  readonly action: "repair" | "prune" | "refresh"
  /** The marker of `USING TIMEOUT ?`. A literal is in `limits`. */
  readonly timeout?: Term
  readonly view: TableName
  readonly where: readonly Relation[]
  /** The options of the USING clause, as written. */
  readonly limits: {
    readonly timeout?: string
    readonly concurrency?: string
    readonly rate?: string
    readonly consistency?: string
  }
  /** True for REFRESH ... COMPLETE, which covers the whole base table instead of only the changed parts. */
  readonly isComplete: boolean
  readonly isDryRun: boolean
}
