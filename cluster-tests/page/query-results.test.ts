// Sorting, exporting and cancelling in the Query panel.
import { readFileSync } from "node:fs"
import Papa from "papaparse"
import { describe, expect, test } from "vitest"
import { ORIGIN, useConsole } from "./console-page.ts"
import { createKeyspace, eventually, press, resultCells, run, typeScript } from "./query-actions.ts"

const NUMBERS = Array.from({ length: 10_050 }, (_, n) => n)
const BATCHES = [...Map.groupBy(NUMBERS, (n) => Math.floor(n / 250)).values()].map(
  (part) => `BEGIN BATCH ${part.map((n) => `INSERT INTO ks.numbers (k, n) VALUES (0, ${n});`).join("")} APPLY BATCH`,
)
/** Ascending values that their shown texts, or JavaScript's numbers, would sort wrongly. */
const ASCENDING = {
  bigint: ["-5", "9007199254740992", "9007199254740993"],
  double: ["-Infinity", "1.00000001", "1.00000002"],
  decimal: ["-1.5", "9.5", "10.25"],
  text: ["'10'", "'9'", "'null'"],
  inet: ["'10.0.0.9'", "'10.0.0.10'", "'10.0.0.100'"],
  duration: ["-2d", "1d", "25h"],
  timeuuid: ["ffffffff-0000", "00000000-0001", "00000000-0002"].map((time) => `${time}-1000-8000-000000000000`),
  "list<int>": ["[2]", "[2, 1]", "[10]"],
}

