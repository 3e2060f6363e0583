// SERIAL reads of views with stages equal their query at one instant, on real processes that are killed, paused and cut off.
import { setTimeout as sleep } from "node:timers/promises"
import { errors } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { RequestError } from "../../cql/errors.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { startCluster } from "../processes/cluster.ts"
import { sampled } from "../tiers/sample.ts"
import { OnCommitClients } from "./on-commit-clients.ts"
import { COLUMNS, STAGED, WRITERS } from "./on-commit-model.ts"

const NODES = [1, 2, 3]
const FAULTS = sampled(["kill"], ["kill", "partition", "pause", "partition", "kill", "pause"])
const [READS_PER_PHASE] = sampled([6], [50])
const RETRIED = { timeout: 240_000, interval: 200 }

test(
  "SERIAL reads of stages have an instant, also while a node leaves and returns",
  { timeout: 1_800_000 },
  async () => {
    const cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
    let [isLoading, coordinators, writes] = [true, NODES, 0]
    onTestFinished(() => ((isLoading = false), cluster.stop()))
    const drivers = await Promise.all(NODES.map((node) => cluster.client(node)))
    const query = (text, consistency, turn) =>
      drivers[coordinators[turn % coordinators.length] - 1].execute(text, [], { consistency }).then(
        ({ rows = [] }) => rows.map((row) => row.values()),
        (error) =>
          error instanceof errors.ResponseError ? Promise.reject(new RequestError(error.code, error.message)) : null,
      )
    const clock = { sleep, nowMicros: () => 1000 * Date.now() }
    const clients = new OnCommitClients({ clock, random: new SimulatedRandom(1), query }, true)
    clients.hasFaults = true
    await clients.insist("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    for (const table of ["a", "b"])
      await clients.insist(
        `CREATE TABLE ks.${table} ${COLUMNS} WITH transactional_mode = 'full' AND serial_scans = true`,
      )
    for (const writer of WRITERS) await clients.write(writer)
    for (const { name, query } of STAGED)
      await clients.insist(`CREATE MATERIALIZED VIEW ks.${name} REFRESH ON COMMIT AS ${query}`)
    await clients.insist("WAIT FOR ALL VIEWS IN ks")

    const repeat = async (work) => {
      while (isLoading) await Promise.all([work(), sleep(200)])
    }
    const load = Promise.all([
      ...WRITERS.map((writer) => repeat(() => clients.write(writer).then(() => writes++))),
      repeat(() => clients.checkInstant(STAGED[(clients.round++ >> 2) % STAGED.length])),
    ])
    const progress = async () => {
      for (const last = clients.checkedInstants + READS_PER_PHASE; clients.checkedInstants < last;)
        await expect.poll(() => clients.checkedInstants, RETRIED).toBeGreaterThan(clients.checkedInstants)
    }
    const faults = {
      kill: { begin: (node) => cluster.kill(node), end: (node) => cluster.restart(node) },
      partition: { begin: (node) => cluster.fault(`partition node${node}`), end: () => cluster.heal() },
      pause: { begin: (node) => cluster.local.node(node).pause(), end: (node) => cluster.local.node(node).resume() },
    }
    const injectFaults = async () => {
      for (const [at, fault] of FAULTS.entries()) {
        const node = NODES[at % NODES.length]
        await progress()
        await faults[fault].begin(node)
        coordinators = NODES.filter((each) => each !== node)
        // These reads need every node, but must not hold up the writers.
        await expect.poll(() => writes, RETRIED).toBeGreaterThan(writes + 10)
        await faults[fault].end(node)
        drivers[node - 1] = await cluster.client(node)
        coordinators = NODES
      }
      await progress()
      isLoading = false
    }
    await Promise.all([load, injectFaults()])
  },
)
