// Local cluster commands that contain mistakes or are run in an unusual order.
import { existsSync } from "node:fs"
import { afterEach, beforeEach, expect, test } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Launched, belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"

const FIRST = addressAfter(FIRST_ADDRESS, 150)
let directory: ReturnType<typeof temporaryDirectory>
let launched: Launched | undefined

async function start(nodes: number): Promise<void> {
  launched = await launch("belvedere start", directory.path, FIRST, ["--empty", "--nodes", String(nodes)])
}
async function stop(): Promise<void> {
  launched?.process.kill("SIGTERM")
  await launched?.exit
}
function cluster(...args: string[]): ReturnType<typeof belvedere> {
  return belvedere("cluster", ...args, "--data", directory.path)
}

beforeEach(() => void (directory = temporaryDirectory()))
afterEach(async () => {
  await stop()
  directory.remove()
})

test("a restart brings back the remaining nodes, not a removed one", async () => {
  await start(2)
  expect(await cluster("remove", "node1")).toMatchObject({ code: 0 })
  await stop()
  await start(1)
  expect((await cluster("status")).out).toMatch(/^node2 .* running .*\n$/)
})

test("replace deletes no data when the other nodes would lack the majority to readmit a node", async () => {
  await start(3)
  expect(await cluster("replace", "node1", "node3")).toMatchObject({
    code: 2,
    error: expect.stringContaining("a majority of the metadata voters must keep their data"),
  })
  expect((await cluster("status")).out.match(/running/g)).toHaveLength(3)
})

test("remove and replace fail instead of waiting for a paused node to stream data", async () => {
  await start(2)
  await belvedere("fault", "pause", "node1", "--data", directory.path)
  expect(await cluster("remove", "node1")).toMatchObject({ code: 2, error: expect.stringContaining("node1 is paused") })
  for (const verb of ["remove", "replace"])
    expect(await cluster(verb, "node2")).toMatchObject({
      code: 2,
      error: expect.stringContaining("no other node is running"),
    })
  expect(existsSync(`${directory.path}/node2/metadata`)).toBe(true)
})

test("wrong names and addresses are refused", async () => {
  await start(1)
  expect
    .soft(await cluster("logs", "node9"))
    .toMatchObject({ code: 1, error: "error: there is no node9; the nodes are node1\n" })
  expect
    .soft(await cluster("fork", "monday", "--first-address", "banana"))
    .toMatchObject({ code: 1, error: expect.stringContaining("expected an IPv4 address") })
})
