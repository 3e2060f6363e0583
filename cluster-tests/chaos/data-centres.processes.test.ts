// Names data centres in `belvedere fault`, `belvedere cluster` and the control API, on a cluster of `belvedere start`.
import { expect, onTestFinished, test } from "vitest"
import { listNodes, sendControlRequest } from "../../cli/local/cluster-command.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"

const POLL = { timeout: 60_000 }

/** Resolves with the data directory of a cluster that runs until the test ends. */
async function start(options: readonly string[], nodeOptions: readonly string[] = []): Promise<string> {
  const { path, remove } = temporaryDirectory()
  const launched = await launch("belvedere start", path, FIRST_ADDRESS, ["--empty", ...options], nodeOptions)
  onTestFinished(async () => {
    launched.process.kill("SIGTERM")
    await launched.exit
    remove()
  })
  return path
}

test("a data centre is cut off, paused, killed and healed as a whole", async () => {
  const data = await start(["--nodes", "3", "--data-centers", "2"])
  const run = (line: string): ReturnType<typeof belvedere> => belvedere(...line.split(" "), "--data", data)
  const post = (path: string, body?: unknown): Promise<unknown> => sendControlRequest(data, "POST", `/v1${path}`, body)
  const states = async (): Promise<string> =>
    (await listNodes(data)).map(({ state, isPaused }) => (isPaused ? "paused" : state)).join()
  const seenAsUp = async (): Promise<unknown[]> =>
    Promise.all(
      (await listNodes(data)).map(async ({ address }) => (await fetch(`http://${address}:7199/health`)).json()),
    )
  expect((await listNodes(data)).map(({ dataCenter }) => dataCenter).join()).toBe("datacenter1,datacenter2,datacenter1")

  expect((await run("fault partition datacenter1 datacenter2")).out).toBe(
    "fault 1: partition datacenter1 datacenter2\n",
  )
  await expect.poll(seenAsUp, POLL).toMatchObject([{ up: [1, 3] }, { up: [2] }, { up: [1, 3] }])
  await post("/heal")

  await post("/nodes/node3/kill")
  expect((await run("fault pause datacenter1")).out).toBe("node1 is paused\n")
  await post("/nodes/datacenter1/kill")
  expect(await states()).toBe("stopped,running,stopped")
  await expect(post("/nodes/datacenter1/kill")).rejects.toThrow("node1 is not running")
  await post("/heal", { nodes: ["datacenter1"] })
  expect(await states()).toBe("running,running,running")

  expect(await run("cluster remove datacenter2")).toMatchObject({
    code: 1,
    error: "error: remove deletes data, so it takes a node and not the data centre datacenter2\n",
  })
  await expect(post("/nodes/east/kill")).rejects.toThrow("the data centres are datacenter1, datacenter2")
  await expect(post("/heal", { nodes: ["east"] })).rejects.toThrow("the data centres datacenter1, datacenter2")
})

test("a node learns that a fault covers its link to a node that joins later", async () => {
  const data = await start(["--nodes", "1"])
  await sendControlRequest(data, "POST", "/v1/faults", { command: "clock datacenter1 +1ms" })
  await sendControlRequest(data, "POST", "/v1/faults", { command: "delay 1ms" })
  const { address } = await sendControlRequest(data, "POST", "/v1/nodes")
  const { out } = await belvedere("cluster", "logs", "--data", data)
  expect(out).toMatch(new RegExp(`^node1 .*Faults: .*"${String(address)}:7000":.*"delayMs":1,`, "m"))
  expect(out).toMatch(/^node2 .*Faults: .*"wallMs":1,/m)
})

test("a data centre has the name that the nodes' own options give it", async () => {
  const data = await start(["--nodes", "1"], ["--data-center", "east"])
  expect(await listNodes(data)).toMatchObject([{ dataCenter: "east" }])
  expect(await belvedere("fault", "clock", "east", "+1s", "--data", data)).toMatchObject({ code: 0 })
})
