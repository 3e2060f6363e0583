// A replica that has lost data counts for nothing in those ranges, until a refill (docs/internals/damage.md).
import { expect, test, vi } from "vitest"
import { CONSISTENCY, ReadFailureError } from "../../cql/errors.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { type OperatedCluster, startOperated } from "../simulated/disk-copies.ts"
import { operate, run } from "../simulated/members.ts"
import {
  BEST_EFFORT,
  LIVE,
  SCAN,
  damageSeenBy,
  flip,
  keys,
  newestFile,
  refill,
  startRefill,
  startWithPurgedRows,
} from "./damaged-cluster.ts"

const { one, quorum, all, serial } = CONSISTENCY
const VIEW =
  "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)"
const INDEX = "CREATE INDEX ON ks.t (v)"
const factor = (count: number): string =>
  `ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${count}}`

async function loseFile(
  { cluster, start }: OperatedCluster,
  node: number,
  path = newestFile(cluster, node),
): Promise<void> {
  cluster.kill(node)
  cluster.simulation.disk(node).remove(path)
  await cluster.wait(start(node))
  await cluster.sleep(2000)
}

async function loseLog({ cluster, start }: OperatedCluster, node: number): Promise<void> {
  await cluster.sleep(11_000)
  cluster.kill(node)
  cluster.simulation.disk(node).removeTree(`node${node}/data/commitlog`)
  await cluster.wait(start(node))
  await cluster.sleep(2000)
}

async function expectEverywhere({ cluster }: OperatedCluster, text: string, rows: string[]): Promise<void> {
  for (const { node } of cluster.running)
    for (const level of [one, quorum]) expect(await run(cluster, node, text, level), `${text} on ${node}`).toEqual(rows)
}

test.for(["block", "footer", "file"])("a lost %s brings no row back, before or after the refill", async (loss) => {
  const operated = await startWithPurgedRows({}, VIEW, INDEX)
  const { cluster, log } = operated
  if (loss === "file") await loseFile(operated, 3)
  else await flip(cluster, 3, newestFile(cluster, 3), loss === "block" ? 0.3 : 1)
  expect(damageSeenBy(cluster, 1)).toEqual(["10.0.0.3 t file"])
  expect(cluster.node(3).parts.damage!.own()[0]!.fraction < 0.3).toBe(loss === "block")
  expect(log).toContainEqual(expect.stringMatching(/^3: ks.t is incomplete on 10.0.0.3.*nodetool refill/))
  // A view update from the damaged replica would carry the deleted value.
  await run(cluster, 3, `UPDATE ks.t SET pad = null WHERE k IN (${keys(0, 60).join()})`, all)
  const { command } = await operate(cluster, 1, "repair", { keyspace: "ks", full: "" })
  await cluster.sleep(10_000)
  expect(JSON.stringify(await operate(cluster, 1, "repairprogress", { command: String(command) }))).toContain(
    "nodetool refill",
  )
  const check = async (): Promise<void> => {
    for (const text of [SCAN, "SELECT k, v FROM ks.by_v", `${SCAN} WHERE v = 2`])
      await expectEverywhere(operated, text, LIVE)
    await expectEverywhere(operated, `${SCAN} WHERE v = 1`, [])
  }
  await check()
  await expect(run(cluster, 1, SCAN, all)).rejects.toThrow("incomplete on 10.0.0.3")
  const snapshot = expect.stringMatching(/^refill-/)
  expect(await refill(cluster, 3)).toMatchObject({ refilled: [{ table: "t", merged: [], snapshot }], incomplete: [] })
  expect(cluster.node(3).store.operations!.listSnapshots()).toHaveLength(loss === "file" ? 1 : 2)
  expect(damageSeenBy(cluster, 1)).toEqual([])
  await check()
  expect(await run(cluster, 1, SCAN, all)).toEqual(LIVE)
})

test("an incomplete replica makes no quorum, keeps what it is sent, and is not refilled from too few", async () => {
  const operated = await startWithPurgedRows({ configure: () => ({ autoRepair: false }) })
  const { cluster } = operated
  await loseFile(operated, 3)
  cluster.partition([1, 3], [2])
  await cluster.sleep(5000)
  for (const text of [SCAN, "UPDATE ks.t SET v = 2 WHERE k = 100"])
    await expect(run(cluster, 1, text)).rejects.toThrow("incomplete on 10.0.0.3")
  await expect(run(cluster, 1, `${SCAN} WHERE k = 100`, serial)).rejects.toThrow(/Operation|CAS/)
  await expect(refill(cluster, 3, "accept-loss")).rejects.toThrow("Nothing was changed: the refill needs 10.0.0.2")
  cluster.partition([1, 2], [3])
  await cluster.sleep(5000)
  cluster.node(3).parts.hints.isEnabled = false
  await expect(run(cluster, 3, "UPDATE ks.t SET v = 9 WHERE k = 999", one)).rejects.toThrow("incomplete")
  await operate(cluster, 3, "compact", { keyspace: "ks" })
  cluster.heal()
  await cluster.sleep(5000)
  await refill(cluster, 3)
  expect(await run(cluster, 3, SCAN, one)).toEqual([...LIVE, "999 9"])
})

