// A view's key in the names that its user knows, for messages and drivers.
import { unwrappedName } from "../../../data/schema/logical-columns.ts"
import type { ColumnSchema, TableSchema } from "../../../data/schema/schema.ts"
import { shownTable } from "../../../data/schema/shown-table.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { RequestError, orRefusal } from "../../errors.ts"
import type { CreateViewStatement, PrimaryKeyDefinition } from "../../language/ast-schema.ts"
import { parseStored } from "../../language/parse.ts"

const CONSTANT_KEY = "all$key"

/** Omits the columns that the compiler made up, so the partition key is empty if it is a constant or an expression. */
export function shownKeyOf(table: TableSchema): PrimaryKeyDefinition {
  const { view, ...shown } = shownTable(table)
  const nameOf = ({ name, kind }: ColumnSchema): string => {
    const held = view?.wrappedColumns?.find(({ key }) => key === name)?.column
    // The name without its suffix may belong to another table's column, by which a read would then filter.
    const isTaken = kind === "partition_key" && shown.columnByName.has(unwrappedName(name))
    return held ?? (isTaken ? name : unwrappedName(name))
  }
  const namesOf = (columns: readonly ColumnSchema[]): string[] =>
    columns
      .filter(({ name, hidden }) => hidden === null && name !== CONSTANT_KEY)
      .map(nameOf)
      .filter((name) => !name.includes("$") || view?.listed?.includes(name) === true)
  const partitionKey = namesOf(shown.partitionKey)
  return {
    partitionKey,
    clustering: [...new Set(namesOf(shown.clustering))].filter((name) => !partitionKey.includes(name)),
  }
}

/** Returns the number of clustering columns in the PRIMARY KEY of the view's stored text, if that has one. */
export function declaredClusteringOf({ view }: TableSchema): number | undefined {
  if (view?.queryText === undefined) return undefined
  // A text that no longer parses must not keep drivers from reading the schema.
  const statement = orRefusal(() => parseStored(`CREATE MATERIALIZED VIEW v AS ${view.queryText}`))
  if (statement instanceof RequestError) return undefined
  const { partitionKey, clustering } = (statement as CreateViewStatement).primaryKey
  return partitionKey.length === 0 ? undefined : clustering.length
}

export function keyText({ partitionKey, clustering }: PrimaryKeyDefinition): string {
  const first = partitionKey.map(quoteIdentifier).join(", ")
  return `PRIMARY KEY (${[partitionKey.length > 1 ? `(${first})` : first, ...clustering.map(quoteIdentifier)].join(", ")})`
}
