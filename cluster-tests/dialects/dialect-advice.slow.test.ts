// Tests the log lines that name the dialect of a rejected statement.
import { beforeAll, beforeEach, expect, test } from "vitest"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { boundValues } from "../../simulation/cluster/simulated-client.ts"
import { startOperated } from "../simulated/disk-copies.ts"

const PREFIX = "The dialect cassandra-5 rejects a statement that "
let lines: string[] = []
let cluster: SimulatedCluster

beforeAll(async () => {
  const onInfo = (line: string): void => void (line.startsWith(PREFIX) && lines.push(line.slice(PREFIX.length)))
  cluster = (await startOperated({ onInfo })).cluster
})
beforeEach(async () => {
  await cluster.sleep(10_000)
  lines = []
})

async function fail(text: string): Promise<void> {
  await expect(cluster.wait(cluster.client(1).query(text))).rejects.toThrow(/./)
}

test.each([
  ["SELECT * FROM ks.t BYPASS CACHE", "scylla"],
  ["SELECT octet_length(pad) FROM ks.t", "cassandra-6"],
  ["ALTER KEYSPACE ks WITH tablets = {'enabled': false}", "scylla"],
  ["ALTER TABLE ks.t WITH paxos_grace_seconds = 5", "scylla"],
  ["CREATE INDEX ON ks.t ((k), v)", "scylla"],
])("%s needs %s", async (text, dialect) => {
  const { schemaEpoch } = cluster.state
  await fail(text)
  expect(lines).toEqual([expect.stringMatching(`^--dialect ${dialect} allows: `)])
  expect(cluster.state.schemaEpoch).toBe(schemaEpoch)
})

test("a statement that no dialect allows gets no advice", async () => {
  for (const text of ["SELEC", "SELECT x FROM ks.t BYPASS CACHE", "CREATE INDEX ON ks.t ((k), x)"]) await fail(text)
  expect(lines).toEqual([])
})

test("PREPARE and BATCH get advice, without values or comments", async () => {
  const client = cluster.client(1)
  const update = (value: string): string => `UPDATE ks.t USING TIMEOUT 1s SET pad = ${value}\nWHERE k = 1234 /* it's */`
  await expect(cluster.wait(client.prepare(update("'se''cret'")))).rejects.toThrow("TIMEOUT")
  const entry = { query: update("$$se'cret$$"), preparedId: null, values: boundValues([]) }
  await expect(cluster.wait(client.batch("LOGGED", [entry]))).rejects.toThrow("TIMEOUT")
  const line = "--dialect scylla allows: UPDATE ks.t USING TIMEOUT ? SET pad = ? WHERE k = ? ?"
  expect(lines).toEqual([line, line])
})

test("the advice is rate-limited", async () => {
  for (let k = 0; k < 3; k++) await fail("SELECT v FROM ks.t BYPASS CACHE")
  expect(lines).toHaveLength(1)
  for (let k = 0; k < 20; k++) await fail(`SELECT v FROM ks.t WHERE k = ${k} BYPASS CACHE`)
  expect(lines).toHaveLength(5)
})
