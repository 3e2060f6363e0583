// Checks how each port of a secured node responds to an unauthenticated connection. DAMAGED_FRAMES sets the number of
// corrupt frames that are sent without logging in.
import { once } from "node:events"
import { existsSync, readFileSync, readdirSync, readlinkSync, writeFileSync } from "node:fs"
import { request } from "node:http"
import { connect } from "node:net"
import { afterAll, beforeAll, expect, test, vi } from "vitest"
import { WebSocket } from "ws"
import { OPCODE } from "../../cql/protocol/opcode.ts"
import {
  authResponseFrame,
  batchFrame,
  executeFrame,
  optionsFrame,
  parseFrames,
  prepareFrame,
  queryFrame,
  registerFrame,
  startupFrame,
} from "../../cql/protocol/client-side.ts"
import { encodeHandshake } from "../../runtime/real/network-handshake.ts"
import { createSimulation } from "../../runtime/simulated/simulation.ts"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"
import { temporaryDirectory } from "../processes/launcher.ts"

const DAMAGED_FRAMES = Number(process.env["DAMAGED_FRAMES"] ?? 2000)
const REQUESTS = [
  queryFrame("SELECT * FROM system.local"),
  prepareFrame("SELECT * FROM system.local"),
  executeFrame(Buffer.alloc(16), Buffer.alloc(16)),
  batchFrame(0, []),
  registerFrame(["SCHEMA_CHANGE"]),
]
const directory = temporaryDirectory()
let cluster: TestCluster

beforeAll(async () => {
  writeFileSync(`${directory.path}/secret`, "a secret of this cluster\n")
  const nodeArguments = [
    "--authenticator",
    "PasswordAuthenticator",
    "--default-superuser",
    "--cluster-secret-file",
    `${directory.path}/secret`,
  ]
  vi.stubEnv("NODE_OPTIONS", `--expose-gc --import ${new URL("memory-probe.ts", import.meta.url).href}`)
  cluster = await startCluster({ nodes: 1, nodeArguments })
})
afterAll(async () => {
  await cluster.stop()
  directory.remove()
})

/** Sends the frames on one connection, and returns the opcode of each response. */
async function converse(frames: readonly Buffer[]): Promise<number[]> {
  const socket = connect(9042, FIRST_ADDRESS)
  const opcodes: number[] = []
  for (const frame of frames) {
    socket.write(frame)
    opcodes.push(parseFrames((await once(socket, "data"))[0] as Buffer)[0]!.opcode)
  }
  socket.destroy()
  return opcodes
}

function status(method: string, path: string, headers: Record<string, string> = {}): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request({ host: FIRST_ADDRESS, port: 7199, method, path, headers }, (answer) => resolve(answer.resume().statusCode))
      .on("error", reject)
      .end()
  })
}

/** Returns the node's memory after a full garbage collection. The resident size also covers native allocations. */
async function collectedMemory(): Promise<{ liveMiB: number; residentMiB: number }> {
  const child = cluster.local.node(1).process!
  child.kill("SIGUSR2")
  const [{ heapUsed, external, rss }] = (await once(child, "message")) as [NodeJS.MemoryUsage]
  return { liveMiB: Math.round((heapUsed + external) / 2 ** 20), residentMiB: Math.round(rss / 2 ** 20) }
}

test.runIf(existsSync("/proc/net/tcp"))("three ports are open", () => {
  const descriptors = `/proc/${cluster.local.node(1).process!.pid}/fd`
  const own = new Set(
    readdirSync(descriptors)
      .map((name) => `${descriptors}/${name}`)
      .filter(existsSync)
      .map((path) => readlinkSync(path)),
  )
  const lines = ["tcp", "tcp6", "udp", "udp6"]
    .map((name) => `/proc/net/${name}`)
    .filter(existsSync)
    .flatMap((path) => readFileSync(path, "utf8").split("\n"))
  const listening = lines
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => own.has(`socket:[${fields[9]}]`) && fields[2]!.endsWith(":0000"))
  expect([...new Set(listening.map((fields) => Number.parseInt(fields[1]!.split(":")[1]!, 16)))].sort()).toEqual([
    7000, 7199, 9042,
  ])
})

