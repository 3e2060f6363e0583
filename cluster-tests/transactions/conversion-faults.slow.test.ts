// ALTER TABLE makes a table transactional while clients write, messages are lost or deferred, and a node fails during the
// pause. conversion-clients.ts has the checks.
import { expect } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ConversionClients } from "./conversion-clients.ts"
import { DeferredMessages } from "./deferred-messages.ts"

const ALTER = "ALTER TABLE ks.t WITH transactional_mode = 'full' AND serial_scans = true"
const VIEW =
  "CREATE MATERIALIZED VIEW IF NOT EXISTS ks.sums REFRESH ON COMMIT AS SELECT g, sum(v) AS total FROM ks.t GROUP BY g"
const DEFERRED = [[VERB.write], [VERB.write], [VERB.batchLog, VERB.write], [VERB.paxosAccept, VERB.paxosPropose]]
/** Under longer delays and stalls hardly any request has a result to check. Automatic repairs would hide a missing one. */
const KNOBS = {
  nodes: 4,
  linkDelayMs: 3,
  linkStallMs: 300,
  diskStallMs: 300,
  unansweredBytes: 32 << 20,
  repairEverySeconds: 0,
}

// Sample 0 catches every bug of planted/conversion-bugs.ts.
forSeeds("a table becomes transactional under faults", { all: 40, sample: [1, 4, 6, 12, 23] }, check, KNOBS)

async function check(seed: number, environment: Environment): Promise<void> {
  const configure = () => ({ hasViewExtensions: true, tokensPerNode: 1, autoRepair: false })
  const cluster = await environment.start({ warned: () => undefined, configure })
  const { clock } = cluster.simulation
  const random = cluster.simulation.random.child("conversion")
  const [clients, messages] = [new ConversionClients(cluster), new DeferredMessages(cluster)]
  const spread = (count: number, overMs: number, run: (node: number) => Promise<unknown>): Promise<unknown> =>
    Promise.all(
      Array.from({ length: count }, () => clock.sleep(random.float() * overMs).then(() => run(clients.anyNode()))),
    )
  const writes = (count: number, overMs: number): Promise<unknown> =>
    spread(count, overMs, (node) => (random.below(5) === 0 ? clients.compareAndSet(node) : clients.insert(node)))

  for (const text of [
    `CREATE KEYSPACE ks WITH replication = ${environment.replicationText}`,
    ...["t", "other"].map((name) => `CREATE TABLE ks.${name} (k int PRIMARY KEY, g int, v int)`),
    ...[-1, -2].map((k) => `INSERT INTO ks.t (k, g, v) VALUES (${k}, 0, 0) USING TIMESTAMP 1`),
    // The check of an atomic view repairs its table, and would hide that the conversion has not.
    ...(seed % 3 === 1 ? [] : [VIEW, "WAIT FOR VIEW ks.sums"]),
  ])
    await cluster.wait(clients.insist(text))

  environment.startBackgroundFaults(cluster)
  // A node that is cut off accepts writes at ANY as hints alone. The others keep none, so that replicas stay different.
  const loner = clients.anyNode()
  for (const { node, parts } of cluster.running) parts.hints.isEnabled = node === loner || seed % 3 === 0
  if (seed % 2 === 0) await cluster.wait(isolate(cluster, loner).then(() => spread(8, 50, () => clients.insert(loner))))
  messages.defer(loner, [VERB.hint], random.float() * 6000)
  cluster.heal()
  await cluster.simulation.run(() => cluster.isStable, { maxMs: 60_000 })
  for (const { node } of cluster.running) messages.defer(node, pick(random, DEFERRED), 100)
  const traffic = [writes(20, 100)]
  await cluster.sleep(random.float() * 300)

  let isAltered = false
  const altered = clients.insist(ALTER).finally(() => (isAltered = true))
  const disturb = async (): Promise<void> => {
    while (!isAltered && fencesIn(cluster).length === 0) await clock.sleep(2)
    traffic.push(writes(6, 100))
    const isLate = random.below(2) === 0
    while (isLate && !isAltered && !fencesIn(cluster).some(({ isSealed }) => isSealed)) await clock.sleep(2)
    await clock.sleep(random.float() * 80)
    traffic.push(writes(4, 50))
    const victim = pick(random, [fencesIn(cluster)[0]?.node ?? loner, clients.anyNode()])
    // Without a sync for each write, a power loss may lose acknowledged ones.
    const crash = environment.knobs.sync === "periodic" ? "kill" : "powerLoss"
    const fault = pick(random, ["none", "restart", "outage", "partition"] as const)
    if (fault === "none") return
    if (fault === "partition") await isolate(cluster, victim)
    else cluster[crash](victim)
    for (let waitedMs = 0; fault !== "restart" && fencesIn(cluster, victim).length > 0; waitedMs += 100) {
      expect(waitedMs, "the table stays fenced").toBeLessThan(30_000)
      await clock.sleep(100)
    }
    cluster.heal()
    if (fault !== "partition") await cluster.startNode(victim)
  }
  await cluster.wait(Promise.all([altered, disturb()]))
  const unplugged = clients.anyNode()
  if (seed % 4 === 1) cluster.powerLoss(unplugged)
  if (seed % 4 === 1) await cluster.wait(cluster.startNode(unplugged))
  await cluster.wait(clients.audit())
  await cluster.wait(clients.insist(VIEW))

  messages.deliver()
  traffic.push(
    writes(3, 300),
    spread(3, 300, (node) => clients.transfer(node)),
    spread(2, 300, (node) => clients.readAccounts(node)),
  )
  await cluster.wait(Promise.all(traffic))
  environment.stopBackgroundFaults(cluster)
  await cluster.wait(clients.insist("WAIT FOR VIEW ks.sums"))
  await cluster.sleep(4500)
  await cluster.wait(Promise.all(cluster.running.map(({ parts }) => parts.coordinator.batchReplay.replay())))
  const count = await cluster.wait(clients.audit())
  const totals = await cluster.wait(clients.insist("SELECT total FROM ks.sums WHERE g = 1", CONSISTENCY.serial))
  expect(totals[0]?.[0] ?? 0).toBe(count)
  expect(await cluster.wait(clients.readAccounts(clients.anyNode()))).toBe(true)
  clients.checkHistory()
  expect(fencesIn(cluster)).toEqual([])
}

function fencesIn(cluster: SimulatedCluster, except = 0): { readonly node: number; readonly isSealed: boolean }[] {
  return cluster.running
    .filter(({ node }) => node !== except)
    .flatMap(({ parts }) => parts.metadata.current().schema.table("ks", "t")?.descriptor.fence ?? [])
}

/** Resolves when the node has marked all others as down. */
async function isolate(cluster: SimulatedCluster, node: number): Promise<void> {
  const others = cluster.running.map((each) => each.node).filter((each) => each !== node)
  cluster.partition([node], others)
  const { heartbeats } = cluster.node(node).parts
  while (others.some((other) => heartbeats.isAlive(other))) await cluster.simulation.clock.sleep(50)
}
