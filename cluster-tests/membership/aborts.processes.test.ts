// nodetool aborts a bootstrap on real processes. The other aborts are in membership/move-aborts.slow.test.ts.
import { spawn } from "node:child_process"
import { once } from "node:events"
import { expect, onTestFinished, test } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { LAUNCHER, belvedere, temporaryDirectory } from "../processes/launcher.ts"

test("a joining node that waits for a source exits with a clear message when its bootstrap is aborted", async () => {
  const cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
  const directory = temporaryDirectory()
  onTestFinished(() => cluster.stop().finally(() => directory.remove()))
  const client = await cluster.client(1)
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY)")
  await cluster.kill(3)
  const address = addressAfter(FIRST_ADDRESS, 7)
  const seeds = `${FIRST_ADDRESS}:${cluster.local.node(1).listenPort}`
  const args = ["--data", directory.path, "--address", address, "--admin-address", address, "--seeds", seeds]
  const joining = spawn(process.execPath, [LAUNCHER, "node", ...args])
  onTestFinished(() => void joining.kill("SIGKILL"))
  const ended = once(joining, "close")
  let output = ""
  for (const stream of [joining.stdout, joining.stderr]) stream.on("data", (part) => (output += String(part)))
  await cluster.until(
    "joining",
    async () => output,
    (text) => text.includes("JOINING: waiting for this node's ranges"),
  )

  const nodetool = (...verb: string[]): ReturnType<typeof belvedere> =>
    belvedere("nodetool", "-h", FIRST_ADDRESS, ...verb)
  const aborted = await nodetool("abortbootstrap", "--ip", address)
  expect(aborted).toMatchObject({ code: 0, out: `Aborted the bootstrap of ${address}.\n` })
  expect((await ended)[0]).toBeGreaterThan(0)
  expect(output).toContain("The bootstrap of this node was aborted")
  expect((await nodetool("status")).out).not.toContain(address)
})
