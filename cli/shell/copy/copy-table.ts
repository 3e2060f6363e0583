// Reads the columns and the primary key of the table that a COPY names.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Connection } from "../../client/connection.ts"
import type { Column } from "../../client/response.ts"

export interface CopyTable {
  readonly keyspace: string
  readonly name: string
  /** The qualified name, quoted for use in a statement. */
  readonly cqlName: string
  /** In cqlsh's order: the primary key, and then the other columns by name. A view has the order of `SELECT *`. */
  readonly columns: ReadonlyMap<string, Column>
  /** The key of a view may have columns that are not in `columns`. */
  readonly partitionKey: readonly string[]
  readonly primaryKey: readonly string[]
  readonly statics: readonly string[]
}

/** Rejects with the server's error if the table does not exist. */
export async function readTable(connection: Connection, keyspace: string, name: string): Promise<CopyTable> {
  const cqlName = `${quoteIdentifier(keyspace)}.${quoteIdentifier(name)}`
  const { columns } = await connection.prepare(`SELECT * FROM ${cqlName}`)
  const values = [Buffer.from(keyspace), Buffer.from(name)]
  const { rows } = await connection.query(
    "SELECT column_name, kind, position FROM system_schema.columns WHERE keyspace_name = ? AND table_name = ?",
    { values },
  )
  const byPosition = rows.toSorted((a, b) => (a[2]?.readInt32BE(0) ?? 0) - (b[2]?.readInt32BE(0) ?? 0))
  const ofKind = (kind: string): string[] =>
    byPosition.flatMap((row) => (String(row[1]) === kind ? String(row[0]) : []))
  const selected = (kind: string): string[] => ofKind(kind).filter((each) => columns.some((c) => c.name === each))
  const partitionKey = ofKind("partition_key")
  const primaryKey = [...selected("partition_key"), ...selected("clustering")]
  const others = columns.slice(primaryKey.length)
  if (await isStoredTable(connection, values))
    others.sort((a, b) => Buffer.compare(Buffer.from(a.name), Buffer.from(b.name)))
  const ordered = new Map([...columns.slice(0, primaryKey.length), ...others].map((column) => [column.name, column]))
  return { keyspace, name, cqlName, columns: ordered, partitionKey, primaryKey, statics: selected("static") }
}

/** False for views and virtual tables. */
async function isStoredTable(connection: Connection, values: Buffer[]): Promise<boolean> {
  const query = "SELECT table_name FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?"
  return (await connection.query(query, { values })).rows.length > 0
}
