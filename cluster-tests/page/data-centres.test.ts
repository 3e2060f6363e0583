// The Cluster panel of a cluster with two data centres.
import { describe, expect, test } from "vitest"
import { useConsole } from "./console-page.ts"
import { eventually } from "./query-actions.ts"

describe("two data centres", () => {
  const ui = useConsole({ dataCenters: 2 })
  const textOf = (name: string) => (): Promise<string> => ui.page.getByRole("group", { name, exact: true }).innerText()

  test("each node shows its data centre, and the form suggests and injects a partition between them", async () => {
    const fault = "partition datacenter1 datacenter2"
    await eventually(textOf("node2")).toContain("datacenter2")
    await eventually(textOf("node3")).toContain("datacenter1")
    expect(await ui.page.locator("#fault-examples option").allTextContents()).toContain(fault)
    await ui.page.locator("#say").fill(fault)
    await ui.page.keyboard.press("Enter")
    await eventually(textOf("node2")).toContain("marked node1, node3 as down")
    expect(await ui.faults()).toEqual([fault])
  })
})
