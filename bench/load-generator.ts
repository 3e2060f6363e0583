// The load generator. load.ts starts it as a separate process with a `Load` as JSON, and it prints a `LoadResult` as
// one line of JSON.
//
// It shares the machine with the server, so it must be cheap. Client drivers cost 10 us per request. This generator
// costs about 0.5 us when requests are pipelined, and reports its own cost. To get there:
// - Each socket reads into one reusable buffer (`onread`), and only the headers of responses are parsed.
// - Requests are copies of prebuilt frames (request-template.ts). All requests issued during one read event go out in
//   one write.
// - The clock is read once per read event.
//
// By default the load is a closed loop: every connection keeps `outstanding` requests in flight.
//
// With `rate` it is an open loop: each request is sent when it is due and its latency counts from that time, so a
// server that stalls is charged for every request it delayed (no coordinated omission). Timers have a resolution of
// TICK_MS, so a request that falls due during the generator's sleep counts from the intended end of that sleep. Any
// oversleeping is included in the latency.
import { type Socket, type TcpNetConnectOpts, createConnection } from "node:net"
import { type ConnectionOptions, connect as connectTls } from "node:tls"
import { authResponseFrame, startupFrame } from "../cql/protocol/client-side.ts"
import { FRAME_HEADER_SIZE } from "../cql/protocol/frame.ts"
import { OPCODE } from "../cql/protocol/opcode.ts"
import { connectTo, credentials } from "./cql-connection.ts"
import { LatencyHistogram } from "./latencies.ts"
import type { Load, LoadResult } from "./load.ts"
import { type CpuTime, cpuTime } from "./process-cpu.ts"
import { RequestTemplate } from "./request-template.ts"
import { ERROR_CODE } from "../cql/errors.ts"

const READ_BYTES = 256 * 1024
const MAX_ERRORS_PRINTED = 3
const TICK_MS = 1
const { username, password } = credentials()
const LOGIN = Buffer.from(`\0${username}\0${password}`)

const load = JSON.parse(process.argv[2]!) as Load
const addresses = [load.address, ...(load.others ?? []).map(({ address }) => address)]
const pids = load.pid === undefined ? [] : [load.pid, ...(load.others ?? []).map(({ pid }) => pid)]
const templates: RequestTemplate[] = []
for (const { query, values } of [load, ...(load.inTurnWith ?? [])]) {
  // A prepared statement has the same id on every node.
  let statement = Buffer.alloc(0)
  for (const address of addresses) {
    const setup = await connectTo(address, load.port)
    statement = Buffer.from((await setup.prepare(query)).id)
    setup.close()
  }
  templates.push(new RequestTemplate(statement, values, load.consistency ?? 1))
}

const latencies = new LatencyHistogram()
const limit = load.count ?? Number.POSITIVE_INFINITY
let issued = 0
let answered = 0
let errors = 0
let refused = 0
let nowMs = performance.now()
let timestampMicros = Date.now() * 1000
/** Sends the overdue requests that were waiting for a free stream id. Set only in an open loop. */
let sendOverdue: (() => void) | null = null

class FastConnection {
  readonly #socket: Socket
  readonly #sentMs = new Float64Array(load.outstanding)
  readonly #free: number[] = []
  #out: Buffer
  #outLength = 0
  #isReady = false
  /** Parser state for a frame that spans several reads: the header bytes so far, and the body bytes still to come. */
  readonly #header = Buffer.alloc(FRAME_HEADER_SIZE)
  #headerLength = 0
  #bodyLeft = 0
  /** The bytes of an error's code that are still to come, and the code so far. */
  #codeLeft = 0
  #code = 0

