// A current read needs only a quorum: after a long outage, and throughout a planned range movement. No scrub ends in
// these tests, as on nodes with much data.
import { afterEach, expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { DirtyScrubs } from "../../coordinator/views/scrub/dirty-scrubs.ts"
import { StageScan } from "../../coordinator/views/stages/stage-scan.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { hold } from "../simulated/hold-moves.ts"
import { operate, startOperation, untilMembers } from "../simulated/members.ts"
import { ViewSession } from "../simulated/view-session.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
const storage = { ...DEFAULT_STORAGE_SETTINGS, commitlogSegmentSizeBytes: 64 << 10, maxViewBacklogBytes: 128 << 10 }

afterEach(() => vi.restoreAllMocks())

async function start(nodes, factor = 3) {
  const options = { nodes, sizes: DEFAULT_SIZES, warned() {}, configure: () => ({ storage, autoRepair: false }) }
  const session = await ViewSession.start(0, options, factor)
  const { cluster } = session
  // Writers wait for none of these updates, because the source is asynchronous.
  await session.run("CREATE MATERIALIZED VIEW k.counts AS SELECT a, count(*) AS n FROM t GROUP BY a")
  await session.run("CREATE MATERIALIZED VIEW k.v REFRESH ON COMMIT AS SELECT sum(n)::int AS n FROM counts")
  await session.run("CREATE TABLE k.filler (p int PRIMARY KEY, pad text)")
  await session.run("WAIT FOR VIEW k.v")
  vi.spyOn(DirtyScrubs.prototype, "scrub").mockResolvedValue(false)
  let rows = 0
  const write = async (count) => {
    for (const end = rows + count; rows < end; rows++)
      await session.run(`INSERT INTO k.t (p, a) VALUES (${rows}, ${-rows})`, QUORUM)
  }
  const check = async (more = 0) =>
    expect(await session.rows("SELECT n FROM k.v", QUORUM)).toEqual([{ n: rows + more }])
  const kill = (node) => (cluster.kill(node), cluster.sleep(15_000))
  const overflow = async () => {
    for (let p = 0; p < 20; p++) {
      await write(1)
      await session.run(`INSERT INTO k.filler (p, pad) VALUES (${p}, '${"x".repeat(20_000)}')`, QUORUM)
      await cluster.sleep(300)
    }
    expect(cluster.node(1).views.dirty.views).not.toEqual([])
  }
  return { session, cluster, write, check, kill, overflow }
}

test("a backlog that has overflowed counts only against the node that was down, also after a restart", async () => {
  const { session, cluster, write, check, kill, overflow } = await start(3)
  await kill(3)
  await overflow()
  await check()
  await kill(2)
  await cluster.restart(2)
  await cluster.sleep(100_000)
  await write(1)
  await check()
  expect(String((await session.run("SELECT * FROM k.v", QUORUM)).warnings)).not.toContain("known gaps")
  await cluster.restart(3)
  await check()
  await kill(2)
  await expect(check()).rejects.toThrow("10.0.0.1 has pending updates for")
})

const ALTER = "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
const MOVES = [
  ["a join", 3, 3, 4, ({ cluster }) => cluster.startNode(4)],
  ["a join at factor 1", 1, 1, 2, ({ cluster }) => cluster.startNode(2)],
  ["a decommission", 4, 3, 3, ({ cluster }) => startOperation(cluster, 4, "decommission", {})],
  ["a higher factor", 3, 1, 3, (session) => session.send(ALTER)],
]

test.for(MOVES)("reads wait for no scan during and after %s", async ([, nodes, factor, after, begin]) => {
  const { session, cluster, write, check, kill } = await start(nodes, factor)
  await write(20)
  for (let p = 100; p < 110; p++) await session.run(`INSERT INTO k.t (p, a) VALUES (${p}, ${p}) USING TTL 100`)
  const { run } = StageScan.prototype
  vi.spyOn(StageScan.prototype, "run").mockImplementation(async function (ranges) {
    // Buckets at the edges of streamed ranges are scanned too, and take no time.
    if (ranges.some(({ start, end }) => end.high - start.high > 2 ** 22)) await cluster.simulation.clock.sleep(10_000)
    return run.call(this, ranges)
  })
  void begin(session)
  await cluster.simulation.run(() => cluster.state.move !== null)
  while (cluster.state.move !== null) {
    await write(1)
    await check(10)
    await cluster.sleep(500)
  }
  expect(cluster.state.nodes).toHaveLength(after)
  if (after >= 3) await kill(2)
  await check(10)
  await cluster.sleep(100_000)
  await check()
})

/** Returns a function that ends the loss. */
function loseViewUpdates(cluster) {
  let isLosing = true
  for (const { parts } of cluster.running) {
    const send = parts.network.send.bind(parts.network)
    parts.network.send = (to, lane, bytes) => (isLosing && bytes[0] === VERB.view) || send(to, lane, bytes)
  }
  return () => (isLosing = false)
}

test.for([5_000, 60_000])("old owners whose updates are lost for %i ms cause no stale read", async (lossMs) => {
  const { session, cluster, write, check } = await start(3, 1)
  const restore = loseViewUpdates(cluster)
  await write(40)
  const release = hold(cluster)
  void cluster.startNode(4)
  await cluster.sleep(5000)
  release()
  await cluster.sleep(lossMs)
  restore()
  await untilMembers(cluster, 4)
  if (lossMs < 30_000) await session.run("WAIT FOR VIEW k.v USING CONSISTENCY QUORUM").then(() => check())
  else await expect(check()).rejects.toThrow("has dirty ranges")
})

test("the gaps of one view do not cost the others their handover", async () => {
  const { session, cluster, write, check } = await start(3, 1)
  await session.run("CREATE MATERIALIZED VIEW k.other AS SELECT pad, p FROM filler PRIMARY KEY (pad, p)")
  await session.run("WAIT FOR VIEW k.other")
  await write(10)
  const { views } = cluster.node(3)
  const nodesWithGaps = views.nodesWithGaps.bind(views)
  views.nodesWithGaps = (view) => (view.name === "other" ? null : nodesWithGaps(view))
  void cluster.startNode(4)
  await untilMembers(cluster, 4)
  await check()
})

test("after a lost disk, reads wait for the scrub", async () => {
  const { session, cluster, write, check, kill } = await start(4)
  await write(10)
  await kill(4)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  await untilMembers(cluster, 3)
  await expect(check()).rejects.toThrow("has dirty ranges")
  vi.restoreAllMocks()
  await session.run("WAIT FOR VIEW k.v")
  await check()
})
