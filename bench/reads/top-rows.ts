// Reads the top 10 of a partition of 100,000 rows, and scans the first row of each of 1,000 partitions, beside the
// queries with LIMIT on plain views that have the same keys.
import { deepStrictEqual } from "node:assert"
import type { ReadsWorkload } from "../reads-bench.ts"

const VIEWS = {
  top_ten: `SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY game ORDER BY points DESC) AS n FROM bench.scores)
    WHERE n <= 10`,
  by_game: "SELECT * FROM bench.scores PRIMARY KEY (game, points, id) WITH CLUSTERING ORDER BY (points DESC, id ASC)",
  best: "SELECT DISTINCT ON (player) * FROM bench.scores ORDER BY player, points DESC",
  by_player:
    "SELECT * FROM bench.scores PRIMARY KEY (player, points, id) WITH CLUSTERING ORDER BY (points DESC, id ASC)",
}

export const workload: ReadsWorkload = {
  nodes: 3,
  runsOnCassandra: false,
  async run(bench) {
    const rows = bench.scaled(100_000)
    await bench.execute("CREATE TABLE bench.scores (id text PRIMARY KEY, game int, player int, points int)")
    for (const [name, query] of Object.entries(VIEWS)) {
      await bench.execute(`CREATE MATERIALIZED VIEW bench.${name} AS ${query}`)
      await bench.execute(`WAIT FOR VIEW bench.${name}`)
    }
    const query = "INSERT INTO bench.scores (id, game, player, points) VALUES (?, 1, ?, ?)"
    await bench.fill({ query, values: `s${rows},i1000,i1000000` }, rows)
    await bench.settle()
    const pairs = {
      "top 10": ["top_ten WHERE game = 1", "by_game WHERE game = 1 LIMIT 10"],
      "scan of first rows": ["best", "by_player PER PARTITION LIMIT 1"],
    } as const
    const ids = (from: string): Promise<unknown> => bench.execute(`SELECT id FROM bench.${from}`)
    for (const [what, [ranked, plain]] of Object.entries(pairs)) {
      deepStrictEqual(await ids(ranked), await ids(plain))
      for (const [kind, from] of Object.entries({ "top-N view": ranked, "plain view": plain })) {
        const [name, select] = [`${what} at QUORUM: ${kind}`, `SELECT * FROM bench.${from}`]
        if (what === "top 10") await bench.concurrent(name, { query: select, values: "" })
        else await bench.repeated(name, () => bench.execute(select))
      }
    }
  },
}
