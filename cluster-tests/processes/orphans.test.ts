// The nodes of a local cluster end with what started them, however that ended: nothing goes on and holds its ports.
import { afterEach, beforeEach, expect, test } from "vitest"
import { isRunning, launch, survivors, temporaryDirectory } from "./launcher.ts"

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

// npm passes on SIGTERM and SIGINT alone, and only to the shell that it runs the script in.
test.each(["SIGTERM", "SIGINT", "SIGHUP", "SIGKILL"] as const)(
  "%s to the process that npm start gave ends the cluster",
  async (signal) => {
    const { process: npm, pids, exit, errors } = await launch("npm start", directory.path)
    npm.kill(signal)
    const code = await exit
    const holding = pids.filter(isRunning)
    expect(await survivors(pids)).toEqual([])
    // Whoever waits for npm may start the next cluster at once.
    if (signal === "SIGTERM" || signal === "SIGINT") expect([code, holding]).toEqual([0, []])
    // The nodes ended because they were told to, and nobody is told otherwise.
    expect(errors()).toBe("")
  },
)
