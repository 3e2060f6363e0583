// One client's connection.
//
//   1. STARTUP fixes the version; in v5 everything behind its answer travels in segments, both ways.
//
//      stage            understands            goes on with
//      starting         OPTIONS, STARTUP       STARTUP: answered with READY, or with AUTHENTICATE where clients log in
//      authenticating   AUTH_RESPONSE          the right password; a wrong one changes nothing
//      ready            everything else
//
//   2. Requests are decoded where they lie and given to the handler, whose answers may come at once or later, in any
//      order; each carries its request's stream id.
//   3. Answers are gathered and written once: at the end of the read that brought the requests, or, when they come
//      later or acknowledge writes, at the end of that turn of the event loop. `beforeWrite` is called before every
//      write.
//
// Back pressure: reading stops when the requests in flight exceed a number or a total size, or when the client does not
// read its answers; it starts again at half of that. Frames that were read already wait in FrameInput. Requests in
// flight by then are still answered; when too much waits for the client, or for all of them, large answers are refused
// as overload. When the requests of all connections together take too much, new ones are refused: drivers take another
// node.
//
// Errors: what cannot be trusted any further (an unknown version or opcode, a damaged segment) is told and the
// connection ends. A request that is broken in itself, or breaks something here, is answered with an error, and the
// next one is read. Other connections never notice. An answer to a request whose connection has gone is dropped.
import { type ReportBug, SharedStateError, kindOfError, ofSharedState } from "../../runtime/bugs.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { ByteConnection, ByteHandlers } from "../../runtime/byte-listener.ts"
import type { ByteWriter } from "../../data/bytes.ts"
import { type ErrorCode, InvalidRequestError, OverloadedError, ProtocolError, type RequestError } from "../errors.ts"
import { clientErrorOf } from "../unexpected.ts"
import type { ClientSession } from "./client-session.ts"
import { type FrameCompression, compressFrame, decompressBody } from "./compression.ts"
import { encodeError } from "./error.ts"
import { encodeEvent, EVENT_STREAM, type EventType, eventType, type ServerEvent } from "./event.ts"
import { beginFrame, endFrame, FatalProtocolError, FRAME_FLAG, FRAME_HEADER_SIZE, frameStream } from "./frame.ts"
import { FrameInput, type FrameSink } from "./frame-input.ts"
import { OPCODE, type Opcode } from "./opcode.ts"
import { OutputBuffer } from "./output-buffer.ts"
import { writeMessageList } from "./primitives.ts"
import { requestOpcode } from "./request-header.ts"
import type { ColumnsCache } from "./result-rows.ts"
import { type ReplyOwner, ServerReply } from "./server-reply.ts"
import { hasSegments, hasWarnings } from "./version.ts"
import type { ConnectionResources } from "./connection-resources.ts"
import { dispatch } from "./dispatch.ts"
import { Handshake, type HandshakeOwner } from "./handshake.ts"

/** What a request takes beside its frame. */
const REQUEST_BYTES = 1024
/** Of a request of a client that has yet to log in, as native_transport_max_auth_message_size. */
const MAX_STRANGER_BYTES = 128 * 1024

/** What the connections of one server share. */
export interface ConnectionContext extends ConnectionResources {
  beforeWrite(): void
  /** Something was acknowledged that `beforeWrite` has yet to hand over. */
  hasUnwritten(): boolean
  /** Asks for `turnEnded` at the end of this turn of the event loop. */
  atTurnEnd(connection: ServerConnection): void
  /** The connection is gone. */
  closed(connection: ServerConnection): void
  /** The last answer of a connection that is being drained is on its way. */
  drained(connection: ServerConnection): void
}

/** Smaller answers are never refused: those of all requests in flight take less than one large one. */
const SMALL_ANSWER_BYTES = 4 * 1024
/** How much more all connections together may hold for clients than one. */
const TOTAL_SHARE = 8

export class ServerConnection implements ByteHandlers, FrameSink, HandshakeOwner, ReplyOwner {
  readonly session: ClientSession
  readonly columns: ColumnsCache
  readonly errors: Map<ErrorCode, number>
  stopped = false
  /** See ProtocolServer.endSilent: its calls without a request, and the session's requests at the last one. */
  silentCalls = 0
  requestsSeen = -1
  readonly #context: ConnectionContext
  readonly #connection: ByteConnection
  readonly #input: FrameInput
  readonly #output = new OutputBuffer()
  readonly #replies: ServerReply[] = []
  readonly #events = new Set<EventType>()
  readonly #handshake: Handshake
  #frameCompression: FrameCompression | null = null
  #inEvent = false
  #waitsForTurnEnd = false
  #blocked = false
  #draining = false
  #isHeld = false
  #closed = false
  #inFlight = 0
  #inFlightBytes = 0
  /** Of a request whose end has not come yet, as counted in the context. */
  #gatheredBytes = 0
  /** Written since the client stopped reading. */
  #unsentBytes = 0
  #frameStart = 0

