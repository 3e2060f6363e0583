// Tests request tracing on three simulated nodes: each event must be attributed to the right node.
import { expect, test } from "vitest"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { formatUuid } from "../../data/types/uuids.ts"
import { insert, testSchema } from "../../coordinator/testing.ts"
import { HEALTHY_LINK } from "../../runtime/simulated/simulated-network.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions, ClientResult } from "../../simulation/cluster/simulated-client.ts"

interface Trace {
  readonly duration: number
  readonly parameters: string
  /** Activities by the last number of the node's address. */
  readonly byNode: ReadonlyMap<number, readonly string[]>
}

class Session {
  readonly cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  static async start(seed: number, replicationFactor: number, ...statements: string[]): Promise<Session> {
    const cluster = await SimulatedCluster.start({
      seed,
      nodes: 3,
      schema: testSchema(3),
    })
    const session = new Session(cluster)
    await session.run(
      1,
      `CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${replicationFactor}}`,
    )
    for (const statement of statements) await session.run(1, statement)
    return session
  }

  run(node: number, text: string, options: ClientOptions = {}): Promise<ClientResult> {
    return this.cluster.wait(this.cluster.client(node).query(text, options))
  }

  /**
   * Runs a traced statement and reads its trace as a driver does: once the session has a duration, its events must be
   * there.
   */
  async traced(node: number, text: string, options: ClientOptions = {}): Promise<Trace> {
    return this.trace((await this.run(node, text, { ...options, traced: true })).tracingId)
  }

  async trace(tracingId: Buffer | null, consistency: Consistency = CONSISTENCY.quorum): Promise<Trace> {
    const id = formatUuid(tracingId as Buffer)
    for (let tries = 0; tries < 1000; tries++) {
      const {
        rows: [session],
      } = await this.run(2, `SELECT duration, parameters FROM system_traces.sessions WHERE session_id = ${id}`, {
        consistency,
      })
      if (session === undefined) await this.cluster.sleep(5)
      else
        return {
          duration: session[0]?.readInt32BE(0) as number,
          parameters: session[1]?.toString() as string,
          byNode: await this.events(id, consistency),
        }
    }
    throw new Error("the session is never written")
  }

  async events(id: string, consistency: Consistency = CONSISTENCY.quorum): Promise<Map<number, string[]>> {
    const byNode = new Map<number, string[]>()
    const { rows } = await this.run(
      2,
      `SELECT source, activity, source_elapsed, source_port, thread FROM system_traces.events WHERE session_id = ${id}`,
      { consistency },
    )
    for (const [source, activity, elapsed, port, thread] of rows) {
      const node = source?.[3] as number
      byNode.set(node, [...(byNode.get(node) ?? []), activity?.toString() as string])
      expect(elapsed?.readInt32BE(0)).toBeGreaterThan(0)
      expect([port?.readInt32BE(0), thread?.toString()]).toEqual([7000, "main"])
    }
    return byNode
  }
}

const TABLE = "CREATE TABLE app.t (k int, c int, v int, PRIMARY KEY (k, c))"
const received = (name: string, from: number) => `${name} message received from /10.0.0.${from}`
const sent = (name: string, to: number) =>
  expect.stringMatching(new RegExp(`^Sending ${name} message to /10\\.0\\.0\\.${to} message size \\d+ bytes$`))

test("a write at ONE also traces the replicas that it does not wait for", async () => {
  const session = await Session.start(1, 3, TABLE)
  const { duration, parameters, byNode } = await session.traced(1, "INSERT INTO app.t (k, c, v) VALUES (1, 1, 1)", {
    consistency: CONSISTENCY.one,
  })
  expect(duration).toBeGreaterThan(0)
  expect(parameters).toContain("INSERT INTO app.t (k, c, v) VALUES (1, 1, 1)")
  expect(byNode.get(1)).toEqual(
    expect.arrayContaining([
      "Parsing INSERT INTO app.t (k, c, v) VALUES (1, 1, 1)",
      "Preparing statement",
      "Determining replicas for mutation",
      sent("MUTATION_REQ", 2),
      sent("MUTATION_REQ", 3),
      "Appending to commitlog",
      "Adding to t memtable",
    ]),
  )
  for (const node of [2, 3])
    expect(byNode.get(node)).toEqual([
      received("MUTATION_REQ", 1),
      "Appending to commitlog",
      "Adding to t memtable",
      "Enqueuing response",
    ])
})

