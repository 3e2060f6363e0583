// The Cluster panel and the header report what is wrong with a node, and what a command waits for.
import type { Locator } from "playwright-core"
import { describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import { createKeyspace, eventually, run } from "./query-actions.ts"

describe("the state of nodes", () => {
  const ui = useConsole({
    statements: [
      createKeyspace("ks", 3),
      "CREATE TABLE ks.users (id int PRIMARY KEY, name text)",
      "CREATE MATERIALIZED VIEW ks.names AS SELECT name, count(*) FROM ks.users GROUP BY name",
    ],
  })
  const row = (name: string): Locator => ui.page.getByRole("group", { name, exact: true })
  const textOf = (name: string) => (): Promise<string> => row(name).innerText()
  const button = (node: string, name: string): Locator => row(node).getByRole("button", { name })
  const status = (): Promise<string> => ui.page.locator("#command-status").innerText()
  const levels = (): Promise<string[]> => ui.page.locator(".level.all").allTextContents()

  async function inject(fault: string): Promise<void> {
    await ui.page.locator("#say").fill(fault)
    await ui.page.keyboard.press("Enter")
  }

  async function addNode4(): Promise<void> {
    await ui.page.getByRole("button", { name: "Add node" }).click()
    await ui.page.locator("#command-status", { hasText: "node4 has joined" }).waitFor({ timeout: 120_000 })
    // The movement ends with a cleanup, after the node has begun to serve.
    await eventually(async () => JSON.stringify((await ui.control("GET", "/watch"))["nodes"])).not.toContain("joining")
  }

  test("a node's row shows its faults, and why it is ailing", async () => {
    await button("node2", "Disk slow").click()
    await eventually(textOf("node2")).toContain("disk-slow node2")
    expect(await textOf("node1")()).not.toContain("disk-slow")
    await inject("disk-slow node2 1s")
    await eventually(async () => {
      await ui.execute("INSERT INTO ks.users (id) VALUES (1)").catch(() => null)
      return textOf("node2")()
    }).toContain("ailing: its disk is slow")
    await eventually(textOf("node1")).toContain("finds node2 ailing (its disk is slow)")
  })

  test("the header warns of a node that cannot store writes", async () => {
    await button("node2", "Disk full").click()
    await eventually(() => run(ui.page, "INSERT INTO ks.users (id) VALUES (1)", { Consistency: "ALL" })).toMatch(
      /^Write/,
    )
    await eventually(levels).toEqual(["ONE", "QUORUM"])
    await eventually(() => ui.page.locator("#state").innerText()).toContain("node2 cannot store writes")
    await ui.control("POST", "/heal", [])
    await eventually(levels).toEqual(["ONE", "QUORUM", "ALL"])
    expect(await ui.page.locator("#nodes").textContent()).not.toContain("cannot store")
  })

  test("a fault for a view or table that does not exist is refused", async () => {
    for (const [fault, message] of [
      ["view-lag ks.v", "there is no view ks.v"],
      ["view-lag ks.users", "there is no view ks.users"],
      ["reply --table ks.t --applied", "there is no table ks.t"],
      ["reply --applied --table=k.users", "there is no table k.users"],
    ] as const) {
      await inject(fault)
      await eventually(status).toContain(message)
    }
    await inject("view-lag ks.names")
    await eventually(ui.faults).toEqual(["view-lag ks.names"])
  })

  test("a double click or a held key injects a fault once", async () => {
    const { page } = ui
    await button("node3", "Cut off").dblclick()
    await page.getByRole("button", { name: "Cut the link between node1 and node2" }).dblclick()
    await page.getByRole("button", { name: "An hour passes" }).focus()
    for (let events = 0; events < 2; events++) await page.keyboard.down("Enter")
    await page.keyboard.up("Enter")
    await inject("delay 1ms")
    await eventually(ui.faults).toContain("delay 1ms")
    await eventually(async () => (await ui.faults()).toSorted()).toEqual([
      "clock advance 1h",
      "delay 1ms",
      "partition node1 node2",
      "partition node3",
    ])
  })

  test("a removal that the cluster would refuse is explained beforehand", async () => {
    await button("node2", "Remove").click()
    const dialog = ui.page.getByRole("dialog")
    expect(await dialog.innerText()).toMatch(/ks has a replication factor of 3, but only 2 nodes .* Add a node/)
    expect(await dialog.getByRole("button").allTextContents()).toEqual(["Close"])
  })

  test("a node that leaves says whom it waits for, and its faults end with it", async () => {
    await addNode4()
    await button("node4", "Clock +3s").click()
    await inject("delay 1ms node1-node4")
    await button("node3", "Cut off").click()
    await eventually(textOf("node4")).toContain("marked node3 as down")
    await button("node4", "Remove").click()
    await ui.page.getByRole("button", { name: "Remove node4" }).click()
    await eventually(textOf("node4")).toContain("leaving, and waiting for node3")
    await ui.page.getByRole("button", { name: "Heal partition node3" }).click()
    await row("node4").waitFor({ state: "detached", timeout: 120_000 })
    await addNode4()
    expect(await ui.faults()).toEqual([])
  })

  test("the last node is not paused, and once it is killed the page says how to start the nodes", async () => {
    const { nodes } = (await ui.control("GET", "/v1/nodes")) as { nodes: { name: string }[] }
    const names = nodes.map(({ name }) => name)
    for (const name of names.slice(1)) await ui.control("POST", `/v1/nodes/${name}/kill`)
    await button("node1", "Pause").click()
    await eventually(status).toContain("node1 was not paused")
    expect(await ui.faults()).toEqual([])
    await button("node1", "Kill").click()
    await ui.page.locator("#outage").waitFor()
    expect(await ui.page.locator("#outage").innerText()).toContain(`cluster start ${names.join(" ")} --data `)
    expect(await textOf("node1")()).toContain("unknown")
    expect(await ui.page.locator("#nodes").getByRole("button", { disabled: false }).count()).toBe(0)
    expect(await ui.page.locator("#ring .member:not(.down)").count()).toBe(0)
    await Promise.all(names.map((name) => ui.control("POST", `/v1/nodes/${name}/start`)))
    await ui.page.getByText(`${names.length} of ${names.length} nodes responding`).waitFor()
    expect(await ui.page.locator("#outage").isVisible()).toBe(false)
  })
})
