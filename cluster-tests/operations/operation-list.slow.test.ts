// Starts each kind of long operation, finds it in system_views.operations, and cancels it through node 1.
import { afterEach, expect, test, vi } from "vitest"
import { OwnershipCopy } from "../../coordinator/moves/ownership-copy.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { WHOLE_RING } from "../../data/ring/range-set.ts"
import { OPEN } from "../../node/settings/security-settings.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { flip, newestFile } from "../recovery/damaged-cluster.ts"
import { askParts } from "../simulated/commands.ts"
import { untilMembers } from "../simulated/members.ts"
import { slowScans } from "../simulated/slow-scans.ts"
import { BY_A, type Values, ViewSession } from "../simulated/view-session.ts"
import { CompactionControl } from "../../storage/compaction/compaction-rate-limiter.ts"

const T = "keyspace=k&table=t"
const ONE = { consistency: CONSISTENCY.one }

afterEach(() => void vi.restoreAllMocks())

async function start(options: Partial<ClusterOptions> = {}, factor = 3) {
  const session = await ViewSession.start(60, { warned: () => undefined, ...options }, factor)
  const { cluster } = session
  /** Resolves with the response or the error, as text. */
  const begin = (request: string, node = 2): Promise<string> => {
    const [verb = "", query] = request.split("?")
    return askParts(cluster.node(node).parts, verb, new URLSearchParams(query)).then(JSON.stringify, String)
  }
  const ask = (request: string, node = 2) => cluster.wait(begin(request, node))
  const list = async (kind: string): Promise<Values[]> => {
    const rows = await session.rows("SELECT * FROM system_views.operations", ONE)
    expect(JSON.stringify(rows)).not.toContain("$")
    return rows.filter((row) => row["kind"] === kind)
  }
  const find = async (kind: string): Promise<Values> => {
    for (let polls = 0; polls < 200; polls++, await cluster.sleep(10 * polls)) {
      const [row] = await list(kind)
      if (row !== undefined) return row
    }
    throw new Error(`no ${kind} is listed`)
  }
  const cancel = (row: Values) => ask(`canceloperation?id=${row["id"]}`, 1)
  /** Delays each call of an asynchronous method. */
  const delay = (owner: object, method: string, ms = 1000) => {
    const methods = owner as Record<string, (...given: unknown[]) => unknown>
    const real = methods[method]!
    return vi.spyOn(methods, method).mockImplementation(function (this: unknown, ...given) {
      return cluster.simulation.clock.sleep(ms).then(() => real.apply(this, given))
    })
  }
  const cancels = async (kind: string, answer = '"cancelled"') =>
    expect(await cancel(await find(kind))).toContain(answer)
  return { session, cluster, parts: cluster.node(2).parts, begin, ask, list, find, cancel, cancels, delay }
}

test("commands on another node stop, and an old id does not hit the next one", async () => {
  const { session, cluster, parts, begin, ask, list, find, cancel, cancels, delay } = await start()
  await session.createView()
  await session.run("CREATE INDEX i ON k.t (b)")
  await ask("snapshot?tag=s")
  delay(parts.ports.jobs, "run")
  delay(OwnershipCopy.prototype, "run")
  slowScans(cluster, 2)
  const requests = "compact cleanup garbagecollect scrub upgradesstables verify rebuild".split(" ")
  for (const request of [...requests, `rebuild_index?${T}&index=i`, `import?${T}&snapshot=s`]) {
    const kind = request.split("?")[0]!
    const outcome = begin(request)
    await cancels(kind)
    expect(await cluster.wait(outcome), kind).toMatch(/cancelled|aborted/)
    expect(await list(kind)).toEqual([])
  }
  const stop = vi.spyOn(CompactionControl.prototype, "stop")
  for (const [request, kind, answer] of [
    ["compact", "compaction"],
    ["upgradesstables", "sstable_rewrite", "instead"],
  ]) {
    const outcome = begin(`${request}?${T}`)
    await cancels(kind!, answer)
    await cluster.wait(outcome)
    expect(stop).toHaveBeenCalledOnce()
  }
  const major = begin(`compact?${T}`)
  await find("compaction")
  await cancels("compact")
  await cluster.wait(major)
  expect(stop).toHaveBeenCalledTimes(2)
  vi.restoreAllMocks()
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY)")
  delay(parts.repairs, "repair")
  await ask("repair?keyspace=k")
  await cluster.simulation.run(() => parts.repairCommands.progress(1)!.lines.length > 1, { maxMs: 60_000 })
  const first = await find("repair")
  expect(first).toMatchObject({ node: "10.0.0.2:7000", keyspace_name: "k", remaining_seconds: expect.any(Number) })
  await cancel(first)
  expect(await find("repair")).toMatchObject({ id: first["id"], state: "cancelling" })
  await cluster.simulation.run(() => parts.repairCommands.runs.active.size === 0, { maxMs: 60_000 })
  expect(await ask("repairprogress?command=1")).toContain('"failed"')
  await ask("repair?keyspace=k")
  expect(await cancel(first)).toContain("has ended")
  expect(await find("repair")).toMatchObject({ state: "running" })
  expect(await session.shown("t")).toHaveLength(60)
})

