// The nodes and the schema of the benchmark.
import { setTimeout as sleep } from "node:timers/promises"

export type Database = "Belvedere" | "Cassandra"
export type Centre = 1 | 2
/** The request timeouts of the nodes. With long ones, bytes can be counted on a busy machine. */
export type Timeouts = "default" | "long"
/** Each kind has a table of this name, and all but "none" have a view of it. */
export type Kind = "none" | "plain" | "aggregate" | "stage"

export const CENTRES: readonly Centre[] = [1, 2]
export const NODES: readonly number[] = [1, 2, 3]
export const KINDS: Readonly<Record<Database, readonly Kind[]>> = {
  Belvedere: ["none", "plain", "aggregate", "stage"],
  Cassandra: ["none", "plain"],
}
/** With the two integers, a row has 100 bytes. */
export const PAYLOAD_BYTES = 92
export const GROUPS = 100

/** The second byte is the name of the data centre, which is how Cassandra's RackInferringSnitch reads it. */
export function addressOf(centre: Centre, node: number): string {
  return `10.${centre}.0.${node}`
}

export function schemaOf(keyspace: string, kinds: readonly Kind[]): string[] {
  const statements = [
    `CREATE KEYSPACE ${keyspace} WITH replication = {'class': 'NetworkTopologyStrategy', '1': 3, '2': 3}`,
  ]
  for (const kind of kinds) {
    const table = `${keyspace}.${kind}`
    statements.push(`CREATE TABLE ${table} (id int PRIMARY KEY, g int, payload blob)`)
    if (kind === "none") continue
    const aggregate = `SELECT g, count(*) AS n FROM ${table} GROUP BY g`
    const queries = {
      plain: `SELECT * FROM ${table} WHERE g IS NOT NULL AND id IS NOT NULL PRIMARY KEY (g, id)`,
      aggregate,
      stage: `${aggregate} ORDER BY n DESC LIMIT ${GROUPS}`,
    }
    statements.push(`CREATE MATERIALIZED VIEW ${table}_view AS ${queries[kind]}`)
  }
  return statements
}

/** Polls `isTrue`, and throws if it is still false after `seconds`. */
export async function until(what: string, isTrue: () => boolean | Promise<boolean>, seconds = 180): Promise<void> {
  const deadlineMs = performance.now() + seconds * 1000
  while (!(await isTrue())) {
    if (performance.now() > deadlineMs) throw new Error(`Timed out waiting until ${what}`)
    await sleep(250)
  }
}
