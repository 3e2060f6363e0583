// Calls a slow user-defined function for many rows, and many times in one batch, on a real process. Other clients must
// still be served.
import { afterAll, beforeAll, expect, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"

const ROWS = 60
const LONG_MS = 25
/** Far above LONG_MS, so that one call stays within it on a busy machine. */
const LIMIT_MS = 2000

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, nodeArguments: ["--function-timeout", String(LIMIT_MS)] })
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await client.execute("CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))")
  await client.execute(
    "CREATE FUNCTION ks.burn(x int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'int n = 0; for (int i = 0; i < x; i++) n += i; return n;'",
  )
  for (let c = 0; c < ROWS; c++) await client.execute(`INSERT INTO ks.t (k, c, v) VALUES (1, ${c}, 1)`)
})
afterAll(() => cluster?.stop())

async function timed(run: () => Promise<unknown>): Promise<number> {
  const begunMs = performance.now()
  await run()
  return performance.now() - begunMs
}

/** Returns the number of loop iterations at which one call takes longer than LONG_MS. */
async function longCall(): Promise<number> {
  const client = await cluster.client(1)
  for (let rounds = 10_000; ; rounds *= 2) {
    if ((await timed(() => client.execute(`SELECT ks.burn(${rounds}) FROM ks.t LIMIT 1`))) > LONG_MS) return rounds
  }
}

test("a small query does not wait for all the function calls of another client's query", async () => {
  const [busy, other] = [await cluster.client(1), await cluster.client(1)]
  const rounds = await longCall()
  let isDone = false
  const read = timed(() => busy.execute(`SELECT ks.burn(v + ${rounds}) FROM ks.t WHERE k = 1`)).finally(() => {
    isDone = true
  })
  const waits: number[] = []
  while (!isDone) waits.push(await timed(() => other.execute("SELECT v FROM ks.t WHERE k = 1 AND c = 1")))
  expect(Math.max(...waits)).toBeLessThan((await read) / 4)
  // Use far more calls than the time limit needs, because the machine may be faster than when the call was measured.
  const inserts = Array.from(
    { length: 5 * ROWS },
    (_, c) => `INSERT INTO ks.t (k, c, v) VALUES (1, ${c}, ks.burn(${10 * rounds + c}))`,
  )
  await expect(busy.batch(inserts, {})).rejects.toThrow(
    `User defined function ks.burn : (int) -> int ran longer than ${LIMIT_MS}ms`,
  )
})
