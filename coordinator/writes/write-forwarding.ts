// Sends a write to a remote data centre once. One replica there, the forwarder, passes it on to the others.
//
// 1. Only writes at local levels are forwarded. No remote replica counts for them, so no request depends on a forwarder.
//    So are hints that several replicas lack (hints/shared-hints.ts).
// 2. Each replica handles the coordinator's own message, as if it had come directly. It thus checks the coordinator's
//    admission, epoch and clock, and responds to the coordinator, which stores a hint for a replica that does not.
// 3. The coordinator sends the message directly to a replica that is late, because the forwarder may have died or be cut
//    off. It first waits for an echo (requests/echoes.ts), so that a slow link does not carry every write again.
//
// INVARIANT: the message is never encoded again. A newer epoch in it would hide from a replica that the owners have changed.
//
// The payload of VERB.forward, big-endian. The envelope's flags hold the lane.
//
//   offset  field
//   0       u32  coordinator
//   4       u16  count        0 in the messages that the forwarder sends
//   6       count × u32       the nodes to which the receiver passes the message on
//   then    message           with its own envelope (write-message.ts)
import { ByteReader, CorruptionError } from "../../data/support/bytes.ts"
import { LANE, type Lane, type NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { isUpgradedTo } from "../cluster/release.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { type Message, REQUEST_NAMES, VERB } from "../requests/messages.ts"
import { RequestTable } from "../requests/request-table.ts"
import { REPLICA, WriteRecord } from "./write-record.ts"

/** How much longer than a round trip a replica may take before the coordinator sends to it directly. */
const RESEND_MS = 500
const FORWARDED_VERBS: readonly number[] = [VERB.write, VERB.hint, VERB.traced]

/** What stays the same on each step of a message's way. */
interface Route {
  readonly coordinator: NodeId
  readonly lane: Lane
  readonly timeoutMs: number
}

export class WriteForwarding {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #requests: RequestTable
  /** Serves only as a timer that all writes share. */
  readonly #resends: RequestTable

  constructor(deps: CoordinatorDeps, view: ClusterView, requests: RequestTable) {
    this.#deps = deps
    this.#view = view
    this.#requests = requests
    this.#resends = new RequestTable(deps.clock, deps.reportBug, 0)
    deps.router.handle(VERB.forward, (message) => this.#receive(message))
  }

  /** Whether the replica gets the write through `send`. */
  covers(record: WriteRecord, node: NodeId): boolean {
    if (record.isDelivery) return record.nodes.length > 1
    return !this.#view.counts(node, record.consistency) && isUpgradedTo("0.10.0", this.#view.snapshot())
  }

  /** Sends the record's message to the replicas, and returns those that it could not be sent to. */
  send(record: WriteRecord, message: Buffer, replicas: readonly NodeId[], lane: Lane, timeoutMs: number): NodeId[] {
    const view = this.#view
    const route = { coordinator: view.self, lane, timeoutMs }
    // The record keeps the copy, so that the limit on unanswered writes bounds its memory.
    const copy = (record.message = Buffer.from(message))
    const unsent: NodeId[] = []
    for (const nodes of Map.groupBy(replicas, (node) => view.dataCenterOf(node)).values()) {
      // The replicas are in ring order, so the ranges spread the work, and the writes of a partition take one path.
      view.orderByHealth(nodes)
      while (nodes.length > 0 && !this.#post(nodes[0] as NodeId, nodes.slice(1), route, copy))
        unsent.push(nodes.shift() as NodeId)
      for (const node of nodes) record.trace?.asked(node, REQUEST_NAMES[record.verb] as string, copy.length)
      if (nodes.length > 1) this.#resendIfLate(record.requestId, nodes.slice(1), route)
    }
    return unsent
  }

  stop(): void {
    this.#resends.stop()
  }

  #resendIfLate(requestId: number, nodes: readonly NodeId[], route: Route): void {
    const { clock, router } = this.#deps
    const expire = (): void => {
      for (const node of nodes) {
        if (this.#unansweredMessage(requestId, node) === null) continue
        router.echoes.whenCrossed(clock, node, route.lane, () => {
          const message = this.#unansweredMessage(requestId, node)
          if (message !== null) this.#post(node, [], route, message)
        })
      }
    }
    this.#resends.add({ requestId: 0, expire }, RESEND_MS)
  }

  #unansweredMessage(requestId: number, node: NodeId): Buffer | null {
    const record = this.#requests.get(requestId)
    const isAwaited = record instanceof WriteRecord && record.states[record.nodes.indexOf(node)] === REPLICA.waiting
    return isAwaited ? record.message : null
  }

  #post(to: NodeId, others: readonly NodeId[], { coordinator, lane, timeoutMs }: Route, message: Buffer): boolean {
    const { router } = this.#deps
    const out = router.begin(VERB.forward, lane, 0, timeoutMs)
    out.uint32(coordinator)
    out.uint16(others.length)
    for (const node of others) out.uint32(node)
    out.bytes(message)
    return router.send(to, lane)
  }

  #receive({ flags, timeoutMs, bytes, at }: Message): void {
    const reader = new ByteReader(bytes, at)
    const coordinator = reader.uint32("coordinator")
    const others = Array.from({ length: reader.uint16("count") }, () => reader.uint32("node"))
    const message = reader.bytes(reader.remaining, "message")
    const route = { coordinator, lane: flags === LANE.bulk ? LANE.bulk : LANE.data, timeoutMs }
    if (!FORWARDED_VERBS.includes(message[0] as number))
      throw new CorruptionError("a forwarded message is not a write", at)
    for (const node of others) this.#post(node, [], route, message)
    this.#deps.router.deliver(coordinator, message)
  }
}
