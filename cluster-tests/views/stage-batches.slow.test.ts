// The work for scattered changes, counted at two sizes, and the rules of agreed updates (docs/internals/stages.md).
import { expect, test, vi } from "vitest"
import { StageClaims } from "../../coordinator/views/stages/stage-claims.ts"
import type { Stage } from "../../coordinator/views/stages/stage.ts"
import type { ViewSession } from "../simulated/view-session.ts"
import { SETTLE_MS, countWork, expectTotals, startTotals, writeRows } from "./counted-views.ts"

const setTwo = (p: number): string => `UPDATE k.t SET b = 2 WHERE p = ${p}`

function stagesOf({ cluster }: ViewSession): Stage[] {
  return cluster.running.map(({ parts }) => parts.stages.of(cluster.table("k", "v").view!.baseTable)!)
}

test.for([
  [1, 30],
  [1, 300],
  [3, 30],
  [3, 300],
] as const)("%i replicas evaluate each of %i changed groups once, under a few claims", async ([nodes, groups]) => {
  const session = await startTotals(groups, 8 * groups, { nodes })
  const work = countWork(session)
  await writeRows(session, groups, setTwo)
  await session.cluster.sleep(SETTLE_MS)
  expect(work()).toMatchObject({ evaluations: nodes * groups, entries: 0 })
  // Each node runs up to three batches, with a proposal and a release for each other node.
  expect(work().claimMessages).toBeLessThanOrEqual(3 * 2 * nodes * (nodes - 1))
  await expectTotals(session)
})

test.for([8, 40])("a scan after scattered changes reads no entries of groups with %i rows", async (size) => {
  const session = await startTotals(300, 300 * size, { nodes: 1 })
  await session.run("DROP MATERIALIZED VIEW k.v")
  session.cluster.kill(1)
  await session.cluster.restart(1)
  await expectTotals(session, ["totals"])
  const work = countWork(session)
  await writeRows(session, 300, setTwo)
  await expectTotals(session, ["totals"])
  expect(work().entries).toBe(0)
})

test("an idle stage starts without a delay", async () => {
  const session = await startTotals(1, 1, { nodes: 1 })
  const work = countWork(session)
  await session.run(setTwo(0))
  await session.cluster.sleep(2)
  expect(work().evaluations).toBe(1)
})

test("a replica holds a wait until its marks end", async () => {
  const session = await startTotals(1, 1, { nodes: 1 })
  const { cluster } = session
  await session.run(setTwo(0))
  const request = { result: stagesOf(session)[0]!.pages.result.id, tickets: {}, holdMs: 10 * SETTLE_MS }
  const responded = vi.fn()
  void cluster.node(1).parts.stages.wait(request).then(responded)
  await cluster.sleep(SETTLE_MS)
  expect(responded).toHaveBeenCalledWith(expect.objectContaining({ obstacle: null }))
})

test("replicas with equal results from different inputs merge those inputs", async () => {
  const session = await startTotals(1, 1, {})
  const { cluster } = session
  for (const { parts } of cluster.running) parts.views.stop()
  const proposed = Promise.withResolvers<void>()
  for (const { pages } of stagesOf(session)) {
    const replicasAt = pages.replicasAt.bind(pages)
    pages.replicasAt = (...request) => proposed.promise.then(() => replicasAt(...request))
  }
  for (const { node, store, parts } of cluster.running) {
    const apply = store.apply.bind(store)
    vi.spyOn(store, "apply").mockImplementationOnce((mutation, source) => apply(mutation, source, parts.views.derive))
    await session.writeBypassingViews(`INSERT INTO k.t (p, a, b) VALUES (${node}, 0, 10)`, [node])
  }
  proposed.resolve()
  await cluster.sleep(SETTLE_MS)
  expect(await session.rows("SELECT total FROM k.v")).toEqual([{ total: 31 }])
})

test.for([1, 3])("a change during the claim keeps its mark on %i replicas", async (nodes) => {
  const session = await startTotals(1, 2, { nodes })
  const { propose } = StageClaims.prototype
  using _ = vi.spyOn(StageClaims.prototype, "propose").mockImplementationOnce(async function (
    this: StageClaims,
    ...request
  ) {
    const votes = await propose.apply(this, request)
    await session.send(setTwo(1))
    return votes
  })
  await session.run(setTwo(0))
  await session.cluster.sleep(SETTLE_MS)
  expect(await session.rows("SELECT total FROM k.v")).toEqual([{ total: 4 }])
})

test.for([false, true])(
  "a sole replica evaluates a page again only if it changed before the claim (%s)",
  async (changes) => {
    const session = await startTotals(1, 1, { nodes: 1 })
    const { cluster } = session
    const { pages } = stagesOf(session)[0]!
    const replicasAt = pages.replicasAt.bind(pages)
    vi.spyOn(pages, "replicasAt").mockImplementationOnce(async (...request) => {
      if (changes) await session.send(setTwo(0))
      return replicasAt(...request)
    })
    const compare = vi.spyOn(pages, "compare")
    const work = countWork(session)
    await cluster.wait(cluster.node(1).store.truncate(pages.result.id))
    await cluster.sleep(SETTLE_MS)
    expect(work().evaluations > compare.mock.calls.length).toBe(changes)
  },
)

test("a proposal and a release that arrive again do not clear a newer mark", async () => {
  const session = await startTotals(1, 1, { nodes: 1 })
  const { cluster } = session
  const { voter, marks } = stagesOf(session)[0]!
  vi.spyOn(marks, "takeGroups").mockReturnValue([])
  await session.run(setTwo(0))
  const timestamp = cluster.simulation.clock.nowMicros()
  const proposal = { epoch: cluster.node(1).metadata.current().epoch, reads: [marks.ids] }
  expect(await cluster.wait(voter.vote(timestamp, proposal))).toEqual([expect.any(String)])
  voter.end(timestamp, [0])
  expect(marks.groups).toBe(1)
})
