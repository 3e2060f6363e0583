// A write at a local level crosses to each remote data centre once (coordinator/writes/write-forwarding.ts). Times are simulated.
import { expect, test } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions, ClientResult } from "../../simulation/cluster/simulated-client.ts"
import { LASTING_FAULTS, setLinks } from "../simulated/lasting-faults.ts"
import { downgradeAll } from "../simulated/previous-release.ts"

const NAMES = ["east", "west", "north"]
const EAST = [1, 2, 3]
const WEST = [4, 5, 6]
const WAN = { delayMinMs: 40, delayMaxMs: 40 }
const BACKGROUND: readonly number[] = [VERB.heartbeat, VERB.metadata, VERB.clock]
/** Enough rows for each replica to be the forwarder of some. */
const ROWS = 30

const centreOf = (node: number): number => Math.floor((node - 1) / 3)
const textOf = (id: number): string => `<row ${id}>`.padEnd(100, "x")
const insert = (id: number): string => `INSERT INTO k.t (id, s) VALUES (${id}, '${textOf(id)}') USING TTL 3600`
const idsFrom = (first: number): number[] => Array.from({ length: ROWS }, (_, at) => first + at)

class Centres {
  readonly cluster: SimulatedCluster
  readonly nodes: number[]
  /** The messages that have arrived from another data centre. */
  readonly crossed: { readonly to: number; readonly bytes: Buffer }[] = []

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.nodes = cluster.running.map(({ node }) => node).sort()
    cluster.simulation.trace.message = (_time, from, to, _lane, bytes) => {
      if (centreOf(from) !== centreOf(to) && !BACKGROUND.includes(bytes[0]!))
        this.crossed.push({ to, bytes: Buffer.from(bytes) })
    }
  }

  /** Hints are off, so that they cannot make up for a write that forwarding has lost. */
  static async start(count = 2): Promise<Centres> {
    const cluster = await SimulatedCluster.start({
      seed: 1,
      nodes: 3 * count,
      warned: () => undefined,
      metadataLagMs: 2,
      configure: (node) => ({ dataCenter: NAMES[centreOf(node)]!, tokensPerNode: 4, autoRepair: false }),
    })
    const centres = new Centres(cluster)
    const factors = NAMES.slice(0, count).map((name) => `'${name}': 3`)
    await centres.run(`CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', ${factors}}`)
    await centres.run("CREATE TABLE k.t (id int PRIMARY KEY, s text) WITH gc_grace_seconds = 600")
    await centres.run("CREATE TABLE k.c (id text PRIMARY KEY, n counter)")
    for (const { node, hints } of cluster.running) {
      const remote = centres.nodes.filter((other) => centreOf(other) !== centreOf(node))
      setLinks(cluster, [node], remote, WAN)
      hints.isEnabled = false
    }
    await cluster.sleep(3000)
    centres.crossed.length = 0
    return centres
  }

  send(text: string, options: ClientOptions = {}): Promise<ClientResult> {
    const levels = { consistency: CONSISTENCY.localQuorum, serialConsistency: CONSISTENCY.localSerial }
    return this.cluster.client(1).query(text, { ...levels, ...options })
  }
  run(text: string, options: ClientOptions = {}): Promise<ClientResult> {
    return this.cluster.wait(this.send(text, options))
  }
  async insertAll(ids: readonly number[], consistency: Consistency = CONSISTENCY.localQuorum): Promise<void> {
    await this.cluster.wait(Promise.all(ids.map((id) => this.send(insert(id), { consistency }))))
  }

  /** The receivers of the messages that have carried the row across. */
  receiversOf(id: number): number[] {
    return this.crossed.filter(({ bytes }) => bytes.includes(textOf(id))).map(({ to }) => to)
  }

  async missing(ids: readonly number[], nodes = this.nodes, table = "t"): Promise<string[]> {
    const missing: string[] = []
    for (const node of nodes) {
      const stored = await this.cluster.contents(node, this.cluster.table("k", table))
      for (const id of ids) if (!stored.includes(textOf(id))) missing.push(`row ${id} on node ${node}`)
    }
    return missing
  }

  clockOf(node: number): SimulatedClock {
    return this.cluster.node(node).coordinator.clock as SimulatedClock
  }
}

test.for([2, 3])("each kind of local write crosses once to each remote one of %i data centres", async (count) => {
  const centres = await Centres.start(count)
  const ids = idsFrom(0)
  await centres.insertAll(ids)
  await centres.cluster.sleep(3000)
  const bytes = centres.crossed.reduce((sum, { bytes }) => sum + bytes.length, 0)
  expect(bytes / ROWS / (count - 1)).toBeLessThanOrEqual(300)
  expect(new Set(ids.flatMap((id) => centres.receiversOf(id))).size).toBe(3 * (count - 1))

  await centres.run(insert(100), { consistency: CONSISTENCY.localOne })
  await centres.run(insert(101).replace("USING", "IF NOT EXISTS USING"))
  await centres.run(`BEGIN BATCH ${insert(102)}; ${insert(103)}; APPLY BATCH`)
  await centres.run(`UPDATE k.c SET n = n + 1 WHERE id = '${textOf(104)}'`)
  await centres.cluster.sleep(3000)
  const rows = [...ids, 100, 101, 102, 103]
  for (const id of [...rows, 104])
    expect(centres.receiversOf(id).map(centreOf).sort(), `row ${id}`).toEqual([1, 2].slice(0, count - 1))
  expect([...(await centres.missing(rows)), ...(await centres.missing([104], centres.nodes, "c"))]).toEqual([])
  for (const table of ["t", "c"]) await centres.cluster.converged("k", table, 0)
})