test("a read traces the SSTables, rows and tombstones of each replica", async () => {
  const session = await Session.start(2, 3, TABLE)
  for (const c of [1, 2, 3])
    await session.run(1, `INSERT INTO app.t (k, c, v) VALUES (1, ${c}, 1)`, { consistency: CONSISTENCY.all })
  await session.cluster.wait(session.cluster.node(2).store.flush())
  await session.run(1, "DELETE FROM app.t WHERE k = 1 AND c = 2", { consistency: CONSISTENCY.all })
  const whole = await session.traced(1, "SELECT * FROM app.t WHERE k = 1", { consistency: CONSISTENCY.all })
  expect(whole.byNode.get(2)).toEqual([
    received("READ_REQ", 1),
    "Executing single-partition query on t",
    "Merged data from memtables and 1 sstables",
    "Examined 3 stored rows",
    "Read 2 live rows and 1 tombstone cells",
    "Enqueuing response",
  ])
  expect(whole.byNode.get(3)).toContain("Merged data from memtables and 0 sstables")

  const range = await session.traced(1, "SELECT * FROM app.t", { consistency: CONSISTENCY.quorum })
  expect([...range.byNode.values()].flat()).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^Executing seq scan across \d sstables on t for \(-?\d+, -?\d+\]$/),
    ]),
  )
})

test("a count traces the response of each replica", async () => {
  const session = await Session.start(
    1,
    3,
    "CREATE TABLE app.t (k int PRIMARY KEY)",
    "INSERT INTO app.t (k) VALUES (1)",
  )
  const { byNode } = await session.traced(1, "SELECT count(*) FROM app.t", { consistency: CONSISTENCY.all })
  const replicas = byNode.get(1)?.flatMap((event) => /batches of rows on \/10.0.0.(\d)$/.exec(event)?.[1] ?? [])
  expect(new Set(replicas)).toEqual(new Set(["1", "2", "3"]))
})

test("a digest mismatch traces the full reads and the read repair", async () => {
  const session = await Session.start(7, 3)
  const { cluster } = session
  await cluster.node(1).store.apply(insert("k", 1, "v", 1), "client", null)
  const { byNode } = await session.traced(1, "SELECT * FROM ks.t WHERE k = 'k'", { consistency: CONSISTENCY.all })
  expect(byNode.get(1)).toEqual(
    expect.arrayContaining([
      "Digest mismatch: replicas differ, reading full data from all of them",
      sent("READ_REPAIR_REQ", 2),
      sent("READ_REPAIR_REQ", 3),
    ]),
  )
  for (const node of [2, 3]) {
    expect(byNode.get(node)?.filter((activity) => activity === received("READ_REQ", 1))).toHaveLength(2)
    expect(byNode.get(node)).toEqual(expect.arrayContaining([received("READ_REPAIR_REQ", 1), "Adding to t memtable"]))
  }
})

test("conditional updates, logged batches, counter updates and view updates are traced", async () => {
  const view =
    "CREATE MATERIALIZED VIEW app.by_v AS SELECT * FROM app.t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)"
  const session = await Session.start(3, 3, TABLE, view, "CREATE TABLE app.n (k int PRIMARY KEY, n counter)")
  const conditional = await session.traced(1, "INSERT INTO app.t (k, c, v) VALUES (5, 1, 1) IF NOT EXISTS", {
    consistency: CONSISTENCY.quorum,
  })
  expect(conditional.byNode.get(1)).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^Preparing [0-9a-f-]{36}$/),
      "Reading existing values for CAS precondition",
      "CAS precondition is met; proposing client-requested updates",
      expect.stringMatching(/^Committing proposal /),
      "CAS successful",
    ]),
  )
  for (const node of [2, 3]) {
    expect(conditional.byNode.get(node)).toEqual(
      expect.arrayContaining([
        received("PAXOS_PREPARE_REQ", 1),
        expect.stringMatching(/^Promising ballot /),
        expect.stringMatching(/^Accepting proposal /),
        received("MUTATION_REQ", 1),
        "Creating materialized view mutations from base table replica",
      ]),
    )
  }
  // This row is too large for the fast path, so the update takes a full Paxos round.
  await session.traced(1, "CREATE TABLE app.large (k int PRIMARY KEY, v text)")
  await session.traced(1, `INSERT INTO app.large (k, v) VALUES (1, '${"v".repeat(70_000)}')`, {
    consistency: CONSISTENCY.all,
  })
  const whole = await session.traced(1, "DELETE FROM app.large WHERE k = 1 IF EXISTS")
  for (const node of [2, 3]) {
    expect(whole.byNode.get(node)).toEqual(
      expect.arrayContaining([
        received("PAXOS_PREPARE_REQ", 1),
        expect.stringMatching(/^Promising ballot /),
        received("PAXOS_PROPOSE_REQ", 1),
        expect.stringMatching(/^Accepting proposal /),
      ]),
    )
  }
  const batch = await session.traced(
    2,
    "BEGIN BATCH INSERT INTO app.t (k, c, v) VALUES (1, 1, 1); INSERT INTO app.t (k, c, v) VALUES (2, 1, 1); APPLY BATCH",
  )
  expect(batch.byNode.get(2)).toContain("Determining replicas for atomic batch")
  expect([...batch.byNode.values()].flat()).toContain("Adding to batches memtable")
  const count = await session.traced(3, "UPDATE app.n SET n = n + 1 WHERE k = 1")
  expect(count.byNode.get(3)).toEqual(
    expect.arrayContaining([
      "Acquiring counter locks",
      "Executing single-partition query on n",
      "Adding to n memtable",
    ]),
  )
  expect(count.byNode.get(1)).toContain("Adding to n memtable")
})

