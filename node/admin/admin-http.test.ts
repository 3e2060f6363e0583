// Tests access control on the admin port.
import { request } from "node:http"
import type { AddressInfo } from "node:net"
import { afterEach, expect, test } from "vitest"
import { type AdminState, startAdminHttp } from "./admin-http.ts"
import type { OperationParts } from "./operations.ts"

const stops: (() => unknown)[] = []
afterEach(() => stops.splice(0).forEach((stop) => stop()))

type Access = Pick<AdminState, "isOpen" | "hostNames"> & { token: string | null; tokenPath?: string | null }
type Ask = (path: string, headers?: Record<string, string>) => Promise<number | undefined>

/**
 * Starts an admin server and returns a function that sends it a request. The server sees every connection as coming
 * from `caller`.
 */
async function serve({ token, tokenPath = null, ...access }: Access, caller = "127.0.0.1"): Promise<Ask> {
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
  const server = await startAdminHttp(
    "127.0.0.1",
    0,
    {
      ...access,
      secret: { adminToken: token, tokenPath },
      hostId: () => "",
      ready: () => true,
      health: () => ({}),
      testing: null,
      metrics: () => [],
      machine: {
        address: "127.0.0.1",
        report: () => ({ hostId: "", endpoint: "", adminPorts: [port], index: 0, members: [], left: [] }),
      },
      control: async () => ({}),
      operations: {} as OperationParts,
    },
    log,
  )
  server.on("connection", (socket) => Object.defineProperty(socket, "remoteAddress", { value: caller }))
  stops.push(() => server.close())
  const port: number = (server.address() as AddressInfo).port
  return (path, headers = {}) =>
    new Promise((resolve, reject) => {
      const method = path.includes("/operations/") ? "POST" : "GET"
      request({ host: "127.0.0.1", port, path, method, headers, agent: false }, (response) => {
        resolve(response.resume().statusCode)
      })
        .on("error", reject)
        .end()
    })
}

test("an open port serves any client except a web page of another origin", async () => {
  const ask = await serve({ token: null, isOpen: true })
  expect(await ask("/health")).toBe(200)
  expect(await ask("/health", { origin: "http://example.com" })).toBe(403)
})

test.each(["10.0.0.9", "::ffff:10.0.0.9", "1127.0.0.1", ""])(
  "without a token, '%s' gets only /ready and /health",
  async (caller) => {
    const ask = await serve({ token: null, isOpen: false }, caller)
    for (const path of ["/ready", "/health"]) expect(await ask(path), path).toBe(200)
    for (const path of ["/operations/any", "/metrics", "/activity", "/nothing"]) expect(await ask(path), path).toBe(403)
    expect(await ask("/operations/any", { "x-forwarded-for": "127.0.0.1" })).toBe(403)
    expect(await ask("/health", { origin: "http://example.com" })).toBe(403)
    expect(await ask("/health", { host: "example.com" })).toBe(403)
  },
)

test.each(["127.0.0.1", "127.3.2.1", "::1", "::ffff:127.0.0.1"])(
  "without a token, %s runs operations on any admin address",
  async (caller) => {
    const ask = await serve({ token: null, isOpen: false }, caller)
    expect(await ask("/operations/any")).toBe(200)
    expect(await ask("/operations/any", { origin: "http://example.com" })).toBe(403)
    expect(await ask("/operations/any", { host: "example.com" })).toBe(403)
    expect(await ask("/fault?cut=2")).toBe(403)
  },
)

test("without a token, the Host header may be IPv6 or a name in the node's address options", async () => {
  const ask = await serve({ token: null, isOpen: true, hostNames: ["db1"] })
  for (const host of ["DB1:7199", "[::1]:7199"])
    expect(await ask("/metrics", { host, origin: `http://${host}` }), host).toBe(200)
  expect(await ask("/metrics", { host: "db1.example.com" })).toBe(403)
})

test("with a token, every route but /ready requires it", async () => {
  const ask = await serve({ token: "a token of this node", isOpen: false })
  expect(await ask("/health", { authorization: "Bearer a token of this node" })).toBe(200)
  for (const authorization of ["", "Bearer ", "Bearer a token of this nodE", "a token of this node"])
    expect(await ask("/health", { authorization }), authorization).toBe(403)
  expect(await ask("/operations/any")).toBe(403)
  expect(await ask("/ready")).toBe(200)
})

test("the machine's routes need the token, and relay only to its own nodes", async () => {
  const ask = await serve({ token: "secret", isOpen: false })
  const remote = await serve({ token: null, isOpen: false }, "10.0.0.9")
  const headers = { authorization: "Bearer secret" }
  for (const path of ["/machine", "/machine/metrics", "/nodes/1/machine", "/nodes/1/operations/any"])
    expect([await ask(path), await remote(path), await ask(path, headers)], path).toEqual([403, 403, 200])
  for (const path of ["/nodes/0/machine", "/nodes/2/machine", "/nodes/1/nodes/1/machine", "/nodes/1/faults"])
    expect(await ask(path, headers), path).toBe(404)
})

test("a derived token leaves /health open, and the metrics open on loopback", async () => {
  const access = { token: "a derived token of a node", tokenPath: "admin-token", isOpen: false }
  const paths = ["/ready", "/health", "/metrics", "/machine/metrics", "/machine", "/activity", "/operations/any"]
  const [local, remote] = [await serve(access), await serve(access, "10.0.0.9")]
  expect(await Promise.all(paths.map((path) => local(path)))).toEqual([200, 200, 200, 200, 403, 403, 403])
  expect(await Promise.all(paths.map((path) => remote(path)))).toEqual([200, 200, 403, 403, 403, 403, 403])
  expect(await remote("/metrics", { authorization: `Bearer ${access.token}` })).toBe(200)
})