test("the client port runs nothing without the password", async () => {
  const refusals = REQUESTS.map(() => OPCODE.error)
  const logIn = (password: string): Buffer => authResponseFrame(Buffer.from(`\0cassandra\0${password}`))
  expect(
    await converse([
      optionsFrame(),
      ...REQUESTS,
      startupFrame(),
      ...REQUESTS,
      logIn("wrong"),
      ...REQUESTS,
      logIn("cassandra"),
      REQUESTS[0]!,
    ]),
  ).toEqual([
    OPCODE.supported,
    ...refusals,
    OPCODE.authenticate,
    ...refusals,
    OPCODE.error,
    ...refusals,
    OPCODE.authSuccess,
    OPCODE.result,
  ])
})

test("the internode port sends nothing to an unauthenticated connection, and accepts only small messages from it", async () => {
  const closing = async (message: Buffer): Promise<string> => {
    const socket = new WebSocket(`ws://${FIRST_ADDRESS}:7000`)
    socket
      .on("message", () => expect.fail("an answer"))
      .on("error", () => {})
      .on("open", () => socket.send(message))
    return new Promise((resolve) => socket.on("close", (code, reason) => resolve(`${code} ${String(reason)}`)))
  }
  const handshake = encodeHandshake({
    clusterName: "Test Cluster",
    self: 0,
    hostId: "",
    incarnation: 1,
    clusterId: "",
    address: "",
    port: 1,
  })
  expect(await closing(handshake)).toBe("4001 it does not know this cluster's secret")
  // The node closes the connection before the whole message has arrived.
  expect(await closing(Buffer.alloc(4_000_000))).toBe("1006 ")
})

test("corrupt frames before login do not crash the node, and memory stays flat", async () => {
  const { random } = createSimulation(Number(process.env["SEED"] ?? 1), {})
  const below = (count: number): number => random.uint32() % count
  const whole = [...REQUESTS, optionsFrame(), startupFrame(), authResponseFrame(Buffer.from("\0nobody\0guess"))]
  const damaged = (from: number): Buffer => {
    const frame = Buffer.from(whole[below(whole.length)]!)
    for (let left = 1 + below(3); left > 0 && from < frame.length; left--)
      frame[from + below(frame.length - from)] = below(256)
    frame[1] = below(32)
    return frame
  }
  const memoryAfter = async (count: number) => {
    for (let sent = 0; sent < count; sent += 50) {
      const start = [
        [],
        [startupFrame()],
        [startupFrame({ CQL_VERSION: "3.0.0", COMPRESSION: below(2) === 0 ? "lz4" : "snappy" })],
      ][below(3)]!
      // A corrupt header closes the connection, so only the last frame may have one.
      const frames = [...start, ...Array.from({ length: 49 }, () => damaged(9)), damaged(0)]
      await new Promise((resolve) =>
        connect(9042, FIRST_ADDRESS)
          .on("error", () => {})
          .on("close", resolve)
          .resume()
          .end(Buffer.concat(frames)),
      )
    }
    return collectedMemory()
  }
  const [half, end] = [await memoryAfter(DAMAGED_FRAMES / 2), await memoryAfter(DAMAGED_FRAMES / 2)]
  if (DAMAGED_FRAMES > 2000)
    console.log(`reported: ${JSON.stringify(half)} after half of the frames, ${JSON.stringify(end)} after all`)
  expect(end.liveMiB - half.liveMiB).toBeLessThan(4)
  expect(end.residentMiB - half.residentMiB).toBeLessThan(32)
  expect(await cluster.health(1)).toMatchObject({ ready: true, unexpectedExceptions: 0 })
})

test("the admin port rejects DNS rebinding, and does not treat Object.prototype properties as operations", async () => {
  expect
    .soft(
      await status("POST", "/operations/info", { host: "rebound.example:7199", origin: "http://rebound.example:7199" }),
    )
    .toBe(403)
  expect.soft(await status("GET", "/health", { host: "rebound.example:7199" })).toBe(403)
  for (const verb of ["constructor", "toString", "__proto__"])
    expect(await status("POST", `/operations/${verb}`), verb).toBe(404)
  expect(await status("POST", "/operations/info")).toBe(200)
})
