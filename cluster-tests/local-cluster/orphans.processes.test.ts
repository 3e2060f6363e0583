// The nodes of a local cluster exit with the process that started them, however it ends, so that no orphan holds their
// ports.
import { afterEach, beforeEach, expect, test } from "vitest"
import { isRunning, launch, survivors, temporaryDirectory } from "../processes/launcher.ts"

let directory: ReturnType<typeof temporaryDirectory>
beforeEach(() => {
  directory = temporaryDirectory()
})
afterEach(() => directory.remove())

test("a killed parent leaves no node behind", async () => {
  const { process: parent, pids } = await launch("belvedere start", directory.path)
  parent.kill("SIGKILL")
  expect(await survivors(pids)).toEqual([])
})

// npm forwards only SIGTERM and SIGINT, and only to the shell that runs the script.
test.each(["SIGTERM", "SIGINT", "SIGHUP", "SIGKILL"] as const)(
  "%s to the npm start process ends the cluster",
  async (signal) => {
    const { process: npm, pids, exit, errors } = await launch("npm start", directory.path)
    npm.kill(signal)
    const code = await exit
    const holding = pids.filter(isRunning)
    expect(await survivors(pids)).toEqual([])
    // The nodes must be gone when npm exits, so that a script can start the next cluster immediately.
    if (signal === "SIGTERM" || signal === "SIGINT") expect([code, holding]).toEqual([0, []])
    // The shutdown was requested, so no node is reported as having failed.
    expect(errors()).toBe("")
  },
)
