// Tests raising a replication factor with ALTER KEYSPACE. The new replicas start without the earlier writes, and
// clients must never notice.
import { expect, test } from "vitest"
import { CONSISTENCY, type Consistency, UnavailableError } from "../../cql/errors.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

const ROWS = 60

interface Setting {
  readonly cluster: SimulatedCluster
  readonly run: (text: string, consistency?: Consistency, node?: number) => Promise<ClientResult>
  readonly found: (text: (k: number) => string, consistency?: Consistency) => Promise<number>
}

function options(factor: number): string {
  return `{'class': 'SimpleStrategy', 'replication_factor': ${factor}}`
}

async function start(seed: number, factor: number): Promise<Setting> {
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: 4,
    schema: { keyspaces: [], nextTableId: 1000 },
  })
  const run: Setting["run"] = (text, consistency = CONSISTENCY.quorum, node = 1) =>
    cluster.wait(cluster.client(node).query(text, { consistency }))
  const found: Setting["found"] = async (text, consistency) => {
    let count = 0
    for (let k = 0; k < ROWS; k++) count += (await run(text(k), consistency, (k % 4) + 1)).rows.length
    return count
  }
  await run(`CREATE KEYSPACE ks WITH replication = ${options(factor)}`)
  await run("CREATE TABLE ks.t (k int PRIMARY KEY, a int, v text)")
  await run("CREATE INDEX ON ks.t (v)")
  await run(
    "CREATE MATERIALIZED VIEW ks.by_a AS SELECT * FROM ks.t WHERE a IS NOT NULL AND k IS NOT NULL PRIMARY KEY (a, k)",
  )
  await cluster.sleep(2000)
  for (let k = 0; k < ROWS; k++) await run(`INSERT INTO ks.t (k, a, v) VALUES (${k}, ${k}, 'v${k}')`)
  await cluster.sleep(2000)
  return { cluster, run, found }
}

test.each([
  [1, 3],
  [1, 2],
  [2, 3],
])("from %i to %i: every row is found at every level, in the table, its index and its view", async (before, after) => {
  const { run, found } = await start(after * 10 + before, before)
  await run(`ALTER KEYSPACE ks WITH replication = ${options(after)}`)
  for (const level of [CONSISTENCY.one, CONSISTENCY.quorum, CONSISTENCY.all]) {
    expect(await found((k) => `SELECT v FROM ks.t WHERE k = ${k}`, level)).toBe(ROWS)
    expect(await found((k) => `SELECT v FROM ks.by_a WHERE a = ${k}`, level)).toBe(ROWS)
    expect(await found((k) => `SELECT k FROM ks.t WHERE v = 'v${k}'`, level)).toBe(ROWS)
    expect((await run("SELECT k FROM ks.t", level)).rows).toHaveLength(ROWS)
  }
})

test("later writes reach the new replicas, conditional updates see the earlier rows, and lowering the factor again loses nothing", async () => {
  const { cluster, run, found } = await start(5, 1)
  await run(`ALTER KEYSPACE ks WITH replication = ${options(3)}`)
  for (let k = 0; k < ROWS; k++) {
    expect(
      (await run(`INSERT INTO ks.t (k, v) VALUES (${k}, 'second') IF NOT EXISTS`, CONSISTENCY.quorum, (k % 4) + 1))
        .rows[0]?.[0],
    ).toEqual(Buffer.from([0]))
    await run(`UPDATE ks.t SET v = 'new' WHERE k = ${k}`)
  }
  await cluster.sleep(2000)
  const copies = async (): Promise<number> => {
    const held = await Promise.all([1, 2, 3, 4].map((node) => cluster.contents(node, cluster.table("ks", "t"))))
    return held.reduce((sum, bytes) => sum + bytes.toString("latin1").split("new").length - 1, 0)
  }
  expect(await copies()).toBe(3 * ROWS)
  await run(`ALTER KEYSPACE ks WITH replication = ${options(1)}`)
  expect(await found((k) => `SELECT k FROM ks.t WHERE v = 'new' AND k = ${k} ALLOW FILTERING`)).toBe(ROWS)
})

test.each(["before", "after"])(
  "rows deleted while a node was not a replica do not reappear when it becomes one again: a view created %s that",
  async (when) => {
    const { cluster, run } = await start(8, 3)
    const makeView = (): Promise<ClientResult> =>
      run(
        "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
      )
    await run(`ALTER KEYSPACE ks WITH replication = ${options(1)}`)
    if (when === "before") await makeView()
    for (let k = 0; k < ROWS; k++) await run(`DELETE FROM ks.t WHERE k = ${k}`)
    await run(`ALTER KEYSPACE ks WITH replication = ${options(3)}`)
    if (when === "after") await makeView()
    await cluster.sleep(10_000)
    const rows = async (): Promise<number[]> => {
      const found: number[] = []
      for (const table of ["t", "by_a", "by_v"]) found.push((await run(`SELECT k FROM ks.${table}`)).rows.length)
      return found
    }
    expect(await rows()).toEqual([0, 0, 0])
    // If a new replica still had the deleted row, this update would make it send the old value of `v` to the view.
    for (let k = 0; k < ROWS; k++) await run(`UPDATE ks.t SET a = 7 WHERE k = ${k}`)
    await cluster.sleep(5000)
    expect(await rows()).toEqual([ROWS, ROWS, 0])
  },
)

test("writes succeed while a new replica is down, but not while the old one is, since it still serves reads", async () => {
  const { cluster, run } = await start(6, 1)
  await run(`ALTER KEYSPACE ks WITH replication = ${options(3)}`)
  cluster.kill(4)
  await cluster.sleep(5000)
  const refused: unknown[] = []
  for (let k = 0; k < ROWS; k++)
    await run(`UPDATE ks.t SET v = 'w' WHERE k = ${k}`).catch((error: unknown) => refused.push(error))
  expect(refused.length).toBeGreaterThan(0)
  expect(refused.length).toBeLessThan(ROWS / 2)
  for (const error of refused) expect(error).toBeInstanceOf(UnavailableError)
})

test("a new replication factor takes effect at once if there is nothing to stream", async () => {
  const cluster = await SimulatedCluster.start({
    seed: 7,
    nodes: 1,
    schema: { keyspaces: [], nextTableId: 1000 },
  })
  const run = (text: string): Promise<ClientResult> =>
    cluster.wait(cluster.client(1).query(text, { consistency: CONSISTENCY.quorum }))
  await run(`CREATE KEYSPACE ks WITH replication = ${options(1)}`)
  await run("CREATE TABLE ks.t (k int PRIMARY KEY)")
  await run(`ALTER KEYSPACE ks WITH replication = ${options(3)}`)
  await expect(run("SELECT * FROM ks.t")).rejects.toEqual(new UnavailableError(CONSISTENCY.quorum, 2, 1))
})
