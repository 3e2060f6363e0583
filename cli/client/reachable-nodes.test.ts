import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { expect, onTestFinished, test } from "vitest"
import { reachableNodes } from "./reachable-nodes.ts"

test("a node that has just closed an idle connection is still reachable, and one that is named twice counts once", async () => {
  const server = createServer((_, response) => response.end('{"self": "a", "members": []}'))
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => void server.close())
  const targets = [{ host: "127.0.0.1", port: String((server.address() as AddressInfo).port) }]
  await reachableNodes(targets)
  server.closeAllConnections()
  expect(await reachableNodes(targets)).toEqual({ targets, hostIds: ["a"], isPartial: false })
  expect(await reachableNodes([...targets, ...targets])).toMatchObject({ targets, hostIds: ["a"] })
})
