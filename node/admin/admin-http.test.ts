// Who may ask on the admin port.
import type { AddressInfo } from "node:net"
import { afterEach, expect, test } from "vitest"
import { type AdminState, startAdminHttp } from "./admin-http.ts"
import type { OperationParts } from "./operations.ts"

const stops: (() => unknown)[] = []
afterEach(() => stops.splice(0).forEach((stop) => stop()))

async function serve(access: Pick<AdminState, "token" | "isOpen">): Promise<(path: string, headers?: Record<string, string>) => Promise<number>> {
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
  const server = await startAdminHttp("127.0.0.1", 0, { ...access, ready: () => true, health: () => ({}), testing: null, metrics: () => [], control: async () => null, operations: {} as OperationParts }, log)
  stops.push(() => server.close())
  return async (path, headers = {}) => (await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`, { headers })).status
}

test("on loopback everybody, but no web page", async () => {
  const ask = await serve({ token: null, isOpen: true })
  expect(await ask("/health")).toBe(200)
  expect(await ask("/health", { origin: "http://example.com" })).toBe(403)
})

test("elsewhere nobody without a token: only whether the node is ready is told", async () => {
  const ask = await serve({ token: null, isOpen: false })
  expect(await ask("/ready")).toBe(200)
  for (const path of ["/health", "/operations/decommission", "/fault", "/nothing"]) expect(await ask(path), path).toBe(403)
})

test("with a token whoever has it", async () => {
  const ask = await serve({ token: "a token of this node", isOpen: false })
  expect(await ask("/health", { authorization: "Bearer a token of this node" })).toBe(200)
  for (const authorization of ["", "Bearer ", "Bearer a token of this nodE", "a token of this node"]) expect(await ask("/health", { authorization }), authorization).toBe(403)
  expect(await ask("/ready")).toBe(200)
})
