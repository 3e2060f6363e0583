import { describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import { HOSTILE_STRING, createKeyspace, eventually, expectNoMarkup, run } from "./query-actions.ts"

const REVENUE = `SELECT p.category, sum(o.amount) AS total
  FROM shop.orders o JOIN shop.products p ON o.product = p.name WHERE o.amount > 0 GROUP BY p.category`

describe("the Views panel", () => {
  const ui = useConsole({
    panel: "views",
    statements: [
      createKeyspace("shop", 3),
      "CREATE TABLE shop.orders (id int PRIMARY KEY, product text, amount int)",
      "CREATE TABLE shop.products (name text PRIMARY KEY, category text)",
      `CREATE MATERIALIZED VIEW shop.by_product AS SELECT * FROM shop.orders
         WHERE product IS NOT NULL AND id IS NOT NULL PRIMARY KEY (product, id)`,
      `CREATE MATERIALIZED VIEW shop.revenue AS ${REVENUE}`,
      "CREATE MATERIALIZED VIEW shop.turnover AS SELECT sum(total) AS total FROM shop.revenue",
    ],
  })
  const open = (name: string): Promise<void> =>
    ui.page.locator("#view-list").getByRole("button", { name }).press("Enter")
  const steps = (): Promise<string[]> => ui.page.locator(".step").allTextContents()
  const lag = (): Promise<string> => ui.page.locator("#plan .lag").last().innerText()

  test("draws a plan through its stages, and links to the views that it reads", async () => {
    await open("turnover")
    await ui.page.getByRole("button", { name: "View revenue" }).press("Enter")
    await eventually(async () => (await steps()).at(-1)).toBe("View revenue Up to date")
    // EXPLAIN lists the same operators for a new view with the same definition.
    const explained = (await ui.execute(`EXPLAIN CREATE MATERIALIZED VIEW shop.twin AS ${REVENUE}`))
      .flatMap((row) => row.values())
      .flatMap(
        (text) =>
          /^\d+\. (.*?)( \(inputs .*\))?$/.exec(String(text))?.[1]?.replace(/twin\$(\d+)\$result/, "$1 of revenue") ??
          [],
      )
    expect((await steps()).slice(0, -1).map((text) => text.replace(/^(Table|Stage) /, "Scan "))).toEqual(explained)
    expect(await steps()).toEqual(expect.arrayContaining(["Table orders", "Table products", "Stage 1 of revenue"]))
    expect((await steps()).join()).not.toMatch(/\$|part\d/)
    expect(await ui.page.locator("aside").isVisible()).toBe(false)
    await ui.page.setViewportSize({ width: 1366, height: 840 })
    await ui.screenshot("console-views")
    await ui.page.setViewportSize({ width: 390, height: 844 })
    expect(await ui.page.evaluate("document.documentElement.scrollWidth")).toBe(390)
  })

  test("follows schema changes, and shows expressions as text", async () => {
    await ui.execute(`CREATE MATERIALIZED VIEW shop.words AS SELECT product AS word FROM shop.orders
      WHERE product = ${HOSTILE_STRING} UNION SELECT name AS word FROM shop.products`)
    await open("words")
    await eventually(steps).toEqual(
      expect.arrayContaining([expect.stringContaining(`product = ${HOSTILE_STRING}`), "Table products", "Union "]),
    )
    await expectNoMarkup(ui.page)
    await ui.execute("DROP MATERIALIZED VIEW shop.words")
    await eventually(steps).toContain("Project product, id, amount")
    await ui.execute("ALTER TABLE shop.orders ADD note text")
    await eventually(steps).toContain("Project product, id, amount, note")
  })

  test("shows a view's key, and what changes with the time", async () => {
    const definition = (): Promise<string[]> => ui.page.locator("#view-definition dd").allTextContents()
    await ui.execute("CREATE TABLE shop.visits (id int PRIMARY KEY, page text, at timestamp)")
    await ui.execute(`CREATE MATERIALIZED VIEW shop.recent AS SELECT page, count(*) AS visits FROM shop.visits
      WHERE at > now() - interval '1 hour' GROUP BY page`)
    await open("recent")
    await eventually(definition).toEqual([
      "PRIMARY KEY (page)",
      expect.stringMatching(/^at > current_timestamp.* - .*1/),
    ])
    await ui.execute("CREATE MATERIALIZED VIEW shop.busy AS SELECT * FROM shop.recent WHERE visits > 9")
    await open("by_product")
    await eventually(definition).toEqual(["PRIMARY KEY (product, id)", "No"])
    await open("busy")
    await eventually(definition).toEqual(["PRIMARY KEY (page)", expect.stringMatching(/^at > /)])
    for (const name of ["busy", "recent"]) await ui.execute(`DROP MATERIALIZED VIEW shop.${name}`)
  })

  test("a partition shows what the quorum sees, and view lag shows the view as behind", async () => {
    await eventually(lag).toBe("Up to date")
    await ui.control("POST", "/v1/faults", { command: ["partition", "node3"] })
    expect(await run(ui.page, "INSERT INTO shop.orders (id, product, amount) VALUES (1, 'mug', 12)")).toBe("")
    await ui.page.getByRole("tab", { name: "Views" }).click()
    await eventually(() => ui.page.locator("#view-details dl").first().innerText()).toMatch(
      /Stored entries on reachable replicas\s+[1-9]\d*, including stages and old versions.*Pending updates\s+0.*Unreachable nodes\s+node3/s,
    )
    await eventually(lag).toBe("Up to date")
    await ui.control("POST", "/v1/faults", { command: ["view-lag"] })
    expect(await run(ui.page, "INSERT INTO shop.orders (id, product, amount) VALUES (1, 'mug', 13)")).toBe("")
    await ui.page.getByRole("tab", { name: "Views" }).click()
    await eventually(lag).toMatch(/[\d.]+ s behind$/)
    await ui.control("POST", "/heal", [])
    await eventually(lag).toBe("Up to date")
  })

  test("no view is called up to date once the cluster has stopped", async () => {
    await eventually(lag).toBe("Up to date")
    ui.launched.process.kill("SIGTERM")
    await ui.launched.exit
    await eventually(lag).toBe("Lag unknown")
  })
})
