// The console on a cluster with logins and permissions.
import { describe, expect, test } from "vitest"
import { ORIGIN, WITH_LOGINS, useConsole } from "./console-page.ts"

const READER = "<i>o'neil</i>"
const statements = [
  `CREATE ROLE "${READER}" WITH PASSWORD = 'secret' AND LOGIN = true`,
  "CREATE ROLE deputy WITH PASSWORD = 'secret' AND LOGIN = true",
  "GRANT cassandra TO deputy",
]

async function post(path: string, username?: string, origin = ORIGIN): Promise<number> {
  const body = JSON.stringify({ consistency: "ONE", credentials: username && { username, password: "secret" } })
  return (await fetch(`${ORIGIN}/cluster/console/${path}`, { method: "POST", headers: { origin }, body })).status
}

describe("the console with logins", () => {
  const ui = useConsole({ nodes: 1, nodeArguments: WITH_LOGINS, statements })
  const click = (name: string): Promise<void> => ui.page.getByRole("button", { name }).last().click()
  const status = (hasText: string): Promise<void> => ui.page.locator("#command-status", { hasText }).waitFor()

  async function submit(username: string, password = "secret"): Promise<void> {
    await ui.page.getByLabel("Username").fill(username)
    await ui.page.getByLabel("Password").fill(password)
    await ui.page.keyboard.press("Enter")
  }

  test("a wrong password is rejected, and logging out forgets the right one", async () => {
    await click("Log in")
    await submit(READER, "wrong")
    await ui.page.getByRole("dialog").getByText("incorrect").waitFor()
    await submit(READER)
    await click(`Log out ${READER}`)
    await click("Add node")
    await ui.page.getByRole("dialog").getByText("requires a login").waitFor()
    expect(await ui.page.getByLabel("Password").inputValue()).toBe("")
  })

  test("the workload and the key finder have the user's permissions", async () => {
    await ui.page.getByRole("tab", { name: "Traffic" }).click()
    await click("Start sample workload")
    await submit(READER)
    await click("Start sample workload")
    await status("has no CREATE permission")
    await ui.execute(`GRANT CREATE ON ALL KEYSPACES TO "${READER}"`)
    await click("Start sample workload")
    await expect.poll(() => ui.execute("SELECT item FROM belvedere_sample.stock LIMIT 1")).toHaveLength(1)
    expect(await post("workload/stop")).toBe(401)
    await click("Stop sample workload")
    await status("sample workload stopped")
    const [row] = await ui.execute("SELECT item FROM belvedere_sample.stock LIMIT 1")
    await ui.page.getByRole("tab", { name: "Cluster" }).click()
    await ui.page.locator("#table").fill("belvedere_sample.stock")
    await ui.page.locator("#key").fill(String(row?.["item"]))
    await click("Find")
    await ui.page.locator("#copies", { hasText: "stock_by_shelf" }).waitFor()
    await click("Log out")
    await click("Find")
    await ui.page.locator("#copies", { hasText: "requires a login" }).waitFor()
  })

  test("only a superuser adds and removes nodes", async () => {
    await click("Log in")
    await submit(READER)
    await click("Add node")
    await ui.page.getByRole("dialog").getByText("only a superuser").waitFor()
    await submit("deputy")
    await click("Add node")
    await status("node2 has joined")
    const path = "nodes/node2/remove"
    expect([await post(path), await post(path, READER), await post(path, "deputy", "null")]).toEqual([401, 401, 403])
    await click("Remove")
    await click("Remove node2")
    await status("node2 has left the ring")
  })
})