test("view jobs and index builds have the user's names", async () => {
  const { session, cluster, ask, list, find, cancel, cancels } = await start()
  const send = (text: string): void => void session.send(text).catch(String)
  slowScans(cluster, 2)
  send(BY_A)
  const first = await find("view_build")
  expect(await cancel(first)).toContain("stays unbuilt")
  send("REFRESH MATERIALIZED VIEW k.v")
  await find("view_build")
  expect(await cancel(first)).toContain("has ended")
  await cancels("view_refresh")
  await session.run("WAIT FOR VIEW k.v")
  for (const kind of ["verify", "repair"]) {
    await ask(`view${kind}?view=k.v&rate=1`)
    await cancels(`view_${kind}`)
  }
  for (const [text, kind, answer] of [
    ["PRUNE MATERIALIZED VIEW k.v", "view_prune"],
    ["REFRESH MATERIALIZED VIEW CONCURRENTLY k.v", "view_rebuild"],
    [
      "CREATE OR REPLACE MATERIALIZED VIEW k.v AS SELECT * FROM k.t PRIMARY KEY (b, p)",
      "view_replacement",
      "version of v",
    ],
    ["CREATE INDEX i ON k.t (b)", "index_build", "DROP INDEX k.i"],
    [
      "CREATE MATERIALIZED VIEW k.s AS SELECT n, count(*) AS c FROM (SELECT a, max(b) AS n FROM k.t GROUP BY a) g GROUP BY n",
      "view_build",
      "drop the view",
    ],
  ]) {
    send(text!)
    await cancels(kind!, answer)
  }
  expect(await list("view_build")).toMatchObject([{ table_name: "s" }])
  await session.run("CREATE INDEX j ON k.v (b)")
  expect(
    (await list("index_build")).map(({ table_name, detail }) => `${table_name} ${detail}`.slice(0, 9)).sort(),
  ).toEqual(["t index i", "v index j"])
  await ask(`viewpause?job=scrub-${cluster.table("k", "t").id}`)
  await cancels("view_scrub", "pause it")
})

test("a movement can be cancelled until streaming has ended", async () => {
  const { session, cluster, parts, begin, find, cancel, cancels, delay } = await start(
    { configure: () => ({ tokensPerNode: 1 }) },
    2,
  )
  delay(OwnershipCopy.prototype, "run", 3000)
  const alter = "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
  for (const [kind, act] of Object.entries({
    decommission: () => begin("decommission?force"),
    move: () => begin("move?token=12345"),
    replication_change: () => session.send(alter),
  })) {
    void act().catch(String)
    await cancels(kind)
    await untilMembers(cluster, 3)
  }
  expect(parts.metadata.current().replication("k").factor).toBe(2)
  cluster.kill(3)
  await cluster.sleep(15_000)
  const remove = `removenode?host=${cluster.state.nodes[2]!.hostId}`
  void begin(remove)
  const first = await find("removal")
  await cancel(first)
  await untilMembers(cluster, 3)
  void begin(remove)
  await find("removal")
  expect(await cancel(first)).toContain("has ended")
  delay(parts.local, "writesSettled")
  await cluster.simulation.run(() => cluster.state.move?.step === "clean", { maxMs: 60_000 })
  await cancels("removal", "too late")
  await untilMembers(cluster, 2)
  expect(await session.shown("t")).toHaveLength(60)
})

test("describecluster counts a node that changes its token as moving", async () => {
  const { begin, ask, find, delay } = await start({ configure: () => ({ tokensPerNode: 1 }) }, 2)
  delay(OwnershipCopy.prototype, "run", 3000)
  void begin("move?token=12345")
  await find("move")
  expect(JSON.parse(await ask("describecluster"))).toMatchObject({ live: 3, joining: 0, moving: 1, leaving: 0 })
})