test("requests between replicas are traced: those to a counter's leader and to view replicas", async () => {
  const view =
    "CREATE MATERIALIZED VIEW app.by_v AS SELECT * FROM app.t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)"
  const session = await Session.start(4, 1, TABLE, view, "CREATE TABLE app.n (k int PRIMARY KEY, n counter)")
  const events: string[] = []
  for (let k = 0; k < 12; k++) {
    const count = await session.traced(1, `UPDATE app.n SET n = n + 1 WHERE k = ${k}`)
    const write = await session.traced(1, `INSERT INTO app.t (k, c, v) VALUES (${k}, 1, ${k * 7})`)
    for (const { byNode } of [count, write])
      for (const [node, activities] of byNode) events.push(...activities.map((activity) => `${node}: ${activity}`))
  }
  expect(events).toEqual(
    expect.arrayContaining([
      `2: ${received("COUNTER_MUTATION_REQ", 1)}`,
      `3: ${received("COUNTER_MUTATION_REQ", 1)}`,
      "2: Acquiring counter locks",
    ]),
  )
  // Nodes 2 and 3 send view updates directly to each other. The client's coordinator is not involved.
  expect(events).toEqual(
    expect.arrayContaining([
      `3: ${received("VIEW_REQ", 2)}`,
      `2: ${received("VIEW_REQ", 3)}`,
      "3: Adding to by_v memtable",
    ]),
  )
})

test("a replica that dies loses only its own trace events", async () => {
  const session = await Session.start(5, 3, TABLE)
  const { cluster } = session
  const answer = cluster
    .client(1)
    .query("INSERT INTO app.t (k, c, v) VALUES (1, 1, 1)", { traced: true, consistency: CONSISTENCY.one })
  cluster.kill(3)
  const { tracingId } = await cluster.wait(answer)
  while (cluster.node(2).liveness.isAlive(3)) await cluster.sleep(100)
  const { duration, byNode } = await session.trace(tracingId, CONSISTENCY.one)
  expect(duration).toBeGreaterThan(0)
  expect(byNode.get(1)).toContain("Adding to t memtable")
  expect(byNode.get(2)).toContain("Adding to t memtable")
  expect(byNode.has(3)).toBe(false)
})

test("a slow replica's events are added to the trace when they arrive", async () => {
  const session = await Session.start(6, 3, TABLE)
  const { cluster } = session
  const { hub } = cluster.simulation
  hub.setConditions(1, 3, { ...HEALTHY_LINK, delayMinMs: 4000, delayMaxMs: 4000 })
  const { tracingId } = await session.run(1, "INSERT INTO app.t (k, c, v) VALUES (1, 1, 1)", {
    traced: true,
    consistency: CONSISTENCY.one,
  })
  const { byNode } = await session.trace(tracingId)
  expect([...byNode.keys()].toSorted()).toEqual([1, 2])
  await cluster.sleep(5000)
  expect((await session.events(formatUuid(tracingId as Buffer))).get(3)).toContain("Adding to t memtable")
})
