// Tests how the internode port treats callers that are not nodes of the cluster: browsers, other clusters and malformed
// handshakes.
import { once } from "node:events"
import msgpack from "msgpack-lite"
import { afterEach, expect, test, vi } from "vitest"
import { type ClientOptions, WebSocket, WebSocketServer } from "ws"
import { type Handshake, REFUSED, encodeHandshake } from "./real/network-handshake.ts"
import { RealClock } from "./real/real-clock.ts"
import { WsNetwork } from "./real/ws-network.ts"

const PEER: Handshake = {
  clusterName: "test",
  self: 2,
  hostId: "host-2",
  incarnation: 1,
  clusterId: "id",
  address: "127.0.0.1",
  port: 7000,
}
const LONG_NAME = "Производственный кластер заказов 🏭🏭🏭🏭"
const networks: WsNetwork[] = []

afterEach(() => Promise.all(networks.splice(0).map((network) => network.stop())))

async function listening(clusterName = "test"): Promise<{ network: WsNetwork; port: number; log: string[] }> {
  const log: string[] = []
  const network = new WsNetwork({
    self: 1,
    hostId: "host-1",
    clusterName,
    clusterId: "id",
    incarnation: 1,
    listenAddress: "127.0.0.1",
    broadcastAddress: "127.0.0.1",
    listenPort: 0,
    maxQueueBytes: 100_000,
    clock: new RealClock(),
    isTesting: false,
    log: (line) => log.push(line),
  })
  networks.push(network)
  network.onAnonymous((bytes, reply) => reply(Buffer.from(String(JSON.parse(bytes.toString())))))
  network.start({ message: () => {}, link: () => {} })
  return { network, log, port: (await network.listen()).port }
}

/** Sends a handshake and returns the node's response: "accepted", the reason for the rejection, or the HTTP error. */
function respondsTo(port: number, handshake: Buffer, options: ClientOptions = {}): Promise<string> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`, options)
  return new Promise<string>((resolve) => {
    socket.on("open", () => socket.send(handshake))
    socket.on("message", () => resolve("accepted"))
    socket.on("error", ({ message }) => resolve(message))
    socket.on("close", (code, reason) => resolve(code === REFUSED ? utf8(reason) : `closed with ${code}`))
  }).finally(() => socket.terminate())
}

function utf8(bytes: Buffer): string {
  return new TextDecoder("utf-8", { fatal: true }).decode(bytes)
}

test.each<ClientOptions>([
  { origin: "http://foreign.test" },
  { origin: "null" },
  { origin: "http://127.0.0.1:7199" },
  { origin: "http://foreign.test", protocolVersion: 8 },
  { headers: { origin: "" } },
])("a browser is refused before the upgrade: %j", async (options) => {
  const { port, log } = await listening()
  expect(await respondsTo(port, encodeHandshake(PEER), options)).toBe("Unexpected server response: 403")
  expect(log).toEqual([expect.stringContaining("rejected: web pages may not use the internode port")])
  expect(await respondsTo(port, encodeHandshake(PEER))).toBe("accepted")
})

test("a rejection reason is truncated at a character boundary to fit a close frame", async () => {
  const { port } = await listening(LONG_NAME)
  for (const padding of ["", "a", "aa", "aaa"]) {
    const reason = await respondsTo(port, encodeHandshake({ ...PEER, clusterName: padding + "🏭".repeat(30) }))
    expect(reason).toContain(`cluster name "${padding}🏭`)
  }
})

test("the dialling side truncates its reason as well", async () => {
  const { network } = await listening(LONG_NAME)
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 })
  server.on("connection", (socket) => socket.send(encodeHandshake({ ...PEER, clusterName: `${LONG_NAME}!` })))
  await once(server, "listening")
  const { port } = server.address() as { port: number }
  await expect(network.requestByAddress("127.0.0.1", port, Buffer.from("1"), 5000)).rejects.toThrow("cluster name")
  server.close()
})

test("a handshake with unusable fields is refused", async () => {
  const { network, port } = await listening()
  network.setPeers([{ node: 2, hostId: "host-2", address: "127.0.0.1", port }])
  const wrong = [{ address: "a b" }, { address: "" }, { address: "a\nb" }, { address: "a/b" }, { port: 70_000 }]
  for (const fields of wrong) {
    expect(await respondsTo(port, encodeHandshake({ ...PEER, ...fields }))).toMatch(/^invalid address/)
  }
  expect(await respondsTo(port, msgpack.encode(["belvedere", { toString: 1 }]))).toBe("a malformed handshake")
})

test("a peer whose address cannot be dialled is reported as unreachable", async () => {
  const { network, log } = await listening()
  network.setPeers([{ node: 2, hostId: "host-2", address: "a b", port: 7000 }])
  await vi.waitFor(() => expect(log).toEqual([expect.stringContaining("link to node 2 at a b:7000: Invalid URL")]))
})

test("a request that its handler cannot parse closes only that connection", async () => {
  const { port, log } = await listening()
  const { network } = await listening()
  const ask = (text: string): Promise<Buffer> => network.requestByAddress("127.0.0.1", port, Buffer.from(text), 5000)
  await expect(ask("{")).rejects.toThrow("connection closed")
  expect(log).toEqual([expect.stringContaining("closed: SyntaxError")])
  expect(String(await ask("7"))).toBe("7")
})
