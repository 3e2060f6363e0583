import { Client } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { FIRST_ADDRESS } from "./cluster.ts"
import { inForeground } from "./foreground.ts"
import { LAUNCHER, belvedere, temporaryDirectory } from "./launcher.ts"

test("--nodes starts a cluster on one address, and advertises the mapped ports to clients", async () => {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  const args = ["node", "--data", path, "--address", FIRST_ADDRESS, "--admin-address", FIRST_ADDRESS]
  const mapped = ["--broadcast-native-address", "127.9.9.9", "--broadcast-native-port", "19042"]
  const machine = await inForeground(
    process.execPath,
    [LAUNCHER, ...args, "--nodes", "2", ...mapped],
    /Startup complete/,
  )
  const client = new Client({ contactPoints: [`${FIRST_ADDRESS}:9042`], localDataCenter: "datacenter1" })
  const { rows } = await client
    .execute("SELECT JSON peer_port, native_address, native_port FROM system.peers_v2")
    .finally(() => client.shutdown())
  expect(rows.map((row) => JSON.parse(row["[json]"] as string) as unknown)).toEqual([
    { peer_port: 7001, native_address: "127.9.9.9", native_port: 19043 },
  ])
  expect((await fetch(`http://${FIRST_ADDRESS}:7200/ready`)).status).toBe(200)
  expect(await machine.stop()).toBe(0)
  // Without --nodes the command is rejected, because it would start an empty cluster beside the existing data.
  expect(await belvedere(...args)).toMatchObject({
    code: 1,
    error: expect.stringContaining("has the data of more nodes") as string,
  })
})
