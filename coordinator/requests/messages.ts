// The envelope of messages between nodes and their dispatch. Big-endian.
//
//   offset  field
//   0       u8   verb         see VERB
//   1       u8   flags        verb's own
//   2       u32  requestId    the sender's number for the exchange; an answer carries the request's; 0: no answer expected
//   6       u32  epoch        metadata epoch of the sender: of the route, where a payload has an epoch of its own
//   10      u32  patience     milliseconds from now that the sender waits for an answer; 0: it may come at any time
//   14      payload           the rest; the transport frames carry length and CRC
//
// While a request is traced (trace.ts), what it asks of another node travels inside a message `traced`, so that nothing else has to
// know of tracing. Its payload: 16 bytes session, u32 the session's node, then the message with an envelope of its own.
//
// Patience is a span and no time, since clocks of nodes differ. What is not waited for any more is dropped: in the sender's link
// (runtime/real/outgoing-link.ts), and by the receiver before and after each wait (waiting-requests.ts).
//
// Versions: the transport's handshake fixes the version of all of this. 1: mutations went without the epoch at which they were
// made, and no message with its patience. 2: this one. Releases without `traced` drop it, so that traced requests that need them fail.
// What is bad about it: the request id is 32 bits and wraps after 4 billion requests of one node; the tables of
// requests in flight are far smaller. The time between the two nodes counts for nobody: a message that was long on its way is
// taken for a fresh one.
import { type ReportBug, SharedStateError, kindOfError } from "../../runtime/bugs.ts"
import type { Lane, Network, NodeId } from "../../runtime/network.ts"
import { LANE } from "../../runtime/network.ts"
import { assert } from "../../runtime/pure.ts"
import { ByteWriter } from "../../data/bytes.ts"
import { CurrentTrace, type Trace, type TracePart } from "./trace.ts"

export const ENVELOPE_SIZE = 14

/**
 * Verbs 1-31 data, 32-63 views, 64-95 control (msgpack payload). Numbers are never reused.
 * A `write` is for the owners of its range. A `hint`, a `readRepair`, a row of the `batchLog` and a `paxosCommit` that was missed are
 * for the node that they are sent to, whoever owns the range. All are answered with writeAck (payload: u32 × more requests
 * that are acknowledged) or writeFailed.
 */
export const VERB = {
  write: 1,
  writeAck: 2,
  writeFailed: 3,
  read: 4,
  readData: 5,
  readDigest: 6,
  readFailed: 7,
  hint: 8,
  readRepair: 9,
  batchLog: 18,
  paxosCommit: 19,
  paxosPrepare: 10,
  paxosPromise: 11,
  paxosPropose: 12,
  paxosAccept: 13,
  paxosFailed: 14,
  counterWrite: 15,
  counterAck: 16,
  counterFailed: 17,
  traced: 20,
  traceReport: 21,
  repairDigest: 26,
  repairDigestAnswer: 27,
  repaired: 28,
  view: 32,
  viewAck: 33,
  buildDigest: 34,
  buildDigestAnswer: 35,
  scrub: 40,
  scrubAnswer: 41,
  heartbeat: 64,
  metadata: 65,
  hello: 66,
  clock: 67,
} as const

/** The requests that can be traced, by the names that traces have for them: Cassandra's, where it has such. Who gets one ends its `trace`. */
const REQUEST_NAMES: readonly (string | undefined)[] = Object.assign(
  new Array<string | undefined>(256).fill(undefined),
  {
    [VERB.write]: "MUTATION_REQ",
    [VERB.read]: "READ_REQ",
    [VERB.hint]: "HINT_REQ",
    [VERB.readRepair]: "READ_REPAIR_REQ",
    [VERB.batchLog]: "BATCH_STORE_REQ",
    [VERB.paxosCommit]: "PAXOS_COMMIT_REQ",
    [VERB.paxosPrepare]: "PAXOS_PREPARE_REQ",
    [VERB.paxosPropose]: "PAXOS_PROPOSE_REQ",
    [VERB.counterWrite]: "COUNTER_MUTATION_REQ",
    [VERB.view]: "VIEW_REQ",
  },
)

export interface Message {
  readonly from: NodeId
  readonly verb: number
  readonly flags: number
  readonly requestId: number
  readonly epoch: number
  /** How long the sender waits from the arrival on; 0: for ever. */
  readonly patienceMs: number
  /** Payload is `bytes[at, bytes.length)`, valid during the call only. */
  readonly bytes: Buffer
  readonly at: number
  /** Set when the request that it is part of is traced: whoever answers the message ends it. */
  readonly trace: TracePart | null
}

export type MessageHandler = (message: Message) => void

/** Decides whether a peer's message is handled now. It may copy a message that it rejects, and `deliver` it later. */
export type MessageGate = (from: NodeId, bytes: Buffer) => boolean

