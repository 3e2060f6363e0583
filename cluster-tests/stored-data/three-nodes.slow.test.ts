// Finishes what earlier releases left unfinished in the archives that three-nodes.ts describes. A test first starts nodes
// alone, which can finish nothing, to show what the archive holds. Automatic repair is off, so it delivers no rows.
import { describe, expect, test } from "vitest"
import type { AcceptorState } from "../../coordinator/paxos/acceptor.ts"
import { loadState, paxosTable } from "../../coordinator/paxos/paxos-table.ts"
import { readResponse } from "../../coordinator/reads/response-reader.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { tokenOf } from "../../data/ring/token.ts"
import { OPEN } from "../../node/settings/security-settings.ts"
import { decodeStateFile } from "../../node/support/state-file.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { operate, run, untilMembers } from "../simulated/members.ts"
import { install, startTogether } from "./open-archive.ts"
import { storedDataOf } from "./stored-data.ts"
import {
  ABSENCE_SECONDS,
  BATCH_RESULTS,
  MOVED_ROWS,
  RESULTS_AFTER_KILL,
  RESULTS_BEFORE_KILL,
  ROLE,
  type Results,
  THREE_NODE_RELEASES,
  WAIT_FOR_VIEWS,
  movedResults,
} from "./three-nodes.ts"

const NODES = [1, 2, 3]
const CONFIG = { hasViewExtensions: true, autoRepair: false }
const PROPOSED_KEY = 903
/** Longer than the batch log takes to replay a batch. */
const CATCH_UP_MS = 60_000

async function openAll(archive: string, config: object = {}): Promise<SimulatedCluster> {
  const cluster = install(archive, 60_000, { ...CONFIG, ...config })
  await startTogether(cluster, NODES)
  await cluster.sleep(CATCH_UP_MS)
  return cluster
}

async function openAlone(archive: string, node: number): Promise<SimulatedCluster> {
  const cluster = install(archive, 60_000, CONFIG)
  await cluster.restart(node)
  return cluster
}

/** Reads at ONE, which does no read repair and prefers the node's own replica. */
async function expectOn(cluster: SimulatedCluster, node: number, results: Results): Promise<void> {
  for (const [query, rows] of Object.entries(results))
    expect(await run(cluster, node, query, CONSISTENCY.one), `${query} on node ${node}`).toEqual(rows)
}

async function storedKeys(cluster: SimulatedCluster, node: number, keyspace: string, name: string): Promise<Buffer[]> {
  const partitions = readResponse(await cluster.contents(node, cluster.table(keyspace, name)))
  return partitions.filter(({ rows }) => rows.some(({ live }) => live)).map(({ key }) => key)
}

function intKey(value: number): Buffer {
  const key = Buffer.alloc(4)
  key.writeInt32BE(value)
  return key
}

function proposalOn(cluster: SimulatedCluster, node: number): Promise<AcceptorState> {
  const { store, metadata, process } = cluster.node(node)
  const paxos = paxosTable(metadata.current().schema)
  const nowSeconds = Math.floor(process.clock.nowMicros() / 1e6)
  const state = loadState(store, paxos, cluster.table("ks", "locks"), intKey(PROPOSED_KEY), nowSeconds, 0)
  return cluster.wait(Promise.resolve(state))
}

/** Checks that each partition of the keyspace `moved` is stored on its `factor` replicas, and on no other node. */
async function expectMoved(cluster: SimulatedCluster, when: "before" | "after", factor: number): Promise<void> {
  const nodes = cluster.running.map(({ node }) => node).sort()
  expect(cluster.state.move).toBeNull()
  expect(cluster.state.nodes.map(({ state }) => state)).toEqual(nodes.map(() => "normal"))
  for (const [column, table] of ["t", "by_v"].entries()) {
    const stored = new Map<number, number[]>()
    for (const node of nodes) {
      for (const key of await storedKeys(cluster, node, "moved", table))
        stored.set(key.readInt32BE(), [...(stored.get(key.readInt32BE()) ?? []), node])
    }
    const replicas = MOVED_ROWS[when].map((row): [number, number[]] => {
      const key = Number(row.split(" ")[column])
      const { high, low } = tokenOf(intKey(key))
      const { read } = cluster.node(1).metadata.current().placement("moved", high, low)
      expect(read).toHaveLength(factor)
      return [key, read.toSorted()]
    })
    expect(stored, table).toEqual(new Map(replicas))
  }
  for (const node of nodes) await expectOn(cluster, node, movedResults(when))
}

