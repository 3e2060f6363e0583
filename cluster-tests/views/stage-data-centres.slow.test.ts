// A chain of two stages in a keyspace with NetworkTopologyStrategy, compared with a model.
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { operate } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

/** The rows of k.t by key. A deleted row is null. */
type Rows = Map<number, { readonly a: number; readonly b: number } | null>

const EAST = [1, 2, 3]
const WEST = [4, 5]
const LOCAL = { consistency: CONSISTENCY.localQuorum }
const ONE = { consistency: CONSISTENCY.one }
const GROUPS = 6
const DETECTION_MS = 15_000

function replication(factors: string): string {
  return `KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', ${factors}}`
}

async function start(seed: number, factors: string): Promise<ViewSession> {
  const session = new ViewSession(
    await SimulatedCluster.start({
      seed,
      nodes: 5,
      warned: (_node, line) => expect(line).not.toContain("stage"),
      configure: (node) => ({
        hasViewExtensions: true,
        tokensPerNode: 2,
        dataCenter: EAST.includes(node) ? "east" : "west",
      }),
    }),
  )
  await session.run(`CREATE ${replication(factors)}`)
  await session.run("CREATE TABLE k.t (p int PRIMARY KEY, a int, b int)")
  await session.run("CREATE TABLE k.kinds (a int PRIMARY KEY, kind int)")
  for (let a = 0; a < GROUPS; a++) await session.run(`INSERT INTO k.kinds (a, kind) VALUES (${a}, ${a % 3})`)
  return session
}

async function createView(session: ViewSession, node: number): Promise<void> {
  const query = "SELECT s.kind, sum(t.b) AS total FROM k.t t JOIN k.kinds s ON t.a = s.a GROUP BY s.kind"
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`, {}, node)
}

async function write(
  session: ViewSession,
  nodes: readonly number[],
  models: readonly Rows[],
  options: ClientOptions = LOCAL,
): Promise<void> {
  const { random } = session.cluster.simulation
  for (let left = 12; left > 0; left--) {
    const p = random.below(16)
    const row = random.below(4) === 0 ? null : { a: random.below(GROUPS), b: random.below(1000) }
    const text =
      row === null ? `DELETE FROM k.t WHERE p = ${p}` : `INSERT INTO k.t (p, a, b) VALUES (${p}, ${row.a}, ${row.b})`
    await session.run(text, options, pick(random, nodes))
    for (const rows of models) rows.set(p, row)
    await session.cluster.sleep(20)
  }
}

async function expectView(session: ViewSession, nodes: readonly number[], rows: Rows): Promise<void> {
  const totals = new Map<unknown, number>()
  for (const row of rows.values()) if (row !== null) totals.set(row.a % 3, (totals.get(row.a % 3) ?? 0) + row.b)
  for (const node of nodes) {
    const found = await session.rows("SELECT kind, total FROM k.v", ONE, node)
    expect(new Map(found.map(({ kind, total }) => [kind, total])), `node ${node}`).toEqual(totals)
  }
}

/** All nodes return the model's rows straight after a wait, and then the stages come to rest. */
async function expectSettled(session: ViewSession, rows: Rows): Promise<void> {
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 5m", {}, 5)
  await expectView(session, [...EAST, ...WEST], rows)
  await session.cluster.sleep(15_000)
  expect(await session.status()).toMatchObject({ state: "built", backlog_rows: 0, dirty_ranges: 0, stage_error: null })
  expect(await scrub(session.cluster, "v", false)).toMatchObject(NOTHING_FOUND)
}

async function heal({ cluster }: ViewSession): Promise<void> {
  cluster.heal()
  await cluster.sleep(DETECTION_MS)
}

forSeeds("separated data centres follow their own writes, and agree after healing", 2, async (seed) => {
  const session = await start(seed, `'east': 2, 'west': ${1 + (seed % 2)}`)
  const all: Rows = new Map()
  await write(session, WEST, [all])
  await createView(session, 4)
  await expectSettled(session, all)
  const [east, west] = [new Map(all), new Map(all)]
  session.cluster.partition(EAST, WEST)
  for (const isRestarted of [false, true]) {
    // The west has no metadata quorum.
    if (isRestarted) {
      session.cluster.kill(5)
      await session.cluster.wait(session.cluster.startNode(5))
      await session.cluster.sleep(DETECTION_MS)
    }
    await write(session, EAST, [all, east])
    await write(session, WEST, [all, west])
    await session.cluster.sleep(DETECTION_MS)
    await expectView(session, EAST, east)
    await expectView(session, WEST, west)
  }
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 1s")).rejects.toThrow("10.0.0.4")
  await heal(session)
  await expectSettled(session, all)
})

forSeeds("a view is created while a data centre is cut off", 1, async (seed) => {
  const session = await start(seed, "'east': 2, 'west': 2")
  const all: Rows = new Map()
  session.cluster.partition(EAST, WEST)
  await session.cluster.sleep(DETECTION_MS)
  await write(session, EAST, [all])
  await createView(session, 1)
  await session.cluster.sleep(DETECTION_MS)
  // Like any build, that of the source waits for all view replicas.
  expect(await session.status()).toMatchObject({ state: "building", stage_error: null, unreachable_nodes: 2 })
  await write(session, WEST, [all])
  await heal(session)
  await expectSettled(session, all)
})

forSeeds("a data centre without replicas coordinates, is not waited for, and takes over", 1, async (seed) => {
  const session = await start(seed, "'east': 2")
  const all: Rows = new Map()
  await write(session, WEST, [all], { consistency: CONSISTENCY.quorum })
  await createView(session, 4)
  await expectSettled(session, all)
  session.cluster.partition(EAST, WEST)
  await session.cluster.sleep(DETECTION_MS)
  await write(session, EAST, [all])
  await session.run("WAIT FOR VIEW k.v")
  await expectView(session, EAST, all)
  await heal(session)

  await session.run(`ALTER ${replication("'east': 2, 'west': 2")}`)
  await write(session, EAST, [all])
  await session.cluster.sleep(5000)
  await expectView(session, EAST, all)
  for (const node of WEST) await operate(session.cluster, node, "rebuild", { datacenter: "east" })
  await expectSettled(session, all)
  await session.run(`ALTER ${replication("'east': 0, 'west': 2")}`)
  await write(session, WEST, [all])
  await expectSettled(session, all)
})
