// A definition from another database either returns the right rows, or is refused by name with an example that works.
import { DatabaseSync } from "node:sqlite"
import { expect, test } from "vitest"
import { parseStatement } from "../../cql/language/parse.ts"
import { EXAMPLES_BY_MESSAGE, UNSUPPORTED_CLAUSES } from "../../cql/language/unsupported-clauses.ts"
import { UNSUPPORTED_EXPRESSIONS } from "../../cql/language/unsupported-expressions.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { ACCEPTED, REFUSED, REWRITTEN } from "./foreign-sql-cases.ts"
import { type Row, expectRows } from "./harness/rows.ts"
import { Session } from "./harness/session.ts"

type Run = (text: string) => Promise<Row[]>

const DATA = [
  `CREATE TABLE orders (id int PRIMARY KEY, customer int, quantity int, amount double, status text, note text,
    paid boolean, at timestamp)`,
  "CREATE TABLE customers (id int PRIMARY KEY, name text)",
  "CREATE TABLE employees (id int PRIMARY KEY, name text, manager int)",
  ...[
    "1, 1, 3, 7.75, 'open', 'fragile', true, 86400000",
    "2, 1, 3, 2.5, 'sent', null, false, 86400000",
    "3, 1, 1, 30.0, 'open', null, true, 172800000",
    "4, 2, 2, 1.25, 'sent', 'late', true, 259200000",
    "5, 2, 5, 12.0, 'open', 'late', false, 345600000",
    "6, 9, 4, 9.5, 'lost', null, true, 3456000000",
  ].map((row) => `INSERT INTO orders (id, customer, quantity, amount, status, note, paid, at) VALUES (${row})`),
  ...["1, 'a'", "2, 'b'", "3, 'c'"].map((row) => `INSERT INTO customers (id, name) VALUES (${row})`),
  ...["1, 'a', null", "2, 'b', 1"].map((row) => `INSERT INTO employees (id, name, manager) VALUES (${row})`),
]

const statementOf = (text: string): string =>
  text.startsWith("CREATE") ? text : `CREATE MATERIALIZED VIEW v AS ${text}`

async function start(): Promise<Run> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const run: Run = (text) => cluster.wait(session.rows(text))
  await run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  for (const text of DATA) await run(text)
  await run("ALTER TABLE orders ADD (tags set<text>, details map<text, text>)")
  await run("UPDATE orders SET tags = {'gift'}, details = {'colour': 'red'} WHERE id = 1")
  return run
}

async function expectSameRows(run: Run, sql: string): Promise<void> {
  using sqlite = new DatabaseSync(":memory:")
  sqlite.exec(DATA.join(";"))
  const expected = sqlite.prepare(sql).all() as Row[]
  await run("WAIT FOR VIEW v")
  expectRows(sql, await run(`SELECT ${Object.keys(expected[0]!).join()} FROM v`), expected)
}

/** Returns the error message, without the statement that the harness appends. */
async function refusal(run: Run, definition: string): Promise<string> {
  const text = statementOf(definition)
  return run(text).then(
    () => "accepted",
    (error: Error) => error.message.split("\n")[0]!,
  )
}

async function followAdvice(name: string, definition: string): Promise<Run> {
  const run = await start()
  const [reason, example] = (await refusal(run, definition)).split(". For example: ")
  expect(example, reason).toBeDefined()
  // The parser's own message quotes the definition, which does not count as naming the feature.
  expect(reason!.replace(/^line .*?\. (?=Materialized)/, ""), reason).toContain(name)
  for (const text of example!.split("; ")) {
    await run(text)
    const view = /^CREATE MATERIALIZED VIEW (\w+)/.exec(text)?.[1]
    if (view === undefined) continue
    await run(`WAIT FOR VIEW ${view}`)
    expect(await run(`SELECT * FROM ${view}`)).not.toEqual([])
  }
  return run
}

test.for(ACCEPTED)("accepts and describes %s", async ([definition, sql = definition]) => {
  const run = await start()
  await run(statementOf(definition))
  await expectSameRows(run, sql)
  const [described] = await run("DESCRIBE MATERIALIZED VIEW v")
  await run("DROP MATERIALIZED VIEW v")
  await run(String(described!["create_statement"]))
  await expectSameRows(run, sql)
})

test.for(REWRITTEN)("suggests an equivalent for %s: %s", async ([name, definition]) => {
  await expectSameRows(await followAdvice(name, definition), definition)
})

test.for(REFUSED)("suggests an alternative for %s: %s", async ([name, definition]) => {
  await followAdvice(name, definition)
})

test("the cases reach every example", async () => {
  const run = await start()
  let messages = ""
  for (const [, definition] of [...REWRITTEN, ...REFUSED]) messages += await refusal(run, definition)
  const examples = [...UNSUPPORTED_CLAUSES, ...UNSUPPORTED_EXPRESSIONS].map(({ example }) => example)
  const all = [...examples, ...EXAMPLES_BY_MESSAGE.map(([, example]) => example)]
  expect(all.filter((example) => !messages.includes(example))).toEqual([])
})

test("WITH NO DATA leaves the view unreadable until it is refreshed", async () => {
  const run = await start()
  await run(statementOf("SELECT id FROM orders WITH NO DATA"))
  await run("UPDATE orders SET note = 'new' WHERE id = 1")
  await expect(run("SELECT * FROM v")).rejects.toThrow("is deferred")
  await run("REFRESH MATERIALIZED VIEW v")
  await expectSameRows(run, "SELECT id FROM orders")
})

test("WITH rejects repeated names and exponential growth", async () => {
  const run = await start()
  const first = "WITH t0 AS (SELECT id FROM orders)"
  const doubling = Array.from({ length: 50 }, (_, at) => `t${at + 1} AS (SELECT * FROM t${at} a, t${at} b)`)
  expect(await refusal(run, `${first}, t0 AS (SELECT id FROM t0) SELECT id FROM t0`)).toContain("t0 twice")
  expect(await refusal(run, `${first}, ${doubling.join()} SELECT * FROM t50`)).toContain("more than 64 queries")
})

test.for([
  ["CREATE MATERIALIZED VIEW v (k, k) AS SELECT id, id FROM orders", "two columns k"],
  ["SELECT id, at + INTERVAL '90 minutes' HOUR FROM orders", "not both"],
] as const)("refuses rather than misreads %s", async ([definition, message]) => {
  expect(await refusal(await start(), definition)).toContain(message)
})

test("queries on tables, and definitions without the extensions, keep Cassandra's errors", async () => {
  const run = await start()
  for (const selector of ["id::text", "CAST(id AS integer)", "at + INTERVAL '1' DAY", "id & 1"])
    await expect(run(`SELECT ${selector} FROM orders`)).rejects.toThrow(/^line (?!.*Materialized)/)
  for (const text of ["CREATE VIEW v AS SELECT * FROM t", "SELECT a::text FROM t", "SELECT a & 1 FROM t"])
    expect(() => parseStatement(statementOf(text), () => false)).toThrow(/^line (?!.*For example)/)
})
