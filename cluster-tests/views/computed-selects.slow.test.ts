// A SELECT that uses the SQL of views: its parameters, pages and guarantees.
import { afterEach, expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SelectableCompiler } from "../../cql/expressions/selectable.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { typeName } from "../../data/types/type-name.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"
import { MemoryTable } from "../../coordinator/views/computed/memory-table.ts"

const SUMS = "SELECT a, sum(b)::int AS n FROM t GROUP BY a"
const int = (value) => Buffer.of(0, 0, 0, value)

afterEach(() => vi.restoreAllMocks())

/** The view has the rows (0, 5), (1, 7), (2, 9), (3, 11) and (4, 13). */
async function start(definition = `AS ${SUMS}`) {
  const session = await ViewSession.start(10, { sizes: DEFAULT_SIZES })
  await session.run(`CREATE MATERIALIZED VIEW k.v ${definition}`)
  await session.run("WAIT FOR VIEW k.v")
  const client = session.cluster.client(1)
  const prepare = async (text) => (await session.cluster.wait(client.prepare(text))).prepared
  return { session, cluster: session.cluster, client, prepare }
}

test.for(["", "WITH aggregation = 'totals'"])(
  "concurrent executions share one compiled plan, but no values %s",
  async (option) => {
    const { cluster, client, prepare } = await start(`AS ${SUMS} ${option}`)
    const { id } = await prepare(
      "SELECT max(s) + ? AS x FROM (SELECT sum(n * ?) OVER (ORDER BY v.a)::int AS s FROM k.v JOIN t ON p = v.a AND b < n + ? WHERE v.a <= ?) q",
    )
    const execute = (at) => client.execute(id, { values: [at, at, at, at % 2].map(int), consistency: CONSISTENCY.all })
    await cluster.wait(execute(1))
    const compiled = vi.spyOn(SelectableCompiler.prototype, "compile")
    const results = await cluster.wait(Promise.all(Array.from({ length: 60 }, (_, at) => execute(at))))
    expect(results.flatMap(valuesOf)).toEqual(results.map((_, at) => ({ x: at + at * (at % 2 === 0 ? 5 : 12) })))
    if (option === "") expect(compiled).not.toHaveBeenCalled()
  },
)

test("markers take their types from their use or their cast", async () => {
  const { prepare } = await start()
  const { bindVariables } = await prepare(
    `SELECT now() - ?::interval AS w, ? * interval '1 minute' AS x, :doc::jsonb -> 'a' AS y, date_trunc(?, ?::timestamptz) AS z
     FROM k.v WHERE a IN ? AND n = ANY (?::int[]) AND n > (SELECT min(n) FROM v HAVING count(*) > ?) LIMIT ?`,
  )
  expect(bindVariables.map(({ type }) => typeName(type).replace(/frozen<(.*)>/, "$1")).join(" ")).toBe(
    "duration double text text timestamp list<int> list<int> bigint int",
  )
  expect([bindVariables[2].name, bindVariables[5].name]).toEqual(["doc", "a"])
  for (const call of ["percentile_cont(?) WITHIN GROUP (ORDER BY n)", "lag(n, ?) OVER (ORDER BY a)"])
    await expect(prepare(`SELECT ${call} FROM k.v`)).rejects.toThrow(/constant|integer/)
})

