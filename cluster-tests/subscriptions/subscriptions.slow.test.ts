// SUBSCRIBE in simulated time: what ends a page, what it costs, and what a client may see.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientResult, SimulatedClient } from "../../simulation/cluster/simulated-client.ts"
import { securedNode } from "../simulated/secured-node.ts"
import { SubscriberCopy } from "../simulated/subscriber-copy.ts"
import { ViewSession } from "../simulated/view-session.ts"

class Follower extends SubscriberCopy {
  client: SimulatedClient
  readonly #cluster: SimulatedCluster
  readonly #text: string

  constructor(cluster: SimulatedCluster, query: string, client = cluster.client(1)) {
    super()
    this.client = client
    this.#cluster = cluster
    this.#text = `SUBSCRIBE TO (${query}) WITH heartbeat = 10s`
  }

  request(): Promise<ClientResult> {
    return this.client.query(this.#text, { pageSize: 1, pagingState: this.pagingState })
  }

  /** Applies the next page. `meanwhile` runs while the page waits. */
  async next(meanwhile?: () => Promise<unknown>): Promise<string[]> {
    const page = this.request()
    if (meanwhile !== undefined) await this.#cluster.sleep(500).then(meanwhile)
    return this.apply(await this.#cluster.wait(page))
  }
}

test("a page can be retried, and continued on any coordinator", async () => {
  const session = await ViewSession.start(2)
  const { cluster } = session
  const copy = new Follower(cluster, "SELECT * FROM k.t")
  expect(await copy.next()).toEqual(["reset", "upsert", "upsert"])
  await session.run("DELETE FROM k.t WHERE p = 0")
  await cluster.wait(copy.request())
  expect(await copy.next()).toEqual(["delete"])
  copy.client = cluster.client(2)
  expect(await copy.next(() => session.run("UPDATE k.t SET b = 7 WHERE p = 1"))).toEqual(["upsert"])
  await session.run("UPDATE k.t SET b = 8 WHERE p = 1")
  copy.client = cluster.client(3)
  expect(await copy.next()).toEqual(["reset", "upsert"])
  expect(copy.rows).toEqual([{ p: 1, a: 1, b: 8 }])
  const ops = await copy.next(() => session.run("TRUNCATE k.t"))
  if (ops.length === 0) await copy.next()
  expect(copy.rows).toEqual([])
})

test.each([
  ["t", "SELECT * FROM k.t"],
  ["v", "SELECT n FROM k.v WHERE a = 1"],
  ["v", "SELECT * FROM k.v"],
])("idle pages do not read %s, but expiry arrives: %s", async (table, query) => {
  const session = await ViewSession.start(100)
  const { cluster } = session
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT a, count(*) AS n FROM k.t GROUP BY a")
  await session.run("INSERT INTO k.t (p, a) VALUES (1000, 1) USING TTL 26")
  await session.run("WAIT FOR VIEW k.v")
  const { executor } = cluster.node(1)
  const reads = (): number[] => executor.latencies.of(cluster.table("k", table).id)!.map(({ count }) => count)
  const copy = new Follower(cluster, query)
  await copy.next()
  expect(await copy.next()).toEqual([])
  const before = reads()
  expect(await copy.next()).toEqual([])
  expect(reads()).toEqual(before)
  expect(await copy.next()).toEqual([table === "t" ? "delete" : "upsert"])
  expect(await session.rows("SELECT * FROM system_views.slow_queries")).toEqual([])
  await cluster.sleep(90_000)
  expect(executor.stats).toMatchObject({ subscriptions: 0, subscriptionCacheBytes: 0 })
})

test("results follow the clock, refreshes, indexes and query rewrite", async () => {
  const session = await ViewSession.start(2)
  const follow = async (query: string): Promise<Follower> => {
    const copy = new Follower(session.cluster, query)
    await copy.next()
    return copy
  }
  await session.run("CREATE TABLE k.e (p int, at timestamp, v int, PRIMARY KEY (p, at))")
  await session.run("INSERT INTO k.e (p, at, v) VALUES (1, current_timestamp(), 1) USING TTL 1000")
  expect(await (await follow("SELECT at FROM k.e WHERE p = 1 AND at > current_timestamp() - 5s")).next()).toEqual([
    "delete",
  ])
  expect(await (await follow("SELECT at, ttl(v) FROM k.e WHERE p = 1")).next()).toEqual(["upsert"])
  await session.run("CREATE INDEX ON k.t (b)")
  await session.createView("WITH query_rewrite = true AND synchronous_updates = true")
  for (const column of ["a", "b"]) {
    const copy = await follow(`SELECT p FROM k.t WHERE ${column} = 9`)
    expect(await copy.next(() => session.run(`UPDATE k.t SET ${column} = 9 WHERE p = 1`))).toEqual(["upsert"])
  }
  await session.run("CREATE MATERIALIZED VIEW k.later REFRESH ON DEMAND AS SELECT * FROM k.t")
  await session.run("WAIT FOR VIEW k.later")
  const copy = await follow("SELECT * FROM k.later")
  expect(await copy.next(() => session.run("DELETE FROM k.t WHERE p = 1"))).toEqual([])
  expect(await copy.next(() => session.run("REFRESH MATERIALIZED VIEW k.later"))).toEqual(["delete"])
})

test.each(["SELECT p, b FROM k.v WHERE a = 1", "SELECT b, now() FROM k.t WHERE p = 1"])(
  "a client that alternates between disagreeing coordinators is slowed down, but writes are not: %s",
  async (query) => {
    const session = await ViewSession.start(2)
    const { clock } = session.cluster.simulation
    await session.createView()
    await session.loseView(2)
    const copy = new SubscriberCopy()
    const request = (node: number): Promise<ClientResult> =>
      session.send(
        `SUBSCRIBE TO (${query})`,
        { consistency: CONSISTENCY.one, pageSize: 1, pagingState: copy.pagingState },
        node,
      )
    const roundsIn = async (ms: number): Promise<number> => {
      let rounds = 0
      for (const untilMs = clock.monotonicMs() + ms; clock.monotonicMs() < untilMs; rounds++)
        for (const node of [1, 2]) copy.apply(await session.cluster.wait(request(node)))
      return rounds
    }
    await roundsIn(3000)
    expect(await roundsIn(5000)).toBeLessThan(20)
    const begunMs = clock.monotonicMs()
    const page = request(1)
    await session.run("UPDATE k.t SET b = 7 WHERE p = 1")
    copy.apply(await session.cluster.wait(page))
    expect(copy.rows).toMatchObject([{ b: 7 }])
    expect(clock.monotonicMs() - begunMs).toBeLessThan(100)
  },
)

test.each(["ORDER BY e ANN OF [1, 0] LIMIT 1", "WHERE s = 1 ALLOW FILTERING"])(
  "%s follows writes and expiry",
  async (rest) => {
    const session = await ViewSession.start(0, { nodes: 1 }, 1)
    await session.run("CREATE TABLE k.e (p int, c int, s int STATIC, e vector<float, 2>, PRIMARY KEY (p, c))")
    await session.run("CREATE INDEX ON k.e (e) USING 'sai'")
    await session.run("INSERT INTO k.e (p, c) VALUES (1, 1)")
    await session.cluster.sleep(5000)
    const copy = new SubscriberCopy()
    const next = async (): Promise<string[]> =>
      copy.apply(
        await session.run(`SUBSCRIBE TO (SELECT p, c FROM k.e ${rest}) WITH heartbeat = 1m`, {
          consistency: CONSISTENCY.one,
          pageSize: 1,
          pagingState: copy.pagingState,
        }),
      )
    expect(await next()).toEqual(["reset"])
    await session.run("UPDATE k.e USING TTL 5 SET s = 1, e = [1, 0] WHERE p = 1 AND c = 1")
    expect([await next(), await next()]).toEqual([["upsert"], ["delete"]])
  },
)

test("a coordinator without a quorum reports it, and the same state resumes", async () => {
  const session = await ViewSession.start(1)
  const { cluster } = session
  const copy = new Follower(cluster, "SELECT * FROM k.t")
  await copy.next()
  cluster.partition([1], [2, 3])
  await expect(copy.next().then(() => copy.next())).rejects.toThrow(/consistency level|timed out/)
  await cluster.wait(cluster.client(2).query("DELETE FROM k.t WHERE p = 0"))
  cluster.heal()
  await cluster.sleep(5000)
  expect(await copy.next()).toEqual(["delete"])
})

test("masks and permissions apply to pages that are already waiting", async () => {
  const { cluster, client, prepareWith } = await securedNode({}, { hasColumnMasks: true })
  const insert = (email: string): string => `INSERT INTO ks.t (g, email) VALUES (0, '${email}')`
  await prepareWith(
    "CREATE TABLE ks.t (g int, email text MASKED WITH DEFAULT, PRIMARY KEY (g, email))",
    "GRANT SELECT, UNMASK ON ks.t TO u",
    insert("a"),
  )
  const copy = new Follower(cluster, "SELECT email FROM ks.t WHERE g = 0", client("u"))
  await copy.next()
  expect(copy).toMatchObject({ key: ["email"], rows: [{ email: "a" }] })
  expect(await copy.next(() => prepareWith("REVOKE UNMASK ON ks.t FROM u", insert("b")))).toEqual([])
  expect(await copy.next()).toEqual(["reset", "upsert", "upsert"])
  expect(copy).toMatchObject({ key: null, rows: [{ email: "****" }, { email: "****" }] })
  expect(await copy.next(() => prepareWith(insert("c")))).toEqual(["upsert"])
  const search = new Follower(cluster, "SELECT g FROM ks.t WHERE g = 0 AND email = 'a'", client("u"))
  await expect(search.next()).rejects.toThrow("cannot query masked columns")
  expect(await copy.next(() => prepareWith("REVOKE SELECT ON ks.t FROM u", insert("d")))).toEqual([])
  await expect(copy.next()).rejects.toThrow("no SELECT permission")
})

test("invalid requests and large results are refused, and EXPLAIN names the key", async () => {
  const session = await ViewSession.start(10_001, { nodes: 1 }, 1)
  const text = "SUBSCRIBE TO (SELECT p FROM k.t)"
  await expect(session.run(text)).rejects.toThrow("needs paging")
  const { pagingState } = await session.run("SELECT p FROM k.t", { pageSize: 1 })
  await expect(session.run(text, { pageSize: 1, pagingState })).rejects.toThrow("paging state")
  await expect(session.run(text, { pageSize: 1 })).rejects.toThrow("at most 10000 rows")
  expect(await new Follower(session.cluster, "SELECT p FROM k.t LIMIT 10000").next()).toHaveLength(10_001)
  const wide = new Follower(session.cluster, `SELECT p, (text) '${"x".repeat(5000)}' AS x FROM k.t LIMIT 1000`)
  await expect(wide.next()).rejects.toThrow("4 MiB")
  expect(JSON.stringify(await session.rows(`EXPLAIN ${text}`))).toContain("compares rows by (p)")
})
