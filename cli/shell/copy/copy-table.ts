// Reads the columns and the primary key of the table that a COPY names.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Connection } from "../../client/connection.ts"
import type { Column } from "../../client/response.ts"

export interface CopyTable {
  readonly keyspace: string
  readonly name: string
  /** The qualified name, quoted for use in a statement. */
  readonly cqlName: string
  /** In cqlsh's order: the primary key, and then the other columns by name. */
  readonly columns: ReadonlyMap<string, Column>
  readonly partitionKey: readonly string[]
  readonly primaryKey: readonly string[]
  readonly statics: readonly string[]
}

/** Rejects with the server's error if the table does not exist. */
export async function readTable(connection: Connection, keyspace: string, name: string): Promise<CopyTable> {
  const cqlName = `${quoteIdentifier(keyspace)}.${quoteIdentifier(name)}`
  const { columns } = await connection.prepare(`SELECT * FROM ${cqlName}`)
  const { rows } = await connection.query(
    "SELECT column_name, kind FROM system_schema.columns WHERE keyspace_name = ? AND table_name = ?",
    { values: [Buffer.from(keyspace), Buffer.from(name)] },
  )
  const kinds = new Map(rows.map(([column, kind]) => [String(column), String(kind)]))
  const ofKind = (kind: string): string[] => columns.map((c) => c.name).filter((c) => kinds.get(c) === kind)
  const partitionKey = ofKind("partition_key")
  const primaryKey = partitionKey.concat(ofKind("clustering"))
  // A virtual table has no rows in system_schema, and keeps the order of SELECT *.
  const others = columns.slice(primaryKey.length)
  if (rows.length > 0) others.sort((a, b) => Buffer.compare(Buffer.from(a.name), Buffer.from(b.name)))
  const ordered = new Map([...columns.slice(0, primaryKey.length), ...others].map((column) => [column.name, column]))
  return { keyspace, name, cqlName, columns: ordered, partitionKey, primaryKey, statics: ofKind("static") }
}
