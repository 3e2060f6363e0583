// What the Query panel keeps in the browser: the editor's text, and saved queries.
import type { Page } from "playwright-core"
import { describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import { HOSTILE, eventually, expectNoMarkup, press, resultCells, run, typeScript } from "./query-actions.ts"

const SELECT = "SELECT key FROM local;"

function lines(page: Page): Promise<string[]> {
  return page.locator(".cm-line").allTextContents()
}

async function save(page: Page, name: string): Promise<void> {
  await press(page, "Save")
  await page.keyboard.insertText(name)
  await page.keyboard.press("Enter")
}

describe("the Query panel's storage", () => {
  const ui = useConsole({ nodes: 1, panel: "query" })
  const dialog = (): Promise<string> => ui.page.getByRole("dialog").innerText()

  test("each tab keeps its text and keyspace across a reload, and tabs share saved queries", async () => {
    const { page } = ui
    await run(page, "USE system;")
    await typeScript(page, SELECT)
    const other = await page.context().newPage()
    await other.goto(page.url())
    await eventually(() => lines(other)).toEqual([SELECT])
    await typeScript(other, "LIST ROLES;")
    await save(other, "Roles")
    await page.locator("#saved").getByText("Roles").waitFor()
    await page.reload()
    await press(page, "Run")
    await eventually(() => resultCells(page)).toEqual(["local"])
  })

  test("a password is neither kept nor saved", async () => {
    const { page } = ui
    await typeScript(page, `CREATE ROLE u WITH PASSWORD = 'hunter2';\n${SELECT}`)
    await page.getByText("will not survive a reload").waitFor()
    await press(page, "Save")
    expect(await dialog()).toContain("cannot be saved")
    expect(await page.evaluate("JSON.stringify([localStorage, sessionStorage])")).not.toContain("hunter")
    await page.reload()
    await eventually(() => lines(page)).toEqual([expect.stringContaining("was left out"), SELECT])
  })

  test("a saved query opens beside the editor's text, and is replaced or deleted only on confirmation", async () => {
    const { page } = ui
    await run(page, SELECT, { Keyspace: "system" })
    await save(page, HOSTILE)
    await run(page, "USE system_schema;")
    await save(page, HOSTILE)
    expect(await dialog()).toContain("already has this name")
    await page.reload()
    await press(page, HOSTILE)
    expect(await lines(page)).toEqual(["USE system_schema;", SELECT])
    await page.keyboard.press("Control+Enter")
    await eventually(() => resultCells(page)).toEqual(["local"])
    await typeScript(page, "LIST ROLES;")
    await save(page, HOSTILE)
    await press(page, "Replace")
    await press(page, `Delete ${HOSTILE}`)
    expect(await dialog()).toContain("LIST ROLES;")
    await expectNoMarkup(page)
    await press(page, "Delete")
    expect(await page.locator("#saved:focus").count()).toBe(1)
    await page.reload()
    expect(await page.locator("#saved ul").innerText()).toBe("")
  })

  test("queries run although the storage is disabled", async () => {
    const { page } = ui
    await page.addInitScript(`for (const name of ["localStorage", "sessionStorage"])
      Object.defineProperty(window, name, { get() { throw new DOMException("denied", "SecurityError") } })`)
    await page.reload()
    await run(page, SELECT, { Keyspace: "system" })
    expect(await resultCells(page)).toEqual(["local"])
    await page.getByText("may not survive a reload").waitFor()
    await save(page, "Key")
    expect(await dialog()).toContain("Nothing was saved")
  })
})
