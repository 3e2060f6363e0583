// Tests views of large rows. The cost of an append depends only on what it adds, and the memory for view entries in
// flight is bounded in bytes.
import { createHash } from "node:crypto"
import { afterEach, expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { JobThrottle } from "../../coordinator/views/state/job-throttle.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { TableStore } from "../../storage/tables/table-store.ts"
import { operate } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { BY_A, NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"

const ONE = { consistency: CONSISTENCY.one }
const WAIT = "WAIT FOR VIEW k.v"

afterEach(() => void vi.restoreAllMocks())

/** Counts the bytes of the view messages that node 1 sends. If `isLost` is set, it also drops them. */
function watchMessages(session: ViewSession, isLost = false): { bytes: number } {
  const sent = { bytes: 0 }
  const { network } = session.cluster.node(1).parts
  const send = network.send.bind(network)
  network.send = (to, lane, bytes) => {
    // A build sends its files as large requests of the scrub's verb.
    if (bytes[0] !== VERB.view && (bytes[0] !== VERB.scrub || bytes.length < 1000)) return send(to, lane, bytes)
    sent.bytes += bytes.length
    return isLost || send(to, lane, bytes)
  }
  return sent
}

test("appends to a large set neither read nor send the set", async () => {
  const session = await ViewSession.start(0)
  await session.run("ALTER TABLE k.t ADD s set<int>")
  await session.run("CREATE INDEX ON k.t (s)")
  await session.createView()
  await session.run(`INSERT INTO k.t (p, a, s) VALUES (1, 1, {${Array.from({ length: 2000 }, (_, n) => n).join()}})`)
  // The first append after another kind of write reads the row, and sends all of it.
  await session.run("UPDATE k.t SET s = s + {2000} WHERE p = 1")
  await session.run(WAIT)
  const sent = watchMessages(session)
  const reads = vi.spyOn(TableStore.prototype, "addStored")
  for (let n = 1; n <= 50; n++) await session.run(`UPDATE k.t SET s = s + {${-n}}, b = ${n} WHERE p = 1`)
  await session.run(WAIT)
  const { id } = session.cluster.table("k", "t")
  expect(reads.mock.contexts.filter((table) => (table as TableStore).id === id)).toHaveLength(0)
  expect(sent.bytes).toBeLessThan(50 * 2 * 300)
  const rows = await session.rows("SELECT b, s FROM k.t")
  for (const node of [1, 2, 3]) expect(await session.rows("SELECT b, s FROM k.v", ONE, node)).toEqual(rows)
})

test("appends to a large set do not read its entry in a view with aggregates", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.u (p int, c int, b int, s set<int>, PRIMARY KEY (p, c))")
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT count(*) AS n, sum(b) AS total FROM k.u GROUP BY p")
  for (let c = 0; c < 100; c++) await session.run(`INSERT INTO k.u (p, c, b) VALUES (1, ${c}, 1)`)
  await session.run(`UPDATE k.u SET s = {${Array.from({ length: 2000 }, (_, n) => n).join()}} WHERE p = 1 AND c = 1`)
  const group = (): Promise<unknown> => session.rows("SELECT n, total FROM k.v WHERE p = 1")
  expect(await group()).toEqual([{ n: 100, total: 100 }])
  const reads = vi.spyOn(TableStore.prototype, "addSources")
  for (let n = 1; n <= 50; n++) await session.run(`UPDATE k.u SET s = s + {${-n}}, b = ${n} WHERE p = 1 AND c = 1`)
  expect(reads.mock.calls.length).toBeLessThan(5)
  expect(await group()).toEqual([{ n: 100, total: 149 }])
})

test("an old append stays hidden by a tombstone that only the view has purged", async () => {
  const sizes = { ...DEFAULT_SIZES, largeRowBytes: 1 }
  const session = await ViewSession.start(0, { nodes: 1, sizes }, 1)
  await session.run("ALTER TABLE k.t ADD s set<int>")
  await session.createView("WITH gc_grace_seconds = 1")
  await session.run("UPDATE k.t USING TIMESTAMP 10 SET a = 1, s = s + {1} WHERE p = 1")
  await session.run("UPDATE k.t USING TIMESTAMP 30 SET s = s - {2} WHERE p = 1")
  await operate(session.cluster, 1, "flush")
  await session.cluster.sleep(200_000)
  await operate(session.cluster, 1, "compact")
  await session.run("UPDATE k.t USING TIMESTAMP 20 SET s = s + {2} WHERE p = 1")
  expect(await session.rows("SELECT s FROM k.v")).toEqual(await session.rows("SELECT s FROM k.t"))
})

/** With these sizes, every row counts as large. */
const ALL_LARGE = { ...DEFAULT_SIZES, largeRowBytes: 1 }

test("an append during a build does not show the row without its other columns", async () => {
  const session = await ViewSession.start(10, { sizes: ALL_LARGE })
  await session.run("ALTER TABLE k.t ADD s set<int>")
  const building = vi.spyOn(JobThrottle.prototype, "wait").mockReturnValue(new Promise(() => undefined))
  // Only a Cassandra-style view can be read during its build.
  await session.run(BY_A.replace("NOT NULL", "NOT NULL AND p IS NOT NULL"))
  await session.run("UPDATE k.t SET s = s + {1} WHERE p = 7")
  await session.cluster.sleep(100)
  expect(building).toHaveBeenCalled()
  expect(await session.rows("SELECT p, b, s FROM k.v")).toEqual([{ p: 7, b: 7, s: [1] }])
})

test("REPAIR restores the entry of a large row that is written continuously", async () => {
  const session = await ViewSession.start(1, { sizes: ALL_LARGE })
  await session.run("ALTER TABLE k.t ADD s set<int>")
  await session.createView()
  const stop = session.keepWriting((count) => `UPDATE k.t SET s = s + {${count % 3}} WHERE p = 0`)
  await session.cluster.sleep(50)
  await session.loseView(2)
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v USING TIMEOUT 2s")).toMatchObject({ state: "done" })
  expect(await session.shown("v", ONE, 2)).toEqual(["0 0 0"])
  await stop()
})

test("a row that is written continuously does not count as repaired while its entry lags", async () => {
  const session = await ViewSession.start(10, {}, 1)
  await session.createView()
  for (const node of [1, 2, 3]) session.starve(node)
  const stop = session.keepWriting((count) => `UPDATE k.t SET b = ${count} WHERE p IN (5, 6, 7, 8, 9)`)
  await session.cluster.sleep(50)
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v USING TIMEOUT 1s")).toMatchObject({ state: "running" })
  await stop()
})

function randomWrite(random: SimulatedRandom): string {
  const [where, n] = [`WHERE p = ${random.below(3)}`, random.below(12)]
  const using = random.below(8) === 0 ? "USING TTL 900" : ""
  const update = (set: string): string => `UPDATE k.t ${using} SET ${set} ${where}`
  const append = update(`s = s + {${n}}`)
  const common = [append, append, update(`s = s - {${n}}`), update(`l = l + [${n}], b = ${n}`)]
  const rare = [
    update(`a = ${n % 3}`),
    update(`s = {${n}}`),
    update(`a = ${n % 3}, l = [${n}] + l`),
    `DELETE FROM k.t ${where}`,
    `BEGIN UNLOGGED BATCH ${append}; ${update(`a = ${n % 3}`)}; APPLY BATCH`,
  ]
  const choices = random.below(5) === 0 ? rare : common
  return choices[random.below(choices.length)] as string
}

forSeeds("views follow appends that are sent as partial entries", 3, async (seed) => {
  const random = new SimulatedRandom(`appends ${seed}`)
  const sizes = { ...DEFAULT_SIZES, largeRowBytes: 1 }
  const session = await ViewSession.start(3, { seed, sizes }, 1 + random.below(3))
  const { cluster } = session
  await session.run("ALTER TABLE k.t ADD (s set<int>, l list<int>)")
  await session.createView()
  await session.run("CREATE MATERIALIZED VIEW k.w AS SELECT p, s FROM k.t PRIMARY KEY (p)")
  await session.run("CREATE MATERIALIZED VIEW k.x AS SELECT p, l FROM k.t WHERE a > 0 PRIMARY KEY (p)")
  for (let round = 0; round < 2; round++) {
    for (let step = 0; step < 120; step++, await cluster.sleep(random.below(8))) {
      const [draw, node] = [random.below(80), 1 + random.below(3)]
      if (draw === 0) {
        cluster[random.below(2) === 0 ? "kill" : "powerLoss"](node)
        await cluster.restart(node)
      } else if (draw === 1)
        cluster.partition(
          [node],
          [1, 2, 3].filter((other) => other !== node),
        )
      else if (draw < 5) cluster.heal()
      else if (draw === 5) await operate(cluster, node, "flush")
      else if (draw === 6) session.send("TRUNCATE k.t").catch(() => undefined)
      else session.send(randomWrite(random), ONE, node).catch(() => undefined)
    }
    cluster.heal()
    await cluster.sleep(12_000)
    await session.run("SELECT * FROM k.t")
    for (const view of ["v", "w", "x"]) {
      await session.run(`WAIT FOR VIEW k.${view}`)
      expect(await session.one(`REPAIR MATERIALIZED VIEW k.${view} DRY RUN`), view).toMatchObject(NOTHING_FOUND)
    }
  }
})

const BLOB_BYTES = 20_000
const SMALL_BUFFERS = { ...DEFAULT_SIZES, viewWindowBytes: 100_000, streamBlockPageBytes: 100_000 }

async function insertBlobs(session: ViewSession): Promise<void> {
  const blob = (p: number) => createHash("shake128", { outputLength: BLOB_BYTES }).update(String(p)).digest("hex")
  const insert = (p: number) => session.send(`INSERT INTO k.t (p, a, c) VALUES (${p}, ${p}, 0x${blob(p)})`)
  await session.cluster.wait(Promise.all(Array.from({ length: 100 }, (_, p) => insert(p))))
}

test.each(["writes", "a build"])("unacknowledged entries from %s are bounded in bytes", async (source) => {
  const session = await ViewSession.start(0, { nodes: 2, sizes: SMALL_BUFFERS }, 2)
  await session.run("ALTER TABLE k.t ADD c blob")
  if (source === "writes") await session.createView()
  const sent = watchMessages(session, true)
  await insertBlobs(session)
  if (source === "a build") await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t PRIMARY KEY (a, p)")
  await session.cluster.sleep(1000)
  expect(sent.bytes).toBeGreaterThan(BLOB_BYTES)
  expect(sent.bytes).toBeLessThan(10 * BLOB_BYTES)
})

test("the entries of one row that exceed a run do not enter it", async () => {
  const session = await ViewSession.start(0, { sizes: { ...DEFAULT_SIZES, buildRunBytes: 50_000 } })
  await session.run("ALTER TABLE k.t ADD (c blob, s set<int>)")
  const elements = Array.from({ length: 50 }, (_, n) => n)
  await session.run(`INSERT INTO k.t (p, c, s) VALUES (1, 0x${"ab".repeat(BLOB_BYTES)}, {${elements.join()}})`)
  let runBytes = 0
  for (const { builds } of session.cluster.running.map(({ store }) => store)) {
    const { sorter } = builds
    builds.sorter = (table) => {
      const opened = sorter(table)
      const { add } = opened
      return Object.assign(opened, { add: (mutations: Buffer) => add(((runBytes += mutations.length), mutations)) })
    }
  }
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT e, p, c FROM k.t, UNNEST(s) AS x(e) PRIMARY KEY (e, p)")
  await session.run(WAIT)
  expect(await session.rows("SELECT e FROM k.v")).toHaveLength(elements.length)
  expect(runBytes).toBeLessThan(4 * BLOB_BYTES)
})
