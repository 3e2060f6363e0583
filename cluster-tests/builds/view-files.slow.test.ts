// Tests builds of views as files (docs/internals/builds.md).
import { expect, onTestFinished, test, vi } from "vitest"
import { SCRUB_REQUEST } from "../../coordinator/requests/scrub-messages.ts"
import { LEASE_MS, type TransferHead, encodeTransfer } from "../../coordinator/views/backfill/transfer-messages.ts"
import { ViewBuild } from "../../coordinator/views/backfill/view-build.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { BY_A, ViewSession } from "../simulated/view-session.ts"

/** Creates the view, and returns the number of rows whose entries were sent, by all nodes together. */
async function builtRows(session: ViewSession): Promise<number> {
  const runs = vi.spyOn(ViewBuild.prototype, "run")
  onTestFinished(() => runs.mockRestore())
  await session.createView()
  return (runs.mock.contexts as ViewBuild[]).reduce((sum, { rows }) => sum + rows, 0)
}

test("replicas that agree send each row once", async () => {
  const session = await ViewSession.start(1000)
  expect(await builtRows(session)).toBe(1000)
  for (const node of [1, 2, 3])
    expect(await session.shown("v", { consistency: CONSISTENCY.one }, node)).toEqual(await session.shown("t"))
})

test("a row that only one replica has costs its leaf, and reaches the view", async () => {
  const session = await ViewSession.start(1000)
  for (const node of [1, 2, 3]) await session.writeBypassingViews(`INSERT INTO k.t (p, a) VALUES (${-node}, 9)`, [node])
  expect(await builtRows(session)).toBeLessThan(1200)
  expect(await session.rows("SELECT p FROM k.v WHERE a = 9")).toEqual([{ p: -3 }, { p: -2 }, { p: -1 }])
})

test("a build waits for a replica with a full disk", async () => {
  const lines: string[] = []
  const session = await ViewSession.start(1000, { warned: () => undefined, onInfo: (line) => lines.push(line) })
  const { cluster } = session
  const { builds } = cluster.node(2).store
  const disk = cluster.simulation.disk(2)
  const receive = vi.spyOn(builds, "receive")
  disk.capacityBytes = disk.usedBytes + 20_000
  await session.run(BY_A)
  await cluster.sleep(5000)
  expect(cluster.node(2).store.stats(cluster.table("k", "v").id).sstables).toBe(0)
  expect(receive.mock.calls.length).toBeLessThan(30)
  expect(await session.rows("SELECT kind, waits_for, remaining_seconds FROM system_views.view_jobs")).toContainEqual({
    kind: "build",
    waits_for: expect.stringMatching(/^10.0.0.2.* has not stored its entries: .*(space|ENOSPC)/),
    remaining_seconds: null,
  })
  expect(lines.filter((line) => line.includes("Entries of k.v wait"))).toHaveLength(3)
  disk.capacityBytes = null
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 60s")
  expect(await session.shown("v", { consistency: CONSISTENCY.one }, 2)).toHaveLength(1000)
})

test.each<[string, (session: ViewSession) => Promise<unknown>]>([
  ["its lease has ended", ({ cluster }) => cluster.sleep(LEASE_MS + 1000)],
  [
    "the receiver has restarted",
    ({ cluster }) => (cluster.kill(2), cluster.restart(2).then(() => cluster.sleep(2000))),
  ],
])("a file is refused once %s", async (_, happen) => {
  const session = await ViewSession.start(0)
  const { cluster } = session
  await session.createView()
  const ask = async (head: TransferHead) => {
    const asked = cluster.node(1).parts.scrubMessages.ask(2, SCRUB_REQUEST.transfer, encodeTransfer(head), 5000)
    return JSON.parse((await cluster.wait(asked))!.payload.toString())
  }
  const { epoch } = cluster.node(1).metadata.current()
  const { transfer } = await ask({ kind: "open", view: cluster.table("k", "v").id, epoch })
  expect(await ask({ kind: "renew", transfer })).toEqual({ state: "done" })
  await happen(session)
  expect(await ask({ kind: "piece", transfer, number: 0, epoch, blocks: 0, bytes: 0, isLast: true })).toEqual({
    state: "refused",
    reason: "its fence against purging has ended",
  })
})