/** Faults of node 4, which the coordinator needs seconds to notice. It never notices the last. */
const FAULTS: Readonly<Record<string, (centres: Centres) => unknown>> = {
  "is dead": ({ cluster }) => cluster.kill(4),
  "is paused": (centres) => (centres.clockOf(4).isPaused = true),
  "does not hear the coordinator": ({ cluster }) => cluster.simulation.hub.cutOneWay(1, 4),
  "is cut off from its neighbours": ({ cluster }) => [5, 6].forEach((node) => cluster.simulation.hub.cut(4, node)),
}

test.for(Object.keys(FAULTS))("the other replicas get every write while a forwarder %s", async (fault) => {
  const centres = await Centres.start(fault.includes("neighbours") ? 3 : 2)
  const others = centres.nodes.filter((node) => node !== 4)
  const levels = [
    CONSISTENCY.quorum,
    CONSISTENCY.eachQuorum,
    ...(fault.includes("neighbours") ? [CONSISTENCY.all] : []),
  ]
  FAULTS[fault]!(centres)
  for (let round = 0; round < 8; round++) {
    const ids = idsFrom(1000 * round)
    await centres.insertAll(ids)
    for (const [at, level] of levels.entries()) await centres.insertAll(idsFrom(1000 * round + 100 * (at + 1)), level)
    await centres.cluster.sleep(1000)
    expect(await centres.missing(ids, others)).toEqual([])
  }
})

test("a replica that misses both the forwarded and the direct message gets a hint", async () => {
  const centres = await Centres.start()
  const { cluster } = centres
  cluster.node(1).hints.isEnabled = true
  setLinks(cluster, EAST, WEST, { dropRate: 1 })
  await centres.insertAll(idsFrom(0))
  await cluster.sleep(2500)
  expect(await centres.missing(idsFrom(0))).toHaveLength(3 * ROWS)
  setLinks(cluster, EAST, WEST, WAN)
  await cluster.converged("k", "t", 10_000)
})

test("a write crosses a slow link once", async () => {
  const centres = await Centres.start()
  setLinks(centres.cluster, EAST, WEST, { delayMinMs: 800, delayMaxMs: 800 })
  await centres.insertAll(idsFrom(0))
  await centres.cluster.sleep(5000)
  expect(idsFrom(0).flatMap((id) => centres.receiversOf(id))).toHaveLength(ROWS)
  expect(await centres.missing(idsFrom(0))).toEqual([])
})

test("an ailing replica is no forwarder", async () => {
  const centres = await Centres.start()
  const { cluster } = centres
  LASTING_FAULTS["slow link"](cluster, 4)
  for (let left = 60; left > 0 && !cluster.node(1).liveness.isAiling(4); left--) await cluster.sleep(1000)
  await centres.insertAll(idsFrom(0))
  await cluster.sleep(100)
  expect(await centres.missing(idsFrom(0), [5, 6])).toEqual([])
})

test("a replica judges the age of a forwarded write by the coordinator's clock", async () => {
  const centres = await Centres.start()
  // By the forwarder's clock, the writes begin before the purge mark.
  centres.clockOf(1).skewMicros -= 1000e6
  await centres.cluster.sleep(5000)
  await centres.insertAll(idsFrom(0))
  await centres.cluster.sleep(100)
  expect(await centres.missing(idsFrom(0))).toEqual([])
})

test("the direct message keeps the epoch at which the write was routed", async () => {
  const centres = await Centres.start()
  const { cluster } = centres
  const { epoch } = cluster.state
  for (const node of WEST) setLinks(cluster, [node], WEST, { dropRate: 1 })
  await centres.run(insert(1))
  const altering = centres.send("ALTER TABLE k.c WITH comment = 'later'")
  await cluster.sleep(1000)
  const copies = centres.crossed.filter(({ bytes }) => bytes.includes(textOf(1))).map(({ bytes }) => bytes)
  expect(copies.map((bytes) => bytes.readUInt32BE(6) > epoch)).toEqual([false, true, true])
  // The direct messages differ from the first only in the envelope and the list of nodes.
  for (const direct of copies.slice(1)) expect(copies[0]!.includes(direct.subarray(20))).toBe(true)
  await cluster.wait(altering)
})

test("the trace of a forwarded write has the events of every replica", async () => {
  const centres = await Centres.start()
  const { tracingId } = await centres.run(insert(1), { traced: true })
  await centres.cluster.sleep(3000)
  const { rows } = await centres.run("SELECT source, activity FROM system_traces.events WHERE session_id = ?", {
    values: [tracingId],
    consistency: CONSISTENCY.all,
  })
  const received = rows.filter(([, activity]) => String(activity).startsWith("MUTATION_REQ message received"))
  expect(new Set(received.map(([source]) => source!.toString("hex"))).size).toBe(5)
  expect(rows.filter(([, activity]) => String(activity).startsWith("Sending MUTATION_REQ"))).toHaveLength(5)
  expect(centres.receiversOf(1)).toHaveLength(1)
})

test("nothing is forwarded until the cluster is upgraded", async () => {
  const centres = await Centres.start()
  await downgradeAll(centres.cluster)
  await centres.run(insert(1))
  await centres.cluster.sleep(1000)
  expect(centres.receiversOf(1).sort()).toEqual(WEST)
  expect(centres.crossed.filter(({ bytes }) => bytes[0] === VERB.forward)).toEqual([])
})
