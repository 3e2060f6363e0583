// Compares SQL expressions in queries on a view with SQLite, and checks their printing and limits.
import { DatabaseSync } from "node:sqlite"
import { beforeAll, expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { columnNode, expressionCql, parseExpression, replaceColumns } from "../terms/expression-tree.ts"
import { likeMatcher } from "../expressions/sql-like.ts"
import { SelectSandbox } from "./testing-select.ts"

/** In each production, C is a condition, N a number and T a text. The first production of each has only leaves. */
const GRAMMAR: Readonly<Record<string, readonly string[]>> = {
  C: [
    "f;a < b;c between 3 and 20;9 > c;c != 4;d >= a;a > 0.5;s is not null",
    "C or C",
    "C and C",
    "not C",
    "(C)",
    "N = N",
    "N <> N",
    "N <= N",
    "T > T",
    "N is null",
    "(C) is not null",
    "N between N and N",
    "N not between N and N",
    "N in (N, N)",
    "N not in (1, 2, null)",
    "N not in (2, 0, -1)",
    "T like T",
    "T not like T || '!%' escape '!'",
    "(a, b) < (1, 2)",
    "(a, d) != (b, a)",
    "(a, b) not in ((1, 1), (2, null))",
  ],
  N: [
    "a;b;d;1;2;1.5;5000000000",
    "N + N",
    "(N)",
    "coalesce(N, null, N)",
    "nullif(N, N)",
    "case when C then N end",
    "case when C then N when C then null else N end",
    "case N when N then N else N end",
  ],
  T: ["s;s;'a';'%';'_';'a%b';'%😀_';''", "T || T", "T || a", "coalesce(T, T)", "case T when T then T end"],
}
const EXPRESSIONS = 5 * Number(process.env["SIMULATION_SEEDS"] ?? 30)

const box = new SelectSandbox()
const sqlite = new DatabaseSync(":memory:")

function pick<T>(random: SimulatedRandom, choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T
}

function draw(random: SimulatedRandom, symbol: string, depth: number): string {
  const [leaves = "", ...others] = GRAMMAR[symbol] ?? []
  const production = pick(random, depth === 0 || random.below(5) === 0 ? leaves.split(";") : others)
  return production.replaceAll(/[CNT]/g, (inner) => draw(random, inner, depth - 1))
}

beforeAll(() => {
  box.functions = { ...box.functions, hasViewExtensions: true }
  const table = "(k int, c int, a int, b bigint, d double, s text, f boolean, PRIMARY KEY (k, c))"
  box.run(`CREATE TABLE t ${table}`)
  box.run("CREATE MATERIALIZED VIEW v AS SELECT * FROM t PRIMARY KEY (k, c)")
  sqlite.exec(`PRAGMA case_sensitive_like = ON; CREATE TABLE v ${table}`)
  const random = new SimulatedRandom(1)
  for (let c = 0; c < 30; c++) {
    const a = pick(random, [null, -1, 0, 1, 2])
    const b = pick(random, [null, 1n, 2n, 5_000_000_000n])
    const d = pick(random, [null, 1, 1.5, -2])
    const s = pick(random, [null, "", "a", "A", "ab", "a\nb", "a%", "😀😀"])
    const f = pick(random, [null, true, false])
    box.put("t", { k: 0, c, a, b, d, s, f })
    sqlite.prepare("INSERT INTO v VALUES (0, ?, ?, ?, ?, ?, ?)").run(c, a, b, d, s, f === null ? null : Number(f))
  }
  box.store.fillView(box.tableSchema("t"), box.tableSchema("v"))
  return () => sqlite.close()
})

test("random selectors, conditions and filtered aggregates agree with SQLite", () => {
  const plain = (value: unknown): unknown => {
    if (value === null || typeof value === "string") return value
    const { unscaled, scale } = value as { unscaled?: bigint; scale?: number }
    return unscaled === undefined ? Number(value) : Number(`${unscaled}e${-scale!}`)
  }
  for (let seed = 0; seed < EXPRESSIONS; seed++) {
    const random = new SimulatedRandom(seed)
    const [condition, number, text] = ["C", "N", "T"].map((symbol) => draw(random, symbol, 3))
    for (const query of [
      `SELECT ${condition} AS x, ${number} AS y, ${text} AS z FROM v`,
      `SELECT c FROM v WHERE ${condition}`,
      `SELECT count(*) FILTER (WHERE ${condition}), max(${number}) FILTER (WHERE ${condition}) FROM v`,
    ]) {
      const expected = sqlite
        .prepare(`${query} ORDER BY c`)
        .all()
        .map((row) => Object.values(row))
      expect(
        box.selectPaged(`${query} ALLOW FILTERING`, [], 13).map((row) => row.map(plain)),
        query,
      ).toEqual(expected)
    }
  }
})

test("a printed expression parses back to the same tree", () => {
  const drawn = Array.from({ length: EXPRESSIONS }, (_, seed) => draw(new SimulatedRandom(seed), "C", 4))
  for (const text of [
    ...drawn,
    `CASE "when" WHEN "case" - 1 THEN (int) "end" END`,
    "m CONTAINS key OR m NOT CONTAINS KEY key",
    "count(*) FILTER (WHERE u = {a: [{b: 1}]})",
    "(a) LIKE ('x')",
  ]) {
    const node = parseExpression(`NOT ${text}`)
    expect(parseExpression(expressionCql(node)), text).toEqual(node)
  }
})

test.each([
  ["NOT x", "a OR b", "NOT (a OR b)"],
  ["x AND c", "a OR b", "(a OR b) AND c"],
  ["x = c", "a < b", "(a < b) = c"],
  ["c + x", "a || b", "c + (a || b)"],
  ["x OR c", "a AND b", "a AND b OR c"],
])("%s with %s for x is printed as %s", (outer, inner, expected) => {
  const node = replaceColumns(parseExpression(outer), (name) =>
    name === "x" ? parseExpression(inner) : columnNode(name),
  )
  expect(expressionCql(node)).toBe(expected)
})

test.each([
  ["NOT ", ""],
  ["(f OR ", ")"],
  ["f IN (", ")"],
  ["CASE WHEN ", " THEN f END"],
  ["coalesce(f OR f AND f = ", " IS NULL)"],
])("nesting of %s is limited", (before, after) => {
  const query = (depth: number): string => `SELECT ${before.repeat(depth)}f${after.repeat(depth)} FROM v`
  expect(box.select(query(90)).rows).toHaveLength(30)
  expect(() => box.select(query(5000))).toThrow("nested too deeply")
})

test("a long chain of ORs is not nesting", () => {
  const conditions = Array.from({ length: 2000 }, (_, at) => `c = ${at + 29}`)
  expect(box.select(`SELECT c FROM v WHERE ${conditions.join(" OR ")} ALLOW FILTERING`).rows).toEqual([[29]])
})

test("a bound list is used by its own request only", () => {
  const { plan, variables } = box.compile("SELECT c FROM v WHERE c < 3 AND c NOT IN ? ALLOW FILTERING")
  const rows = (list: number[] | null): unknown => box.finish(plan.bind(box.options(variables, [list]), 0)).rows.flat()
  expect([[2, 0], [], null].map(rows)).toEqual([[1], [0, 1, 2], []])
})

test("LIKE does not backtrack", () => {
  const matches = likeMatcher(`${"%a".repeat(400)}%b`, "")
  expect([matches("a".repeat(100_000)), matches(`${"a".repeat(100_000)}b`)]).toEqual([false, true])
})

test.each([
  ["SELECT c FROM v WHERE c = 1 OR c = 2", "no viable alternative at input 'OR'"],
  ["SELECT c FROM v WHERE c != 1", 'Unsupported "!=" relation'],
  ["SELECT coalesce(c, 1) FROM v", "Unknown function 'coalesce'"],
  ["SELECT 1 FROM v", "Cannot infer type"],
])("without view extensions, %s has Cassandra's error", (query, message) => {
  const strict = new SelectSandbox()
  strict.run("CREATE TABLE t (c int PRIMARY KEY)")
  strict.run("CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE c IS NOT NULL PRIMARY KEY (c)")
  expect(() => strict.select(query)).toThrow(message)
})

test("a HAVING clause that only SQL's type rules accept is flagged in the descriptor", () => {
  const flags = ["1", "1.5"].map((bound, at) => {
    box.run(`CREATE MATERIALIZED VIEW g${at} AS SELECT k, count(*) FROM t GROUP BY k HAVING count(*) > ${bound}`)
    return box.tableSchema(`g${at}`).view?.needsSqlViews
  })
  expect(flags).toEqual([undefined, true])
})
