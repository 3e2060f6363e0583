// The syntax tree of any CQL statement. Nodes are immutable plain data, discriminated by `kind`. Names are not yet
// resolved against a schema.
import type {
  BatchStatement,
  ModificationStatement,
  SelectStatement,
  TruncateStatement,
  UseStatement,
  ViewJobStatement,
  ViewWaitStatement,
} from "./ast-dml.ts"
import type { RoleStatement } from "./ast-roles.ts"
import type { CreateViewStatement, DescribeStatement, SchemaStatement } from "./ast-schema.ts"
import type { TransactionStatement } from "./ast-transactions.ts"
import type { BindMarker } from "./ast-terms.ts"

export type Statement =
  | SelectStatement
  | ModificationStatement
  | BatchStatement
  | TransactionStatement
  | ExplainStatement
  | PreviewStatement
  | TruncateStatement
  | UseStatement
  | ViewJobStatement
  | ViewWaitStatement
  | SchemaStatement
  | DescribeStatement
  | RoleStatement

export type DataStatement = SelectStatement | ModificationStatement | BatchStatement

/** A computed query, which Cassandra does not have. */
export interface PreviewStatement {
  readonly kind: "preview"
  /** False for PREVIEW. */
  readonly isSelect: boolean
  readonly isExplained: boolean
  readonly definition: CreateViewStatement
  /** The clauses that no definition can have, such as a limit with a bind marker. */
  readonly clauses: Partial<SelectStatement>
  /** Replace the names of the columns. */
  readonly resultNames?: readonly string[]
  readonly markers: readonly BindMarker[]
}

/** EXPLAIN, which Cassandra does not have. */
export interface ExplainStatement {
  readonly kind: "explain"
  readonly explained: DataStatement | CreateViewStatement
}
