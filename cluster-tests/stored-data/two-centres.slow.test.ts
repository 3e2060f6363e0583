// Opens the archive that two-centres.ts describes. every-archive.slow.test.ts checks its rows after other starts.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { contentsOf } from "./archive-contents.ts"
import { install, startTogether } from "./open-archive.ts"
import type { Results } from "./three-nodes.ts"
import { CENTRES_ARCHIVE, CENTRES_RESULTS, REFRESHED_RESULTS } from "./two-centres.ts"

function installCentres(): ViewSession {
  const { configure } = contentsOf(CENTRES_ARCHIVE)
  return new ViewSession(install(CENTRES_ARCHIVE, 60_000, (node) => ({ hasViewExtensions: true, ...configure!(node) })))
}

async function expectOnAll(session: ViewSession, results: Results): Promise<void> {
  for (const [query, expected] of Object.entries(results)) {
    for (const node of [1, 2, 3]) {
      const rows = await session.rows(query, { consistency: CONSISTENCY.one }, node)
      expect(rows.map((row) => Object.values(row).join(" ")).sort(), `${query} on node ${node}`).toEqual(expected)
    }
  }
}

test("the parked view updates and the dirty ranges reach the other data centre", async () => {
  const session = installCentres()
  const { cluster } = session
  await cluster.restart(1)
  const { views } = cluster.node(1)
  const { id } = cluster.table("ks", "by_site")
  expect(views.pendingByView().byView.get(id)).toBeGreaterThan(0)
  expect(views.dirty.of(id).dirty).not.toBe(0n)

  await startTogether(cluster, [2, 3])
  await cluster.sleep(60_000)
  await expectOnAll(session, CENTRES_RESULTS)
  expect(cluster.running.map((each) => each.views.pending)).toEqual([0, 0, 0])
})

test("the refreshed aggregates take the writes that were marked before the upgrade", async () => {
  const session = installCentres()
  await startTogether(session.cluster, [1, 2, 3])
  for (const view of ["on_demand", "yearly"]) await session.run(`REFRESH MATERIALIZED VIEW ks.${view}`)
  await session.cluster.sleep(60_000)
  await expectOnAll(session, REFRESHED_RESULTS)
})
