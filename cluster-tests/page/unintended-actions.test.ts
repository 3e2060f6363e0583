// The console does only what the user asked for, and only once.
import { describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import { createKeyspace, run } from "./query-actions.ts"

describe("the console", () => {
  const ui = useConsole({
    statements: [createKeyspace("ks", 1), "CREATE TABLE ks.hits (k int PRIMARY KEY, n counter)"],
  })

  test("a double click or a held key runs a statement once, however fast it finishes", async () => {
    const { page } = ui
    const button = page.getByRole("button", { name: "Run", exact: true, disabled: false })
    const count = async (): Promise<number> => Number((await ui.execute("SELECT n FROM ks.hits"))[0]?.["n"])
    const hold = async (key: string): Promise<void> => {
      for (let events = 0; events < 2; events++) {
        await page.keyboard.down(key)
        await button.waitFor()
      }
      await page.keyboard.up(key)
    }
    expect(await run(page, "UPDATE ks.hits SET n = n + 1 WHERE k = 1")).toBe("")
    await page.keyboard.down("Control")
    await hold("Enter")
    await page.keyboard.up("Control")
    await button.hover()
    for (const clickCount of [1, 2]) {
      await page.mouse.down({ clickCount })
      await page.mouse.up({ clickCount })
      await button.waitFor()
    }
    await hold("Enter")
    expect(await count()).toBe(4)
  })

  test("a node that stops while the dialog promises to stream its data is not removed", async () => {
    const { page } = ui
    await page.getByRole("group", { name: "node3" }).getByRole("button", { name: "Remove" }).click()
    await page.getByText("node3 streams its data").waitFor()
    await ui.control("POST", "/v1/nodes/node3/kill")
    await page.getByRole("button", { name: "Remove node3" }).click()
    await expect.poll(() => page.locator("#command-status").innerText()).toContain("node3 is no longer running")
    expect((await ui.control("GET", "/watch"))["nodes"]).toHaveLength(3)
    await page.getByRole("group", { name: "node3" }).getByText("stopped").waitFor()
    await page.getByRole("group", { name: "node3" }).getByRole("button", { name: "Remove" }).click()
    expect(await page.getByRole("dialog").innerText()).toMatch(
      /cannot be removed.*only replica of \d+% of keyspace ks/s,
    )
  })
})
