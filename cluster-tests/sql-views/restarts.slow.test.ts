// Views with null keys, planned joins and stages on three nodes, through clean restarts, crashes, partitions, expiry and
// purges. It lacks the operator of harness/fault-run.ts, so a seed is several times cheaper. After each round, every view
// equals SQLite through every node.
import { CONSISTENCY } from "../../cql/errors.ts"
import { stopNode } from "../../node/wiring/stop-node.ts"
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { oneIn, pick, shuffled } from "../../simulation/operator/draws.ts"
import { operate } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { FEATURE as JOIN_PLANS } from "./features/join-plans.ts"
import { FEATURE as NULL_ENTRIES } from "./features/null-entries.ts"
import { FEATURE as STAGED_QUERIES } from "./features/staged-queries.ts"
import { FEATURE as STAGES } from "./features/stages.ts"
import { baseTables } from "./harness/feature.ts"
import { Session, isCausedByFault } from "./harness/session.ts"
import { createTable } from "./harness/tables.ts"
import { ViewSet } from "./harness/view-set.ts"
import { exampleWrites, randomWrite } from "./harness/writes.ts"

/** Cells expire in the middle of a jump, and so never during a comparison. */
const JUMP_SECONDS = 20_000
const WRITES = { tieMicros: 50_000, ttlsSeconds: [0.5 * JUMP_SECONDS, 1.5 * JUMP_SECONDS] }
const NODES = [1, 2, 3]

forSeeds(
  "views through restarts, expiry and purges",
  20,
  async (seed, environment) => {
    const configure = () => ({ hasViewExtensions: true, tokensPerNode: 1 })
    const cluster = await environment.start({ warned: () => undefined, configure })
    const { clock, scheduler } = cluster.simulation
    const [random, session] = [cluster.simulation.random.child("restarts"), new Session(cluster)]
    const views = [NULL_ENTRIES, pick(random, [JOIN_PLANS, STAGED_QUERIES, STAGES])].flatMap((feature, at) =>
      feature.draw(random, `v${at}`),
    )
    const tables = baseTables(views)
    const set = new ViewSet(session, NULL_ENTRIES, tables)
    const write = async (nodes: readonly number[]): Promise<void> => {
      for (let left = 8; left > 0; left--) {
        // A logged batch could be replayed during a comparison.
        const text = randomWrite(random, tables, { ...WRITES, nowMicros: clock.nowMicros() }).replace(
          "BEGIN BATCH",
          "BEGIN UNLOGGED BATCH",
        )
        const sent = session.send(text, { node: pick(random, nodes), consistency: CONSISTENCY.one })
        await cluster.wait(sent.catch((error: unknown) => isCausedByFault(error) || Promise.reject(error)))
        await cluster.sleep(random.below(5))
      }
    }
    await cluster.wait(
      session.run([
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
        ...tables.flatMap((table) => [createTable(table), `ALTER TABLE ${table.name} WITH gc_grace_seconds = 600`]),
        ...exampleWrites(seed, tables).filter(() => oneIn(random, 2)),
      ]),
    )
    await cluster.wait(set.create(views))
    if (oneIn(random, 2))
      await cluster.wait(
        session.run(views.map(({ name }) => `ALTER MATERIALIZED VIEW ${name} WITH gc_grace_seconds = 600`)),
      )
    for (const isLast of [false, true]) {
      const [victim, ...others] = shuffled(random, NODES)
      environment.startBackgroundFaults(cluster)
      await write(NODES)
      await takeOut(cluster, random, victim!)
      await write(others)
      await environment.settle(cluster, 0)
      await write(NODES)
      await cluster.sleep(3000)
      await cluster.wait(set.check(1))
      // A view's grace begins when its entries are flushed.
      if (!isLast) for (const { store } of cluster.running) await cluster.wait(store.flush())
      scheduler.jump(JUMP_SECONDS * 1e6)
      await cluster.sleep(1500)
      if (!isLast) await purge(cluster, random)
      await cluster.wait(set.check(0))
    }
    await cluster.wait(set.expectCleanScrub([pick(random, views)]))
  },
  { nodes: 3, dataCenters: 1, repairEverySeconds: 0, segmentBytes: 256 << 10, linkStallMs: 0 },
)

async function takeOut(cluster: SimulatedCluster, random: Random, node: number): Promise<void> {
  const how = pick(random, ["stop", "stop", "kill", "powerLoss", "partition"] as const)
  if (oneIn(random, 2)) for (const { store } of cluster.running) await cluster.wait(store.flush())
  if (how === "partition")
    return cluster.partition(
      [node],
      NODES.filter((each) => each !== node),
    )
  if (how === "stop") await cluster.wait(stopNode(cluster.node(node).parts))
  cluster[how === "stop" ? "kill" : how](node)
}

/** Leaves the tombstones on some nodes. */
async function purge(cluster: SimulatedCluster, random: Random): Promise<void> {
  await operate(cluster, pick(random, NODES), "repair", { keyspace: "ks" })
  await cluster.sleep(1100)
  for (const node of shuffled(random, NODES).slice(random.below(2)))
    for (const operation of ["flush", "compact"]) await operate(cluster, node, operation, { keyspace: "ks" })
}