  constructor(connection: ByteConnection, session: ClientSession, context: ConnectionContext) {
    this.#connection = connection
    this.session = session
    this.#context = context
    this.columns = context.columns
    this.errors = context.errors
    this.#input = new FrameInput(this, context.maxFrameSize)
    this.#handshake = new Handshake(this, connection, session, context, this.#output)
  }

  get version(): number {
    return this.session.version
  }
  get inFlight(): number {
    return this.#inFlight
  }
  /** It has to log in, and has not. */
  get isStranger(): boolean {
    return !this.session.ready && this.#context.authenticator !== null
  }
  get reportBug(): ReportBug {
    return this.#context.reportBug
  }

  data(bytes: Buffer): void {
    if (this.#closed) return
    const { handler } = this.#context
    this.#inEvent = true
    handler.readBegins?.()
    try {
      this.#input.receive(bytes)
    } catch (error) {
      this.#fail(error)
    }
    handler.readEnds?.()
    this.#inEvent = false
    this.#countGathered()
    this.#flushOrWait()
    if (this.stopped) this.#goOn()
  }
  drain(): void {
    this.#blocked = false
    this.#forgetUnsent()
    if (this.stopped) this.#goOn()
  }
  close(): void {
    this.#closed = true
    this.#forgetUnsent()
    this.#input.close()
    this.#countGathered()
    this.#context.closed(this)
  }

  // Many clients that each send most of a large request would take all memory. Whoever adds to too much is let go: the
  // request has not come, so that nothing of it was done.
  #countGathered(): void {
    const { gatheredBytes } = this.#input
    const more = gatheredBytes - this.#gatheredBytes
    if (more === 0) return
    const context = this.#context
    this.#gatheredBytes = gatheredBytes
    context.gatheredBytes += more
    const isTooMuch =
      context.gatheredBytes > context.maxGatheredBytes || (this.isStranger && gatheredBytes > MAX_STRANGER_BYTES)
    if (more > 0 && isTooMuch) this.destroy()
  }

  /** The end of a turn in which answers came that no read was waiting for. */
  turnEnded(): void {
    this.#waitsForTurnEnd = false
    this.#flush()
    if (this.stopped) this.#goOn()
  }