test("a bound value gives the rows of its literal, wherever it stands", async () => {
  const { session, cluster, client, prepare } = await start()
  const lines = ({ rows }) => rows.map((row) => row.map((cell) => cell?.toString("hex")).join()).sort()
  const zoned = "SELECT date_trunc('day', to_timestamp(n * 7200), ?::text) AS d, count(*) AS c FROM k.v GROUP BY 1"
  for (const text of [
    "SELECT a FROM k.v UNION SELECT ?::int * 3",
    "SELECT ?::int AS x, a FROM k.v UNION ALL SELECT ?::int, p FROM t",
    "SELECT ?::int AS x, count(*) AS c FROM k.v GROUP BY 1",
    "SELECT a / ?::int AS x, count(DISTINCT n % ?::int) AS c FROM k.v GROUP BY ROLLUP (1)",
    "SELECT g, n FROM generate_series(0, ?::int) g LEFT JOIN k.v ON a = g",
    "SELECT b, n FROM k.v RIGHT JOIN (VALUES (?::int), (3)) x (b) ON a = b",
    "SELECT a, x FROM k.v LEFT JOIN (SELECT p, ?::int AS x FROM t) q ON p = n",
    "SELECT a FROM k.v QUALIFY row_number() OVER (ORDER BY n) <= ?::int",
    "SELECT lag(n, 1, ?::int) OVER (ORDER BY a) AS l, sum(n * ?::int) OVER (PARTITION BY ?::int) AS s FROM k.v",
    "SELECT a % 2 AS x, sum(n) FILTER (WHERE a > ?::int) AS s FROM k.v GROUP BY 1 HAVING count(*) > ?::int",
    "SELECT n FROM k.v JOIN t ON p = v.a + ?::int WHERE ?::int IS NULL OR b > ?::int",
    zoned,
  ]) {
    const { id, bindVariables } = await prepare(text)
    for (const value of text === zoned ? ["Asia/Tokyo", "America/Lima"] : [1, null, 2]) {
      const [bytes, literal] =
        typeof value === "string" ? [Buffer.from(value), `'${value}'`] : [value && int(value), value]
      const bound = await cluster
        .wait(client.execute(id, { values: bindVariables.map(() => bytes) }))
        .then(lines, String)
      expect.soft(bound, `${text} with ${value}`).toEqual(lines(await session.run(text.replaceAll("?", literal))))
    }
  }
})

test("a later page has the same time on any node, and the rows of its own values", async () => {
  const { session, cluster } = await start()
  const text = "SELECT a, now() AS at, sum(n + ?) OVER (ORDER BY a) AS s FROM k.v WHERE n > ? ORDER BY a"
  const first = await session.run(text, { values: [int(0), int(0)], pageSize: 4 })
  const [{ pagingState }, { at }] = [first, valuesOf(first)[0]]
  await cluster.sleep(5000)
  expect(await session.rows(text, { values: [int(0), int(0)], pagingState }, 2)).toEqual([{ a: 4, at, s: 45 }])
  expect(await session.rows(text, { values: [int(0), int(99)], pagingState })).toEqual([])
})

test("a query on a view with ON COMMIT and stages has the acknowledged writes, until they expire", async () => {
  const { session, cluster } = await start(`REFRESH ON COMMIT AS ${SUMS} ORDER BY n DESC LIMIT 3`)
  const quorum = { consistency: CONSISTENCY.quorum }
  const best = async () => (await session.rows("SELECT n FROM k.v WHERE n = (SELECT max(n) FROM v)", quorum, 2))[0].n
  for (const b of [20, 30]) {
    await session.run(`INSERT INTO k.t (p, a, b) VALUES (99, 9, ${b}) USING TTL 5`, quorum)
    expect(await best()).toBe(b)
  }
  await cluster.sleep(6000)
  expect(await best()).toBe(13)
})

test("a later view with query_rewrite serves the query if it can, and never changes or interrupts it", async () => {
  const { session, cluster } = await start()
  const query = "SELECT a / 2 AS g, avg(a) AS mean FROM k.v GROUP BY 1"
  const read = async (level = "one") => {
    const reads = vi.spyOn(cluster.node(1).coordinator, "read").mockClear()
    const rows = await session.rows(`${query} ORDER BY g`, { consistency: CONSISTENCY[level] })
    return { rows, table: reads.mock.calls[0][0].table.name }
  }
  const computed = await read()
  await session.run(`CREATE MATERIALIZED VIEW k.same ENABLE QUERY REWRITE AS ${query}`)
  expect((await read()).rows).toEqual(computed.rows)
  await session.run("WAIT FOR VIEW k.same")
  expect([await read(), await read("quorum")]).toEqual([{ ...computed, table: "same" }, computed])
})

test("pages by OFFSET have each tied row once", async () => {
  const { session } = await start("AS SELECT 0 AS zero, a, p FROM t WHERE a IS NOT NULL PRIMARY KEY (zero, a, p)")
  const at = (offset) =>
    session.one(
      `SELECT v.p FROM k.v LEFT JOIN t ON t.p = v.p WHERE zero = 0 ORDER BY v.a DESC LIMIT 1 OFFSET ${offset}`,
    )
  expect([(await at(0)).p, (await at(1)).p].sort()).toEqual([4, 9])
})