describe("a result in the Query panel", () => {
  const ui = useConsole({
    nodes: 1,
    panel: "query",
    statements: [
      createKeyspace("ks", 1),
      "CREATE TABLE ks.numbers (k int, n int, PRIMARY KEY (k, n))",
      "CREATE TABLE ks.notes (k int, n int, t text, d double, b bigint, PRIMARY KEY (k, n))",
      ...BATCHES,
    ],
  })
  const textOf = (selector: string): Promise<string> => ui.page.locator(selector).innerText()
  const firstCell = async (): Promise<string | undefined> => (await resultCells(ui.page))[0]
  const sortDescending = async (header: string): Promise<void> => {
    await press(ui.page, header)
    await ui.page.keyboard.press("Enter")
  }
  async function exported(...choices: string[]): Promise<string> {
    await press(ui.page, "Export")
    for (const name of choices) await ui.page.getByRole("radio", { name }).press("Space")
    const [download] = await Promise.all([ui.page.waitForEvent("download"), ui.page.keyboard.press("Enter")])
    expect(download.suggestedFilename()).toBe(choices.includes("JSON") ? "result.json" : "result.csv")
    return readFileSync(await download.path(), "utf8")
  }

  test("sorts by the column's type, with nulls last", async () => {
    const columns = Object.keys(ASCENDING).map((type, index) => `c${index} ${type}`)
    await ui.execute(`CREATE TABLE ks.typed (k int, n int, ${columns.join()}, PRIMARY KEY (k, n))`)
    for (const [n, rank] of [3, 2, 0, 1].entries()) {
      const cells = Object.values(ASCENDING).map((values, index) => `c${index} = ${values[rank] ?? "null"}`)
      await ui.execute(`UPDATE ks.typed SET ${cells.join()} WHERE k = 0 AND n = ${n}`)
    }
    await run(ui.page, "INSERT INTO ks.typed (k, n) VALUES (0, 0); SELECT * FROM ks.typed")
    for (const header of columns) {
      for (const order of ["2310", "1320", "0123"]) {
        await press(ui.page, header)
        expect((await ui.page.locator("#result td:nth-child(2)").allTextContents()).join(""), header).toBe(order)
      }
    }
  })

  test("says when a sort leaves rows out, and fetches up to 10,000", async () => {
    const { page } = ui
    await run(page, "SELECT n FROM ks.numbers LIMIT 250")
    await sortDescending("n int")
    expect(await firstCell()).toBe("99")
    expect(await textOf("#sort-note")).toContain("Only rows 1–100 are sorted")
    await press(page, "Fetch all and sort")
    await eventually(firstCell).toBe("249")
    expect(await page.locator("#sort-note").isVisible()).toBe(false)
    await press(page, "Next")
    expect(await firstCell()).toBe("149")
    expect(await textOf("#result-status")).toContain("Rows 101–200 of 250")
    await run(page, "SELECT n FROM ks.numbers")
    await sortDescending("n int")
    await press(page, "Fetch all and sort")
    await eventually(firstCell).toBe("9999")
    expect(await textOf("#sort-note")).toContain("Only rows 1–10000 are sorted")
  })

  test("exports exact values, and keeps formulas as text by default", async () => {
    const formulas = ["=1+1", "-1+1", "+1", "@A1", " =1", "\t1", "=1\n+1", "-1\n+1", "-7", "007"]
    const plain = ["7 wonders", 'é,"b"\\\n', "x".repeat(10_001), ""]
    const texts = [...formulas, ...plain]
    const inserts = texts.map(
      (t, n) =>
        `INSERT INTO ks.notes (k, n, t, d, b) VALUES (0, ${n}, '${t}', -1.2345678901234567e-30, -9007199254740993);`,
    )
    await ui.execute(`BEGIN BATCH ${inserts.join("")} APPLY BATCH`)
    await run(ui.page, 'SELECT t AS "=t", d, b FROM ks.notes WHERE k = 0')
    const parse = (csv: string): unknown => Papa.parse(csv, { skipEmptyLines: true, newline: "\r\n" }).data
    const rows = (values: string[]): string[][] =>
      values.map((t) => [t, "-1.2345678901234567e-30", "-9007199254740993"])
    expect(parse(await exported())).toEqual([["'=t", "d", "b"], ...rows([...formulas.map((t) => `'${t}`), ...plain])])
    expect(parse(await exported("CSV for programs"))).toEqual([["=t", "d", "b"], ...rows(texts)])
    const json = await exported("JSON")
    expect(JSON.parse(json)).toMatchObject(texts.map((t) => ({ "=t": t, d: -1.2345678901234567e-30 })))
    expect(json).toContain('"b": -9007199254740993')
  })

  test("exports all pages or the sorted one, and reports a failure", async () => {
    const rows = NUMBERS.map((n) => ({ n }))
    await run(ui.page, "SELECT n FROM ks.numbers")
    await sortDescending("n int")
    expect(JSON.parse(await exported("JSON"))).toEqual(rows)
    expect(await exported()).toBe(`\ufeffn\r\n${NUMBERS.join("\r\n")}\r\n`)
    expect(JSON.parse(await exported("JSON", "Fetched rows"))).toEqual(rows.slice(0, 100).reverse())
    await ui.control("POST", "/v1/faults", { command: ["reply", "--table", "ks.numbers", "--error", "Overloaded"] })
    await press(ui.page, "Export")
    await press(ui.page, "Download")
    await eventually(() => textOf("dialog[open]")).toContain("Nothing was exported: Overloaded")
  })

  test("an export does not repeat a write, and tells null from an empty string", async () => {
    await run(ui.page, "INSERT INTO ks.notes (k, n, t) VALUES (1, 1, '') IF NOT EXISTS")
    expect(JSON.parse(await exported("JSON"))).toEqual([{ "[applied]": true }])
    await run(ui.page, "SELECT n, t, d FROM ks.notes WHERE k = 1")
    expect(await exported("CSV for programs")).toBe('n,t,d\r\n1,"",\r\n')
    await run(ui.page, "SELECT n FROM ks.notes WHERE k = 9")
    expect(JSON.parse(await exported("JSON"))).toEqual([])
  })

  test.each(["Cancel", "Escape"])("%s closes the statement's connection, and ends the script", async (action) => {
    const { page } = ui
    const clients = async (): Promise<number> =>
      ((await (await fetch(`${ORIGIN}/watch`)).json()) as { clients: number }).clients
    await page.locator("#schema").getByText("numbers").waitFor()
    await ui.control("POST", "/v1/faults", { command: ["reply", "--table", "ks.numbers", "--delay", "60s"] })
    await typeScript(page, "DELETE FROM ks.numbers WHERE k = 2; INSERT INTO ks.notes (k, n) VALUES (2, 2);")
    await page.keyboard.press("Control+Enter")
    await eventually(clients).toBe(1)
    await (action === "Cancel" ? press(page, action) : page.keyboard.press(action))
    await eventually(() => textOf("#result-status")).toBe("Statement 1 of 2: Cancelled")
    expect(await textOf("#result-messages")).toContain("may still apply. The statements after it were not sent.")
    await eventually(clients).toBe(0)
    await run(page, "SELECT n FROM ks.notes WHERE k = 2")
    expect(await textOf("#result-status")).toMatch(/^No rows/)
  })
})
