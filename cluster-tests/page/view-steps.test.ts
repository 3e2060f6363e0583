import { expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import { createKeyspace, eventually, press, resultCells, run, typeScript } from "./query-actions.ts"

const QUERY = `SELECT u.name, count(*) AS orders, sum(o.total) AS revenue
FROM orders o
JOIN users u ON u.id = o.buyer
GROUP BY u.name
ORDER BY revenue DESC;`
const ROWS = ["Ada", "2", "70", "Grace", "1", "25"]

const ui = useConsole({
  panel: "query",
  statements: [
    createKeyspace("shop", 1),
    "CREATE TABLE shop.users (id int PRIMARY KEY, name text)",
    "CREATE TABLE shop.orders (id int PRIMARY KEY, buyer int, total int)",
    ...["1, 'Ada'", "2, 'Grace'"].map((row) => `INSERT INTO shop.users (id, name) VALUES (${row})`),
    ...["1, 1, 30", "2, 1, 40", "3, 2, 25"].map((row) => `INSERT INTO shop.orders (id, buyer, total) VALUES (${row})`),
  ],
})

async function step(name: string): Promise<string> {
  await press(ui.page, name)
  await ui.page.getByRole("button", { name: "Run", exact: true, disabled: false }).waitFor()
  return ui.page.locator("#result-messages").innerText()
}

test("a bare query gets the keyspace of its tables", async () => {
  await eventually(() => ui.page.locator("#schema").textContent()).toContain("shop")
  await typeScript(ui.page, "SELECT sum(total), buyer FROM shop.orders WHERE buyer = 1 GROUP BY buyer")
  await ui.page.getByLabel("View name").fill("spent")
  expect(await step("Preview")).toBe("")
  expect(await resultCells(ui.page)).toEqual(["70", "1"])
  expect([await step("Cost"), await step("Create")]).toEqual(["", ""])
  await ui.page.getByLabel("View name").fill("")
})

test("a query is previewed, explained and created without being edited", async () => {
  const { page } = ui
  expect(await run(page, `-- Revenue by customer\n${QUERY}`, { Keyspace: "shop" })).toContain("PREVIEW")
  expect(await step("Create")).toContain("enter a name")
  await page.keyboard.type("revenue")
  expect(await step("Preview")).toBe("")
  expect(await resultCells(page)).toEqual(ROWS)
  await ui.screenshot("preview")
  expect(await step("Cost")).toBe("")
  const cost = await page.locator("#view-cost").innerText()
  expect(cost).toMatch(/Rows\s+under 1,000.*Size\s+under 1 MiB.*Build time\s+under 5 s/s)
  expect(cost).not.toContain("$")
  expect(await resultCells(page)).toContain("stored")
  expect(await step("Create")).toBe("")
  await eventually(() => page.locator("#schema").textContent()).toContain("revenue")
  await run(page, "WAIT FOR VIEW revenue; SELECT * FROM revenue")
  expect(await resultCells(page)).toEqual(ROWS)
})

test("the steps take a whole definition too, and no other statement", async () => {
  await run(ui.page, "USE shop")
  for (const script of ["TRUNCATE orders", `${QUERY} TRUNCATE orders`]) {
    await typeScript(ui.page, script)
    expect(await step("Create")).toContain("Nothing was run")
  }
  await typeScript(ui.page, `CREATE MATERIALIZED VIEW other AS ${QUERY}`)
  expect(await step("Preview")).toBe("")
  expect(await resultCells(ui.page)).toEqual(ROWS)
})
