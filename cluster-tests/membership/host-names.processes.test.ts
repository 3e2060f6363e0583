// Real nodes whose addresses are host names or IPv6 addresses.
import { once } from "node:events"
import { type AddressInfo, createServer } from "node:net"
import { Client, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { askNode } from "../../node/admin/admin-client.ts"
import { canBind } from "../../node/local/local-cluster.ts"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { type Foreground, inForeground } from "../processes/foreground.ts"
import { LAUNCHER, belvedere, temporaryDirectory } from "../processes/launcher.ts"

type Ports = Readonly<Record<"native" | "listen" | "admin", string>>

/** These tests cannot choose a loopback address of their own, so they use free ports. */
async function freePorts(address: string): Promise<Ports> {
  const servers = [0, 1, 2].map(() => createServer().listen(0, address))
  await Promise.all(servers.map((server) => once(server, "listening")))
  const [native = "", listen = "", admin = ""] = servers.map((each) => String((each.address() as AddressInfo).port))
  await Promise.all(servers.map((server) => once(server.close(), "close")))
  return { native, listen, admin }
}

function startNode(ports: Ports, ...args: string[]): Promise<Foreground> {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  const portArgs = Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, port])
  return inForeground(process.execPath, [LAUNCHER, "node", "--data", path, ...portArgs, ...args], /Startup complete/)
}

function connect(contactPoint: string): Client {
  const client = new Client({ contactPoints: [contactPoint], localDataCenter: "datacenter1" })
  onTestFinished(() => client.shutdown())
  return client
}

async function jsonRows(client: Client, selection: string): Promise<unknown[]> {
  const { rows } = await client.execute(`SELECT JSON ${selection}`)
  return rows.map((row) => JSON.parse(row["[json]"] as string) as unknown)
}

test("every address of a node may be a host name", async () => {
  const ports = await freePorts("127.0.0.1")
  const options = ["", "broadcast-", "native-", "broadcast-native-", "admin-"].map((kind) => `--${kind}address`)
  await startNode(ports, ...options.flatMap((option) => [option, "localhost"]), "--begin")
  const client = connect(`127.0.0.1:${ports.native}`)
  expect(await jsonRows(client, "listen_address, broadcast_address, rpc_address FROM system.local")).toEqual([
    { listen_address: "127.0.0.1", broadcast_address: "127.0.0.1", rpc_address: "127.0.0.1" },
  ])
  expect(await belvedere("nodetool", "-h", "localhost", "-p", ports.admin, "assassinate", "localhost")).toMatchObject({
    code: 2,
    error: expect.stringContaining(`Endpoint still alive: /127.0.0.1:${ports.listen}`) as string,
  })
  // The resolver reads "0x7f.1" as 127.0.0.1. To the admin port it is an unknown name, like that of a compose service.
  expect(await askNode({ host: "0x7f.1", port: ports.admin }, "status", [])).toHaveProperty("members")
})

test("two nodes form a cluster over IPv6 and TLS, under different spellings of ::1", async ({ skip }) => {
  skip(!(await canBind("::1")), "this machine has no IPv6 loopback address")
  const certificates = makeCertificates("IP:::1")
  onTestFinished(certificates.remove)
  const tls = JSON.stringify({
    internode_encryption: "all",
    keystore: certificates.server,
    truststore: certificates.authority,
    require_endpoint_verification: true,
  })
  const start = (ports: Ports, address: string, ...args: string[]): Promise<Foreground> =>
    startNode(ports, "--address", address, "--admin-address", address, "--server-encryption-options", tls, ...args)
  const first = await freePorts("::1")
  await start(first, "0:0:0:0:0:0:0:1", "--begin")
  const second = await freePorts("::1")
  const secondNode = await start(second, "[::0001]", "--seeds", `[0::1]:${first.listen}`)

  const client = connect(`[::1]:${first.native}`)
  expect(await jsonRows(client, "peer, peer_port, native_address FROM system.peers_v2")).toEqual([
    { peer: "0:0:0:0:0:0:0:1", peer_port: Number(second.listen), native_address: "0:0:0:0:0:0:0:1" },
  ])
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await client.execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
  await client.execute("INSERT INTO ks.t (k) VALUES (7)", [], { consistency: types.consistencies.all })
  expect(await jsonRows(connect(`[::1]:${second.native}`), "k FROM ks.t")).toEqual([{ k: 7 }])
  expect(await (await fetch(`http://[::1]:${first.admin}/metrics`)).text()).toContain(`"[::1]:${second.listen}"`)

  await secondNode.stop()
  const nodetool = ["nodetool", "-h", "[::1]", "-p", first.admin]
  const name = `[0:0::1]:${second.listen}`
  expect(await belvedere(...nodetool, "truncatehints", name)).toMatchObject({ code: 0 })
  await expect.poll(() => belvedere(...nodetool, "assassinate", name), { timeout: 30_000 }).toMatchObject({ code: 0 })
  const { members } = await askNode({ host: "::1", port: first.admin }, "status", [])
  expect(members).toMatchObject([{ address: "::1", port: Number(first.listen) }])
})
