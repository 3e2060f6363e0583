// Drives the console in a real browser, injecting and healing faults as a user would. SCREENSHOTS=1 regenerates the
// screenshots in the documentation.
import type { Locator } from "playwright-core"
import { describe, expect, test } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { ORIGIN, useConsole } from "./console-page.ts"

const statements = [
  "CREATE KEYSPACE atlas WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
  "CREATE TABLE atlas.cities (id int PRIMARY KEY, country text)",
  "CREATE MATERIALIZED VIEW atlas.cities_by_country AS SELECT * FROM atlas.cities WHERE country IS NOT NULL AND id IS NOT NULL PRIMARY KEY (country, id)",
  "INSERT INTO atlas.cities (id, country) VALUES (3413829, 'I''S:1')",
]

describe("the Cluster panel", () => {
  const ui = useConsole({ statements })
  const { faults } = ui
  const inject = (button: Locator): Promise<unknown> =>
    Promise.all([ui.page.waitForResponse(/\/cluster\/(v1\/faults|heal)$/), button.click()])

  test("one click cuts a link, and another heals it", async () => {
    const line = ui.page.locator(".pair", { has: ui.page.locator("title", { hasText: "node1 and node2" }) })
    expect(await ui.page.locator("#ring .range").count()).toBe(48)
    await line.locator(".hit").click()
    await line.locator(".cut").first().waitFor()
    expect(await line.locator(".cut").count()).toBe(2)
    expect(await faults()).toEqual(["partition node1 node2"])
    await ui.page.locator("#events", { hasText: "partition node1 node2" }).waitFor()
    await line.locator(".hit").click()
    await line.locator(".cut").first().waitFor({ state: "detached" })
    expect(await faults()).toEqual([])
  })

  test("each button injects the fault that it names, and one button heals them all", async () => {
    const node = ui.page.getByRole("group", { name: "node2" })
    for (const name of ["Cut off", "Clock +3s", "Disk full", "Disk slow", "Disk broken"])
      await inject(node.getByRole("button", { name }))
    for (const name of ["Delay 50 ms", "Lose 5%", "Limit to 2 Mbit/s", "An hour passes", "One write times out"])
      await inject(ui.page.getByRole("button", { name }))
    await expect
      .poll(faults)
      .toEqual([
        "partition node2",
        "clock node2 +3s",
        "disk-full node2",
        "disk-slow node2",
        "disk-error node2",
        "delay 50ms±20ms",
        "drop 5%",
        "bandwidth 2Mbit",
        "clock advance 1h",
        "reply --statement insert --error WriteTimeout --once",
      ])
    await ui.page.getByRole("button", { name: "Heal all faults" }).click()
    await expect.poll(faults).toEqual([])
    // The node has failed if it accessed its broken disk in the meantime. Start it, because the next tests need it.
    await ui.control("POST", "/v1/nodes/node2/start")
    await ui.page.locator("#say").fill("partition node9")
    await ui.page.getByRole("button", { name: "Inject" }).click()
    await ui.page.getByText("there is no node9; the nodes are node1, node2, node3").waitFor()
  })

  test("the page keeps working when the node that served it is killed", async () => {
    const node = ui.page.getByRole("group", { name: "node1" })
    await node.getByRole("button", { name: "Kill" }).click()
    await node.getByText("stopped").waitFor()
    await ui.page.getByText("2 of 3 nodes responding").waitFor()
    await node.getByRole("button", { name: "Start" }).click()
    await ui.page.getByText("3 of 3 nodes responding").waitFor()
  })

  test("finds the replicas of a key and of its view row", async () => {
    await ui.page.getByRole("button", { name: "Find" }).click()
    const found = ui.page.locator("#copies button")
    await found.nth(1).waitFor()
    expect(await found.nth(0).textContent()).toMatch(/^atlas\.cities {2}3413829on node\d, node\d$/)
    expect(await found.nth(1).textContent()).toMatch(/^atlas\.cities_by_country {2}I'S:1on node\d, node\d$/)
    expect(await ui.page.locator(".copy").count()).toBe(2)
    // A colon separates key columns only when the partition key has several.
    await ui.page.locator("#table").fill("atlas.cities_by_country")
    await ui.page.locator("#key").fill("I'S:1")
    await ui.page.getByRole("button", { name: "Find" }).click()
    await expect.poll(() => found.count()).toBe(1)
    await ui.page.locator("#table").fill("atlas.nowhere")
    await ui.page.getByRole("button", { name: "Find" }).click()
    await ui.page.getByText("there is no table atlas.nowhere").waitFor()
  })

  test("the page fits on a phone, in light and dark mode", async () => {
    await ui.page.getByRole("button", { name: "Find" }).click()
    await ui.page.locator("#copies button").first().waitFor()
    await ui.page.getByRole("group", { name: "node3" }).getByRole("button", { name: "Cut off" }).click()
    await ui.page.getByRole("group", { name: "node1" }).getByText("serves ONE, QUORUM · marked node3 as down").waitFor()
    await ui.page.locator("#say").fill("delay 50ms±20ms node1-node2")
    await ui.page.getByRole("button", { name: "Inject" }).click()
    await ui.page.locator(".label", { hasText: "50 ms" }).waitFor()
    for (const [name, colorScheme, width, height] of [
      ["page", "light", 1366, 768],
      ["page-dark", "dark", 1366, 768],
      ["page-phone", "dark", 390, 844],
    ] as const) {
      await ui.page.emulateMedia({ colorScheme })
      await ui.page.setViewportSize({ width, height })
      for (const tab of ["Traffic", "Query", "Views", "Cluster"]) {
        await ui.page.getByRole("tab", { name: tab }).click()
        expect(await ui.page.evaluate("document.documentElement.scrollWidth"), name).toBeLessThanOrEqual(width)
      }
      if (name === "page-dark") await ui.screenshot(name)
    }
  })

  test("destructive commands are not reachable through the page", async () => {
    const post = (path: string): Promise<number> =>
      fetch(`${ORIGIN}/cluster/v1/${path}`, { method: "POST", headers: { origin: ORIGIN }, body: "{}" }).then(
        ({ status }) => status,
      )
    expect([
      await post("reset"),
      await post("nodes/node2/replace"),
      await post("nodes/node2/../../reset"),
      await post("nodes/node2/resume"),
    ]).toEqual([404, 404, 404, 409])
  })

  test("commands from other origins are rejected", async () => {
    const post = (origin: string): Promise<number> =>
      fetch(`${ORIGIN}/cluster/v1/faults`, {
        method: "POST",
        headers: { origin },
        body: `{"command":"drop 100%"}`,
      }).then(({ status }) => status)
    expect([await post("http://example.org"), await post(`http://${FIRST_ADDRESS}:80`), await post("null")]).toEqual([
      403, 403, 403,
    ])
    expect(await faults()).toEqual([])
    expect(await post(ORIGIN)).toBe(200)
  })
})
