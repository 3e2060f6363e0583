// The syntax tree of BEGIN TRANSACTION. Transactions never run, so it holds only what decides their error.
import type { ModificationStatement, SelectStatement } from "./ast-dml.ts"

export interface TransactionPart<T = SelectStatement | ModificationStatement> {
  readonly statement: T
  /** Where the statement starts in `TransactionStatement.source`. */
  readonly offset: number
}

export interface TransactionStatement {
  readonly kind: "transaction"
  readonly source: string
  readonly lets: readonly TransactionPart<SelectStatement>[]
  /** "references" stands for a SELECT of LET variables. */
  readonly select: TransactionPart<SelectStatement> | "references" | null
  /** A value that refers to a LET variable appears as NULL. */
  readonly writes: readonly TransactionPart<ModificationStatement>[]
  /** The variables that the SELECT, the conditions and the writes refer to, in order. */
  readonly references: readonly string[]
}