  /** See ProtocolServer.hold. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld
    if (isHeld) this.#stop()
    else if (this.stopped) this.#goOn()
  }

  /** Takes no more requests; answers what is in flight, then ends. */
  startDrain(): void {
    this.#draining = true
    this.#stop()
    this.#endWhenDrained()
  }
  destroy(): void {
    if (!this.#closed) this.#connection.destroy()
  }

  /** Tells the client, if it registered for such events. */
  send(event: ServerEvent): void {
    if (this.#closed || !this.#events.has(eventType(event))) return
    const out = this.#output.writer
    this.#frameStart = beginFrame(out, this.version, 0, EVENT_STREAM, OPCODE.event)
    encodeEvent(out, this.version, event)
    this.endFrame()
  }

  frame(bytes: Buffer, at: number, end: number): void {
    const { ready, version } = this.session
    const opcode = requestOpcode(bytes, at, version)
    if (ready) this.#request(bytes, at, end, frameStream(bytes, at), opcode)
    else this.#handshake.beforeReady(bytes, at, end, bytes[at] as number, frameStream(bytes, at), opcode)
  }

  tooLarge(version: number, stream: number, size: number): void {
    const message = `Request is too big: length ${size} exceeds maximum allowed length ${this.#context.maxFrameSize}.`
    this.sendError(version, stream, new InvalidRequestError(message))
  }

  /**
   * An eighth beyond the bound is for connections that ask for little: one client's flood must not get all others
   * refused.
   */
  #mayUseReserve(): boolean {
    const { totalBytes, maxTotalBytes } = this.#context
    return (
      totalBytes <= maxTotalBytes * 1.125 && this.#inFlightBytes + this.#inFlight * REQUEST_BYTES <= maxTotalBytes / 256
    )
  }

  #request(bytes: Buffer, at: number, end: number, stream: number, opcode: Opcode): void {
    const flags = bytes[at + 1] as number
    this.session.requestCount++
    const reply = this.#replies.pop() ?? new ServerReply(this.session, this)
    reply.open(stream, end - at, (flags & FRAME_FLAG.tracing) !== 0)
    this.#inFlight++
    this.#inFlightBytes += end - at
    this.#context.totalBytes += end - at + REQUEST_BYTES
    try {
      if (
        this.#context.totalBytes > this.#context.maxTotalBytes &&
        opcode !== OPCODE.options &&
        !this.#mayUseReserve()
      ) {
        throw new OverloadedError("Server is in overloaded state. Cannot accept more requests at this point")
      }
      const { body } = this.#context.decoder
      body.reset(bytes, at + FRAME_HEADER_SIZE, end)
      if (flags !== 0) this.openBody(flags)
      dispatch(this.#context, this, this.version, this.#events, opcode, reply)
    } catch (error) {
      const answer = clientErrorOf(error)
      // What breaks behind the answer is nobody's but the log's.
      if (!reply.answered) reply.error(answer)
      else this.reportBug(error, reply.doing)
    }
    if (this.#isOverBound(1)) this.#stop()
  }

  // Compression and what may stand in front of a body.
  openBody(flags: number): void {
    const { body } = this.#context.decoder
    if ((flags & FRAME_FLAG.compressed) !== 0 && !hasSegments(this.version)) {
      if (this.#frameCompression === null)
        throw new ProtocolError("Received a compressed frame, but no compression was negotiated")
      const maxSize = this.isStranger ? MAX_STRANGER_BYTES : this.#context.maxFrameSize
      const plain = decompressBody(body.buffer, body.at, body.end, maxSize, this.#frameCompression)
      body.reset(plain, 0, plain.length)
    }
    if ((flags & FRAME_FLAG.customPayload) !== 0) {
      if (!hasWarnings(this.version))
        throw new ProtocolError("Must not send frame with CUSTOM_PAYLOAD flag for native protocol version < 4")
      body.skipBytesMap()
    }
  }

  startFraming(version: number, compression: FrameCompression | null): void {
    const compressed = compression !== null
    if (hasSegments(version)) {
      // The answer itself is the last message outside a segment.
      this.#flush()
      this.#output.startSegments(compressed)
      this.#input.startSegments(version, compressed)
    } else {
      this.#frameCompression = compression
    }
  }

  beginFrame(version: number, stream: number, opcode: Opcode): void {
    this.#frameStart = beginFrame(this.#output.writer, version, 0, stream, opcode)
  }

  beginReply(reply: ServerReply, opcode: Opcode): ByteWriter {
    // It may be another request's by now, which got this one's answer.
    if (reply.answered) throw new SharedStateError("a request is answered once")
    reply.answered = true
    const out = this.#output.writer
    const { tracingId } = reply
    const warnings = reply.warnings !== null && hasWarnings(this.version) ? reply.warnings : null
    const flags = (tracingId === null ? 0 : FRAME_FLAG.tracing) | (warnings === null ? 0 : FRAME_FLAG.warning)
    this.#frameStart = beginFrame(out, this.version, flags, reply.stream, opcode)
    if (tracingId !== null) out.bytes(tracingId)
    if (warnings !== null) writeMessageList(out, warnings)
    return out
  }

  dropReply(reply: ServerReply): void {
    reply.answered = false
    this.#output.writer.length = this.#frameStart
  }

  failReply(reply: ServerReply, error: unknown): void {
    const answer = clientErrorOf(error)
    this.dropReply(reply)
    if (reply.failed) {
      this.#requestEnded(reply)
      return this.#distrust(error, reply.doing)
    }
    reply.failed = true
    reply.error(answer)
  }

  endReply(reply: ServerReply): void {
    try {
      this.#refuseUnread()
      this.#closeFrame()
    } catch (error) {
      this.failReply(reply, error)
      return
    }
    this.#requestEnded(reply)
    this.#replies.push(reply)
    this.#frameEnded()
  }

  #requestEnded({ requestSize }: ServerReply): void {
    this.#inFlight--
    this.#inFlightBytes -= requestSize
    this.#context.totalBytes -= requestSize + REQUEST_BYTES
  }

  /** Throws when the answer that was begun last would wait behind too much. */
  #refuseUnread(): void {
    if (!this.#blocked || this.#output.writer.length - this.#frameStart <= SMALL_ANSWER_BYTES) return
    const { maxUnsentBytes, unsentBytes } = this.#context
    if (this.#unsentBytes <= maxUnsentBytes && unsentBytes <= maxUnsentBytes * TOTAL_SHARE) return
    throw new OverloadedError(
      `The client does not read its answers: ${this.#unsentBytes} bytes wait for it, ${unsentBytes} for all clients`,
    )
  }

  endFrame(): void {
    this.#closeFrame()
    this.#frameEnded()
  }

  #closeFrame(): void {
    const out = this.#output.writer
    if (this.#closed) {
      out.length = this.#frameStart
      return
    }
    if (this.#frameCompression !== null) compressFrame(out, this.#frameStart, this.#frameCompression)
    endFrame(out, this.#frameStart)
  }

  #frameEnded(): void {
    if (this.#closed) return
    if (this.#output.pending > this.#context.earlyFlushBytes) this.#flush()
    if (!this.#inEvent) this.#flushAtTurnEnd()
  }

  sendError(version: number, stream: number, error: RequestError): void {
    const out = this.#output.writer
    this.#frameStart = beginFrame(out, version, 0, stream, OPCODE.error)
    encodeError(out, version, error)
    this.endFrame()
  }

  // Answers to writes wait for the end of the turn, so that all connections read in it share one write to the commit
  // log:
  // with one request per read that is half of what the request costs.
  #flushOrWait(): void {
    if (this.#output.pending === 0 || !this.#context.hasUnwritten()) this.#flush()
    else this.#flushAtTurnEnd()
  }

  #flushAtTurnEnd(): void {
    if (this.#waitsForTurnEnd) return
    this.#waitsForTurnEnd = true
    this.#context.atTurnEnd(this)
  }

  #flush(): void {
    if (this.#closed || this.#output.pending === 0) return
    try {
      this.#context.beforeWrite()
    } catch (error) {
      if (kindOfError(error) !== "expected") throw ofSharedState(error)
      // What these answers say cannot be kept (the commit log has failed): none of them may leave.
      this.destroy()
      return
    }
    const bytes = this.#output.take()
    const isTaken = this.#connection.write(bytes)
    this.#output.taken(this.#connection.hasSentAll === true)
    if (!isTaken) {
      this.#blocked = true
      this.#unsentBytes += bytes.length
      this.#context.unsentBytes += bytes.length
      this.session.takesAnswers = this.#unsentBytes <= this.#context.maxUnsentBytes
      this.#stop()
    }
  }

  #forgetUnsent(): void {
    this.#context.unsentBytes -= this.#unsentBytes
    this.#unsentBytes = 0
    this.session.takesAnswers = !this.#closed
  }

  /**
   * What came cannot be trusted any further; or something broke outside of any request, and then neither can this
   * connection.
   */
  #fail(error: unknown): void {
    if (!(error instanceof FatalProtocolError)) {
      if (kindOfError(error) === "sharedState") throw error
      return this.#distrust(error, `what ${this.#connection.remote} sent`)
    }
    this.#frameCompression = null
    this.sendError(this.version === 0 ? error.version : this.version, error.stream, error)
    this.#flush()
    this.#end()
  }

  #distrust(error: unknown, doing: string): void {
    this.reportBug(error, doing)
    this.destroy()
    this.#closed = true
    this.#input.close()
  }

  // Nothing is read or written any more; what was written is still sent.
  #end(): void {
    this.#closed = true
    this.#input.close()
    this.#connection.end()
  }

  #isOverBound(share: number): boolean {
    return (
      this.#blocked ||
      this.#inFlight > this.#context.maxInFlightRequests * share ||
      this.#inFlightBytes > this.#context.maxInFlightBytes * share
    )
  }
  #stop(): void {
    if (this.stopped) return
    this.stopped = true
    this.#connection.pause()
  }

  // Whether what stopped the reading is over: then first what was held, then the socket.
  #goOn(): void {
    if (this.#draining) return this.#endWhenDrained()
    if (this.#closed || this.#isHeld || this.#isOverBound(0.5)) return
    this.stopped = false
    this.#inEvent = true
    try {
      this.#input.resume()
    } catch (error) {
      this.#fail(error)
    }
    this.#inEvent = false
    this.#flush()
    if (!this.stopped && !this.#closed) this.#connection.resume()
  }

  #endWhenDrained(): void {
    if (this.#closed || this.#inFlight > 0) return
    this.#flush()
    this.#end()
    this.#context.drained(this)
  }
}
