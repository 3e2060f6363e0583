// What users can do with a view that has totals, and what they are told.
import { expect, onTestFinished, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { securedNode } from "../simulated/secured-node.ts"
import { SubscriberCopy } from "../simulated/subscriber-copy.ts"
import { valuesOf } from "../simulated/view-session.ts"
import { BY_STATUS, QUORUM, Sales, TOTALS } from "./sales.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { startOperation, untilMembers } from "../simulated/members.ts"
import { TotalsAdvice } from "../../coordinator/views/totals/totals-advice.ts"

const TOP = "SELECT status, sum(amount) AS spent FROM sales GROUP BY status ORDER BY spent DESC LIMIT 2"

test("what needs entries is refused with the reason", async () => {
  const sales = await Sales.start(0, { nodes: 1 })
  const { session } = sales
  await sales.create()
  await session.run("CREATE TABLE k.scaled (p int, c decimal, PRIMARY KEY (p, c))")
  await session.run(`CREATE MATERIALIZED VIEW k.stored AS ${BY_STATUS}`)
  await session.run("CREATE MATERIALIZED VIEW k.above AS SELECT sum(n) AS n FROM stored")
  const create = (query: string): string => `CREATE MATERIALIZED VIEW k.w AS ${query} ${TOTALS}`
  for (const [statement, reason] of [
    [create("SELECT max(amount) FROM sales"), "a row cannot be subtracted from max()"],
    [create("SELECT count(DISTINCT amount) FROM sales"), "a row cannot be subtracted from count(DISTINCT)"],
    [create("SELECT * FROM sales"), "it does not aggregate"],
    [create("SELECT p, count(*) FROM t GROUP BY p"), "each of its groups has one row"],
    [create("SELECT sum(c) FROM scaled"), "the clustering column c has a decimal"],
    [
      create("SELECT id FROM sales WHERE amount > (SELECT avg(amount) FROM sales)"),
      "it also needs the single rows of sales",
    ],
    [create("SELECT count(*) FROM stored"), "it reads the stored result of stored"],
    [`${create(BY_STATUS)} AND build = 'deferred'`, "it is deferred or refreshed"],
    ["ALTER MATERIALIZED VIEW k.v WITH refresh = 'on_demand'", "it is deferred or refreshed"],
    ["ALTER MATERIALIZED VIEW k.stored WITH aggregation = 'totals'", "the view above selects from it"],
    ["CREATE INDEX by_n ON k.v (n)", "it has the index by_n"],
    ["CREATE MATERIALIZED VIEW k.w AS SELECT sum(n) FROM v", "the view w selects from it"],
  ] as const)
    await expect(session.run(statement), statement).rejects.toThrow(`needs aggregation = 'entries', because ${reason}`)
  await expect(session.run("ALTER MATERIALIZED VIEW k.v WITH aggregation = 'sums'")).rejects.toThrow(
    "expected 'entries' or 'totals'",
  )
  for (const statement of ["PRUNE MATERIALIZED VIEW k.v", "REPAIR MATERIALIZED VIEW k.v WHERE shop = 1"])
    await expect(session.run(statement)).rejects.toThrow("checked as a whole")
  await expect(session.run("SELECT * FROM k.v", { consistency: CONSISTENCY.serial })).rejects.toThrow("not supported")
})

test.each([BY_STATUS, TOP])("ALTER changes only the form of %s, and reads go on", async (query) => {
  const sales = await Sales.start(30)
  const { session, cluster } = sales
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query} WITH comment = 'kept'`)
  await session.run("WAIT FOR VIEW k.v")
  const described = async (): Promise<string> =>
    (await session.rows("DESCRIBE KEYSPACE k")).map((row) => row["create_statement"]).join("\n")
  const [text, rows] = [await described(), await session.rows("SELECT * FROM k.v")]
  for (const form of ["totals", "entries"]) {
    const { id } = cluster.table("k", "v")
    const { pagingState } = await session.run("SELECT * FROM k.v", { pageSize: 1 })
    await session.run(`ALTER MATERIALIZED VIEW k.v WITH aggregation = '${form}'`)
    for (let left = 200; cluster.table("k", "v").id === id && left > 0; left--, await cluster.sleep(50))
      expect(await session.rows("SELECT * FROM k.v")).toEqual(rows)
    await session.run("WAIT FOR VIEW k.v")
    expect(await session.rows("SELECT * FROM k.v", { pagingState, pageSize: 10 })).toEqual(rows.slice(1))
    expect(await session.status()).toMatchObject({
      aggregation: form,
      state: "built",
      base_table_name: "sales",
      unreachable_nodes: 0,
    })
    expect((await described()).includes("aggregation = 'totals'")).toBe(form === "totals")
    expect((await described()).replace(/\s+AND aggregation = 'totals'/, "")).toBe(text)
    expect(await session.one("REFRESH MATERIALIZED VIEW k.v")).toMatchObject({ state: "done" })
    expect(await session.rows("SELECT * FROM k.v")).toEqual(rows)
  }
})

test("a subscription follows writes and expiry", async () => {
  const sales = await Sales.start(5)
  await sales.create(TOP)
  const copy = new SubscriberCopy()
  const next = async (): Promise<unknown> => {
    copy.apply(
      await sales.session.run("SUBSCRIBE TO (SELECT spent FROM k.v)", {
        ...QUORUM,
        pageSize: 100,
        pagingState: copy.pagingState,
      }),
    )
    return copy.rows.map(({ spent }) => Number(spent))
  }
  expect(await next()).toEqual([5, 4])
  await sales.write(100, 101, "USING TTL 3")
  expect(await next()).toEqual([102, 5])
  await sales.cluster.sleep(3000)
  expect(await next()).toEqual([5, 4])
})

test("a masked reader gets the aggregates of masked values in both forms", async () => {
  const { ask } = await securedNode({}, { hasColumnMasks: true, hasViewExtensions: true })
  for (const text of [
    "CREATE KEYSPACE m WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE m.sales (id int PRIMARY KEY, status int, amount int MASKED WITH mask_replace(1))",
    "INSERT INTO m.sales (id, status, amount) VALUES (1, 1, 70)",
    "INSERT INTO m.sales (id, status, amount) VALUES (2, 1, 80)",
    "CREATE ROLE reader WITH LOGIN = true",
    "GRANT SELECT ON KEYSPACE m TO reader",
  ])
    await ask("cassandra", text)
  for (const form of ["entries", "totals"]) {
    await ask("cassandra", `CREATE MATERIALIZED VIEW m.with_${form} AS ${BY_STATUS} WITH aggregation = '${form}'`)
    await ask("cassandra", `WAIT FOR VIEW m.with_${form}`)
    expect(valuesOf(await ask("cassandra", `SELECT * FROM m.with_${form}`))).toEqual([{ status: 1, n: 2, total: 150 }])
    expect(valuesOf(await ask("reader", `SELECT * FROM m.with_${form}`))).toEqual([{ status: 1, n: 2, total: 2 }])
  }
})

test("the view with too many groups scans and warns, and the others keep their totals", async () => {
  const sales = await Sales.start(300, { nodes: 1, configure: () => ({ tuning: { maxTotalsBytes: 30_000 } }) })
  await sales.create()
  await sales.create("SELECT amount, count(*) AS n FROM sales GROUP BY amount", "many")
  const { rows, warnings } = await sales.session.run("SELECT * FROM k.many")
  expect([rows.length, warnings]).toEqual([300, [expect.stringContaining("k.many has too many groups")]])
  expect(await sales.session.rows("SELECT advice FROM system_views.view_status")).toEqual([
    { advice: warnings[0] },
    { advice: null },
  ])
  expect(await sales.examined(() => sales.check())).toEqual([0])
  await sales.session.run("ALTER MATERIALIZED VIEW k.many WITH aggregation = 'entries'")
  await sales.session.run("WAIT FOR VIEW k.many")
  await sales.session.run("ALTER MATERIALIZED VIEW k.many WITH aggregation = 'totals'")
  await sales.cluster.sleep(5000)
  expect(await sales.session.one("SELECT aggregation, advice FROM system_views.view_status")).toEqual({
    aggregation: "entries",
    advice: expect.stringContaining("cancel job build-"),
  })
})

test("EXPLAIN, CREATE and view_status recommend totals only for large groups", async () => {
  const sales = await Sales.start(11_000, { nodes: 1 })
  const { session } = sales
  const create = (query: string): string => `CREATE MATERIALIZED VIEW k.v AS ${query}`
  const explained = async (query: string): Promise<string> =>
    JSON.stringify(await session.rows(`EXPLAIN ${create(query)}`))
  const advice =
    /about 11000 entries for about 5 groups. With aggregation = 'totals' .* needs replicas of all token ranges/
  expect(await explained(TOP)).toMatch(advice)
  for (const query of [
    "SELECT amount, count(*) FROM sales GROUP BY amount",
    "SELECT max(amount) FROM sales",
    "SELECT count(*) FROM sales WHERE status = 1",
  ])
    expect(await explained(query)).not.toContain("totals")
  expect((await session.run(create(BY_STATUS))).warnings.join()).toMatch(advice)
  expect((await session.status())["advice"]).toMatch(advice)

  await session.run("DROP MATERIALIZED VIEW k.v")
  await sales.write(0, 300, "USING TTL 1000")
  expect(await explained(BY_STATUS)).not.toContain("totals")
  await session.run("ALTER TABLE k.sales WITH default_time_to_live = 1000")
  const { warnings } = await session.run(`${create(BY_STATUS)} WITH aggregation = 'totals'`)
  expect(warnings.join()).toContain("need frequent recounts")
})

test("EXPLAIN samples few wide rows, and survives a DROP between them", async () => {
  const sales = await Sales.start(0, { nodes: 1 })
  const { session, cluster } = sales
  await session.run("ALTER TABLE k.sales ADD note text")
  for (let id = 0; id < 16; id++)
    await session.run(`INSERT INTO k.sales (shop, id, note) VALUES (${id}, 0, '${"x".repeat(512 * 1024)}')`)
  const explain = `EXPLAIN CREATE MATERIALIZED VIEW k.v AS ${BY_STATUS}`
  const prefetch = vi.spyOn(cluster.running[0]!.store, "prefetch")
  expect(await sales.examined(() => session.rows(explain))).toEqual([8])
  expect(prefetch).toHaveBeenCalledTimes(8)

  const dropped = Promise.withResolvers<void>()
  prefetch.mockReturnValueOnce(dropped.promise)
  const explained = session.send(explain)
  await cluster.sleep(50)
  await session.run("DROP TABLE k.sales").finally(dropped.resolve)
  expect(JSON.stringify(valuesOf(await cluster.wait(explained)))).toContain("Rows: under 1,000")
})

test("EXPLAIN estimates what a view then stores", async () => {
  const { session } = await Sales.start(3000, { nodes: 1 })
  for (const query of [TOP, "SELECT id, amount FROM sales WHERE status IN (1, 2, 3)"]) {
    const create = `CREATE MATERIALIZED VIEW k.v AS ${query}`
    const [, estimate = ""] = /Rows: about ([\d,]+)/.exec(JSON.stringify(await session.rows(`EXPLAIN ${create}`))) ?? []
    await session.run(create)
    await session.run("WAIT FOR VIEW k.v")
    const ratio = Number(estimate.replace(",", "")) / Number((await session.status())["stored_rows"])
    expect(Math.abs(ratio - 1), query).toBeLessThan(0.2)
    await session.run("DROP MATERIALIZED VIEW k.v")
  }
})

test("a slowed build does not hold up a range movement", async () => {
  const sales = await Sales.start(600, { nodes: 4, sizes: { ...DEFAULT_SIZES, totalsStepRows: 1 } })
  await sales.create()
  // Otherwise the build would end before its rate is set.
  for (const { store } of sales.cluster.running) store.prefetch = () => sales.cluster.simulation.clock.sleep(2)
  await sales.session.run("REFRESH MATERIALIZED VIEW CONCURRENTLY k.v USING RATE 1 AND TIMEOUT 1s")
  void startOperation(sales.cluster, 4, "decommission")
  await untilMembers(sales.cluster, 3)
  expect(sales.cluster.table("k", "v$new")).toBeDefined()
  await sales.check()
})

test("the advice, which counts groups, goes only to a role that sees the rows", async () => {
  const { ask } = await securedNode({}, { hasViewExtensions: true })
  const advice = vi.spyOn(TotalsAdvice.prototype, "of").mockReturnValue("about 2 groups")
  onTestFinished(() => advice.mockRestore())
  for (const text of [
    "CREATE KEYSPACE m WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE m.sales (id int PRIMARY KEY, status int, amount int)",
    "CREATE ROLE designer WITH LOGIN = true",
    "GRANT ALTER ON KEYSPACE m TO designer",
  ])
    await ask("cassandra", text)
  const notified = async (name: string): Promise<boolean[]> => {
    const create = `CREATE MATERIALIZED VIEW m.${name} AS ${BY_STATUS}`
    const answers = [valuesOf(await ask("designer", `EXPLAIN ${create}`)), (await ask("designer", create)).warnings]
    return answers.map((each) => JSON.stringify(each).includes("2 groups"))
  }
  expect(await notified("v")).toEqual([false, false])
  await ask("cassandra", "GRANT SELECT ON KEYSPACE m TO designer")
  expect(await notified("w")).toEqual([true, true])
})

test("the limit of memory holds while a count is stuck", async () => {
  const sales = await Sales.start(0, { nodes: 1, configure: () => ({ tuning: { maxTotalsBytes: 3000 } }) })
  let ranges = 0
  sales.cluster.node(1).store.prefetch = () => (++ranges > 2 ? new Promise(() => {}) : undefined)
  await sales.session.run(
    `CREATE MATERIALIZED VIEW k.v AS SELECT amount, count(*) FROM sales GROUP BY amount ${TOTALS}`,
  )
  await sales.cluster.simulation.run(() => ranges > 2, { maxMs: 10_000 })
  await sales.write(0, 100)
  await sales.cluster.sleep(2000)
  expect((await sales.session.status())["advice"]).toContain("too many groups")
})
