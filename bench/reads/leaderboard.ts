// Reads the top 10 of a view on an aggregate view with 100,000 groups (1,000,000 at scale 10), on three nodes at QUORUM,
// and measures how long a write takes to appear in it.
import { deepStrictEqual, ok } from "node:assert"
import { setTimeout as sleep } from "node:timers/promises"
import { types } from "cassandra-driver"
import type { ReadsBench, ReadsWorkload } from "../reads-bench.ts"
import { median } from "../report.ts"

const INSERT = "INSERT INTO bench.scores (player, game, points) VALUES (?, ?, ?)"
const OPTIONS = { prepare: true, consistency: types.consistencies.quorum }
const MAX_POINTS = 1_000_000
const WRITES = 30
const MAX_DELAY_MS = 300_000

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const groups = bench.scaled(100_000)
    bench.note("groups", groups)
    await bench.execute("CREATE TABLE bench.scores (player text, game int, points int, PRIMARY KEY (player, game))")
    await bench.fill({ query: INSERT, values: `s${groups},i1,i${MAX_POINTS}` }, groups)
    await bench.once("build both views", async () => {
      for (const [name, query] of Object.entries({
        totals: "SELECT player, sum(points) AS total FROM bench.scores GROUP BY player",
        leaders: "SELECT player, total FROM bench.totals ORDER BY total DESC LIMIT 10",
      })) {
        await bench.execute(`CREATE MATERIALIZED VIEW bench.${name} AS ${query}`)
        await bench.client.execute(`WAIT FOR VIEW bench.${name} USING TIMEOUT 1h`, [], { readTimeout: 0 })
      }
    })
    await bench.settle()
    await bench.repeated("top 10", () => top(bench))
    const delaysMs: number[] = []
    for (let game = 1; game <= WRITES; game++) delaysMs.push(await promoteLast(bench, game))
    bench.note("ms until a write shows: median", median(delaysMs))
    bench.note(
      "ms until a write shows: maximum",
      delaysMs.reduce((a, b) => Math.max(a, b)),
    )
    await bench.execute("WAIT FOR VIEW bench.leaders USING TIMEOUT 9m")
    await bench.repeated("top 10 after the writes", () => top(bench))
    const totals = await bench.execute("SELECT sum(points) AS total FROM bench.scores GROUP BY player")
    deepStrictEqual(
      (await top(bench)).map(({ total }) => Number(total)),
      totals
        .map(({ total }) => total)
        .sort((a, b) => b - a)
        .slice(0, 10),
    )
  },
}

async function top(bench: ReadsBench): Promise<types.Row[]> {
  return (await bench.client.execute("SELECT player, total FROM bench.leaders", [], OPTIONS)).rows
}

/** Gives the last of the top 10 enough points to lead, and returns the milliseconds until a read shows that. */
async function promoteLast(bench: ReadsBench, game: number): Promise<number> {
  // The pause varies, so that writes do not fall in step with the nodes' timers.
  await sleep(game * 7)
  const before = await top(bench)
  const { player, total } = before.at(-1)!
  const best = Number(before[0]!["total"]) + 1
  const startMs = performance.now()
  await bench.client.execute(INSERT, [player, game, best - Number(total)], OPTIONS)
  while (Number((await top(bench))[0]?.["total"]) !== best) {
    ok(performance.now() - startMs < MAX_DELAY_MS, "the leaderboard did not follow a write")
    await sleep(2)
  }
  return performance.now() - startMs
}
