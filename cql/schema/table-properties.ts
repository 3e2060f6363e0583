// The options of a table or view, in whichever statement sets them.
import type { TableName } from "../language/ast-dml.ts"
import type { Property, SchemaStatement } from "../language/ast-schema.ts"

export interface TableProperties {
  readonly name: TableName
  readonly properties: readonly Property[]
  /** Returns the statement with other properties. */
  replace(properties: readonly Property[]): SchemaStatement
}

/** Returns null if the statement sets no options of a table or view. */
export function tablePropertiesOf(statement: SchemaStatement): TableProperties | null {
  const { kind } = statement
  if (kind === "createTable" || kind === "copyTable" || kind === "createView" || kind === "alterView") {
    const name = kind === "createView" || kind === "alterView" ? statement.view : statement.table
    return { name, properties: statement.properties, replace: (properties) => ({ ...statement, properties }) }
  }
  if (kind !== "alterTable" || statement.alteration.kind !== "options") return null
  const { table, alteration } = statement
  return {
    name: table,
    properties: alteration.properties,
    replace: (properties) => ({ ...statement, alteration: { ...alteration, properties } }),
  }
}
