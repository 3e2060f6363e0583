// Scripted tests in which view jobs, refreshes and query rewrite overlap with membership changes and restores.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { RESTORE_CONTROLS } from "../../node/admin/restore-controls.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { operate, untilMembers } from "../simulated/members.ts"
import { BY_A, ViewSession } from "../simulated/view-session.ts"
import { restoreBody } from "../simulated/restore-body.ts"

const ON_DEMAND = "WITH refresh = 'on_demand'"
const ONE = { consistency: CONSISTENCY.one }

/** Pauses a job before it is created, so that it starts paused and does no work. */
async function pauseAhead({ cluster }: ViewSession, id: string): Promise<void> {
  await cluster.wait(
    cluster.node(1).metadata.propose({ kind: "viewJob", step: "control", id, control: { isPaused: true } }),
  )
}

test("builds and jobs do not wait for a node without tokens", async () => {
  const session = await ViewSession.start(3, { configure: (node) => ({ joinRing: node < 3 }) }, 2)
  session.cluster.kill(3)
  await session.cluster.sleep(5000)
  await session.createView(ON_DEMAND)
  await session.run("UPDATE k.t SET a = 7 WHERE p = 1")
  expect(await session.one("REFRESH MATERIALIZED VIEW k.v")).toMatchObject({ state: "done" })
  expect(await session.shown("v")).toContain("1 7 1")
  expect(await session.one("REFRESH MATERIALIZED VIEW k.v")).toMatchObject({ state: "done", checked: 0 })
})

test("a query that only a view can answer keeps working while a node joins", async () => {
  const session = await ViewSession.start(3, { nodes: 2 }, 2)
  const { cluster } = session
  await session.createView("WITH query_rewrite = true")
  await pauseAhead(session, `build-${cluster.table("k", "v").id}`)
  await cluster.restart(3)
  await untilMembers(cluster, 3)
  expect(await session.rows("SELECT p FROM k.t WHERE a = 1", ONE)).toEqual([{ p: 1 }])
})

test("an on-demand view has the rows that changed their owner while it was being built", async () => {
  const session = await ViewSession.start(20, { nodes: 2 }, 1)
  const { cluster } = session
  const job = `build-${cluster.state.schema.nextTableId}`
  await pauseAhead(session, job)
  await session.run(`${BY_A} ${ON_DEMAND}`)
  await operate(cluster, 2, "decommission")
  await untilMembers(cluster, 1)
  await session.operate("resume", { job })
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toEqual(await session.shown("t"))
})

test("a build finishes although its nodes began it with different rings", async () => {
  const session = await ViewSession.start(10, { nodes: 2, configure: () => ({ tokensPerNode: 6 }) }, 2)
  const { cluster } = session
  const job = `build-${cluster.state.schema.nextTableId}`
  await pauseAhead(session, job)
  await session.run(BY_A)
  await cluster.sleep(500)
  await cluster.restart(3)
  await untilMembers(cluster, 3)
  cluster.kill(2)
  await cluster.restart(2)
  await cluster.sleep(3000)
  await session.operate("resume", { job })
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toEqual(await session.shown("t"))
})

test("a view's catch-up job cannot be cancelled, since the view would then look complete", async () => {
  const session = await ViewSession.start(3, { nodes: 1 }, 1)
  const { cluster } = session
  await session.createView(ON_DEMAND)
  const job = `repair-${cluster.state.epoch + 2}-${cluster.table("k", "v").id}`
  await pauseAhead(session, job)
  await session.run("ALTER MATERIALIZED VIEW k.v WITH refresh = 'immediate'")
  await expect(session.operate("cancel", { job })).rejects.toThrow("lacks rows")
})

test("a restored on-demand view is read as of the restore, not as of its creation", async () => {
  const old = await ViewSession.start(0, { nodes: 1 }, 1)
  await old.createView(ON_DEMAND)
  const { schemaDescriptor: schema, roles } = old.cluster.node(1).metadata.current()
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new ViewSession(cluster)
  const restore = async (step: string): Promise<unknown> =>
    RESTORE_CONTROLS[step]!(cluster.node(1).parts, new URLSearchParams(), restoreBody({ schema, roles }))
  await cluster.wait(restore("restoretables"))
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 1, 1) USING TTL 5")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (2, 2, 2)")
  await cluster.sleep(7000)
  await cluster.wait(restore("restorerest"))
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toEqual(["2 2 2"])
})
