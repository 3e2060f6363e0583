// Members drop their links to a node as soon as it is removed. These tests cover what that means for a decommissioned
// node, for its clients, and for the requests that await it.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { errorOf } from "../../cql/protocol/client-side.ts"
import { OPCODE } from "../../cql/protocol/opcode.ts"
import { HEALTHY_LINK } from "../../runtime/simulated/simulated-network.ts"
import type { CqlClient } from "../../simulation/client/cql-client.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { hold } from "../simulated/hold-moves.ts"
import { connect, operate, rowsOf, run, startMembers, startOperation, untilMembers } from "../simulated/members.ts"
import { responseText } from "../../simulation/client/response-text.ts"

/** The switch step reaches its end once the views are handed over. */
const HANDOVER_MS = 1000
const LEAVER = 4
const OTHERS = [1, 2, 3]
const KEYS = Array.from({ length: 20 }, (_, k) => k)
const KINDS = [
  { kind: "with tokens", joinRing: true },
  { kind: "without tokens", joinRing: false },
]

function start(joinRing = true): Promise<SimulatedCluster> {
  const configure = (node: number) => ({ joinRing: joinRing || node !== LEAVER })
  return startMembers({ seed: 1, nodes: 4, factor: 3, configure })
}

function acceptsClients(cluster: SimulatedCluster): Promise<boolean> {
  return cluster.wait(connect(cluster, LEAVER).then(Boolean, () => false))
}

/** Keeps the nodes from reporting the copy step, until the returned function is called. */
function holdReports(cluster: SimulatedCluster, nodes = OTHERS): () => void {
  const spies = nodes.map((node) => {
    const { metadata, process } = cluster.node(node)
    const propose = metadata.propose.bind(metadata)
    return vi
      .spyOn(metadata, "propose")
      .mockImplementation((change) =>
        change.kind === "stepDone" ? process.clock.sleep(100).then(() => 0) : propose(change),
      )
  })
  return () => spies.forEach((spy) => spy.mockRestore())
}

/** Resolves with "done", "closed" or the server's error. */
function insert(client: CqlClient, k: number): Promise<string> {
  return client.query(`INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`, { consistency: CONSISTENCY.quorum }).then(
    (response) => (response.opcode === OPCODE.error ? errorOf(response).message : "done"),
    () => "closed",
  )
}

/** Drops the messages to the leaver for half a second once its removal is proposed, as closing its links may do. */
function loseRemovalNotice(cluster: SimulatedCluster): void {
  const { clock, hub } = cluster.simulation
  const setDropRate = (dropRate: number) => (): void => {
    for (const node of OTHERS) hub.setConditions(node, LEAVER, { ...HEALTHY_LINK, dropRate })
  }
  for (const { metadata } of cluster.running) {
    const propose = metadata.propose.bind(metadata)
    vi.spyOn(metadata, "propose").mockImplementation((change) => {
      if (change.kind === "remove" || (change.kind === "nextStep" && change.from === "switch")) {
        // A node that proposes its own removal first needs a response from the leader.
        clock.after(change.kind === "remove" ? 1 : 0, setDropRate(1))
        clock.after(500, setDropRate(0))
      }
      return propose(change)
    })
  }
}

test.each(KINDS)("a node $kind that misses its removal times out no request", async ({ joinRing }) => {
  const cluster = await start(joinRing)
  const client = await cluster.wait(connect(cluster, LEAVER))
  loseRemovalNotice(cluster)
  void startOperation(cluster, LEAVER, "decommission")
  const outcomes: string[] = []
  for (let k = 0; k < 500 && !client.isClosed; k++) {
    outcomes.push(await cluster.wait(insert(client, k)))
    await cluster.sleep(20)
  }
  await untilMembers(cluster, 3)
  expect(new Set(outcomes).difference(new Set(["done", "closed"]))).toEqual(new Set())
  expect(client.isClosed).toBe(true)
  const written = outcomes.filter((outcome) => outcome === "done").length
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toHaveLength(written)
})

test.each(KINDS)("a node $kind that misses its removal still finishes its decommission", async ({ joinRing }) => {
  const cluster = await start(joinRing)
  loseRemovalNotice(cluster)
  await operate(cluster, LEAVER, "decommission")
  await untilMembers(cluster, 3)
  await cluster.sleep(15_000)
  expect(await operate(cluster, LEAVER, "netstats")).toMatchObject({ mode: "DECOMMISSIONED" })
  expect(cluster.node(LEAVER).parts.admission.rejection).toBeNull()
})

