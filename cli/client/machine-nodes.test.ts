import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { expect, onTestFinished, test } from "vitest"
import { findSiblings } from "./machine-nodes.ts"

test("the search for siblings skips those that have left", async () => {
  const paths: unknown[] = []
  const server = createServer(({ url }, response) => {
    paths.push(url)
    response.end(JSON.stringify({ hostId: "a", adminPorts: [7199, 7200, 7201], index: 0, left: [1] }))
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => void server.close())
  await findSiblings([{ host: "127.0.0.1", port: String((server.address() as AddressInfo).port) }], ["c"])
  expect(paths).toEqual(["/machine", "/nodes/3/machine"])
})
