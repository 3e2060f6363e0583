// A leaderboard of 100 players whose scores change 2,000 times a day, for 60 days on an advanced clock. There is one view
// for each compaction strategy. With automatic compaction alone, their sizes should level off.
//
// Cassandra's clock cannot be advanced, so its days are shortened instead, and only its reads are measured.
import { deepStrictEqual } from "node:assert"
import { setTimeout as sleep } from "node:timers/promises"
import type { ReadsBench, ReadsWorkload } from "../reads-bench.ts"

const PLAYERS = 100
const DAYS = 60
const DAY_MS = 86_400_000
const CASSANDRA_DAY_MS = 2000
const GC_GRACE_DAYS = 10
const STRATEGIES = ["SizeTiered", "Leveled", "TimeWindow", "Unified"]

export const workload: ReadsWorkload = {
  nodes: 1,
  nodeArguments: ["--testing"],
  runsOnCassandra: true,
  async run(bench) {
    await bench.execute("CREATE TABLE bench.scores (player int, game int, score int, PRIMARY KEY (player, game))")
    const dayMs = bench.isCassandra ? bench.scaled(CASSANDRA_DAY_MS) : DAY_MS
    const flushes = bench.isCassandra ? `AND memtable_flush_period_in_ms = ${dayMs}` : ""
    for (const name of STRATEGIES) {
      await bench.execute(`CREATE MATERIALIZED VIEW bench.${name} AS SELECT * FROM bench.scores
        WHERE game IS NOT NULL AND score IS NOT NULL AND player IS NOT NULL
        PRIMARY KEY (game, score, player) WITH compaction = {'class': '${name}CompactionStrategy'}
        AND gc_grace_seconds = ${Math.ceil((GC_GRACE_DAYS * dayMs) / 1000)} ${flushes}`)
      if (!bench.isCassandra) await bench.execute(`WAIT FOR VIEW bench.${name}`)
    }
    for (let player = 0; player < PLAYERS; player++)
      await bench.execute(`INSERT INTO bench.scores (player, game, score) VALUES (${player}, 1, ${player})`)
    for (let day = 1; day <= DAYS; day++) {
      await Promise.all([playDay(bench, day), bench.isCassandra && sleep(dayMs)])
      if (!bench.isCassandra) await endDay(bench, day)
    }
    const scores = async (from: string): Promise<string[]> =>
      (await bench.execute(`SELECT player, score FROM bench.${from}`)).map((row) => row.values().join()).toSorted()
    await bench.repeated("the table", () => scores("scores"))
    for (const name of STRATEGIES) {
      deepStrictEqual(await scores(`${name} WHERE game = 1`), await scores("scores"))
      await bench.repeated(`the view, ${name}`, () => scores(`${name} WHERE game = 1`))
    }
  },
}

async function playDay(bench: ReadsBench, day: number): Promise<void> {
  const rounds = bench.scaled(20)
  for (let round = 0; round < rounds; round++) {
    const timestamp = (Date.now() + (day - 1) * DAY_MS) * 1000 + round
    const move = (_: unknown, player: number): Promise<unknown> =>
      bench.client.execute(
        "UPDATE bench.scores USING TIMESTAMP ? SET score = ? WHERE player = ? AND game = 1",
        [timestamp, (day * rounds + round) * PLAYERS + player, player],
        { prepare: true },
      )
    await Promise.all(Array.from({ length: PLAYERS }, move))
  }
}

async function endDay(bench: ReadsBench, day: number): Promise<void> {
  await admin(bench, "POST", "operations/flush?keyspace=bench")
  await admin(bench, "PUT", "faults", JSON.stringify({ clock: { advancedMs: day * DAY_MS } }))
  await sleep(100)
  if (day % 15 === 0) await noteSizes(bench, day)
}

async function noteSizes(bench: ReadsBench, day: number): Promise<void> {
  await bench.settle()
  const { keyspaces } = JSON.parse(await admin(bench, "POST", "operations/tablestats?keyspace=bench")) as {
    keyspaces: { name: string; tables: { name: string; liveBytes: number }[] }[]
  }
  for (const { name, liveBytes } of keyspaces.find((keyspace) => keyspace.name === "bench")!.tables)
    bench.note(`bytes of ${name} on day ${day}`, liveBytes)
}

async function admin(bench: ReadsBench, method: string, path: string, body: string | null = null): Promise<string> {
  const response = await fetch(`http://${bench.nodes[0]!.address}:7199/${path}`, { method, body })
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
  return response.text()
}