test("no replica purges while one is incomplete, even on an earlier proof", async () => {
  const operated = await startWithPurgedRows()
  const { cluster } = operated
  const provenBefore = (): number => cluster.node(1).parts.purging.proofs.provenBefore(cluster.table("ks", "t"))
  expect(provenBefore()).toBeGreaterThan(0)
  await flip(cluster, 3, newestFile(cluster, 3))
  await operated.passDays(1)
  expect(provenBefore()).toBe(0)
  await refill(cluster, 3)
  await operated.passDays(2)
  expect(provenBefore()).toBeGreaterThan(0)
})

test("best_effort serves as a last resort, with a warning and without read repair", async () => {
  const operated = await startWithPurgedRows({ configure: (node) => (node === 3 ? BEST_EFFORT : {}) })
  const { cluster } = operated
  await loseFile(operated, 3)
  const query = () => cluster.wait(cluster.client(1).query(SCAN, { consistency: quorum }))
  expect(await query()).toMatchObject({ rows: { length: 60 }, warnings: [] })
  cluster.kill(2)
  await cluster.sleep(5000)
  await run(cluster, 1, "UPDATE ks.t SET v = 2 WHERE k = 100")
  expect(await query()).toMatchObject({ rows: { length: 120 }, warnings: [expect.stringContaining("deleted")] })
  expect(await run(cluster, 1, SCAN, one)).toEqual(LIVE)
})

test("two replicas that are damaged in different places keep a quorum, and refill each other", async () => {
  const operated = await startWithPurgedRows()
  const { cluster } = operated
  await flip(cluster, 2, newestFile(cluster, 2), 0.02)
  await flip(cluster, 3, newestFile(cluster, 3))
  expect(damageSeenBy(cluster, 1)).toHaveLength(2)
  await expectEverywhere(operated, SCAN, LIVE)
  await cluster.wait(Promise.all([startRefill(cluster, 2), startRefill(cluster, 3)]))
  expect(await run(cluster, 1, SCAN, all)).toEqual(LIVE)
})

test("with two replicas damaged in one place, only --accept-loss refills, and keeps what either can read", async () => {
  const operated = await startOperated({ configure: () => ({ autoRepair: false }) })
  const { cluster } = operated
  cluster.kill(1)
  cluster.node(2).parts.hints.isEnabled = false
  const lost = []
  for (const node of [2, 3]) {
    await run(cluster, 2, `INSERT INTO ks.t (k, v) VALUES (${node}, 1)`)
    // Both files then span the same tokens.
    await run(cluster, 2, `DELETE FROM ks.t WHERE k IN (${keys(100, 200).join()})`)
    for (const each of [2, 3]) await operate(cluster, each, "flush", { keyspace: "ks" })
    lost.push(newestFile(cluster, node))
  }
  await cluster.wait(operated.start(1))
  for (const node of [2, 3]) await loseFile(operated, node, lost.shift())
  await expect(refill(cluster, 2)).rejects.toThrow("too few complete replicas are left of ks.t")
  expect(await refill(cluster, 2, "accept-loss")).toMatchObject({ refilled: [{ replaced: [] }] })
  expect(await refill(cluster, 3)).toMatchObject({ refilled: [{ merged: [] }] })
  await expectEverywhere(operated, SCAN, ["2 1", "3 1"])
})

test("at factor 1, a bad block fails only its keys, until the file verifies again or the loss is accepted", async () => {
  const operated = await startWithPurgedRows({ nodes: 1 }, factor(1), VIEW)
  const { cluster } = operated
  const path = newestFile(cluster, 1)
  await flip(cluster, 1, path)
  const readable: string[] = []
  for (const k of keys(100, 60))
    await run(cluster, 1, `${SCAN} WHERE k = ${k}`).then(
      ([row]) => readable.push(row!),
      (error) => expect(error).toBeInstanceOf(ReadFailureError),
    )
  expect(readable.length).toBeGreaterThan(40)
  expect(readable.length).toBeLessThan(60)
  await flip(cluster, 1, path)
  await expectEverywhere(operated, SCAN, LIVE)
  await operate(cluster, 1, "compact", { keyspace: "ks" })
  await flip(cluster, 1, newestFile(cluster, 1))
  await expect(refill(cluster, 1)).rejects.toThrow("--accept-loss")
  await refill(cluster, 1, "accept-loss")
  await run(cluster, 1, "WAIT FOR VIEW ks.by_v")
  for (const text of [SCAN, "SELECT k, v FROM ks.by_v"]) await expectEverywhere(operated, text, readable)
})

