import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { expect, onTestFinished, test, vi } from "vitest"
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

test.each([
  ['{"error": "the token is missing or wrong"}', "has no admin token"],
  ['{"challenge": "any"}', "is another node, or has another token"],
  ["<html>", "not that of an admin port"],
])("an endpoint that answers %s gets the token only if it is named", async (refusal, reason) => {
  vi.stubEnv("BELVEDERE_ADMIN_TOKEN", "secret")
  onTestFinished(() => void vi.unstubAllEnvs())
  const server = createServer(({ headers }, response) =>
    headers.authorization === "Bearer secret"
      ? response.end('{"self": "a", "members": []}')
      : response.writeHead(403).end(refusal),
  )
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => void server.close())
  const target = { host: "127.0.0.1", port: String((server.address() as AddressInfo).port) }
  await expect(reachableNodes([{ ...target, guessedFor: ["a"] }])).rejects.toThrow(reason)
  expect(await reachableNodes([target])).toMatchObject({ hostIds: ["a"] })
})

test("a guessed endpoint cannot stand for a member at another address", async () => {
  const members = ["a", "b"].map((hostId) => ({ hostId, address: hostId, port: 7000, isUp: true }))
  const endpoint = (self: string, guessedFor?: string[]) => ({
    host: "127.0.0.1",
    port: "7199",
    guessedFor,
    send: async () => ({ self, members }),
  })
  const [named, guessed] = [endpoint("a"), endpoint("b", ["b"])]
  expect((await reachableNodes([endpoint("a", ["c"]), named, guessed])).targets).toEqual([named, guessed])
  await expect(reachableNodes([named, endpoint("b", ["c"])])).rejects.toThrow("not a member at that address")
})
