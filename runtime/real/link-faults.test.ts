import { afterEach, beforeEach, expect, test } from "vitest"
import { LANE } from "../network.ts"
import { type LinkFault, NO_LINK_FAULT } from "./link-faults.ts"
import { RealClock } from "./real-clock.ts"
import { WsNetwork } from "./ws-network.ts"

const ADDRESS = "127.0.0.1"
const received: string[][] = [[], [], []]
let networks: WsNetwork[]
let ports: number[]

/** Starts three fully connected nodes. */
beforeEach(async () => {
  networks = [1, 2, 3].map(
    (self) =>
      new WsNetwork({
        self,
        hostId: `host-${self}`,
        clusterName: "test",
        clusterId: "one",
        incarnation: 1,
        listenAddress: ADDRESS,
        broadcastAddress: ADDRESS,
        listenPort: 0,
        maxQueueBytes: 1_000_000,
        clock: new RealClock(),
        isTesting: true,
      }),
  )
  ports = (await Promise.all(networks.map((network) => network.listen()))).map(({ port }) => port)
  let links = 0
  networks.forEach((network, index) => {
    received[index] = []
    network.setPeers(
      ports.map((port, other) => ({ node: other + 1, hostId: `host-${other + 1}`, address: ADDRESS, port })),
    )
    network.start({
      message: (_from, _lane, bytes) => void received[index]!.push(bytes.toString()),
      link: () => links++,
    })
  })
  await until(() => links === 6)
})
afterEach(() => Promise.all(networks.map((network) => network.stop())))

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 1))
}

/** Sends a message and returns how long it takes to arrive. */
async function travelMs(from: number, to: number): Promise<number> {
  const start = performance.now()
  const before = received[to - 1]!.length
  networks[from - 1]!.send(to, LANE.data, Buffer.from("x"))
  await until(() => received[to - 1]!.length > before)
  return performance.now() - start
}

function fault(of: Partial<LinkFault>): void {
  networks[0]!.setFaults(new Map([[`${ADDRESS}:${ports[1]}`, { ...NO_LINK_FAULT, ...of }]]))
}

test("a delay affects only the messages sent to that peer", async () => {
  fault({ delayMs: 500, jitterMs: 100 })
  const held = travelMs(1, 2)
  await Promise.all([travelMs(1, 3), travelMs(2, 1)])
  expect(received[1]).toEqual([])
  expect(await held).toBeGreaterThanOrEqual(399)
})

test("a one-way fault drops one direction and keeps the connections open", async () => {
  fault({ losesSent: true })
  expect(networks[0]!.send(2, LANE.data, Buffer.from("lost"))).toBe(true)
  await travelMs(2, 1)
  fault({ losesReceived: true })
  networks[1]!.send(1, LANE.data, Buffer.from("lost"))
  await travelMs(1, 2)
  networks[0]!.setFaults(new Map())
  await Promise.all([travelMs(1, 2), travelMs(2, 1)])
  expect(received.flat()).toEqual(["x", "x", "x", "x"])
  expect(networks[0]!.linkStats()[0]?.outgoing).toMatchObject({ attempts: 1, isUp: true })
})

test("a partial fault drops a fraction of the sent messages", async () => {
  fault({ dropShare: 0.5 })
  for (let count = 0; count < 1000; count++) networks[0]!.send(2, LANE.data, Buffer.from("half"))
  fault({})
  await travelMs(1, 2)
  expect(received[1]!.length).toBeGreaterThan(400)
  expect(received[1]!.length).toBeLessThan(600)
})