  constructor(address: string, onReady: () => void) {
    this.#out = Buffer.allocUnsafeSlow(Math.max(...templates.map(({ size }) => size)) * load.outstanding)
    const connect: (options: TcpNetConnectOpts & ConnectionOptions) => Socket =
      load.isEncrypted === true ? connectTls : createConnection
    this.#socket = connect({
      host: address,
      port: load.port,
      noDelay: true,
      rejectUnauthorized: false,
      onread: {
        buffer: Buffer.allocUnsafeSlow(READ_BYTES),
        callback: (length, bytes) => {
          nowMs = performance.now()
          this.#skim(Buffer.from(bytes.buffer, bytes.byteOffset, length), onReady)
          this.#flush()
          sendOverdue?.()
          return true
        },
      },
    })
    this.#socket.once("error", fail)
    this.#socket.once("close", () => fail(new Error("the server closed the connection")))
    this.#socket.write(startupFrame(undefined, { stream: 0 }))
  }

  get hasFree(): boolean {
    return this.#free.length > 0
  }

  /** Makes all stream ids available and, in a closed loop, sends a request on each. */
  begin(): void {
    for (let stream = load.outstanding - 1; stream >= 0; stream--) this.#free.push(stream)
    if (load.rate === undefined) this.fill()
  }
  fill(): void {
    while (this.#free.length > 0 && issued < limit) this.issue(nowMs)
    this.#flush()
  }

  issue(sentMs: number): void {
    const stream = this.#free.pop()!
    this.#sentMs[stream] = sentMs
    const template = templates[issued++ % templates.length]!
    const micros = ++timestampMicros
    const high = Math.floor(micros / 2 ** 32)
    if (this.#outLength + template.size > this.#out.length) this.#flush()
    template.write(this.#out, this.#outLength, stream, high, micros - high * 2 ** 32)
    this.#outLength += template.size
  }
  flush(): void {
    this.#flush()
  }

  #skim(bytes: Buffer, onReady: () => void): void {
    let at = 0
    while (at < bytes.length) {
      if (this.#bodyLeft > 0) {
        const here = Math.min(this.#bodyLeft, bytes.length - at)
        if (this.#codeLeft > 0) this.#readError(bytes, at, at + here)
        this.#bodyLeft -= here
        at += here
        continue
      }
      let header = bytes
      let from = at
      if (this.#headerLength > 0 || bytes.length - at < FRAME_HEADER_SIZE) {
        const wanted = Math.min(FRAME_HEADER_SIZE - this.#headerLength, bytes.length - at)
        bytes.copy(this.#header, this.#headerLength, at, at + wanted)
        this.#headerLength += wanted
        at += wanted
        if (this.#headerLength < FRAME_HEADER_SIZE) return
        this.#headerLength = 0
        header = this.#header
        from = 0
      } else at += FRAME_HEADER_SIZE
      this.#bodyLeft =
        (header[from + 5]! << 24) | (header[from + 6]! << 16) | (header[from + 7]! << 8) | header[from + 8]!
      if (this.#isReady) this.#answered((header[from + 2]! << 8) | header[from + 3]!, header[from + 4]!)
      else if (header[from + 4] === OPCODE.authenticate) this.#socket.write(authResponseFrame(LOGIN, { stream: 0 }))
      else {
        this.#isReady = true
        onReady()
      }
    }
  }

  #readError(bytes: Buffer, from: number, to: number): void {
    for (let at = from; at < to && this.#codeLeft > 0; at++, this.#codeLeft--)
      this.#code = (this.#code << 8) | bytes[at]!
    if (this.#codeLeft > 0) return
    errors++
    if (this.#code === ERROR_CODE.overloaded) refused++
    else if (errors - refused <= MAX_ERRORS_PRINTED) printError(bytes.subarray(from, to))
  }

  #answered(stream: number, opcode: number): void {
    answered++
    if (opcode !== OPCODE.result) this.#codeLeft = 4
    latencies.add(nowMs - this.#sentMs[stream]!)
    this.#free.push(stream)
    if (load.rate === undefined && issued < limit) this.issue(nowMs)
  }

  #flush(): void {
    if (this.#outLength === 0) return
    this.#socket.write(this.#out.subarray(0, this.#outLength))
    this.#outLength = 0
    // The buffer can be reused if the kernel accepted the whole write, as it nearly always does. Otherwise the socket
    // still refers to it, so allocate a new one.
    if (this.#socket.writableLength > 0) this.#out = Buffer.allocUnsafeSlow(this.#out.length)
  }
}

function printError(body: Buffer): void {
  try {
    console.error(`error 0x${body.readInt32BE(0).toString(16)}: ${body.toString("utf8", 6, 6 + body.readUInt16BE(4))}`)
  } catch {
    console.error("an error response was split across reads and could not be decoded")
  }
}
function fail(error: Error): void {
  console.error(error.message)
  process.exit(1)
}

/**
 * Starts the open loop, which sends requests as they fall due, round robin over the connections with a free stream id.
 */
function startRate(connections: readonly FastConnection[], rate: number): void {
  let dueMs = performance.now()
  let sleptFromMs = dueMs
  let next = 0
  const send = (untilMs: number): void => {
    while (dueMs <= untilMs) {
      let connection: FastConnection | null = null
      for (let tries = 0; tries < connections.length && connection === null; tries++) {
        const candidate = connections[next++ % connections.length]!
        if (candidate.hasFree) connection = candidate
      }
      // Every connection is full. The request stays due, and the wait counts towards its latency.
      if (connection === null) break
      connection.issue(dueMs > sleptFromMs ? Math.max(dueMs, Math.min(sleptFromMs + TICK_MS, nowMs)) : dueMs)
      dueMs += 1000 / rate
    }
    for (const connection of connections) connection.flush()
  }
  const tick = (): void => {
    nowMs = performance.now()
    send(nowMs)
    sleptFromMs = nowMs
    setTimeout(tick, TICK_MS)
  }
  sendOverdue = () => send(sleptFromMs)
  tick()
}

const connections: FastConnection[] = []
for (let index = 0; index < load.connections; index++) {
  await new Promise<void>((resolve) => {
    connections.push(new FastConnection(addresses[index % addresses.length]!, resolve))
  })
}
nowMs = performance.now()
for (const connection of connections) connection.begin()
if (load.rate !== undefined) startRate(connections, load.rate)

/** Returns the CPU time summed over all servers, or null if the load names no server process. */
function serverCpu(): CpuTime | null {
  if (pids.length === 0) return null
  const times = pids.map(cpuTime)
  return {
    mainUs: times.reduce((sum, { mainUs }) => sum + mainUs, 0),
    allUs: times.reduce((sum, { allUs }) => sum + allUs, 0),
  }
}

let startedMs = performance.now()
let answeredBefore = 0
let ownBefore = process.cpuUsage()
let serverBefore = serverCpu()
function beginMeasuring(): void {
  startedMs = performance.now()
  answeredBefore = answered
  errors = 0
  refused = 0
  latencies.clear()
  ownBefore = process.cpuUsage()
  serverBefore = serverCpu()
}
function finish(): void {
  const seconds = (performance.now() - startedMs) / 1000
  const requests = answered - answeredBefore
  const own = process.cpuUsage(ownBefore)
  const server = serverCpu()
  const result: LoadResult = {
    requests,
    requestsPerSecond: requests / seconds,
    errors,
    refused,
    p50Ms: latencies.quantile(0.5),
    p99Ms: latencies.quantile(0.99),
    p999Ms: latencies.quantile(0.999),
    maximumMs: latencies.maximumMs,
    clientUs: (own.user + own.system) / requests,
    serverMainUs: server === null || serverBefore === null ? null : (server.mainUs - serverBefore.mainUs) / requests,
    serverAllUs: server === null || serverBefore === null ? null : (server.allUs - serverBefore.allUs) / requests,
  }
  process.stdout.write(JSON.stringify(result) + "\n", () => process.exit(0))
}

if (load.count !== undefined) {
  const poll = setInterval(() => {
    if (answered < limit) return
    clearInterval(poll)
    finish()
  }, 5)
} else {
  setTimeout(beginMeasuring, load.warmSeconds * 1000)
  setTimeout(finish, (load.warmSeconds + load.seconds) * 1000)
}