test.each(KINDS)("a node $kind answers a slow request before it leaves", async ({ joinRing }) => {
  const cluster = await start(joinRing)
  const client = await cluster.wait(connect(cluster, LEAVER))
  const { coordinator, process, parts } = cluster.node(LEAVER)
  parts.timeouts.writeMs = 60_000
  const write = coordinator.write.bind(coordinator)
  vi.spyOn(coordinator, "write").mockImplementationOnce((keyspace, mutation, ...rest) => {
    const own = Buffer.from(mutation)
    process.clock.after(10_000, () => write(keyspace, own, ...rest))
  })
  const outcome = insert(client, 7)
  await cluster.sleep(100)
  await operate(cluster, LEAVER, "decommission")
  await untilMembers(cluster, 3)
  expect(await cluster.wait(outcome)).toBe("done")
  expect(await rowsOf(cluster, 1, "by_v")).toEqual(["7 7"])
})

test.each([
  { kind: "write", text: (k: number) => `INSERT INTO ks.t (k, v) VALUES (${k}, 1)` },
  { kind: "conditional update", text: (k: number) => `INSERT INTO ks.t (k, v) VALUES (${k}, 1) IF NOT EXISTS` },
  { kind: "counter update", text: (k: number) => `UPDATE ks.counts SET v = v + 1 WHERE k = ${k}` },
  {
    kind: "logged batch",
    text: (k: number) =>
      `BEGIN BATCH INSERT INTO ks.t (k, v) VALUES (${k}, 1) DELETE FROM ks.t WHERE k = -1 APPLY BATCH`,
  },
])("a $kind that awaits a replica when that is removed goes on with the remaining ones", async ({ kind, text }) => {
  const cluster = await startMembers({ seed: 1, nodes: 4, factor: 1 })
  await run(cluster, 1, "CREATE TABLE ks.counts (k int PRIMARY KEY, v counter)")
  const release = hold(cluster, "switch")
  await operate(cluster, LEAVER, "decommission")
  await cluster.simulation.run(() => cluster.state.move?.step === "switch" && cluster.isStable)
  await cluster.sleep(HANDOVER_MS)
  cluster.partition([LEAVER], OTHERS)
  const written = Promise.all(KEYS.map((k) => cluster.client(1).query(text(k), { consistency: CONSISTENCY.quorum })))
  release()
  await cluster.wait(written)
  const rows = await run(cluster, 1, `SELECT k, cast(v AS int) FROM ks.${kind === "counter update" ? "counts" : "t"}`)
  expect(rows).toEqual(KEYS.map((k) => `${k} 1`).sort())
})

test("a read that awaits a replica when that is removed goes on with the new one", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 4, factor: 1, rows: KEYS.length })
  const release = hold(cluster)
  await operate(cluster, LEAVER, "decommission")
  await cluster.simulation.run(() => cluster.state.move?.done.includes(LEAVER) === true)
  vi.spyOn(cluster.node(LEAVER).store, "read").mockImplementation(() => new Promise(() => undefined))
  const reads = [...KEYS.map((k) => `SELECT k FROM ks.t WHERE k = ${k}`), "SELECT k FROM ks.t"]
  const results = Promise.all(reads.map((text) => cluster.client(1).query(text)))
  await cluster.sleep(100)
  release()
  expect((await cluster.wait(results)).map(({ rows }) => rows.length)).toEqual([...KEYS.map(() => 1), KEYS.length])
})

test("a node that has left does not build its views again", async () => {
  const cluster = await start()
  const proposals = vi.spyOn(cluster.node(LEAVER).metadata, "propose")
  await operate(cluster, LEAVER, "decommission")
  await untilMembers(cluster, 3)
  await cluster.sleep(10_000)
  expect(proposals.mock.calls.map(([{ kind }]) => kind)).toEqual(["beginMove", "stepDone"])
})

test("a leaving node serves clients until the others have streamed", async () => {
  const cluster = await start()
  cluster.kill(3)
  await operate(cluster, LEAVER, "decommission")
  await cluster.sleep(10_000)
  expect(cluster.state.move).toMatchObject({ kind: "leave", step: "copy" })
  expect(await acceptsClients(cluster)).toBe(true)
})

test("a leaving node serves clients while a companion is down", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 5, factor: 3 })
  holdReports(cluster, [5])
  const release = holdReports(cluster)
  await operate(cluster, LEAVER, "decommission", { hosts: "10.0.0.5" })
  cluster.kill(5)
  await cluster.sleep(3000)
  release()
  await cluster.sleep(5000)
  expect(await acceptsClients(cluster)).toBe(true)
})

