// The table, view and statements of the sample workload. A comment marks the table as the workload's own, so that a
// user's keyspace of the same name is never written to.
import { randomInt } from "node:crypto"
import { encodeInt32 } from "../../../data/types/integers.ts"
import type { Connection } from "../../client/connection.ts"
import type { Prepared } from "../../client/response.ts"
import { SAMPLE_KEYSPACE } from "./traffic-types.ts"

export type NextRequest = () => { readonly prepared: Prepared; readonly values: readonly Buffer[] }

const COMMENT = "Written by the sample workload of the console"
const [TABLE, VIEW] = [`${SAMPLE_KEYSPACE}.stock`, `${SAMPLE_KEYSPACE}.stock_by_shelf`]
const ITEMS = 1000
const SHELVES = 50

/** Creates only what is missing, so later runs need neither the CREATE permission nor a majority of the nodes. */
export async function createSampleSchema(connection: Connection, nodes: number): Promise<void> {
  const list = async (column: string, table: string): Promise<string[]> => {
    const query = `SELECT ${column} FROM system_schema.${table} WHERE keyspace_name = '${SAMPLE_KEYSPACE}'`
    return (await connection.query(query)).rows.map(([value]) => String(value))
  }
  const comments = await list("comment", "tables")
  if (comments.some((comment) => comment !== COMMENT))
    throw new Error(`the keyspace ${SAMPLE_KEYSPACE} has a table that the sample workload did not create`)
  if ((await list("keyspace_name", "keyspaces")).length === 0) {
    const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${Math.min(3, nodes)}}`
    await connection.query(`CREATE KEYSPACE ${SAMPLE_KEYSPACE} WITH replication = ${replication}`)
  }
  if (comments.length === 0)
    await connection.query(
      `CREATE TABLE ${TABLE} (item int PRIMARY KEY, shelf int, pieces int) WITH comment = '${COMMENT}'`,
    )
  if (!(await list("view_name", "views")).includes("stock_by_shelf")) {
    await connection.query(
      `CREATE MATERIALIZED VIEW ${VIEW} AS SELECT * FROM ${TABLE} WHERE shelf IS NOT NULL AND item IS NOT NULL PRIMARY KEY (shelf, item)`,
    )
  }
}

/** Returns a source of random requests: 35% writes, 50% reads of the table and 15% reads of the view. */
export async function prepareSampleRequests(connection: Connection): Promise<NextRequest> {
  const write = await connection.prepare(`INSERT INTO ${TABLE} (item, shelf, pieces) VALUES (?, ?, ?)`)
  const readItem = await connection.prepare(`SELECT * FROM ${TABLE} WHERE item = ?`)
  const readShelf = await connection.prepare(`SELECT * FROM ${VIEW} WHERE shelf = ? LIMIT 10`)
  return () => {
    const [percent, item] = [randomInt(100), randomInt(ITEMS)]
    // An item moves between only two shelves, which bounds the number of tombstones in the view.
    const shelf = (item + randomInt(2)) % SHELVES
    if (percent < 35) return { prepared: write, values: [item, shelf, randomInt(100)].map(encodeInt32) }
    if (percent < 85) return { prepared: readItem, values: [encodeInt32(item)] }
    return { prepared: readShelf, values: [encodeInt32(shelf)] }
  }
}
