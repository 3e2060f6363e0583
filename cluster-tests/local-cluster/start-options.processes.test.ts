// `start --testing`, POST /fault and `start --exit-on-node-failure`, as a script uses them.
import { expect, onTestFinished, test } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere, isRunning, launch, survivors, temporaryDirectory } from "../processes/launcher.ts"

const ADMIN = `http://${FIRST_ADDRESS}:7199`
const EVENTUALLY = { timeout: 60_000, interval: 100 }

async function downNodes(): Promise<number[]> {
  return ((await (await fetch(`${ADMIN}/health`)).json()) as { down: number[] }).down
}

async function fault(query: string): Promise<unknown> {
  return (await fetch(`${ADMIN}/fault?${query}`, { method: "POST" })).json()
}

test("POST /fault cuts a link, and with --exit-on-node-failure a node that dies ends the cluster", async () => {
  const data = temporaryDirectory()
  const options = ["--empty", "--nodes", "2", "--testing", "--exit-on-node-failure"]
  const cluster = await launch("belvedere start", data.path, FIRST_ADDRESS, options)
  onTestFinished(async () => {
    cluster.process.kill("SIGTERM")
    await cluster.exit
    data.remove()
  })

  expect(await fault("cut=2")).toEqual({ ok: true })
  await expect.poll(downNodes, EVENTUALLY).toEqual([2])
  expect(await fault("restore=2&delay=2:20")).toEqual({ ok: true })
  await expect.poll(downNodes, EVENTUALLY).toEqual([])
  expect(await fault("cut=two")).toEqual({ error: "not a node number: two" })
  expect((await fetch(`${ADMIN}/fault?cut=2`)).status).toBe(405)

  // A node killed by `cluster kill` does not count as a failure.
  expect(await belvedere("cluster", "kill", "node2", "--data", data.path)).toMatchObject({ code: 0 })
  expect(await belvedere("cluster", "start", "node2", "--data", data.path)).toMatchObject({ code: 0 })
  expect(isRunning(cluster.pids[0]!)).toBe(true)

  process.kill(cluster.pids[0]!, "SIGKILL")
  expect(await cluster.exit).toBe(1)
  expect(cluster.errors()).toContain("node1 exited unexpectedly")
  expect(await survivors(cluster.pids)).toEqual([])
  await expect(fetch(`${ADMIN.replace(/1:7199$/, "2:7199")}/ready`)).rejects.toThrow()
})
