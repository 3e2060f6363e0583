// SCREENSHOTS=1 regenerates the image in the documentation, and needs pngquant to reduce its size.
import { execFileSync } from "node:child_process"
import { resolve } from "node:path"
import { beforeEach, describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import { compare, createKeyspace, eventually, replicaLines, run, verdict } from "./query-actions.ts"

const IMAGE = resolve(import.meta.dirname, "../../docs/images/console-replicas.png")

describe("the Replicas panel", () => {
  const ui = useConsole({
    panel: "replicas",
    statements: [
      createKeyspace("shop", 3),
      createKeyspace("single", 1),
      "CREATE TABLE shop.orders (id int PRIMARY KEY, customer text, status text, coupon text, courier text)",
      `CREATE MATERIALIZED VIEW shop.orders_by_status AS SELECT status, id, customer FROM shop.orders
        WHERE status IS NOT NULL AND id IS NOT NULL PRIMARY KEY (status, id)`,
      "CREATE TYPE shop.point (x double)",
      "CREATE TABLE shop.wide (k int, c int, s text STATIC, v int, l list<int>, t set<text>, p point, PRIMARY KEY (k, c))",
      "CREATE TABLE single.hits (day timestamp, page frozen<list<text>>, n counter, PRIMARY KEY ((day, page)))",
      "CREATE TABLE shop.users (id int PRIMARY KEY, city text)",
    ],
  })
  const lines = (): Promise<string[]> => replicaLines(ui.page)
  const everywhere = (label: string, text: string): string => [label, text, text, text].join(" | ")
  beforeEach(() => eventually(() => ui.page.locator(".level.all").count()).toBe(3))

  test("replicas and views diverge during a partition, and converge after it", async () => {
    const { page } = ui
    await ui.execute("INSERT INTO shop.orders (id, customer, status, coupon) VALUES (1042, 'Acme', 'paid', 'SPRING')")
    await compare(page, "shop.orders", "1042")
    await eventually(() => verdict(page)).toBe("All replicas agree")
    await ui.control("POST", "/v1/faults", { command: ["partition", "node3"] })
    const script = `UPDATE shop.orders SET status = 'shipped', coupon = null WHERE id = 1042;
      UPDATE shop.orders USING TTL 3600 SET courier = 'van 7' WHERE id = 1042`
    expect(await run(page, script, { Consistency: "QUORUM" })).toBe("")
    await page.getByRole("tab", { name: "Replicas" }).click()
    await eventually(lines).toEqual([
      "Table shop.orders id = 1042",
      everywhere("(row)", "inserted"),
      "coupon | deleted | deleted | !SPRING",
      "courier | van 7 | van 7 | !nothing",
      everywhere("customer", "Acme"),
      "status | shipped | shipped | !paid",
      "View shop.orders_by_status status = paid, id = 1042",
      "(row) | removed | removed | !customer: Acme",
      "View shop.orders_by_status status = shipped, id = 1042",
      "(row) | customer: Acme | customer: Acme | !no row",
    ])
    expect(await verdict(page)).toBe("Replicas differ: node3 is behind")
    expect(await page.getByText(/\d\d:\d\d\.\d{6} · TTL 3\d{3} s/).count()).toBe(2)
    await page.locator(".level.lost").waitFor()
    await ui.screenshot("console-replicas")
    if (process.env["SCREENSHOTS"] !== undefined)
      execFileSync("pngquant", ["--force", "--nofs", "--ext", ".png", IMAGE])
    await page.getByLabel("Only differences").check()
    expect(await lines()).toHaveLength(8)
    await page.getByLabel("Only differences").uncheck()
    await ui.control("POST", "/heal", [])
    await eventually(() => verdict(page)).toBe("All replicas agree")
    await eventually(async () => (await lines()).slice(-3)).toEqual([
      everywhere("status", "shipped"),
      "View shop.orders_by_status status = shipped, id = 1042",
      everywhere("(row)", "customer: Acme"),
    ])
  })

  test("looking repairs nothing, but a read at ALL does", async () => {
    const { page } = ui
    await ui.execute("INSERT INTO shop.wide (k, c, v) VALUES (1, 1, 5) USING TIMESTAMP 10")
    await ui.control("POST", "/v1/faults", {
      command: ["reply", "--table", "shop.wide", "--applied-on", "1", "--once"],
    })
    expect(
      await run(page, "UPDATE shop.wide USING TIMESTAMP 20 SET v = 5 WHERE k = 1 AND c = 1", { Consistency: "ALL" }),
    ).toMatch(/^WriteTimeout/)
    await compare(page, "shop.wide", "1")
    for (let polls = 0; polls < 3; polls++) await page.waitForResponse(/console\/replicas/)
    expect(await page.locator("[data-state=stale] small").allTextContents()).toEqual(["timestamp 10", "timestamp 10"])
    await ui.execute("SELECT * FROM shop.wide WHERE k = 1")
    await eventually(() => verdict(page)).toBe("All replicas agree")
  })

  test("shows static cells, elements, expired cells and every kind of deletion", async () => {
    const script = `USE shop; DELETE FROM wide WHERE k = 2; DELETE FROM wide WHERE k = 2 AND c > 5 AND c <= 9;
      DELETE FROM wide WHERE k = 2 AND c = 3; UPDATE wide USING TTL 1 SET v = 1 WHERE k = 2 AND c = 2;
      UPDATE wide SET s = 'top', l = [8, 7], t = t + {'a'}, p.x = 1.0000001 WHERE k = 2 AND c = 1`
    expect(await run(ui.page, script, { Consistency: "ALL" })).toBe("")
    await compare(ui.page, "shop.wide", "2")
    await eventually(lines).toEqual([
      "Table shop.wide k = 2",
      everywhere("(partition)", "deleted"),
      everywhere("(rows after c = 5 through c = 9)", "deleted"),
      everywhere("s", "top"),
      everywhere("c = 1 › l", "cleared"),
      everywhere("c = 1 › l[…]", "8"),
      everywhere("c = 1 › l[…]", "7"),
      everywhere("c = 1 › p.x", "1.0000001"),
      everywhere("c = 1 › t{a}", "present"),
      everywhere("c = 2 › v", "expired"),
      everywhere("c = 3 › (row deletion)", "deleted"),
    ])
  })

  test("a large partition is compared only as far as every replica was read", async () => {
    const { page } = ui
    const inserts = Array.from({ length: 50 }, (_, c) => `INSERT INTO shop.wide (k, c) VALUES (3, ${c});`)
    await ui.execute(`BEGIN BATCH ${inserts.join("")} APPLY BATCH`)
    await ui.control("POST", "/v1/faults", {
      command: ["reply", "--table", "shop.wide", "--applied-on", "1", "--once"],
    })
    await run(page, "INSERT INTO shop.wide (k, c) VALUES (3, -1)", { Consistency: "ALL" })
    await compare(page, "shop.wide", "3")
    await eventually(async () => (await lines()).filter((line) => line.includes("!"))).toEqual([
      expect.stringMatching(/^c = -1 /),
    ])
    await page.getByText("Only the start of this partition").waitFor()
    await compare(page, "shop.wide", "3", "49")
    expect(await lines()).toEqual(["Table shop.wide k = 3, c = 49", everywhere("c = 49 › (row)", "inserted")])
  })

  test("picks a composite key, sums a counter, and explains a bad key", async () => {
    const { page } = ui
    await ui.execute("UPDATE single.hits SET n = n + 7 WHERE day = '2024-05-06 07:08:09.123+0000' AND page = ['a:b']")
    await compare(page, "single.hits", "soon", "[]")
    expect(await verdict(page)).toMatch(/^day: .*soon/)
    await page.getByRole("button", { name: "Pick a key" }).click()
    await eventually(lines).toContain("n | 7")
    // The form in which the Query panel shows a timestamp.
    await compare(page, "single.hits", "2024-05-06 07:08:09.123000+0000", '["a:b"]')
    expect(await verdict(page)).toBe("All replicas agree")
    await compare(page, "shop.orders", "404")
    expect(await verdict(page)).toBe("No replica holds anything for this key")
  })

  test("a view that lags behind its table is not reported as converged", async () => {
    const { page } = ui
    const script = `USE shop; INSERT INTO users (id, city) VALUES (1, 'Oslo');
      CREATE MATERIALIZED VIEW by_city AS SELECT * FROM users WHERE city IS NOT NULL AND id IS NOT NULL
      PRIMARY KEY (city, id) WITH refresh = 'on_demand'; WAIT FOR VIEW by_city`
    expect(await run(page, script, { Consistency: "ALL" })).not.toMatch(/Exception|Invalid/)
    await compare(page, "shop.users", "1")
    await eventually(lines).toContain(everywhere("(row)", "present"))
    await ui.execute("UPDATE shop.users SET city = 'Rome' WHERE id = 1")
    await eventually(async () => (await lines()).slice(3)).toEqual([
      "View shop.by_city city = Oslo, id = 1",
      everywhere("(row)", "!present"),
      "View shop.by_city city = Rome, id = 1",
      everywhere("(row)", "!no row"),
    ])
    await ui.execute("REFRESH MATERIALIZED VIEW shop.by_city")
    await eventually(() => verdict(page)).toBe("All replicas agree")
  })

  test("compares grouped, computed and filtered views whose replicas differ from the table's", async () => {
    const script = `${createKeyspace("pair", 2)}; USE pair; CREATE TABLE sales (k int, c int, price decimal, item text, PRIMARY KEY (k, c));
      CREATE MATERIALIZED VIEW totals AS SELECT price, count(*) AS n FROM sales WHERE price IS NOT NULL GROUP BY price;
      CREATE MATERIALIZED VIEW doubled AS SELECT c * 2 AS d, k, c, item FROM sales
        WHERE k IS NOT NULL AND c IS NOT NULL AND item = 'pen' PRIMARY KEY (d, k, c);
      INSERT INTO sales (k, c, price, item) VALUES (1, 2, 1.50, 'pen');
      INSERT INTO sales (k, c, price, item) VALUES (1, 3, 7, 'ink')`
    expect(await run(ui.page, script, { Consistency: "ALL" })).not.toMatch(/Exception|Invalid/)
    await compare(ui.page, "pair.sales", "1")
    await eventually(() => verdict(ui.page)).toBe("All replicas agree")
    const shown = await lines()
    expect(shown.filter((line) => line.startsWith("View")).toSorted()).toEqual([
      "View pair.doubled d = 4, k = 1, c = 2",
      "View pair.totals price = 1.5, k = 1, c = 2",
      "View pair.totals price = 7, k = 1, c = 3",
    ])
    for (const line of shown.filter((each) => each.startsWith("(row)")))
      expect(line.match(/present|item: pen/g)).toHaveLength(2)
  })

  test("follows a row through the stages of a view, on a replica that is cut off", async () => {
    const { page } = ui
    const script = `USE shop; CREATE TABLE visits (id int PRIMARY KEY, city text); INSERT INTO visits (id) VALUES (1);
      CREATE MATERIALIZED VIEW per_city AS SELECT city, count(*) AS n
        FROM (SELECT id, max(city) AS city FROM visits GROUP BY id) AS v GROUP BY city;
      WAIT FOR VIEW per_city`
    expect(await run(page, script, { Consistency: "ALL" })).not.toMatch(/Exception|Invalid/)
    await ui.control("POST", "/v1/faults", { command: ["partition", "node3"] })
    await run(page, "UPDATE shop.visits SET city = 'Oslo' WHERE id = 1", { Consistency: "QUORUM" })
    await compare(page, "shop.visits", "1")
    await eventually(async () => (await lines()).slice(-4)).toEqual([
      "View shop.per_city city = Oslo, id = 1",
      "(row) | present | present | !no row",
      "View shop.per_city city = null, id = 1",
      "(row) | removed | removed | !present",
    ])
    expect(await lines()).toContain("Stage of shop.per_city id = 1")
    await ui.control("POST", "/heal", [])
    await eventually(() => verdict(page)).toBe("All replicas agree")
  })

  test("keeps working when the node that served the page is killed", async () => {
    const { page } = ui
    await ui.execute("UPDATE shop.orders SET customer = 'Acme' WHERE id = 7")
    await compare(page, "shop.orders", "7")
    await ui.control("POST", "/v1/nodes/node1/kill")
    await eventually(() => verdict(page)).toBe("node1 cannot be read; the other replicas agree")
    expect(await lines()).toContain("customer | unknown | Acme | Acme")
    expect(await run(page, "SELECT * FROM shop.orders", { Coordinator: "node1" })).toBe("node1 is stopped")
  })
})
