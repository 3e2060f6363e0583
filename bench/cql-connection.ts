// A minimal CQL client for requests outside the load generator: DDL, PREPARE and single queries. It speaks protocol v4
// and sends one request at a time. A real driver is avoided because its startup alone costs more than some of the
// operations being measured.
import { type Socket, createConnection } from "node:net"

export const OPCODE = {
  error: 0,
  startup: 1,
  ready: 2,
  authenticate: 3,
  query: 7,
  result: 8,
  prepare: 9,
  execute: 10,
  authResponse: 15,
} as const
export const HEADER_BYTES = 9

export function frame(opcode: number, body: Buffer): Buffer {
  return Buffer.concat([Buffer.from([4, 0, 0, 0, opcode]), int32(body.length), body])
}
export function startupFrame(): Buffer {
  return frame(OPCODE.startup, Buffer.concat([Buffer.from([0, 1]), shortString("CQL_VERSION"), shortString("3.0.0")]))
}
/** Builds an AUTH_RESPONSE frame from `BENCH_LOGIN=name:password`, or for the default superuser if that is unset. */
export function authResponseFrame(): Buffer {
  return frame(
    OPCODE.authResponse,
    longString(`\0${(process.env["BENCH_LOGIN"] ?? "cassandra:cassandra").replace(":", "\0")}`),
  )
}
export function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}
function shortString(text: string): Buffer {
  return Buffer.concat([Buffer.from([0, text.length]), Buffer.from(text)])
}
function longString(text: string): Buffer {
  const bytes = Buffer.from(text)
  return Buffer.concat([int32(bytes.length), bytes])
}

/** Formats the code and message in the body of an ERROR frame. */
export function errorText(body: Buffer): string {
  return `error 0x${body.readInt32BE(0).toString(16)}: ${body.toString("utf8", 6, 6 + body.readUInt16BE(4))}`
}

export class CqlConnection {
  readonly #socket: Socket
  #received = Buffer.alloc(0)
  #waiting: { resolve(body: Buffer): void; reject(error: Error): void } | null = null

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.setNoDelay(true)
    socket.on("data", (bytes) => this.#receive(bytes))
    socket.on("error", (error) => this.#fail(error))
    socket.on("close", () => this.#fail(new Error("the server closed the connection")))
  }

  static async connect(address: string, port: number): Promise<CqlConnection> {
    const socket = createConnection(port, address)
    await new Promise<void>((resolve, reject) => {
      socket.once("connect", resolve)
      socket.once("error", reject)
    })
    const connection = new CqlConnection(socket)
    // READY has an empty body. A non-empty one is AUTHENTICATE, so the server requires a login.
    if ((await connection.#request(startupFrame())).length > 0) await connection.#request(authResponseFrame())
    return connection
  }

  /** Runs a statement at consistency level ONE and returns the body of the RESULT frame. Rejects on an ERROR frame. */
  query(text: string): Promise<Buffer> {
    return this.#request(frame(OPCODE.query, Buffer.concat([longString(text), Buffer.from([0, 1, 0])])))
  }

  /** Prepares a statement and returns its id. */
  async prepare(text: string): Promise<Buffer> {
    const body = await this.#request(frame(OPCODE.prepare, longString(text)))
    return body.subarray(6, 6 + body.readUInt16BE(4))
  }

  close(): void {
    this.#waiting = null
    this.#socket.destroy()
  }

  #request(bytes: Buffer): Promise<Buffer> {
    if (this.#socket.destroyed) return Promise.reject(new Error("the connection is closed"))
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject }
      this.#socket.write(bytes)
    })
  }

  #receive(bytes: Buffer): void {
    this.#received = Buffer.concat([this.#received, bytes])
    if (this.#received.length < HEADER_BYTES) return
    const end = HEADER_BYTES + this.#received.readInt32BE(5)
    if (this.#received.length < end) return
    const opcode = this.#received[4]
    const body = this.#received.subarray(HEADER_BYTES, end)
    this.#received = this.#received.subarray(end)
    const waiting = this.#waiting
    this.#waiting = null
    if (opcode === OPCODE.error) waiting?.reject(new Error(errorText(body)))
    else waiting?.resolve(body)
  }

  #fail(error: Error): void {
    this.#waiting?.reject(error)
    this.#waiting = null
  }
}
