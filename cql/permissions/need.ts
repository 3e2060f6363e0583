// What a statement takes a permission for. Of data it is known when the statement is compiled, of the schema only when it is run.
import type { Permission } from "../../data/roles.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { KnownRole } from "./known-roles.ts"

export interface TableNeed {
  readonly permission: Permission
  readonly table: TableSchema
}

/** In the order in which they are asked for: the first that is missing is told. */
export interface Needs {
  readonly tables: readonly TableNeed[]
  /** To EXECUTE: names of resources. */
  readonly functions: readonly string[]
  /** Of a SELECT or conditional update of a table with masked columns: those that its WHERE or IF looks at. Null: nothing is masked. */
  readonly masked: readonly string[] | null
  /** Who was last found to have all of it. Changed roles are other objects: so this never has to be taken back. */
  metBy: KnownRole | null
}

export type SchemaNeed =
  | { readonly permission: Permission; readonly resource: string }
  | { readonly superuserFor: string }
