// The handshake of one connection: OPTIONS, STARTUP and, if clients must log in, AUTH_RESPONSE. It handles every frame
// until the session is ready. The header of server-connection.ts lists the stages.
import type { ReportBug } from "../../runtime/bugs.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { ByteConnection } from "../../runtime/byte-listener.ts"
import { ProtocolError, type RequestError } from "../errors.ts"
import { UnexpectedError, clientErrorOf } from "../unexpected.ts"
import { MAX_CREDENTIALS, decodeCredentials, badCredentialsError } from "./authenticator.ts"
import type { ClientSession } from "./client-session.ts"
import type { FrameCompression } from "./compression.ts"
import { FRAME_HEADER_SIZE } from "./frame.ts"
import { OPCODE, type Opcode, opcodeName } from "./opcode.ts"
import type { OutputBuffer } from "./output-buffer.ts"
import { writeString } from "./primitives.ts"
import { decodeStartup } from "./startup.ts"
import { encodeSupported } from "./supported.ts"
import type { ConnectionResources } from "./connection-resources.ts"

/** The operations that the handshake needs from its connection. */
export interface HandshakeOwner {
  readonly reportBug: ReportBug
  /** Begins a frame without flags in the connection's output buffer. */
  beginFrame(version: number, stream: number, opcode: Opcode): void
  endFrame(): void
  sendError(version: number, stream: number, error: RequestError): void
  /** Decompresses the request's body and skips its custom payload, as the frame's flags require. */
  openBody(flags: number): void
  /** Switches to the framing and compression that STARTUP negotiated. */
  startFraming(version: number, compression: FrameCompression | null): void
}

export class Handshake {
  readonly #owner: HandshakeOwner
  readonly #connection: ByteConnection
  readonly #session: ClientSession
  readonly #context: ConnectionResources
  readonly #output: OutputBuffer
  #stage: "starting" | "authenticating" | "ready" = "starting"
  /** True while a password is being checked. */
  #isLoggingIn = false

  constructor(
    owner: HandshakeOwner,
    connection: ByteConnection,
    session: ClientSession,
    context: ConnectionResources,
    output: OutputBuffer,
  ) {
    this.#owner = owner
    this.#connection = connection
    this.#session = session
    this.#context = context
    this.#output = output
  }

  /** Handles a frame that arrives before the session is ready. */
  beforeReady(bytes: Buffer, at: number, end: number, version: number, stream: number, opcode: Opcode): void {
    const { body } = this.#context.decoder
    const out = this.#output.writer
    const start = out.length
    body.reset(bytes, at + FRAME_HEADER_SIZE, end)
    try {
      if (this.#stage === "authenticating") {
        this.#authResponse(bytes[at + 1] as number, stream, opcode)
      } else if (opcode === OPCODE.options) {
        this.#owner.beginFrame(version, stream, OPCODE.supported)
        encodeSupported(out, this.#context.cqlVersion)
        this.#owner.endFrame()
      } else if (opcode === OPCODE.startup) {
        this.#startup(version, stream)
      } else {
        throw new ProtocolError(`Unexpected message ${opcodeName(opcode)}, expecting STARTUP or OPTIONS`)
      }
    } catch (error) {
      const answer = clientErrorOf(error)
      if (answer instanceof UnexpectedError)
        this.#owner.reportBug(error, `a ${opcodeName(opcode)} of ${this.#connection.remote}`)
      // Discard any partly written response.
      this.#output.writer.length = start
      this.#owner.sendError(version, stream, answer)
    }
  }

  #startup(version: number, stream: number): void {
    const { options, compression } = decodeStartup(this.#context.decoder.body, version)
    const { authenticator } = this.#context
    const out = this.#output.writer
    this.#owner.beginFrame(version, stream, authenticator === null ? OPCODE.ready : OPCODE.authenticate)
    if (authenticator !== null) writeString(out, authenticator.className)
    this.#owner.endFrame()
    this.#stage = authenticator === null ? "ready" : "authenticating"
    this.#session.start(version, options, authenticator === null)
    this.#owner.startFraming(version, compression)
  }

  #authResponse(flags: number, stream: number, opcode: Opcode): void {
    const {
      authenticator,
      decoder: { body },
    } = this.#context
    if (opcode !== OPCODE.authResponse || this.#isLoggingIn || authenticator === null)
      throw new ProtocolError(`Unexpected message ${opcodeName(opcode)}, expecting SASL_RESPONSE`)
    if (flags !== 0) this.#owner.openBody(flags)
    const { name, password } = decodeCredentials(body.bytes())
    // Limit the size of the credentials, because they stay in memory while the login attempt is queued.
    if (name.length + password.length > MAX_CREDENTIALS)
      throw badCredentialsError("Provided username and/or password are too long")
    this.#isLoggingIn = true
    const login = authenticator.logIn(name, password, this.#connection.remote, this.#session)
    login.then(
      (role) => this.#loggedIn(stream, role),
      (error: unknown) => {
        this.#isLoggingIn = false
        const answer = clientErrorOf(error)
        if (answer instanceof UnexpectedError) this.#owner.reportBug(error, `the login of ${this.#connection.remote}`)
        this.#owner.sendError(this.#session.version, stream, answer)
      },
    )
  }

  #loggedIn(stream: number, role: string): void {
    this.#isLoggingIn = false
    this.#stage = "ready"
    this.#session.role = role
    this.#session.ready = true
    const out = this.#output.writer
    this.#owner.beginFrame(this.#session.version, stream, OPCODE.authSuccess)
    // AUTH_SUCCESS carries a null token, since PLAIN has no further step.
    out.int32(-1)
    this.#owner.endFrame()
  }
}