test("a bootstrap and a replacement are listed, and so is a removal that waits for its turn", async () => {
  const { cluster, begin, ask, cancels, delay } = await start({
    nodes: 5,
    configure: (node) => (node === 7 ? { replace: "10.0.0.5" } : {}),
  })
  delay(OwnershipCopy.prototype, "run", 20_000)
  void cluster.startNode(6).catch(String)
  await cancels("bootstrap")
  await untilMembers(cluster, 5)
  for (const node of [4, 5]) cluster.kill(node)
  await cluster.sleep(15_000)
  void cluster.startNode(7).catch(String)
  await cluster.simulation.run(() => cluster.state.move !== null, { maxMs: 60_000 })
  const { hostId } = cluster.state.nodes[3]!
  void begin(`removenode?host=${hostId}`)
  await cancels("queued_removal", `removenode abort ${hostId}`)
  expect(await ask(`abortremovenode?node=${hostId}`)).toContain('"aborted"')
  await cancels("replacement")
})

test("a cancelled refill or conversion changes nothing, and can be repeated", async () => {
  const { session, cluster, parts, begin, ask, cancels, delay } = await start()
  const { id } = cluster.table("k", "t")
  await session.run("CREATE INDEX i ON k.t (b)")
  await ask("flush")
  await flip(cluster, 2, newestFile(cluster, 2, id))
  const copy = delay(OwnershipCopy.prototype, "run")
  const refill = begin("refill")
  await cluster.simulation.run(() => copy.mock.calls.length > 0, { maxMs: 10_000 })
  await cancels("refill")
  expect(await cluster.wait(refill)).toContain("cancelled")
  expect(parts.store.damage!.tables.has(id)).toBe(true)
  delay(parts.views.indexBuilder, "build")
  const again = begin("refill")
  await cancels("index_healing", "let it finish")
  expect(await cluster.wait(again)).toContain('"incomplete":[]')
  expect(await session.shown("t", ONE, 2)).toHaveLength(60)
  parts.store.damage!.mark(id, "gained", WHOLE_RING)
  await cancels("automatic_refill", "let it finish")
  await cluster.sleep(10_000)
  await session.run("DROP INDEX k.i")
  const convert = "ALTER TABLE k.t WITH transactional_mode = 'full'"
  const conversion = session.send(convert, {}, 2).catch(String)
  await cancels("conversion")
  expect(await cluster.wait(conversion)).toContain("cancelled the statement. Nothing was changed")
  await session.run(convert)
})

test("work that holds data is refused with advice, and missing nodes are named", async () => {
  const { session, cluster, parts, begin, ask, list, find, cancels, delay } = await start({
    configure: (node) => ({
      tuning: { repairEverySeconds: 5 },
      ...(node === 2 && { security: { ...OPEN, adminToken: "secret" } }),
    }),
  })
  const repair = delay(parts.repairs, "repair")
  await cancels("scheduled_repair", "--no-auto-repair")
  await ask("repair?keyspace=k")
  await cancels("repair", "another admin token")
  expect(await ask(`canceloperation?id=${(await find("repair"))["id"]}`)).toContain('"cancelled"')
  repair.mockRestore()
  for (const verb of ["backuphold", "backupsnapshot", "backuprelease"]) await ask(`${verb}?tag=b`)
  await cancels("backup", "Stop the command")
  await ask("clearsnapshot?tag=b")
  expect(await list("backup")).toEqual([])
  for (const node of [1, 2, 3]) await ask("snapshot?tag=s", node)
  await ask(`import?${T}&snapshot=s`)
  await cancels("load", "nodetool endload k t")
  cluster.kill(3)
  await cluster.sleep(15_000)
  await session.run("DELETE FROM k.t WHERE p = 1", ONE)
  await cancels("unknown", "10.0.0.3:7000 is down")
  expect(await find("hints")).toMatchObject({ waits_for: "10.0.0.3:7000, which is down", cancellable: false })
  await cancels("hints", "nodetool truncatehints 10.0.0.3:7000")
  void begin("drain")
  expect(parts.operationList.local.report().rows).toContainEqual(expect.objectContaining({ kind: "drain" }))
})

test("a major compaction that is cancelled while it waits for another does not begin", async () => {
  const { cluster, parts, begin, ask, cancels, delay } = await start()
  await ask("flush")
  delay(parts.store.operations.compactor, "exclusively")
  const outcome = begin(`compact?${T}`)
  await cancels("compact")
  expect(await cluster.wait(outcome)).toContain("cancelled")
})
