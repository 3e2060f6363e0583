// What the parts of the resolver share.
import type { ViewDescriptor } from "../../../data/schema/schema.ts"
import type { ViewQuery } from "../../language/ast-view-query.ts"
import type { Expansions } from "../limits.ts"
import type { Output } from "../plan/operator.ts"
import type { Scan } from "../plan/scan.ts"
import type { Context } from "../query/context.ts"
import type { PreviewRules, Query } from "../query/query.ts"
import type { QueryText } from "./query-text.ts"
import type { Level, Scope } from "./scope.ts"

/** Methods throw InvalidRequestError. */
export interface Catalog {
  readonly expansions: Expansions
  readonly preview?: PreviewRules | undefined
  named(name: string): Scan
  /** Returns the view whose rows a Scan reads, directly or from its result table. */
  viewOf(scan: Scan): ViewDescriptor | null
}

export interface Resolver {
  readonly catalog: Catalog
  readonly context: Context
  readonly text: QueryText
  /** Returns the columns of a table's `*`. */
  columnsOf(scan: Scan, isPositional: boolean): readonly string[]
  /** Throws InvalidRequestError. */
  resolve(query: ViewQuery, outer: Scope, use: Use): Resolved
}

/** How the enclosing query uses a query. */
export interface Use {
  /** Whether its columns are matched by position. */
  readonly isPositional: boolean
  /** Whether it is merged into its consumer, rather than stored. */
  readonly isMerged?: boolean
  /** Its position among the branches of a set operator. */
  readonly branch?: number
  readonly isOutermost?: boolean
}

export interface Resolved {
  readonly rows: Query
  /** The names that the user sees. Unlike those of `rows`, they may repeat. */
  readonly names: readonly string[]
  /** The names of the first FROM, and the select list over them. */
  readonly level: Level
  readonly selected: readonly Output[]
}
