// Compares random reads of top-N views with the same reads of a table that holds the expected rows, and counts what
// the reads cost.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { decodePagingState, encodePagingState } from "../../cql/select/run/paging-state.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { Buffer } from "../../runtime/pure.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { intRows } from "../simulated/int-queries.ts"
import { pick } from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"

const FUNCTIONS = ["row_number", "rank", "dense_rank"] as const
const QUORUM = { consistency: CONSISTENCY.quorum }

type Random = Parameters<typeof pick>[0]
interface BaseRow {
  readonly p: number
  readonly a: number
  readonly b: number
  readonly c: number | null
}

async function createView(session: ViewSession, name: string, call: string, outer: string, inner = ""): Promise<void> {
  await session.run(`CREATE MATERIALIZED VIEW k.${name} AS SELECT * FROM
    (SELECT *, ${call}() OVER (PARTITION BY a ORDER BY b DESC) AS n FROM k.t
      WHERE a IS NOT NULL AND b IS NOT NULL ${inner}) WHERE ${outer}`)
  await session.run(`WAIT FOR VIEW k.${name}`)
}

/** Node 3 gets neither later writes, nor their hints, nor their view updates. */
function freezeNode3({ cluster }: ViewSession): void {
  const dropped: number[] = [VERB.write, VERB.hint, VERB.view]
  for (const { parts } of cluster.running) {
    const send = parts.network.send.bind(parts.network)
    parts.network.send = (to, lane, bytes) => (to === 3 && dropped.includes(bytes[0]!)) || send(to, lane, bytes)
  }
}

function rankOf(call: (typeof FUNCTIONS)[number], row: BaseRow, rows: readonly BaseRow[]): number {
  const ahead = rows.filter(
    ({ a, b, p }) => a === row.a && (b > row.b || (call === "row_number" && b === row.b && p < row.p)),
  )
  return 1 + (call === "dense_rank" ? new Set(ahead.map(({ b }) => b)).size : ahead.length)
}

function drawRead(random: Random): { text: string; pageSize: number } {
  const maybe = (text: string): string => (random.below(3) === 0 ? text : "")
  const [a, b, p] = [random.below(4), random.below(6), random.below(90)]
  const operator = pick(random, ["<", "<=", ">", ">=", "="])
  const key = pick(random, ["", "", `token(a) >= token(${a})`, `a = ${a}`, `a = ${a}`, `a IN (${a}, 2, 5)`])
  const slices = [
    "",
    "",
    "",
    `b ${operator} ${b}`,
    `b IN (${b}, 1, 5)`,
    `b = ${b} AND p ${operator} ${p}`,
    `(b, p) ${operator} (${b}, ${p})`,
  ]
  const filter = maybe(`${pick(random, ["n", "c"])} ${operator} 2`)
  const where = [key, pick(random, slices), filter].filter((part) => part !== "").join(" AND ")
  const order = key.startsWith("a") ? pick(random, ["", "ORDER BY b ASC"]) : ""
  const group = maybe(pick(random, ["GROUP BY a", "GROUP BY a, b"]))
  const columns = group === "" ? pick(random, ["*", "*", "p, c"]) : "a, b, count(*), sum(n)"
  const limit = maybe(`LIMIT ${1 + random.below(9)}`)
  const perPartition = maybe(`PER PARTITION LIMIT ${1 + random.below(3)}`)
  const from = `FROM $table ${where === "" ? "" : `WHERE ${where}`}`
  const usual = `SELECT ${columns} ${from} ${group} ${order} ${perPartition} ${limit} ALLOW FILTERING`
  const others = [`SELECT DISTINCT a FROM $table ${limit}`, `SELECT count(*), max(n) ${from} ALLOW FILTERING`]
  return {
    text: random.below(8) === 0 ? pick(random, others) : usual,
    pageSize: key.includes("IN") && order !== "" ? 0 : pick(random, [1, 2, 3, 7, 100]),
  }
}

