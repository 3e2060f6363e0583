// internode_compression: which links a node compresses, and what then crosses a real socket.
import { randomBytes } from "node:crypto"
import type { AddressInfo } from "node:net"
import { expect, onTestFinished, test, vi } from "vitest"
import { WebSocket, WebSocketServer } from "ws"
import { LANE } from "../../runtime/network.ts"
import { frameOf } from "../../runtime/real/network-frame.ts"
import { TRANSPORT_VERSION, encodeHandshake } from "../../runtime/real/network-handshake.ts"
import { type RealCluster, realCluster } from "../../runtime/real/testing-cluster.ts"
import { SimulatedNetwork } from "../../runtime/simulated/simulated-network.ts"
import { CLUSTER_ID, hostIdOf } from "../../runtime/testing-network.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

const ADDRESS = "127.0.0.1"
const TEXT = Buffer.from("a row that repeats itself, ".repeat(3000))

async function start(count: number): Promise<RealCluster> {
  const cluster = await realCluster(count)
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await cluster.stop()
  })
  return cluster
}

test("the setting chooses the peers, by default those in other data centres", async () => {
  const spy = vi.spyOn(SimulatedNetwork.prototype, "setPeers")
  onTestFinished(() => spy.mockRestore())
  const settings = [{}, { internodeCompression: "all" }, { internodeCompression: "none" }, {}] as const
  await SimulatedCluster.start({
    seed: 1,
    nodes: 4,
    configure: (node) => ({ dataCenter: node < 4 ? "east" : "west", tokensPerNode: 1, ...settings[node - 1] }),
  })
  const compressedBy = (self: number): number[] => {
    const last = spy.mock.contexts.findLastIndex((network) => (network as SimulatedNetwork).self === self)
    return spy.mock.calls[last]![0].flatMap(({ node, isCompressed }) => (isCompressed && node !== self ? node : []))
  }
  expect([1, 2, 3, 4].map(compressedBy)).toEqual([[4], [1, 3, 4], [], [1, 2, 3]])
})

test("only a chosen peer gets compressed frames, and only if they are smaller", async () => {
  const cluster = await start(3)
  const [sender] = cluster.nodes
  const peers = cluster.nodes.map(({ address, port }, at) => ({
    node: at + 1,
    hostId: hostIdOf(at + 1),
    address,
    port,
  }))
  sender!.network.setPeers(peers.map((peer) => ({ ...peer, isCompressed: peer.node === 2 })))
  await cluster.until(() => cluster.nodes.every(({ links }) => links.length === 2))
  const written = vi.spyOn(WebSocket.prototype, "send")
  const bytesOnTheWire = async (to: number, message: Buffer): Promise<number> => {
    const { promise, resolve } = Promise.withResolvers<Buffer>()
    cluster.nodes[to - 1]!.onMessage = (_from, _lane, bytes) => resolve(Buffer.from(bytes))
    sender!.network.send(to, LANE.data, message)
    expect((await promise).equals(message)).toBe(true)
    return (written.mock.lastCall![0] as Buffer).length
  }
  expect(await bytesOnTheWire(2, TEXT)).toBeLessThan(TEXT.length / 10)
  expect(await bytesOnTheWire(3, TEXT)).toBe(frameOf(LANE.data, TEXT).length)
  const noise = randomBytes(50_000)
  expect(await bytesOnTheWire(2, noise)).toBe(frameOf(LANE.data, noise).length)
})

test.for([
  [5, 1],
  [TRANSPORT_VERSION, 2],
] as const)("a peer with transport version %i gets frames of version %i", async ([transport, expected]) => {
  const cluster = await start(1)
  const server = new WebSocketServer({ host: ADDRESS, port: 0 })
  onTestFinished(() => server.close())
  await new Promise((resolve) => server.once("listening", resolve))
  const peer = { hostId: hostIdOf(2), address: ADDRESS, port: (server.address() as AddressInfo).port }
  const handshake = { ...peer, self: 2, clusterName: "test", clusterId: CLUSTER_ID, incarnation: 1 }
  const frame = Promise.withResolvers<Buffer>()
  server.on("connection", (socket) =>
    socket.once("message", () => socket.once("message", frame.resolve).send(encodeHandshake(handshake, transport, 5))),
  )
  const sender = cluster.nodes[0]!
  sender.network.setPeers([{ ...peer, node: 2, isCompressed: true }])
  await cluster.until(() => sender.isUp(2))
  sender.network.send(2, LANE.data, TEXT)
  expect((await frame.promise)[0]).toBe(expected)
})
