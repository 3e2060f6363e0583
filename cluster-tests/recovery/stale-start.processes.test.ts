// Runs `belvedere cluster start` for a node whose data directory the cluster rejects as stale.
import { expect, onTestFinished, test } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"

test("the command prints the node's reason, and --on-stale-data applies to one start only", async () => {
  const { path, remove } = temporaryDirectory()
  const launched = await launch("belvedere start", path)
  onTestFinished(async () => {
    launched.process.kill("SIGTERM")
    await launched.exit.finally(remove)
  })
  const command = (...args: readonly string[]): ReturnType<typeof belvedere> =>
    belvedere("cluster", ...args, "--data", path)
  const first = { host: FIRST_ADDRESS, port: "7199" }
  const expectRejection = async (): Promise<void> => {
    await command("kill", "node2")
    const second = addressAfter(FIRST_ADDRESS, 1)
    const assassinate = (): Promise<unknown> => askNode(first, "assassinate", [["address", second]])
    await expect.poll(assassinate, { timeout: 20_000 }).toBeDefined()
    expect(await command("start", "node2")).toMatchObject({
      code: 2,
      error: expect.stringContaining("left the cluster"),
    })
  }
  await expectRejection()
  expect(await command("start", "node2", "--on-stale-data", "sometimes")).toMatchObject({ code: 1 })
  expect(await command("start", "node2", "--on-stale-data", "replace")).toMatchObject({ code: 0, error: "" })
  expect(await command("start", "node2", "--on-stale-data", "replace")).toMatchObject({
    code: 2,
    error: expect.stringContaining("already running"),
  })
  await expectRejection()
})