forSeeds("a top-N view reads like a table of its rows while one replica is stale", 4, async (seed) => {
  const session = await ViewSession.start(0, { seed, sizes: drawSizes(seed, seed % 4 === 0 ? "production" : "mixed") })
  const { cluster } = session
  const random = cluster.simulation.random.child("statements")
  await session.run("ALTER TABLE k.t ADD c int")
  const views = FUNCTIONS.map((call) => ({
    call,
    limit: pick(random, [1, 2, 3, 5, 12]),
    hasCondition: random.below(2) === 0,
    hasFilter: random.below(3) === 0,
  }))
  for (const { call, limit, hasCondition, hasFilter } of views) {
    const outer = `n <= ${limit} ${hasFilter ? "AND (n + p) % 3 != 0" : ""}`
    await createView(session, call, call, outer, hasCondition ? "AND (c IS NULL OR c = 2)" : "")
    await session.run(`CREATE TABLE k.${call}_rows (a int, b int, p int, c int, n bigint, PRIMARY KEY (a, b, p))
      WITH CLUSTERING ORDER BY (b DESC, p ASC) AND read_repair = 'NONE'`)
  }
  const model = new Map<number, BaseRow>()
  for (let count = 0; count < 160; count++) {
    if (count === 120) freezeNode3(session)
    const row = {
      p: random.below(90),
      a: random.below(pick(random, [3, 9])),
      b: random.below(6),
      c: pick(random, [null, 1, 2, 3]),
    }
    if (random.below(6) === 0 && model.delete(row.p)) await session.run(`DELETE FROM k.t WHERE p = ${row.p}`, QUORUM)
    else {
      model.set(row.p, row)
      await session.run(`INSERT INTO k.t JSON '${JSON.stringify(row)}'`, QUORUM)
    }
  }
  await cluster.sleep(10_000)
  for (const { call, limit, hasCondition, hasFilter } of views) {
    const rows = [...model.values()].filter(({ c }) => !hasCondition || c === null || c === 2)
    for (const row of rows) {
      const n = rankOf(call, row, rows)
      if (n <= limit && (!hasFilter || (n + row.p) % 3 !== 0))
        await session.run(`INSERT INTO k.${call}_rows JSON '${JSON.stringify({ ...row, n })}'`, QUORUM)
    }
    for (let count = 0; count < 50; count++) {
      const { text, pageSize } = drawRead(random)
      const expected = await intRows(cluster, text.replace("$table", `k.${call}_rows`), {
        consistency: CONSISTENCY.one,
        pageSize: 0,
      })
      const reader = pick(random, [
        { node: 3, ...QUORUM },
        { node: 1, consistency: CONSISTENCY.one },
      ])
      const query = text.replace("$table", `k.${call}`)
      expect(await intRows(cluster, query, { ...reader, pageSize }), `${query}, pages of ${pageSize}`).toEqual(expected)
    }
  }
})

test("reads cost what they return, and scans need no command for each partition", async () => {
  const session = await ViewSession.start(0, { sizes: DEFAULT_SIZES })
  const { cluster } = session
  // Partition 0 has 500 ranks. In each of 150 others, 6 rows tie.
  const valuesAt = (p: number): string => (p < 500 ? `${p}, 0, ${p}` : `${p}, ${1 + (p % 150)}, 0`)
  const insert = (p: number): Promise<unknown> => session.send(`INSERT INTO k.t (p, a, b) VALUES (${valuesAt(p)})`)
  await cluster.wait(Promise.all(Array.from({ length: 1400 }, (_, p) => insert(p))))
  await createView(session, "few", "row_number", "n <= 2")
  await createView(session, "many", "row_number", "n <= 400")
  await createView(session, "tied", "rank", "n <= 1")
  const read = vi.spyOn(cluster.node(3).store, "read")
  const limitsOf = async (from: string, count: number, pageSize = 5000): Promise<number[]> => {
    read.mockClear()
    expect(await intRows(cluster, `SELECT * FROM k.${from}`, { node: 3, pageSize })).toHaveLength(count)
    const commands = read.mock.calls.map(([command]) => command).filter(({ table }) => table.kind === "view")
    return commands.map(({ limit, perPartitionLimit }) => Math.min(limit, perPartitionLimit))
  }
  expect(await limitsOf("few WHERE a = 0", 2)).toEqual([2])
  expect(await limitsOf("few WHERE a = 0 AND b < 9 ORDER BY b ASC", 0)).toEqual([2])
  expect(await limitsOf("many WHERE a = 0 LIMIT 3", 3)).toEqual([3])
  expect(await limitsOf("many WHERE a = 0", 400, 100)).toEqual([100, 100, 100, 100])
  expect(await limitsOf("tied WHERE a = 0", 1)).toEqual([5])
  expect(new Set(await limitsOf("few", 302))).toEqual(new Set([2]))
  expect((await limitsOf("tied", 901)).length).toBeLessThan(30)
  freezeNode3(session)
  await session.run("DELETE FROM k.t WHERE p = 499", QUORUM)
  await cluster.sleep(3000)
  expect((await limitsOf("few", 302)).length).toBeLessThan(15)
})

