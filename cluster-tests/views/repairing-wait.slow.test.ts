// The rules of WAIT FOR VIEW ... WITH REPAIR. quorum-wait-faults.slow.test.ts checks its guarantee under random faults.
import { expect, test, vi } from "vitest"
import { KeptHashes } from "../../coordinator/repair/kept-hashes.ts"
import { RepairProofs } from "../../coordinator/repair/repair-proofs.ts"
import { RepairRecords } from "../../coordinator/repair/repair-records.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { FULL_RANGE } from "../../data/ring/token.ts"
import { BaselineSteps } from "../../storage/tables/baseline-steps.ts"
import { untilMembers } from "../simulated/members.ts"
import { ViewSession } from "../simulated/view-session.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
const WAIT = "WAIT FOR VIEW k.v WITH REPAIR"
const AT_QUORUM = `${WAIT} USING CONSISTENCY QUORUM AND TIMEOUT 20s`

async function start(rows = 0): Promise<ViewSession> {
  const session = await ViewSession.start(rows, {
    sizes: { ...DEFAULT_SIZES, repairBaselineFromBytes: 1 },
    warned: () => undefined,
    onError: () => undefined,
    configure: () => ({ autoRepair: false }),
  })
  await session.createView()
  for (const { parts } of session.cluster.running) parts.hints.isEnabled = false
  return session
}

/** Leaves one cell of a row on node 1 alone, and the other on node 2. */
async function splitRow(session: ViewSession): Promise<void> {
  const { cluster } = session
  cluster.partition([1], [2], [3])
  await cluster.sleep(15_000)
  await session.run("UPDATE k.t SET a = 9 WHERE p = -1", { consistency: CONSISTENCY.one }, 1)
  await session.run("UPDATE k.t SET b = 7 WHERE p = -1", { consistency: CONSISTENCY.one }, 2)
  cluster.heal()
  await cluster.sleep(15_000)
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toContain("-1 9 null")
}

test("it hashes only what was written since the last repair, and records nothing", async () => {
  const session = await start(200)
  const { cluster } = session
  const { repairs } = cluster.node(1).parts
  await cluster.sleep(3000)
  for (const each of repairs.sessions({ tables: [cluster.table("k", "t")], isPrimary: false, range: null }))
    await cluster.wait(repairs.repair(each, { isFull: false, isSlow: false }))
  using scans = vi.spyOn(KeptHashes.prototype, "add")
  using proofs = vi.spyOn(RepairProofs.prototype, "open")
  using baselines = vi.spyOn(BaselineSteps.prototype, "open")
  using records = vi.spyOn(RepairRecords.prototype, "repaired")
  await splitRow(session)
  expect(scans).not.toHaveBeenCalled()
  await session.run(WAIT)
  expect(await session.shown("v")).toContain("-1 9 7")
  expect(scans.mock.calls.flatMap((call) => call[2]).reduce((sum, { rows }) => sum + rows, 0)).toBe(2)
  // The repair's own writes are compared once more.
  await session.run(WAIT)
  scans.mockClear()
  await session.run(WAIT)
  for (const spy of [scans, proofs, baselines, records]) expect(spy).not.toHaveBeenCalled()
})

test("a damaged replica is left out at QUORUM, and named at ALL, where the timeout ends the repair", async () => {
  const session = await start()
  const { cluster } = session
  await splitRow(session)
  cluster.node(3).store.damage!.mark(cluster.table("k", "t").id, "log", [FULL_RANGE])
  await expect(session.run(`${WAIT} USING TIMEOUT 10s`)).rejects.toThrow(/Timed out.*k.t is incomplete on 10.0.0.3/)
  using repair = vi.spyOn(cluster.node(1).parts.repairs, "repair")
  await cluster.sleep(5000)
  expect(repair).not.toHaveBeenCalled()
  await session.run(AT_QUORUM)
  expect(await session.shown("v", QUORUM)).toEqual(["-1 9 7"])
})

test("it needs a quorum", async () => {
  const session = await start()
  for (const node of [2, 3]) session.cluster.kill(node)
  await session.cluster.sleep(15_000)
  await expect(session.run(AT_QUORUM)).rejects.toMatchObject({ required: 2, alive: 1 })
})

/** Starts the wait, and holds its repair until `meanwhile` has ended. */
async function waitAround(session: ViewSession, meanwhile: () => Promise<unknown>): Promise<unknown> {
  const { cluster } = session
  const { repairs } = cluster.node(1).parts
  const [held, repair] = [Promise.withResolvers<void>(), repairs.repair.bind(repairs)]
  repairs.repair = (...given) => held.promise.then(() => repair(...given))
  const waiting = session.send(`${WAIT} USING TIMEOUT 10m`)
  await cluster.sleep(1000)
  await meanwhile()
  held.resolve()
  return cluster.wait(waiting)
}

test("it follows a change of owners", async () => {
  const session = await start()
  await splitRow(session)
  await waitAround(session, async () => {
    await session.cluster.wait(session.cluster.startNode(4))
    await untilMembers(session.cluster, 4)
  })
  expect(await session.shown("v")).toEqual(["-1 9 7"])
})

test("it fails if the view is dropped", async () => {
  const session = await start()
  await expect(waitAround(session, () => session.run("DROP KEYSPACE k"))).rejects.toThrow("'k.v' doesn't exist")
})

test("it is refused for a refreshed view", async () => {
  const session = await start()
  await session.run("CREATE MATERIALIZED VIEW k.r REFRESH ON DEMAND AS SELECT p FROM k.t")
  await expect(session.run("WAIT FOR VIEW k.r USING TIMEOUT 1s WITH REPAIR")).rejects.toThrow("only through REFRESH")
})
