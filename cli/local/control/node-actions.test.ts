// Removing a node while the others disagree about the ring. Small HTTP servers stand in for the admin ports.
import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { expect, onTestFinished, test } from "vitest"
import { NODE_ACTIONS } from "./node-actions.ts"

/** node4 joined at this epoch, and has left at any later one. */
const JOINED = 5

/** Removes node4, and returns what happened. A node without an epoch is stopped. */
async function removeNode4(epochs: readonly (number | null)[]): Promise<string[]> {
  const events: string[] = []
  const nodes = await Promise.all(
    epochs.map(async (epoch, index) => {
      const [name, address] = [`node${index + 1}`, "127.0.0.1"]
      const server = createServer(({ url }, response) => {
        const operation = /decommission|removenode/.exec(url!)?.[0]
        if (operation !== undefined) events.push(`${operation} on ${name}`)
        const members = epoch === JOINED && events.length === 0 ? [{ address, port: 7003 }] : []
        response.end(JSON.stringify({ epoch, members }))
      }).listen(0, address)
      onTestFinished(() => void server.close())
      await once(server, "listening")
      const adminPort = (server.address() as AddressInfo).port
      return { name, address, adminPort, listenPort: 7000 + index, state: epoch === null ? "stopped" : "running" }
    }),
  )
  const cluster = { nodes, remove: () => events.push("deleted") }
  await NODE_ACTIONS.remove(nodes[3] as never, cluster as never, []).catch((error) => events.push(error.message))
  return events
}

const REFUSED = [expect.stringContaining("node4 was not removed")]

test.each([
  ["one node missed the join", [4, 5, 5, 5], ["decommission on node4", "deleted"]],
  ["one node missed the join, and node4 is down", [4, 5, 5, null], ["removenode on node2", "deleted"]],
  ["only node4 knows of the join", [4, 4, null, 5], REFUSED],
  ["the nodes that know of the join are down", [4, null, null, null], REFUSED],
  ["one node missed that node4 has left", [5, 6, 6, null], ["deleted"]],
])("a node's data is deleted only once it has left the ring: %s", async (_, epochs, expected) => {
  expect(await removeNode4(epochs)).toEqual(expected)
})