test("a row of a view that fails does not fail a query that excludes it", async () => {
  const { session } = await start("AS SELECT a, 12 / a AS r, max(b) AS m FROM t GROUP BY a")
  const read = (min) => session.rows("SELECT count(DISTINCT r) AS n FROM k.v WHERE a >= ?", { values: [int(min)] })
  expect(await read(1)).toEqual([{ n: 4 }])
  await expect(read(0)).rejects.toThrow("division by zero")
})

test("another node continues a page over a hidden key, although rows were added", async () => {
  const { session } = await start("REFRESH ON COMMIT AS SELECT b FROM t WITH security = 'definer'")
  const text = "SELECT b FROM (SELECT b FROM k.v) q"
  const first = await session.run(text, { pageSize: 5 })
  for (let p = 10; p < 20; p++) await session.run(`INSERT INTO k.t (p, b) VALUES (${p}, ${p})`)
  const rows = [...valuesOf(first), ...(await session.rows(text, { pagingState: first.pagingState }, 2))]
  expect(rows.flatMap(({ b }) => (b < 10 ? b : [])).sort()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
})

test("PREVIEW over a plain view breaks ties as the created view does", async () => {
  const { session } = await start("AS SELECT -p AS q, a, p FROM t PRIMARY KEY (q, p)")
  const query = "SELECT a, array_agg(p) AS ps FROM k.v GROUP BY a"
  await session.run(`CREATE MATERIALIZED VIEW k.lists AS ${query}`)
  await session.run("WAIT FOR VIEW k.lists")
  expect(await session.rows(`PREVIEW ${query}`)).toEqual(await session.rows("SELECT * FROM k.lists"))
})

test("a join reads large rows of a table itself, instead of holding them", async () => {
  const session = await ViewSession.start(10, { nodes: 1, sizes: { ...DEFAULT_SIZES, lookupBytes: 1000 } }, 1)
  await session.run("CREATE TABLE k.docs (p int PRIMARY KEY, body text)")
  for (let p = 0; p < 10; p++) await session.run(`INSERT INTO k.docs (p, body) VALUES (${p}, '${"x".repeat(600)}')`)
  const added = vi.spyOn(MemoryTable.prototype, "add")
  const rows = await session.rows("PREVIEW SELECT length(body) AS n FROM k.t JOIN docs d ON d.p = b")
  expect(rows).toEqual(Array(10).fill({ n: 600 }))
  expect(added.mock.results.filter(({ value }) => value > 600)).toHaveLength(2)
})

test("large rows are read in smaller pages", async () => {
  const { session } = await start("AS SELECT p, repeat('x', 200000 + p) AS s FROM t")
  expect(await session.rows("SELECT count(DISTINCT length(s)) AS n FROM k.v")).toEqual([{ n: 10 }])
})

test("a marker has the type of a union, whatever the types of its branches", async () => {
  const { session, prepare } = await start()
  const text = "SELECT * FROM (SELECT a FROM k.v UNION ALL SELECT n::bigint FROM k.v) u WHERE a = ? OR a = ?"
  expect((await prepare(text)).bindVariables.map(({ type }) => typeName(type))).toEqual(["bigint", "bigint"])
  const values = [2, 7].map((value) => Buffer.concat([int(0), int(value)]))
  expect((await session.rows(`${text} ORDER BY a`, { values })).map(({ a }) => Number(a))).toEqual([2, 7])
  const list = Buffer.concat([int(2), ...values.flatMap((value) => [int(8), value])])
  const countOf = async (test) => (await session.rows(text.replace(/a = .*/, test), { values: [list] })).length
  expect([await countOf("a IN ?"), await countOf("a NOT IN ?"), await countOf("a = ANY (?)")]).toEqual([2, 8, 2])
})

test.for([
  ["SELECT a, avg(n) AS x FROM k.v GROUP BY a", []],
  ["SELECT a, count(*) AS c, now() AS at FROM k.v GROUP BY a", []],
  ["SELECT a, count(*) AS c FROM k.v WHERE a = ? GROUP BY a LIMIT ?", [int(1), int(5)]],
  ["SELECT a, count(*) AS c FROM k.v WHERE a = ? GROUP BY a", [null]],
])("a later view leaves a query on a view as it is: %s", async ([text, values]) => {
  const { session, prepare } = await start("AS SELECT p, a, b AS n FROM t")
  const columns = (all) => all.map(({ name, type }) => `${name} ${typeName(type)}`)
  const describe = async () => {
    const { bindVariables, resultMetadata } = await prepare(text)
    const read = async (level) =>
      (await session.rows(text, { values, consistency: CONSISTENCY[level] }))
        .map((row) => `${row.a} ${row.x} ${row.c}`)
        .sort()
    return [columns(bindVariables), columns(resultMetadata.columns), await read("one"), await read("quorum")]
  }
  const before = await describe()
  await session.run(`CREATE MATERIALIZED VIEW k.later ENABLE QUERY REWRITE AS
    SELECT a AS g, count(*) AS c, avg(n) AS x FROM v GROUP BY a`)
  await session.run("WAIT FOR VIEW k.later")
  expect(await describe()).toEqual(before)
})

test("the markers of LIMIT and OFFSET have the names of an ordinary read", async () => {
  const { prepare } = await start()
  const { bindVariables } = await prepare("SELECT n FROM k.v JOIN t ON p = v.a LIMIT ? OFFSET ?")
  expect(bindVariables.map(({ name }) => name)).toEqual(["[limit]", "[offset]"])
})

test.for([
  "LEFT JOIN t ON t.p = x WHERE g = 0",
  "JOIN t ON t.p = x WHERE g = 0",
  "LEFT JOIN t ON t.p = x WHERE g IN (0, 1)",
])("another node completes a LIMIT, although rows were added before its page: %s", async (rest) => {
  const { session } = await start()
  await session.run("CREATE TABLE k.m (g int, id int, who int, PRIMARY KEY (g, id))")
  const add = (g, id) => session.run(`INSERT INTO k.m (g, id, who) VALUES (${g}, ${id}, 1)`)
  for (let id = 0; id < 12; id++) await add(id < 3 ? 1 : 0, id)
  await session.run("CREATE MATERIALIZED VIEW k.h REFRESH ON COMMIT AS SELECT g, id, who AS x FROM m")
  await session.run("WAIT FOR VIEW k.h")
  const text = `SELECT id FROM k.h ${rest} ORDER BY id DESC LIMIT 6`
  const first = await session.run(text, { pageSize: 3 })
  for (const id of [12, 13]) await add(0, id)
  const second = await session.rows(text, { pageSize: 3, pagingState: first.pagingState }, 2)
  expect([...valuesOf(first), ...second].map(({ id }) => id)).toEqual([11, 10, 9, 8, 7, 6])
})

test("named partitions of a 'full' table have the acknowledged transactions at any level", async () => {
  const { session, cluster } = await start()
  await session.run("CREATE TABLE k.w (id int PRIMARY KEY, balance int) WITH transactional_mode = 'full'")
  for (const { parts } of cluster.running) parts.hints.isEnabled = false
  for (const [balance, text] of [
    "SELECT balance FROM k.v JOIN w ON id = a WHERE id = 1",
    "PREVIEW SELECT balance FROM k.w WHERE id = 1",
  ].entries()) {
    cluster.partition([3], [1, 2])
    await session.run(`UPDATE k.w SET balance = ${balance} WHERE id = 1`, { consistency: CONSISTENCY.quorum })
    cluster.heal()
    expect(await session.rows(text, { consistency: CONSISTENCY.localOne }, 3)).toMatchObject([{ balance }])
  }
})

test("the write time of a counter is refused", async () => {
  const { session } = await start()
  await session.run("CREATE TABLE k.c (id int PRIMARY KEY, n counter)")
  await expect(session.run("PREVIEW SELECT max(writetime(n)) FROM k.c")).rejects.toThrow(/counter/)
})

test("the error about limits names a key that the view does not select as such", async () => {
  const { session } = await start("AS SELECT b AS n FROM t")
  const { clock } = session.cluster.node(1).process
  vi.spyOn(clock, "isSliceOver").mockReturnValue(true)
  vi.spyOn(clock, "nextSlice").mockImplementation(() => clock.sleep(1000))
  await expect(session.run("SELECT count(DISTINCT n) FROM k.v")).rejects.toThrow(
    "add p to the select list of k.v and restrict p with = or IN",
  )
})

test("the refusal of a marker without a type names a cast, which works", async () => {
  const { prepare } = await start()
  const text = "SELECT a FROM k.v WHERE EXISTS (SELECT count(*) FROM t, unnest(ARRAY['x']) u (s) WHERE s = ?)"
  await expect(prepare(text)).rejects.toThrow("cast it, as in ?::text")
  expect((await prepare(text.replace("?", "?::text"))).bindVariables).toHaveLength(1)
})
