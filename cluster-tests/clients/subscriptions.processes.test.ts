// SUBSCRIBE through cassandra-driver, against three nodes. A heartbeat of a minute outlasts the driver's timeout, so a
// page that is not ended early fails its test.
import { Client, policies, types } from "cassandra-driver"
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"

const IDLE = "SUBSCRIBE TO (SELECT * FROM live.scores WHERE game = 'idle') WITH heartbeat = 1m"
let cluster: TestCluster
let writer: Client

beforeAll(async () => {
  cluster = await startCluster({ nodes: 3, nodeArguments: ["--max-subscriptions-per-client", "2"] })
  writer = await cluster.client(1)
  await writer.execute("CREATE KEYSPACE live WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await writer.execute("CREATE TABLE live.scores (game text, player text, points int, PRIMARY KEY (game, player))")
  await writer.execute(`CREATE MATERIALIZED VIEW live.leaders AS SELECT * FROM live.scores
    PRIMARY KEY (game, points, player) WITH CLUSTERING ORDER BY (points DESC, player ASC)`)
  await writer.execute("WAIT FOR VIEW live.leaders")
})
afterAll(() => cluster?.stop())

async function expectPending(node: number, count: number): Promise<void> {
  const { address, adminPort } = cluster.local.node(node)
  const pending = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${address}:${adminPort}/metrics`)).text()
    return Number(/^belvedere_subscriptions\b.* (\d+)$/m.exec(metrics)?.[1])
  }
  await expect.poll(pending, { timeout: 15_000 }).toBe(count)
}

test("an iterator follows a leaderboard while the driver rotates coordinators", async () => {
  const { address, nativePort } = cluster.local.node(1)
  const client = new Client({
    contactPoints: [`${address}:${nativePort}`],
    policies: { loadBalancing: new policies.loadBalancing.RoundRobinPolicy() },
    queryOptions: { prepare: true, consistency: types.consistencies.quorum },
  })
  onTestFinished(() => client.shutdown())
  const steps = [
    ["a", 1, "a1"],
    ["b", 2, "b2 a1"],
    ["c", 3, "c3 b2"],
    ["a", 4, "a4 c3"],
    ["a", null, "c3 b2"],
  ] as const
  const query = "SUBSCRIBE TO (SELECT player, points FROM live.leaders WHERE game = ? LIMIT ?) WITH heartbeat = 1m"
  const copy: string[] = []
  let done = 0
  for await (const { op, player, points, op_from: from, op_to: to } of await client.execute(query, ["chess", 2])) {
    if (op === "reset") copy.length = 0
    if (from !== null) copy.splice(from, 1)
    if (to !== null) copy.splice(to, 0, `${player}${points}`)
    if (op !== "progress" || copy.join(" ") !== (steps[done - 1]?.[2] ?? "")) continue
    const step = steps[done++]
    if (step === undefined) break
    await writer.execute(`UPDATE live.scores SET points = ${step[1]} WHERE game = 'chess' AND player = '${step[0]}'`)
  }
  expect(done).toBe(steps.length + 1)
})

test("a connection's subscriptions are limited, and end with it", async () => {
  const client = await cluster.client(2)
  const { pageState } = await client.execute(IDLE)
  const waiting = Promise.allSettled([1, 2].map(() => client.execute(IDLE, [], { pageState })))
  await expectPending(2, 2)
  await expect(client.execute(IDLE)).rejects.toThrow("--max-subscriptions-per-client")
  expect((await (await cluster.client(2)).execute(IDLE)).pageState).toBe(pageState)
  await client.shutdown()
  await waiting
  await expectPending(2, 0)
})

test("a node that stops answers its waiting pages", async () => {
  const client = await cluster.client(3)
  const { pageState } = await client.execute(IDLE)
  const waiting = client.execute(IDLE, [], { pageState })
  await expectPending(3, 1)
  const [page] = await Promise.all([waiting, cluster.local.stopNode(3)])
  expect(page).toMatchObject({ pageState, rows: [{ op: "progress" }] })
})