test.for(["index", "view"])("a damaged %s heals without an operator", async (kind) => {
  const operated = await startWithPurgedRows({}, VIEW, INDEX)
  const { cluster, log } = operated
  const { id } = kind === "view" ? cluster.table("ks", "by_v") : cluster.table("ks", "t").indexes[0]!.table
  await loseFile(operated, 3, newestFile(cluster, 3, id))
  for (const waitMs of [0, 90_000]) {
    await cluster.sleep(waitMs)
    await expectEverywhere(operated, kind === "view" ? "SELECT k, v FROM ks.by_v" : `${SCAN} WHERE v = 2`, LIVE)
  }
  expect([log.join().includes("is incomplete"), damageSeenBy(cluster, 1)]).toEqual([true, []])
})

test("after a lost commit log, conditional updates, transactions and counters go on through every node", async () => {
  const operated = await startOperated()
  const { cluster } = operated
  await run(cluster, 1, "CREATE TABLE ks.a (k int PRIMARY KEY, v int) WITH transactional_mode = 'full'")
  await run(cluster, 1, "CREATE TABLE ks.c (k int PRIMARY KEY, v counter)")
  for (const table of ["t", "a"]) await run(cluster, 1, `INSERT INTO ks.${table} (k, v) VALUES (1, 0)`)
  let count = 0
  const increment = async (...nodes: number[]): Promise<void> => {
    for (const node of nodes) {
      expect(await run(cluster, node, `UPDATE ks.t SET v = ${count + 1} WHERE k = 1 IF v = ${count++}`)).toEqual(["1"])
      await run(cluster, node, "BEGIN TRANSACTION UPDATE ks.a SET v += 1 WHERE k = 1; COMMIT TRANSACTION")
      await run(cluster, node, "UPDATE ks.c SET v = v + 1 WHERE k = 1")
    }
  }
  await increment(1, 2, 3)
  await loseLog(operated, 3)
  expect(damageSeenBy(cluster, 1)).toEqual(expect.arrayContaining(["10.0.0.3 paxos log", "10.0.0.3 $intents log"]))
  await increment(3, 3, 1, 1, 2, 2, 3)
  expect(await refill(cluster, 3)).toMatchObject({ incomplete: [] })
  cluster.kill(1)
  await cluster.sleep(5000)
  await increment(3, 2)
  for (const table of ["t", "a", "c"])
    expect(await run(cluster, 3, `SELECT cast(v AS int) FROM ks.${table} WHERE k = 1`)).toEqual(["12"])
})

test("the commit log of a drained node may be removed", async () => {
  const operated = await startOperated()
  await run(operated.cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", all)
  await operate(operated.cluster, 3, "drain")
  await loseLog(operated, 3)
  expect(await run(operated.cluster, 3, SCAN, all)).toEqual(["1 1"])
})

test("a replica whose report of its damage is not recorded refuses by itself", async () => {
  const operated = await startWithPurgedRows()
  const { cluster } = operated
  vi.spyOn(cluster.node(3).metadata, "propose").mockReturnValue(new Promise(() => {}))
  await flip(cluster, 3, newestFile(cluster, 3))
  expect(cluster.state.damage).toBeUndefined()
  await expectEverywhere(operated, SCAN, LIVE)
})

forSeeds(
  "a power loss at any point of a refill leaves the marks or the right rows",
  { all: 12, sample: [1, 2] },
  async (seed) => {
    const operated = await startWithPurgedRows({ seed }, ...(seed % 2 === 0 ? [VIEW, INDEX] : []))
    const { cluster } = operated
    await flip(cluster, 3, newestFile(cluster, 3))
    for (let afterMs = 1 + (seed % 7); damageSeenBy(cluster, 3).length > 0; afterMs += 12) {
      expect(afterMs).toBeLessThan(1000)
      startRefill(cluster, 3).catch(() => undefined)
      await cluster.sleep(afterMs)
      cluster.powerLoss(3)
      await cluster.restart(3)
      await cluster.sleep(1500)
      expect(await run(cluster, 3, SCAN, one)).toEqual(LIVE)
    }
  },
)

test.for(["a data centre", "the cluster"])(
  "a refill needs --accept-loss if %s has too few other complete replicas",
  async (where) => {
    const isLocal = where === "a data centre"
    const operated = await startOperated({
      nodes: isLocal ? 5 : 2,
      configure: (node) => ({ dataCenter: node > 2 ? "b" : "a" }),
    })
    const { cluster } = operated
    if (isLocal)
      await run(cluster, 1, "ALTER KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'a': 2, 'b': 3}")
    await cluster.sleep(5000)
    await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.localQuorum)
    for (const node of isLocal ? [1, 2] : [1]) {
      await operate(cluster, node, "flush")
      await loseFile(operated, node)
    }
    await expect(refill(cluster, 1)).rejects.toThrow("--accept-loss")
  },
)