/** Dispatches what the network brings, and sends. One per node. */
export class MessageRouter {
  readonly tracing = new CurrentTrace()
  gate: MessageGate = () => true
  /** The cluster has refused this node's data: only `hello` is sent and received. */
  isFenced = false
  readonly #network: Network
  readonly #handlers: (MessageHandler | null)[] = new Array<MessageHandler | null>(256).fill(null)
  readonly #out = new ByteWriter(4096)
  /** Of the message in `#out`. */
  #patienceMs = 0
  #trace: Trace | null = null
  #verb = 0
  readonly #epoch: () => number
  readonly #reportBug: ReportBug
  readonly #linkListeners: ((peer: NodeId, up: boolean) => void)[] = []
  #worked: () => void = () => undefined

  constructor(network: Network, epoch: () => number, reportBug: ReportBug) {
    this.#network = network
    this.#epoch = epoch
    this.#reportBug = reportBug
  }

  get self(): NodeId {
    return this.#network.self
  }

  start(): void {
    this.#network.start({
      message: (from, _lane, bytes) => this.deliver(from, bytes),
      link: (peer, up) => {
        for (const listener of this.#linkListeners) listener(peer, up)
      },
    })
  }

  /** Handles a peer's message, if the gate lets it pass. */
  deliver(from: NodeId, bytes: Buffer): void {
    if (bytes[0] === VERB.hello || (!this.isFenced && this.gate(from, bytes))) this.#receive(from, bytes)
  }

  handle(verb: number, handler: MessageHandler): void {
    assert(this.#handlers[verb] === null, `one handler for verb ${verb}`)
    this.#handlers[verb] = handler
  }

  onLink(listener: (peer: NodeId, up: boolean) => void): void {
    this.#linkListeners.push(listener)
  }

  /** The one listener is told of each message that comes, except those of control, before it is handled. */
  onWork(listener: () => void): void {
    this.#worked = listener
  }

  /**
   * Starts a message; append the payload to the writer returned, then `send` it to one or several nodes. After `patienceMs` nobody
   * needs it any more; 0: it never is too late.
   */
  begin(verb: number, flags: number, requestId: number, patienceMs = 0): ByteWriter {
    const out = this.#out
    out.reset()
    this.#trace = this.tracing.trace
    if (this.#trace !== null) this.#beginTraced(this.#trace, verb, patienceMs)
    this.#envelope(verb, flags, requestId, patienceMs)
    this.#patienceMs = patienceMs
    return out
  }

  #envelope(verb: number, flags: number, requestId: number, patienceMs: number): void {
    const out = this.#out
    out.uint8(verb)
    out.uint8(flags)
    out.uint32(requestId)
    out.uint32(this.#epoch())
    out.uint32(patienceMs)
  }

  #beginTraced(trace: Trace, verb: number, patienceMs: number): void {
    if (REQUEST_NAMES[verb] === undefined) {
      this.#trace = null
      return
    }
    this.#verb = verb
    this.#envelope(VERB.traced, 0, 0, patienceMs)
    this.#out.bytes(trace.session)
    this.#out.uint32(trace.coordinator)
  }

  /** Sends what `begin` started. False: dropped, the peer is over its bound or has no link. */
  send(to: NodeId, lane: Lane = LANE.data): boolean {
    const bytes = this.#out.view()
    if (this.isFenced && bytes[0] !== VERB.hello) return false
    const isSent = this.#network.send(to, lane, bytes, this.#patienceMs)
    if (this.#trace !== null && isSent) this.#trace.asked(to, REQUEST_NAMES[this.#verb] as string, bytes.length)
    return isSent
  }

  /** What came inside a message `traced`. */
  receiveTraced(from: NodeId, bytes: Buffer, trace: TracePart, address: string): void {
    trace.event(`${REQUEST_NAMES[bytes[0] ?? 0] ?? "Unknown"} message received from /${address}`)
    this.#receive(from, bytes, trace)
  }

  #receive(from: NodeId, bytes: Buffer, trace: TracePart | null = null): void {
    const verb = bytes[0]
    const handler = verb === undefined ? null : (this.#handlers[verb] ?? null)
    // A verb of a newer release: dropped, as the network may drop anything.
    if (handler === null || bytes.length < ENVELOPE_SIZE) return
    const message = {
      from,
      verb: verb as number,
      flags: bytes[1] as number,
      requestId: bytes.readUInt32BE(2),
      epoch: bytes.readUInt32BE(6),
      patienceMs: bytes.readUInt32BE(10),
      bytes,
      at: ENVELOPE_SIZE,
      trace,
    }
    if (message.verb < VERB.heartbeat) this.#worked()
    try {
      handler(message)
    } catch (error) {
      this.#failed(message, error)
    }
  }

  /**
   * A message that cannot be read is as good as lost, which any may be: whoever sent it asks again or gives up. So is one of a read
   * or write at which something broke. The other verbs change obligations and metadata: what breaks there ends the process.
   */
  #failed({ verb, from }: Message, error: unknown): void {
    const kind = kindOfError(error)
    if (kind === "sharedState") throw error
    if (kind === "request" && verb >= VERB.view) throw new SharedStateError(error)
    this.#reportBug(error, `a message with verb ${verb} of node ${from}`)
  }
}