describe.each(THREE_NODE_RELEASES)("the archives of %s", (commit) => {
  const altering = `${commit}-altering`
  const joining = `${commit}-joining`

  test("the role logs in, and has only its grant", async () => {
    const cluster = await openAll(altering, { security: { ...OPEN, hasLogins: true, hasPermissions: true } })
    for (const node of NODES) {
      const logIn = (password: string): Promise<string> =>
        cluster.wait(cluster.node(node).parts.logins!.logIn(ROLE.name, password, "10.0.0.99:40000"))
      await expect(logIn("wrong")).rejects.toThrow("password are incorrect")
      const client = cluster.client(node)
      Object.assign(client.state, { role: await logIn(ROLE.password) })
      expect((await cluster.wait(client.query("SELECT * FROM ks.t"))).rows).toHaveLength(3)
      await expect(cluster.wait(client.query("SELECT * FROM ks.locks"))).rejects.toThrow("no SELECT permission")
      await expect(cluster.wait(client.query("DELETE FROM ks.t WHERE k = 1"))).rejects.toThrow("no MODIFY permission")
    }
  })

  test("the killed node receives its metadata, hints and view updates", async () => {
    const behind = await openAlone(altering, 3)
    await expectOn(behind, 3, RESULTS_BEFORE_KILL)
    expect(() => behind.table("ks", "later")).toThrow("no table ks.later")
    const ahead = await openAlone(altering, 1)
    await ahead.sleep(5000)
    expect(ahead.state.epoch).toBeGreaterThan(behind.state.epoch)
    expect(ahead.node(1).hints.pendingBytes(3)).toBeGreaterThan(0)
    const { byView } = ahead.node(1).views.pendingByView()
    expect(byView.get(ahead.table("ks", "by_v").id)).toBeGreaterThan(0)

    const cluster = await openAll(altering)
    for (const node of NODES.toReversed()) await expectOn(cluster, node, RESULTS_AFTER_KILL)
    for (const { hints, views } of cluster.running) expect([hints.pendingPeers, views.pending]).toEqual([[], 0])
  })

  test("the logged batch is applied", async () => {
    for (const node of NODES) {
      const alone = await openAlone(altering, node)
      expect(await storedKeys(alone, node, "ks", "batched")).toEqual([])
      expect(await storedKeys(alone, node, "system", "batches")).toHaveLength(node === 2 ? 1 : 0)
    }
    const cluster = await openAll(altering)
    for (const node of NODES) {
      await expectOn(cluster, node, BATCH_RESULTS)
      expect(await storedKeys(cluster, node, "system", "batches")).toEqual([])
    }
  })

  test("the next Paxos round commits the accepted proposal", async () => {
    const cluster = await openAll(altering)
    for (const node of [1, 2]) {
      expect(await proposalOn(cluster, node)).toMatchObject({ accepted: expect.anything(), committed: null })
      expect(await storedKeys(cluster, node, "ks", "locks")).toEqual([])
    }
    const insert = `INSERT INTO ks.locks (k, v) VALUES (${PROPOSED_KEY}, 4) IF NOT EXISTS`
    expect(await run(cluster, 3, insert)).toEqual([`0 ${PROPOSED_KEY} 3`])
    await cluster.sleep(1000)
    for (const node of NODES) {
      expect((await proposalOn(cluster, node)).committed).not.toBeNull()
      await expectOn(cluster, node, { "SELECT k, v FROM ks.locks": [`${PROPOSED_KEY} 3`] })
    }
  })

  test("ALTER KEYSPACE goes on from its copy step", async () => {
    expect((await openAlone(altering, 1)).state.move).toMatchObject({ kind: "replication", step: "copy" })
    const third = await openAlone(altering, 3)
    expect((await storedKeys(third, 3, "moved", "t")).length).toBeLessThan(MOVED_ROWS.before.length)
    await expectMoved(await openAll(altering), "before", 3)
  })

  test("the join goes on from its switch step", async () => {
    const first = await openAlone(joining, 1)
    expect(first.state.move).toMatchObject({ kind: "join", node: 3, step: "switch" })
    expect(await storedKeys(first, 1, "moved", "t")).toHaveLength(MOVED_ROWS.after.length)
    await expectMoved(await openAll(joining), "after", 2)
  })

  test("the join is reverted if the joining node is removed", async () => {
    const cluster = install(joining, 60_000, CONFIG)
    await startTogether(cluster, [1, 2])
    await operate(cluster, 1, "removenode", { host: "127.0.0.3" })
    await untilMembers(cluster, 2)
    await expectMoved(cluster, "after", 2)
  })

  test("the snapshot is imported", async () => {
    const cluster = await openAll(altering)
    await run(cluster, 1, "TRUNCATE ks.t")
    for (const node of NODES) await operate(cluster, node, "import", { keyspace: "ks", table: "t", snapshot: "kept" })
    for (const statement of WAIT_FOR_VIEWS) await run(cluster, 1, statement, CONSISTENCY.all)
    for (const node of NODES) await expectOn(cluster, node, RESULTS_BEFORE_KILL)
  })
})

describe("a node that was absent for too long under 2aff1fc", () => {
  const archive = "2aff1fc-absent"

  test("is in the file `absences` of its peers", () => {
    const { files } = storedDataOf(archive)
    for (const node of [1, 2])
      expect(decodeStateFile(files.get(`node${node}/absences`)!)).toEqual({ 3: ABSENCE_SECONDS })
  })

  test("is rejected, also after its peers restart, until an operator keeps it", async () => {
    let third: object = {}
    const cluster = install(archive, 60_000, (node) => ({ ...CONFIG, ...(node === 3 && third) }))
    const restartPeers = async (): Promise<void> => {
      for (const { node } of cluster.running) cluster.kill(node)
      await startTogether(cluster, [1, 2])
    }
    for (let round = 0; round < 2; round++) {
      await restartPeers()
      await expect(cluster.restart(3)).rejects.toThrow("may have purged")
      cluster.kill(3)
    }
    third = { onStaleData: "keep" }
    await startTogether(cluster, [3])
    await expectOn(cluster, 3, RESULTS_AFTER_KILL)

    third = {}
    await restartPeers()
    await startTogether(cluster, [3])
    await untilMembers(cluster, 3)
    expect(await run(cluster, 3, "SELECT k FROM ks.later", CONSISTENCY.all)).toEqual(["1"])
  })
})