test("ranks order a query, continue across pages, and skip ghost rows under WITH CHECK", async () => {
  const session = await ViewSession.start(30)
  await createView(session, "v", "row_number", "n <= 3")
  const query = "SELECT n, p FROM k.v WHERE a = 0"
  const ranks = async (rest: string): Promise<string> =>
    (await session.rows(`${query} ${rest}`)).map(({ n, p }) => `${n}:${p}`).join(" ")
  expect(await ranks("ORDER BY n")).toBe("1:25 2:20 3:15")
  expect(await ranks("ORDER BY n DESC LIMIT 2")).toBe("3:15 2:20")
  const ofBoth = await session.rows("SELECT n FROM k.v WHERE a IN (0, 1) ORDER BY n")
  expect(ofBoth.map(({ n }) => n)).toEqual([1, 1, 2, 2, 3, 3])
  await expect(session.run("SELECT ttl(n) FROM k.v")).rejects.toThrow("computed column n")
  expect(JSON.stringify(await session.rows(`EXPLAIN ${query}`))).toContain("from its first row up to row 3")

  const { pagingState } = await session.run(query, { pageSize: 2 })
  await session.run("DELETE FROM k.t WHERE p = 25")
  await session.run("WAIT FOR VIEW k.v")
  expect(valuesOf(await session.run(query, { pageSize: 2, pagingState }, 2))).toEqual([{ n: 3, p: 15 }])

  await session.writeBypassingViews("DELETE FROM k.t WHERE p = 15")
  expect(await ranks("")).toBe("1:20 2:15 3:10")
  expect(await ranks("WITH CHECK")).toBe("1:20 2:10 3:5")

  await session.run("CREATE MATERIALIZED VIEW k.whole AS SELECT * FROM k.t ORDER BY b DESC LIMIT 3")
  await session.run("WAIT FOR VIEW k.whole")
  expect(await session.rows("SELECT p FROM k.whole WHERE b < 29 ORDER BY b ASC")).toEqual([{ p: 27 }, { p: 28 }])
})

test("a paging state with an impossible rank is rejected", async () => {
  const session = await ViewSession.start(30)
  await createView(session, "v", "dense_rank", "n <= 3")
  const query = "SELECT n, p FROM k.v WHERE a = 0"
  const { id } = session.cluster.table("k", "v")
  const state = decodePagingState(id, (await session.run(query, { pageSize: 1 })).pagingState!)
  const resume = async (hex: string | null): Promise<unknown> => {
    const bookmark = hex === null ? undefined : Buffer.from(hex.replace(" ", ""), "hex")
    return valuesOf(
      await session.run(query, { pageSize: 1, pagingState: encodePagingState(id, { ...state, bookmark }) }),
    )
  }
  for (const hex of [null, "000000000001 00000001"]) expect(await resume(hex)).toEqual([{ n: 2, p: 20 }])
  for (const hex of [
    "ffffffffffff 00000001",
    "000000000001 00000000",
    "000000000001 00000002",
    "000000000009 00000004",
    "01",
  ])
    await expect(resume(hex), hex).rejects.toThrow("Invalid value for the paging state")
})
