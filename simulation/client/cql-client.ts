// A minimal client for version 5 of the native protocol, over any byte transport. Tests use the same client for
// simulated nodes and for real Cassandra, so that any difference comes from the server. It handles one request at a
// time.
import { OPCODE } from "../../cql/protocol/opcode.ts"
import { SegmentDecoder, encodeSegments } from "../../cql/protocol/segment.ts"
import {
  type ResponseFrame,
  type BatchStatement,
  type QueryParameters,
  authResponseFrame,
  batchFrame,
  errorOf,
  executeFrame,
  parseFrames,
  prepareFrame,
  queryFrame,
  startupFrame,
} from "../../cql/protocol/client-side.ts"
import { Buffer } from "../../runtime/pure.ts"

const FRAME = { version: 5, stream: 1 }

export interface Login {
  readonly name: string
  readonly password: string
}
const SUPERUSER: Login = { name: "cassandra", password: "cassandra" }

/** Thrown when the server responds to STARTUP or to authentication with an error. */
export class RefusedError extends Error {
  readonly response: ResponseFrame
  constructor(answer: ResponseFrame) {
    super(errorOf(answer).message)
    this.response = answer
  }
}

export class CqlClient {
  readonly #send: (bytes: Buffer) => void
  readonly #decoder = new SegmentDecoder(5, false)
  #isSegmented = false
  #received = Buffer.alloc(0)
  #payload = Buffer.alloc(0)
  #waiting: { resolve(answer: ResponseFrame): void; reject(error: Error): void } | null = null
  #failure: Error | null = null

  /** The client writes its bytes to `send`. The caller must pass the server's bytes to `received`. */
  constructor(send: (bytes: Buffer) => void) {
    this.#send = send
  }

  /** Performs the STARTUP handshake, and logs in if the server requires authentication. */
  async start({ name, password }: Login = SUPERUSER): Promise<void> {
    const hello = await this.#request(startupFrame(undefined, FRAME))
    this.#isSegmented = hello.opcode !== OPCODE.error
    const answer =
      hello.opcode === OPCODE.authenticate
        ? await this.#request(authResponseFrame(Buffer.from(`\0${name}\0${password}`), FRAME))
        : hello
    if (answer.opcode === OPCODE.error) throw new RefusedError(answer)
    if (answer.opcode !== OPCODE.ready && answer.opcode !== OPCODE.authSuccess)
      throw new Error(`opcode ${answer.opcode}`)
  }

  query(text: string, parameters: QueryParameters): Promise<ResponseFrame> {
    return this.#request(queryFrame(text, parameters, FRAME))
  }
  prepare(text: string): Promise<ResponseFrame> {
    return this.#request(prepareFrame(text, null, FRAME))
  }
  execute(id: Uint8Array, resultMetadataId: Uint8Array, parameters: QueryParameters): Promise<ResponseFrame> {
    return this.#request(executeFrame(id, resultMetadataId, parameters, FRAME))
  }

  batch(type: number, statements: readonly BatchStatement[], parameters: QueryParameters): Promise<ResponseFrame> {
    return this.#request(batchFrame(type, statements, parameters, FRAME))
  }

  received(bytes: Uint8Array): void {
    this.#received = Buffer.concat([this.#received, bytes])
    if (this.#isSegmented) this.#openSegments()
    else {
      this.#payload = Buffer.concat([this.#payload, this.#received])
      this.#received = Buffer.alloc(0)
    }
    const size = this.#payload.length < 9 ? Infinity : 9 + this.#payload.readInt32BE(5)
    if (this.#payload.length < size) return
    const [answer] = parseFrames(this.#payload.subarray(0, size))
    this.#payload = this.#payload.subarray(size)
    const waiting = this.#waiting
    this.#waiting = null
    if (answer !== undefined) waiting?.resolve(answer)
  }

  get isClosed(): boolean {
    return this.#failure !== null
  }

  /** Call this when the connection has closed. It rejects the request in flight and all later ones. */
  closed(): void {
    this.#failure = new Error("the server has closed the connection")
    this.#waiting?.reject(this.#failure)
  }

  #openSegments(): void {
    const parts = [this.#payload]
    for (;;) {
      const size = this.#decoder.size(this.#received, 0, this.#received.length)
      if (size === 0 || size > this.#received.length) break
      this.#decoder.open(this.#received, 0, size)
      parts.push(Buffer.from(this.#decoder.payload.subarray(this.#decoder.from, this.#decoder.to)))
      this.#received = this.#received.subarray(size)
    }
    this.#payload = Buffer.concat(parts)
  }

  #request(frame: Buffer): Promise<ResponseFrame> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    if (this.#waiting !== null) throw new Error("one request at a time")
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject }
      this.#send(this.#isSegmented ? encodeSegments(frame, 0, frame.length, false) : frame)
    })
  }
}
