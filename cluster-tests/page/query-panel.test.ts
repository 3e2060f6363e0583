import { describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import {
  HOSTILE,
  HOSTILE_NAME,
  HOSTILE_STRING,
  compare,
  createKeyspace,
  eventually,
  expectNoMarkup,
  replicaLines,
  resultCells,
  run,
} from "./query-actions.ts"

const NUMBERS = Array.from({ length: 250 }, (_, index) => String(index))

describe("the Query panel", () => {
  const ui = useConsole({
    panel: "query",
    statements: [
      createKeyspace("shop", 3),
      "CREATE TABLE shop.orders (id int PRIMARY KEY, customer text, placed timestamp, items map<text, int>, paid boolean)",
      "CREATE TABLE shop.numbers (k int, n int, PRIMARY KEY (k, n))",
      `BEGIN BATCH ${NUMBERS.map((n) => `INSERT INTO shop.numbers (k, n) VALUES (0, ${n});`).join("")} APPLY BATCH`,
    ],
  })
  const status = (): Promise<string> => ui.page.locator("#result-status").innerText()

  test("runs a script, keeps its keyspace, and formats values as the shell does", async () => {
    const { page } = ui
    const script = `USE shop; -- a comment; with a semicolon
INSERT INTO orders (id, placed, items, paid) VALUES (1, '2024-05-06 07:08:09+0000', {'a;b': 2}, true);
SELECT * FROM orders WHERE id = 1`
    expect(await run(page, script, { Consistency: "ALL" })).toBe("")
    expect(await resultCells(page)).toEqual(["1", "null", "{'a;b': 2}", "True", "2024-05-06 07:08:09.000000+0000"])
    await run(page, "DESCRIBE TABLE orders")
    expect((await resultCells(page)).at(-1)).toContain("CREATE TABLE shop.orders (\n")
    expect(await run(page, "SELECT count(*) FROM numbers")).toContain("Aggregation query used without partition key")
    expect(await run(page, "CREATE TABLE added (k int PRIMARY KEY)")).toBe("")
    await page.locator("#schema").getByTitle("shop.added").waitFor()
    const again = createKeyspace("again", 1)
    expect(await run(page, `${again}; USE again; DROP KEYSPACE again; ${again}`)).toBe("")
  })

  test("a script stops at its first error", async () => {
    expect(await run(ui.page, "SELEC 1; INSERT INTO shop.orders (id) VALUES (2)")).toMatch(/^SyntaxException: line 1:0/)
    expect(await status()).toContain("Statement 1 of 2: Failed")
    expect(await run(ui.page, "INSERT INTO shop.orders (id) VALUES (2) /* IF NOT EXISTS")).toContain("Nothing was run")
    expect(await ui.execute("SELECT id FROM shop.orders WHERE id = 2")).toEqual([])
  })

  test("completes, runs and pages with the keyboard alone", async () => {
    const { page } = ui
    const tabTo = async (name: string): Promise<void> => {
      const target = page
        .getByRole("button", { name, exact: true })
        .or(page.getByLabel(name))
        .and(page.locator(":focus"))
      for (let presses = 0; presses < 15 && (await target.count()) === 0; presses++) await page.keyboard.press("Tab")
      expect(await target.count()).toBe(1)
    }
    const accept = async (typed: string, expected: string): Promise<void> => {
      await page.keyboard.type(typed)
      const list = page.locator(".cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled)")
      await list.getByRole("option").first().getByText(expected, { exact: true }).waitFor()
      await page.keyboard.press("Tab")
    }
    await page.locator("#schema").getByText("numbers").waitFor()
    await tabTo("CQL statements")
    await accept("sele", "SELECT")
    await accept(" * FROM shop.or", "shop.orders")
    await accept(" WHERE custome", "customer")
    expect(await page.getByLabel("CQL statements").innerText()).toBe("SELECT * FROM shop.orders WHERE customer")
    expect(await page.locator(".cql-keyword").allTextContents()).toEqual(["SELECT", "FROM", "WHERE"])
    await page.keyboard.press("ControlOrMeta+a")
    await page.keyboard.insertText("SELECT n FROM shop.numbers;")
    await tabTo("Run")
    await page.keyboard.press("Enter")
    await eventually(() => resultCells(page)).toEqual(NUMBERS.slice(0, 100))
    await tabTo("Next")
    for (const from of [100, 200]) {
      await page.keyboard.press("Enter")
      await eventually(() => resultCells(page)).toEqual(NUMBERS.slice(from, from + 100))
    }
    expect(await status()).toContain("Rows 201–250")
    await page.keyboard.press("Shift+Tab")
    await page.keyboard.press("Enter")
    await eventually(() => resultCells(page)).toEqual(NUMBERS.slice(100, 200))
  })

  test("draws a trace across the nodes in causal order, although their clocks differ", async () => {
    const { page } = ui
    await ui.control("POST", "/v1/faults", { command: ["clock", "node3", "+3s"] })
    await page.getByRole("checkbox", { name: "Trace" }).check()
    await run(page, "INSERT INTO shop.orders (id) VALUES (3)", { Coordinator: "node2", Consistency: "ALL" })
    await eventually(() => page.locator(".trace-lane b").allTextContents()).toEqual(["node2", "node1", "node3"])
    const nodes = await page.locator("#trace li b").allTextContents()
    expect(nodes[0]).toBe("node2")
    expect(nodes.indexOf("node3")).toBeLessThan(nodes.lastIndexOf("node2"))
    expect(await run(page, "SELECT nothing FROM shop.orders")).toContain("Undefined column name nothing")
    await page.locator("#trace").getByText("Parsing SELECT nothing").waitFor()
  })

  test("hostile keys, values and names stay text", async () => {
    const { page } = ui
    // CQL allows no such table name, so it can reach the page only in an error.
    expect(await run(page, `SELECT * FROM shop.${HOSTILE_NAME}`)).toContain(HOSTILE)
    await expectNoMarkup(page)
    const script = `CREATE TABLE shop."__proto__" (${HOSTILE_NAME} text PRIMARY KEY, m map<text, text>);
      INSERT INTO shop."__proto__" (${HOSTILE_NAME}, m) VALUES (${HOSTILE_STRING}, {${HOSTILE_STRING}: ${HOSTILE_STRING}})`
    await page.getByRole("checkbox", { name: "Trace" }).check()
    expect(await run(page, script, { Consistency: "ALL" })).toBe("")
    await page.locator("#trace").getByText("<img").waitFor()
    await expectNoMarkup(page)
    await page.locator("#schema").getByText("__proto__").click()
    await page.getByRole("button", { name: "Rows" }).click()
    await eventually(() => resultCells(page)).toEqual([HOSTILE, `{${HOSTILE_STRING}: ${HOSTILE_STRING}}`])
    expect(await page.locator("#result th span").allTextContents()).toEqual([HOSTILE, "m"])
    await page.locator("#schema").getByText(HOSTILE).click()
    expect(await page.locator(".cm-line").last().innerText()).toBe(HOSTILE_NAME)
    await compare(page, 'shop."__proto__"', HOSTILE)
    expect(await replicaLines(page)).toContain([`m[${HOSTILE}]`, HOSTILE, HOSTILE, HOSTILE].join(" | "))
    await expectNoMarkup(page)
  })

  test("the coordinator and the consistency level decide what works during a partition", async () => {
    const select = "SELECT n FROM shop.numbers WHERE k = 0 LIMIT 1"
    await ui.control("POST", "/v1/faults", { command: ["partition", "node3"] })
    expect(await run(ui.page, select, { Coordinator: "node3", Consistency: "QUORUM" })).toMatch(
      /^(Unavailable|ReadTimeout): /,
    )
    await eventually(() => run(ui.page, select, { Consistency: "ONE" })).toBe("")
    await eventually(() => run(ui.page, select, { Coordinator: "node2", Consistency: "QUORUM" })).toBe("")
    expect(await status()).toMatch(/^1 row · node2 · QUORUM/)
  })

  test("a statement whose connection drops is not sent again", async () => {
    await ui.control("POST", "/v1/faults", {
      command: ["reply", "--table", "shop.orders", "--disconnect", "before", "--once"],
    })
    expect(await run(ui.page, "INSERT INTO shop.orders (id) VALUES (4)")).toContain("may or may not have run")
    await run(ui.page, "SELECT id FROM shop.orders WHERE id = 4")
    expect(await status()).toMatch(/^No rows/)
  })
})
