import { describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import {
  HOSTILE,
  HOSTILE_STRING,
  createKeyspace,
  eventually,
  expectNoMarkup,
  resultCells,
  run,
} from "./query-actions.ts"

const subscription = (game: number): string =>
  `SUBSCRIBE TO (SELECT player, points FROM ks.scores WHERE game = ${game})`
const insert = (values: string): string => `INSERT INTO ks.scores (game, player, points) VALUES (${values});`

describe("a live query in the Query panel", () => {
  const ui = useConsole({
    panel: "query",
    statements: [
      createKeyspace("ks", 3),
      "CREATE TABLE ks.scores (game int, player text, points int, PRIMARY KEY (game, player))",
      "CREATE TABLE ks.changing (k int PRIMARY KEY)",
    ],
  })
  const status = (): Promise<string> => ui.page.locator("#result-status").innerText()
  const messages = (): Promise<string> => ui.page.locator("#result-messages").innerText()
  const cells = (): Promise<string[]> => resultCells(ui.page)

  test("shows changes in order, until it is stopped or replaced", async () => {
    const { page } = ui
    expect(await run(page, `${subscription(1)}; USE ks`)).toContain("must be the last statement")
    expect(await run(page, insert("1, 'b', 1") + subscription(1), { Consistency: "QUORUM" })).toBe("")
    expect(await status()).toBe("Live · 1 row · node1 · QUORUM")
    await ui.execute(insert(`1, ${HOSTILE_STRING}, 2`))
    await ui.execute(insert("1, 'b', 3"))
    await eventually(cells).toEqual([HOSTILE, "2", "b", "3"])
    await expectNoMarkup(page)
    await ui.execute(`DELETE FROM ks.scores WHERE game = 1 AND player = ${HOSTILE_STRING}`)
    await eventually(cells).toEqual(["b", "3"])

    const stop = page.locator("#result").getByRole("button", { name: "Stop" })
    await stop.click()
    await ui.execute(insert("1, 'b', 4"))
    expect([await status(), await cells()]).toEqual(["Stopped · 1 row · node1 · QUORUM", ["b", "3"]])
    await run(page, subscription(1))
    await run(page, "SELECT points FROM ks.scores WHERE game = 1")
    await ui.execute(insert("1, 'b', 5"))
    expect([await stop.isVisible(), await cells()]).toEqual([false, ["4"]])
  })

  test("follows a new column, and fails when its table is dropped", async () => {
    await run(ui.page, "INSERT INTO ks.changing (k) VALUES (1); SUBSCRIBE TO (SELECT * FROM ks.changing)")
    await ui.execute("ALTER TABLE ks.changing ADD v int")
    await eventually(cells).toEqual(["1", "null"])
    await ui.execute("DROP TABLE ks.changing")
    await eventually(status).toMatch(/^Failed/)
    expect(await messages()).toContain("InvalidRequest")
  })

  test("is interrupted while its coordinator is cut off or killed, and catches up", async () => {
    const { page } = ui
    const writer = await page.context().browser()!.newPage()
    await writer.goto(page.url())
    const write = (values: string): Promise<void> =>
      eventually(() => run(writer, insert(values), { Coordinator: "node1", Consistency: "QUORUM" })).toBe("")
    await run(page, subscription(2), { Coordinator: "node3", Consistency: "QUORUM" })
    await ui.control("POST", "/v1/faults", { command: ["partition", "node2"] })
    await write("2, 'a', 1")
    await eventually(cells).toEqual(["a", "1"])
    await ui.control("POST", "/heal", [])

    await ui.control("POST", "/v1/faults", { command: ["partition", "node3"] })
    await write("2, 'a', 2")
    await eventually(status).toMatch(/^Interrupted/)
    expect(await messages()).toContain("The rows may be out of date")
    expect(await cells()).toEqual(["a", "1"])
    await ui.control("POST", "/heal", [])
    await eventually(cells).toEqual(["a", "2"])
    await eventually(messages).toBe("")

    await ui.control("POST", "/v1/nodes/node3/kill")
    await eventually(status).toMatch(/^Interrupted/)
    await page.getByRole("combobox", { name: "Coordinator" }).selectOption("node2")
    await write("2, 'b', 3")
    await eventually(status).toBe("Live · 2 rows · node2 · QUORUM")
    await writer.close()
  })
})
