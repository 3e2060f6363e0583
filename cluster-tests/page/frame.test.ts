// What must hold for the console as a whole: a stable layout, no lost clicks, the keyboard, and text that stays text.
import type { Locator } from "playwright-core"
import { describe, expect, test } from "vitest"
import { ORIGIN, useConsole } from "./console-page.ts"

const HOSTILE = "<img/src=x/onerror=alert(1)>"
const statements = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  "CREATE TABLE ks.t (k text PRIMARY KEY, v text)",
  "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
  `INSERT INTO ks.t (k, v) VALUES ('''${HOSTILE}', '${HOSTILE}!')`,
]

describe("the console", () => {
  const ui = useConsole({ statements })
  const button = (name: string): Locator => ui.page.getByRole("button", { name, exact: true })
  const nodeButton = (node: string, name: string): Locator =>
    ui.page.getByRole("group", { name: node }).getByRole("button", { name })
  const isFocused = async (target: Locator): Promise<boolean> =>
    (await target.and(ui.page.locator(":focus")).count()) === 1

  /** The second poll starts after the first has been drawn. */
  async function waitForRedraw(): Promise<void> {
    for (let polls = 0; polls < 2; polls++) await ui.page.waitForResponse(/\/cluster\/watch/)
  }

  async function tabTo(target: Locator): Promise<void> {
    await target.waitFor()
    for (let presses = 0; presses < 100 && !(await isFocused(target)); presses++) await ui.page.keyboard.press("Tab")
    expect(await isFocused(target)).toBe(true)
  }

  test("a click counts although the page is redrawn between press and release", async () => {
    for (const [target, faults] of [
      [nodeButton("node2", "Clock +3s"), ["clock node2 +3s"]],
      [button("Heal clock node2 +3s"), []],
      [button("Cut the link between node1 and node2"), ["partition node1 node2"]],
      [button("Heal all faults"), []],
    ] as const) {
      await target.hover()
      await ui.page.mouse.down()
      await waitForRedraw()
      await ui.page.mouse.up()
      await expect.poll(ui.faults).toEqual(faults)
    }
  })

  test.each(["Cluster", "Traffic"])("faults move nothing on the %s tab, and events need no scrolling", async (name) => {
    await ui.page.getByRole("tab", { name }).click()
    await waitForRedraw()
    const boxes = (): Promise<unknown> =>
      ui.page
        .evaluate(`[...document.querySelectorAll("section, main button, input, select, .plot, .level, #heal, #ring")]
        .map((element) => element.getBoundingClientRect().toJSON())`)
    const before = await boxes()
    for (const fault of ["partition node3", "delay 5ms", "drop 1%", "clock node2 +3s", "disk-slow node1"])
      await ui.control("POST", "/v1/faults", { command: fault.split(" ") })
    await ui.page.locator(".level.lost").first().waitFor()
    await waitForRedraw()
    expect(await boxes()).toEqual(before)
    const events = (await ui.page.locator("#events").boundingBox())!
    expect(events.height).toBeGreaterThan(100)
    expect(events.y + events.height).toBeLessThanOrEqual(768)
    expect(await ui.page.evaluate("document.documentElement.scrollHeight")).toBe(768)
  })

  test("everything works by keyboard, and a redraw keeps the focus", async () => {
    const { keyboard } = ui.page
    const press = async (target: Locator, key = "Enter"): Promise<void> => {
      await tabTo(target)
      await keyboard.press(key)
    }
    await press(nodeButton("node2", "Pause"))
    await expect.poll(() => isFocused(nodeButton("node2", "Resume"))).toBe(true)
    await keyboard.press("Space")
    await nodeButton("node2", "Pause").waitFor()
    await press(nodeButton("node2", "Remove"))
    await expect.poll(() => isFocused(button("Close"))).toBe(true)
    await keyboard.press("Escape")
    await tabTo(ui.page.locator("#say"))
    await keyboard.type("delay 1ms\n")
    await expect.poll(ui.faults).toEqual(["delay 1ms"])
    await press(button("Cut the link between node2 and node3"), "Space")
    await press(button("Heal partition node2 node3"))
    await expect.poll(ui.faults).toEqual(["delay 1ms"])
    await press(ui.page.getByRole("tab", { name: "Cluster" }), "ArrowRight")
    await press(button("Start sample workload"))
    await press(ui.page.getByRole("button", { name: "Stop sample workload", disabled: false }))
    await expect.poll(() => isFocused(button("Start sample workload"))).toBe(true)
  })

  test("keys, values, table names and faults stay text", async () => {
    const { page } = ui
    await page.locator("#table").fill("ks.t")
    await page.locator("#key").fill(`'${HOSTILE}`)
    await button("Find").click()
    await expect
      .poll(() => page.locator("#copies code").allTextContents())
      .toEqual([`ks.t  '${HOSTILE}`, `ks.by_v  ${HOSTILE}!`])
    await page.locator("#table").fill(`ks.${HOSTILE}`)
    await button("Find").click()
    await page.getByText(`there is no table ks.${HOSTILE}`).waitFor()
    await page.locator("#say").fill(`reply --statement ${HOSTILE} --error Overloaded`)
    await button("Inject").click()
    await page.getByRole("tab", { name: "Traffic" }).click()
    for (const id of ["#faults", "#events", "#command-status", "#fault-spans"])
      await page.locator(id, { hasText: HOSTILE }).waitFor()
    expect(await page.locator("img").count()).toBe(0)
  })

  test("each event appears once, also after a restart of the cluster has reset their numbers", async () => {
    const events = ui.page.locator("#events")
    await ui.control("POST", "/v1/faults", { command: ["delay", "7ms"] })
    await events.getByText("delay 7ms").waitFor()
    await waitForRedraw()
    const watch = await ui.control("GET", "/watch")
    const first = { number: 1, atMs: Date.now(), node: null, text: "the first event" }
    await ui.page.route(/\/cluster\/watch/, (route) =>
      route.fulfill({ json: { ...watch, events: route.request().url().endsWith("after=0") ? [first] : [] } }),
    )
    await events.getByText(first.text).waitFor()
    await waitForRedraw()
    expect(await events.getByText(/delay 7ms|the first event/).count()).toBe(2)
  })

  test("a node joins and leaves, and its ranges move", async () => {
    const { page } = ui
    const ranges = (hasText: string): Promise<number> => page.locator("#ring .range", { hasText }).count()
    expect(await page.locator("#ring .moved").count()).toBe(0)
    await button("Add node").click()
    await page.getByText("4 of 4 nodes responding").waitFor({ timeout: 90_000 })
    await expect.poll(() => page.locator("#ring .moved", { hasText: "node4" }).count()).toBe(16)
    await page.locator("#command-status", { hasText: "node4 has joined" }).waitFor()
    await nodeButton("node2", "Remove").click()
    await expect.poll(() => isFocused(button("Cancel"))).toBe(true)
    await button("Cancel").click()
    // The page came from node1.
    await nodeButton("node1", "Remove").click()
    await button("Remove node1").click()
    await page.waitForURL(({ origin }) => origin !== ORIGIN, { timeout: 90_000 })
    await page.locator("#events", { hasText: "node1 has left the ring" }).waitFor()
    await expect.poll(() => Promise.all(["node1", "node2", ""].map(ranges))).toEqual([0, 16, 48])
    await nodeButton("node2", "Remove").click()
    await page.getByRole("dialog", { name: "node2 cannot be removed" }).getByText("replication factor").waitFor()
    expect(await page.locator("#nodes b").allTextContents()).toEqual(["node2", "node3", "node4"])
  })
})
