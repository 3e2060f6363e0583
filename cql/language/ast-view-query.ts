// Syntax tree types for the query of a view definition. Items of FROM are told apart by `form`, because the code that
// walks expressions takes everything with a `kind` for one.
import type { GroupCondition, Selector, TableName } from "./ast-dml.ts"
import type { Relation } from "./ast-relations.ts"
import type { Selectable, SortKey } from "./ast-terms.ts"

export type ViewQuery = SelectQuery | SetOperation | ValuesQuery

export interface SelectQuery extends RankingClauses {
  readonly isDistinct?: true
  readonly selectors: readonly (Selector | Star)[]
  readonly from: FromItem | null
  readonly where: readonly Relation[]
  /** ROLLUP, CUBE and GROUPING SETS are calls, and `()` is an empty tuple. */
  readonly groupBy: readonly Selectable[]
  /** Set by GROUP BY DISTINCT. */
  readonly hasDistinctSets?: true
  readonly having?: readonly GroupCondition[]
}

export interface RankingClauses {
  readonly distinctOn?: readonly Selectable[]
  readonly qualify?: Selectable
  readonly orderBy?: readonly SortKey[]
  readonly limit?: RowLimit
}

/** LIMIT or FETCH FIRST, with its OFFSET. */
export interface RowLimit {
  readonly count: number
  readonly offset: number
  readonly withTies: boolean
}

export interface Star {
  /** The `t` of `t.*`. */
  readonly starOf: string | null
}

export type SetOperator = `${"union" | "intersect" | "except"}${"" | " all"}`

export interface SetOperation {
  readonly setOperator: SetOperator
  readonly branches: readonly ViewQuery[]
}

export interface ValuesQuery {
  readonly rows: readonly (readonly Selectable[])[]
}

export type FromItem = TableItem | QueryItem | CallItem | JoinItem

export interface Aliased {
  readonly alias?: string
  /** Renames the first columns, as in `AS t (a, b)`. */
  readonly columnNames?: readonly string[]
}

export interface TableItem extends Aliased {
  readonly form: "table"
  readonly table: TableName
  /** Set if the table is the first argument of hop() or tumble(). */
  readonly windows?: UnnestClause
}

export interface QueryItem extends Aliased, Pick<TableItem, "windows"> {
  readonly form: "query"
  readonly query: ViewQuery
  readonly isLateral?: true
}

/** UNNEST, or another function. */
export interface CallItem extends Aliased {
  readonly form: "call"
  readonly name: string
  readonly arguments: readonly Selectable[]
  /** The typed columns of json_to_record or json_to_recordset. The only column in each value stands for the object. */
  readonly fields?: readonly { readonly name: string; readonly value: Selectable }[]
  readonly hasOrdinality: boolean
}

export interface JoinItem extends Aliased {
  readonly form: "join"
  readonly joinType: "inner" | "left" | "right" | "full"
  readonly left: FromItem
  readonly right: FromItem
  readonly on?: Selectable
  readonly using?: readonly string[]
  readonly isNatural?: true
  readonly hasParentheses?: true
}

/** The rows that UNNEST, hop() or tumble() make of one row. */
export interface UnnestClause {
  /** The collection, or the time that determines the windows. */
  readonly argument: Selectable
  /** The names of the columns that the clause adds. */
  readonly names: readonly string[]
  readonly hasOrdinality: boolean
  readonly hop?: { readonly slide: Selectable; readonly size: Selectable }
  /** Set by lowering. The derived key is that of the row and the position, so an element can be of any type and size. */
  readonly isKeyedByRow?: true
  /** Set by the binder. Names the column that keeps a list's equal elements apart, which is otherwise hidden. */
  readonly pathName?: string
}

/** The name under which GROUPING SETS is a call. */
export const GROUPING_SETS = "grouping sets"
/** The greatest LIMIT and OFFSET together. */
export const MAX_RANK = 2 ** 31 - 1
