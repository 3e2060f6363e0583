// The answers to a history's queries, in a form that does not depend on when they were read.
import { deepEqual, equal } from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { Connection } from "../../cli/client/connection.ts"
import { CONSISTENCY } from "../../cql/errors.ts"

/** The rows of each query. A value is in hexadecimal, and a TTL is the second of expiry. */
export type Answers = Record<string, (string | number | null)[][]>

export const KEYSPACE = "history"

export function connect(host: string, port = 9042): Promise<Connection> {
  return Connection.open({ host, port, protocolVersion: 4, connectTimeoutMs: 60_000, requestTimeoutMs: 120_000 })
}

export async function readAnswers(connection: Connection, queries: readonly string[]): Promise<Answers> {
  const answers: Answers = {}
  await connection.query(`USE ${KEYSPACE}`)
  for (const query of queries) answers[query] = await answer(connection, query)
  return answers
}

/** Resolves with the number of rows. */
export async function assertAnswers(host: string, expected: Answers, port?: number): Promise<number> {
  const connection = await connect(host, port)
  const actual = await readAnswers(connection, Object.keys(expected)).finally(() => connection.close())
  for (const [query, rows] of Object.entries(expected)) {
    const from = query.split(" FROM ")[1]
    for (const [at, row] of rows.entries()) deepEqual({ from, at, row: actual[query]?.[at] }, { from, at, row })
    equal(actual[query]?.length, rows.length, `the number of rows of ${from}`)
  }
  return Object.values(expected).flat().length
}

/** Repeats the query until it starts and ends within one second, which makes the times of expiry exact. */
async function answer(connection: Connection, query: string): Promise<Answers[string]> {
  const now = (): number => Math.floor(Date.now() / 1000)
  for (let attempt = 0; attempt < 100; attempt++) {
    const second = now()
    // A server may read its clock coarsely.
    await sleep(20)
    const { columns, rows } = await connection.query(query, { consistency: CONSISTENCY.all })
    if (now() !== second) continue
    const shown = (value: Buffer, at: number): string | number =>
      columns[at]?.name.startsWith("ttl(") === true ? second + value.readInt32BE() : value.toString("hex")
    return rows.map((row) => row.map((value, at) => (value === null ? null : shown(value, at))))
  }
  throw new Error(`no answer within one second: ${query}`)
}