test("a leaving node serves clients while it has hints to deliver", async () => {
  const cluster = await start()
  const { hints } = cluster.node(LEAVER).parts
  const release = holdReports(cluster)
  await operate(cluster, LEAVER, "decommission")
  await cluster.sleep(1000)
  const pending = vi.spyOn(hints, "pendingBytes").mockReturnValue(1)
  release()
  await cluster.sleep(5000)
  expect([cluster.state.move?.step, await acceptsClients(cluster)]).toEqual(["copy", true])
  pending.mockRestore()
  await untilMembers(cluster, 3)
})

test("a statement that waits for the decommission does not block it", async () => {
  const cluster = await start()
  const client = await cluster.wait(connect(cluster, LEAVER))
  const release = holdReports(cluster)
  await operate(cluster, LEAVER, "decommission")
  const repair = client.query("REPAIR MATERIALIZED VIEW ks.by_v", { consistency: CONSISTENCY.one })
  await cluster.sleep(1000)
  release()
  await untilMembers(cluster, 3)
  expect(responseText(await cluster.wait(repair)).lines.join()).toMatch("The node is closing the connection")
})

test("a replica gets the hints for the last writes that the leaving node acknowledged", async () => {
  const cluster = await start()
  await run(cluster, 1, "DROP MATERIALIZED VIEW ks.by_v")
  const client = await cluster.wait(connect(cluster, LEAVER))
  const release = holdReports(cluster)
  await operate(cluster, LEAVER, "decommission")
  await cluster.sleep(5000)
  const { network } = cluster.node(LEAVER).parts
  const send = network.send.bind(network)
  vi.spyOn(network, "send").mockImplementation(
    (to, lane, bytes, ...rest) => (to === 3 && bytes[0] === VERB.write) || send(to, lane, bytes, ...rest),
  )
  for (const k of KEYS) expect(await cluster.wait(insert(client, k))).toBe("done")
  release()
  await untilMembers(cluster, 3)
  await cluster.converged("ks", "t", 0)
})

test("a peer that does not respond leaves no rejection on a node that has missed its removal", async () => {
  const cluster = await start()
  const { network, admission } = cluster.node(LEAVER).parts
  vi.spyOn(network, "requestByAddress").mockRejectedValueOnce(new Error("no response in time"))
  loseRemovalNotice(cluster)
  await operate(cluster, LEAVER, "decommission")
  await cluster.sleep(20_000)
  expect(await operate(cluster, LEAVER, "netstats")).toMatchObject({ mode: "DECOMMISSIONED" })
  expect(admission.rejection).toBeNull()
})

test.each([
  { lost: [], warnings: [] },
  { lost: [3], warnings: ["Keep this node's data directory: it may have the last copy of some rows"] },
])(
  "a node that has missed the end of its decommission warns if others were lost: $lost",
  async ({ lost, warnings }) => {
    const cluster = await start()
    const warn = vi.spyOn(cluster.node(LEAVER).parts.log, "warn")
    const release = hold(cluster, "switch")
    await operate(cluster, LEAVER, "decommission")
    await cluster.simulation.run(() => cluster.state.move?.step === "switch" && cluster.isStable)
    await cluster.sleep(HANDOVER_MS)
    cluster.partition([LEAVER], OTHERS)
    release()
    await untilMembers(cluster, 3)
    for (const node of lost) {
      cluster.kill(node)
      await cluster.sleep(5000)
      await operate(cluster, 1, "removenode", { host: `10.0.0.${node}` })
      await untilMembers(cluster, 2)
    }
    cluster.heal()
    await cluster.sleep(20_000)
    expect(await operate(cluster, LEAVER, "netstats")).toMatchObject({ mode: "DECOMMISSIONED" })
    expect(warn.mock.calls.flat().filter((line) => line.startsWith("Keep"))).toEqual(warnings)
  },
)

test("a node rejects clients at the end of its decommission, even after a restart, until that is aborted", async () => {
  const cluster = await start()
  const release = hold(cluster)
  await operate(cluster, LEAVER, "decommission")
  await cluster.simulation.run(() => cluster.state.move?.done.includes(LEAVER) === true)
  expect(await acceptsClients(cluster)).toBe(false)
  cluster.kill(LEAVER)
  await cluster.restart(LEAVER)
  expect(await acceptsClients(cluster)).toBe(false)
  await operate(cluster, 1, "abortdecommission")
  release()
  await untilMembers(cluster, 4)
  expect(await cluster.wait(connect(cluster, LEAVER).then((client) => insert(client, 1)))).toBe("done")
})

test("a node without tokens serves clients again if its removal is refused", async () => {
  const cluster = await start(false)
  cluster.partition([LEAVER], OTHERS)
  await cluster.sleep(5000)
  await expect(operate(cluster, LEAVER, "decommission")).rejects.toThrow("Nothing has changed")
  expect(await acceptsClients(cluster)).toBe(true)
})
