// An aggregate view with a stage on it, and counters for the work that they cause.
import { expect, onTestFinished, vi } from "vitest"
import { ScrubMessages, SCRUB_REQUEST } from "../../coordinator/requests/scrub-messages.ts"
import { StageRows } from "../../coordinator/views/stages/stage-rows.ts"
import { stopNode } from "../../node/wiring/stop-node.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { ViewSession } from "../simulated/view-session.ts"

/** Long enough for every replica to compare its marks. */
export const SETTLE_MS = 3000

export interface Work {
  /** The runs of a source's SELECT. */
  readonly evaluations: number
  /** The entries that were read to compute aggregates. */
  readonly entries: number
  /** The requests about claims that one node sent to another. */
  readonly claimMessages: number
}

/** Creates k.totals, which sums b by a, and k.v, which stores that. Row p has a = p % groups and b = 1. */
export async function startTotals(
  groups: number,
  rows: number,
  options: Partial<ClusterOptions>,
): Promise<ViewSession> {
  const session = await ViewSession.start(0, { warned: () => undefined, ...options }, Math.min(3, options.nodes ?? 3))
  await writeRows(session, rows, (p) => `INSERT INTO k.t (p, a, b) VALUES (${p}, ${p % groups}, 1)`)
  await session.run(
    "CREATE MATERIALIZED VIEW k.totals AS SELECT a, sum(b) AS total FROM k.t WHERE a IS NOT NULL GROUP BY a",
  )
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT a, total FROM k.totals WHERE total IS NOT NULL PRIMARY KEY (a, total)",
  )
  await session.run("WAIT FOR VIEW k.v")
  await session.cluster.sleep(SETTLE_MS)
  return session
}

export async function writeRows(session: ViewSession, rows: number, statement: (p: number) => string): Promise<void> {
  for (let first = 0; first < rows; first += 500) {
    const writes = Array.from({ length: Math.min(500, rows - first) }, (_, at) => session.send(statement(first + at)))
    await session.cluster.wait(Promise.all(writes))
  }
}

/** Returns a function that gives the work of all nodes since this call, or since they started if that is later. */
export function countWork({ cluster }: ViewSession): () => Work {
  const computed = vi.spyOn(StageRows.prototype, "computed").mockClear()
  const asked = vi.spyOn(ScrubMessages.prototype, "ask").mockClear()
  onTestFinished(() => [computed, asked].forEach((spy) => spy.mockRestore()))
  for (const { parts } of cluster.running) parts.coordinator.aggregateCache.entriesCounted = 0
  return () => ({
    evaluations: computed.mock.calls.length,
    entries: cluster.running.reduce((sum, { parts }) => sum + parts.coordinator.aggregateCache.entriesCounted, 0),
    claimMessages: asked.mock.calls.filter(([, kind]) => kind === SCRUB_REQUEST.stageClaim).length,
  })
}

export async function stopCleanly({ cluster }: ViewSession, node = 1): Promise<void> {
  await cluster.wait(stopNode(cluster.node(node).parts))
  cluster.kill(node)
}

/** Compares the views with the sums of the table's rows. */
export async function expectTotals(session: ViewSession, views = ["totals", "v"]): Promise<void> {
  const expected = new Map<unknown, number>()
  for (const { a, b } of await session.rows("SELECT a, b FROM k.t"))
    if (a !== null) expected.set(a, (expected.get(a) ?? 0) + Number(b))
  for (const view of views) {
    await session.run(`WAIT FOR VIEW k.${view}`)
    const rows = await session.rows(`SELECT a, total FROM k.${view}`)
    expect(rows.map(({ a, total }) => `${a},${total}`).sort(), view).toEqual([...expected].map(String).sort())
  }
}
