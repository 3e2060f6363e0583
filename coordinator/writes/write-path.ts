// Writes: a mutation goes to all its replicas, and the client has its answer when enough of them have it.
//
// 1. The token in the mutation gives the placement; with too few replicas up the client is told so and nothing is written.
// 2. When this node is the only replica, the mutation is applied and the answer given in one synchronous step.
// 3. Otherwise the mutation is kept in a pooled record, encoded once into a message, sent to each replica that is up, and
//    applied here if this node is one. Answers find the record by its number.
// 4. At the consistency level the client is answered; the record stays until all replicas have answered or the deadline.
// 5. Who was down, has not answered by the deadline or refuses, gets a hint. So does who has too much to answer already, or to whom the
//    network takes no more; and this node itself, when its store had no room. Nobody does for a view's table: its rows come from the
//    base replicas only. When too few replicas have time for a client's only write, nothing is written, and it is told so (OverloadedError).
// 6. A replica that knows of a later change says so, and this node catches up. `voided`: the table was truncated or dropped
//    after the mutation was made; `staleEpoch`: others own the range.
//
//      refused while the client waits     a new attempt: made anew, at the epoch of now, for all owners; what was acknowledged
//                                         before is forgotten, since it may be gone by now
//      ... and worked out from a read     void: it counts as done; whoever read works it out again. Stale: a new attempt for all
//                                         owners, made when it was made
//      refused when the client has gone   void: done. Stale: a hint for each owner that lacks it
import {
  CONSISTENCY,
  type Consistency,
  OverloadedError,
  type RequestError,
  type UnavailableError,
  type WriteType,
} from "../../cql/errors.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import { CorruptionError, readUint32 } from "../../data/bytes.ts"
import type { ApplySource } from "../../data/local-store.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../data/mutation.ts"
import { keepUpdates } from "../../data/mutation-updates.ts"
import type { Epoch } from "../../data/schema.ts"
import type { Placement } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import { type Maybe, isPromise } from "../../runtime/pure.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { isEachQuorum, quorumsByDataCenter, validateForWrite } from "../cluster/consistency.ts"
import { onceCaughtUp } from "../requests/catch-up.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE, isOverload, refusalHere } from "../requests/failure.ts"
import { GroupCompletion } from "../requests/group-completion.ts"
import { type Message, VERB } from "../requests/messages.ts"
import { mutationSizeAt, requiredEpoch } from "../requests/mutation-tables.ts"
import { LOCAL_PLACEMENT } from "../cluster/placement.ts"
import type { RequestTable } from "../requests/request-table.ts"
import type { LocalWrites } from "./local-writes.ts"
import { LoneWrites } from "./lone-writes.ts"
import { quorumsOfMove } from "./moving-ranges.ts"
import { unavailableForWrite } from "./write-availability.ts"
import { UnansweredWrites } from "./unanswered-writes.ts"
import { SOURCES, beginWrite } from "./write-message.ts"
import { REPLICA, WriteRecord } from "./write-record.ts"
import { hint } from "./write-hints.ts"
import { failure, isHopeless, isSatisfied, timeout } from "./write-outcome.ts"
import { WriteRecordPool } from "./write-record-pool.ts"

export class WritePath {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #requests: RequestTable
  readonly #local: LocalWrites
  readonly #alone: LoneWrites
  readonly #unanswered: UnansweredWrites
  readonly #records: WriteRecordPool
  readonly #expired = (record: WriteRecord): void => this.#expire(record)

  constructor(deps: CoordinatorDeps, view: ClusterView, requests: RequestTable, local: LocalWrites) {
    this.#deps = deps
    this.#view = view
    this.#requests = requests
    this.#unanswered = new UnansweredWrites(deps.maxUnansweredBytes)
    this.#records = new WriteRecordPool(deps, view, this.#unanswered, this.#expired)
    this.#local = local
    this.#alone = new LoneWrites(deps, this.#local, view, requests)
    deps.router.handle(VERB.writeAck, (message) => this.#acknowledged(message))
    deps.router.handle(VERB.writeFailed, (message) => this.#refused(message, message.bytes.readUInt16BE(message.at)))
  }

  /** As Coordinator.write. */
  write(
    keyspace: string,
    mutations: Buffer,
    count: number,
    consistency: Consistency,
    writeType: WriteType,
    completion: Completion,
    readAt: Epoch = 0,
  ): void {
    validateForWrite(consistency)
    if (count === 1) {
      this.#writeOne(keyspace, mutations, consistency, writeType, completion, readAt, readAt === 0)
      return
    }
    const group = new GroupCompletion(count, completion)
    let at = 0
    for (let left = count; left > 0; left--) {
      this.#writeOne(keyspace, mutations.subarray(at), consistency, writeType, group, readAt, false)
      at += mutationSizeAt(mutations, at)
    }
  }

  /**
   * As `write`, for one mutation that was first written at `writtenAtSeconds`: a hint, a batch or a Paxos commit.
   * Its hints keep that age, so that it cannot outlive a tombstone that covers it.
   */
  replay(
    keyspace: string,
    mutation: Buffer,
    consistency: Consistency,
    writeType: WriteType,
    completion: Completion,
    madeAt: Epoch,
    writtenAtSeconds: number,
  ): void {
    validateForWrite(consistency)
    this.#writeOne(keyspace, mutation, consistency, writeType, completion, madeAt, false, writtenAtSeconds)
  }

  /**
   * Sends a mutation made at `madeAt` to one node and tells when it has all of it that is not void. `verb` says what it is. No hint
   * when it fails; the error is a WriteTimeoutError or a WriteFailureError, an UndeliverableError when the node never will take it.
   */
  deliver(verb: number, keyspace: string, mutation: Buffer, madeAt: Epoch, to: NodeId, completion: Completion): void {
    const record = this.#records.take(keyspace, mutation, CONSISTENCY.one, "SIMPLE", completion)
    record.verb = verb
    record.isDelivery = true
    record.madeAt = madeAt
    record.isRenewable = false
    record.required = 1
    this.#records.addReplica(record, to, true)
    this.#requests.add(record, this.#deps.timeouts.writeMs)
    this.#send(record, requiredEpoch(mutation, this.#view.snapshot(), this.#placement(record)))
  }

  /** Why the mutation cannot be written at the level now; null: it can be tried. */
  unavailable(keyspace: string, mutation: Buffer, consistency: Consistency): UnavailableError | null {
    const snapshot = this.#view.snapshot()
    const placement = snapshot.placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
    if (placement === LOCAL_PLACEMENT) return null
    return unavailableForWrite(this.#view, keyspace, placement, consistency)
  }

  #writeOne(
    keyspace: string,
    mutation: Buffer,
    consistency: Consistency,
    writeType: WriteType,
    completion: Completion,
    readAt: Epoch,
    isRefusable: boolean,
    writtenAtSeconds?: number,
  ): void {
    const view = this.#view
    const snapshot = view.snapshot()
    const placement = snapshot.placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
    if (placement === LOCAL_PLACEMENT) {
      this.#alone.write(mutation, readAt, consistency, writeType, completion)
      return
    }
    if (
      placement.write.length === 1 &&
      view.requiredForWrite(keyspace, consistency) === 1 &&
      placement.write[0] === view.self &&
      consistency !== CONSISTENCY.eachQuorum
    ) {
      this.#alone.write(mutation, readAt, consistency, writeType, completion)
      return
    }
    this.#deps.router.tracing.trace?.event("Determining replicas for mutation")
    const unavailable = unavailableForWrite(view, keyspace, placement, consistency)
    if (unavailable !== null) {
      completion.done(unavailable)
      return
    }
    const record = this.#records.take(keyspace, mutation, consistency, writeType, completion)
    record.isRenewable = readAt === 0
    record.isRefusable = isRefusable
    record.writtenAtSeconds = writtenAtSeconds
    record.madeAt = readAt === 0 ? snapshot.epoch : readAt
    this.#requests.add(record, this.#deps.timeouts.writeMs)
    this.#attempt(record, snapshot, placement)
  }

  /** REQUIRES: the record is in flight and has no replicas yet. */
  #attempt(record: WriteRecord, snapshot: Snapshot, placement: Placement): void {
    const view = this.#view
    const replication = snapshot.replication(record.keyspace)
    record.quorums = quorumsOfMove(view, record.keyspace, placement, record.consistency)
    record.required = view.requiredForWrite(record.keyspace, record.consistency)
    if (isEachQuorum(record.consistency, replication)) record.missingByDataCenter = quorumsByDataCenter(replication)
    for (const node of placement.write)
      this.#records.addReplica(record, node, view.isAlive(node) && this.#unanswered.hasRoom(node))
    if (isHopeless(this.#view, record) && record.consistency !== CONSISTENCY.any && this.#isRefused(record)) return
    this.#start(record, requiredEpoch(record.mutation(), snapshot, placement))
  }

  /**
   * Refuses a write whose replicas have no time. Not a part of something: of a batch, a counter or a conditional update others have
   * something by now. There the replicas without time get hints.
   */
  #isRefused(record: WriteRecord): boolean {
    const busy = record.nodes.find((node) => this.#view.isAlive(node) && !this.#unanswered.hasRoom(node))
    if (busy === undefined || !record.isRefusable) return false
    const error = new OverloadedError(
      `Too many in flight writes: ${this.#requests.size} destination: ${this.#view.addressOf(busy)} destination bytes: ${this.#unanswered.of(busy)}`,
    )
    this.#records.forgetAnswers(record)
    this.#finish(record, error)
    this.#close(record)
    return true
  }

  /** The record may have been sent to some when something breaks: it stays until its time is up, and its client is told now. */
  #start(record: WriteRecord, epoch: number): void {
    const id = record.requestId
    try {
      this.#hintAndSend(record, epoch)
    } catch (error) {
      const answer = clientErrorOf(error)
      if (this.#requests.get(id) === record) this.#finish(record, answer)
    }
  }

  /** Hints come first: once the last replica that is up has answered, which may be this node at once, the record is gone. */
  #hintAndSend(record: WriteRecord, epoch: number): void {
    let hinted = false
    for (let index = 0; index < record.nodes.length; index++) {
      if (record.states[index] === REPLICA.down)
        hinted = hint(this.#deps, this.#view, record, record.nodes[index] as NodeId) || hinted
    }
    if (record.waiting > 0) {
      this.#send(record, epoch)
      return
    }
    if (hinted && record.consistency === CONSISTENCY.any) {
      this.#finishHinted(record)
      return
    }
    this.#close(record)
  }

  /** At ANY, with no replica up: the hints are the write. */
  #finishHinted(record: WriteRecord): void {
    const id = record.requestId
    const stored = (areKept: boolean): void => {
      const open = this.#requests.get(id)
      if (!(open instanceof WriteRecord)) return
      this.#finish(open, areKept ? null : timeout(open))
      this.#close(open)
    }
    const kept = this.#deps.hints.store()
    if (isPromise(kept)) void kept.then(stored)
    else stored(kept)
  }

  /** A new attempt begins when nobody knows any more what was traced. */
  #send(record: WriteRecord, epoch: number): void {
    const { tracing } = this.#deps.router
    if (record.trace === tracing.trace) this.#sendToAll(record, epoch)
    else tracing.run(record.trace, () => this.#sendToAll(record, epoch))
  }

  /** Sends to every replica that is waited for, and applies here last: the others are at work meanwhile. */
  #sendToAll(record: WriteRecord, epoch: number): void {
    const { router } = this.#deps
    const self = this.#view.self
    let local = false
    let begun = false
    let unsent = false
    for (let index = 0; index < record.nodes.length; index++) {
      if (record.states[index] !== REPLICA.waiting) continue
      const node = record.nodes[index] as NodeId
      if (node === self) {
        local = true
        continue
      }
      if (!begun) {
        beginWrite(
          router,
          record.verb,
          record.requestId,
          epoch,
          record.madeAt,
          this.#deps.timeouts.writeMs,
          viewLevel(record),
        ).copy(record.bytes, 0, record.size)
        begun = true
      }
      if (router.send(node)) continue
      record.states[index] = REPLICA.unsent
      unsent = true
    }
    // Only now: whoever is told of a failure may begin something else, and the message is needed for all replicas.
    if (unsent) this.#failUnsent(record)
    // With this node to wait for, the record is still open.
    if (local) this.#applyHere(record)
  }

  #failUnsent(record: WriteRecord): void {
    const id = record.requestId
    for (let index = 0; index < record.nodes.length; index++) {
      if (record.states[index] !== REPLICA.unsent) continue
      record.states[index] = REPLICA.waiting
      this.#settle(record, record.nodes[index] as NodeId, false, FAILURE.timeout)
      // That was the last one.
      if (this.#requests.get(id) !== record) return
    }
  }

  #applyHere(record: WriteRecord): void {
    const id = record.requestId
    const source: ApplySource = record.isDelivery ? (SOURCES.get(record.verb) as ApplySource) : "client"
    let applied: Maybe<boolean>
    try {
      applied = this.#local.applyAt(
        viewLevel(record),
        record.mutation(),
        record.madeAt,
        source,
        this.#deps.timeouts.writeMs,
      )
    } catch (error) {
      this.#failHere(id, error)
      return
    }
    if (isPromise(applied))
      applied.then(
        (isWhole) => this.#appliedHere(id, isWhole),
        (error: unknown) => this.#failHere(id, error),
      )
    else if (applied) this.#settle(record, this.#view.self, true, 0)
    else this.#reconsider(record, this.#view.self, FAILURE.voided)
  }

  #appliedHere(id: number, isWhole: boolean): void {
    const record = this.#requests.get(id)
    if (!(record instanceof WriteRecord)) return
    if (isWhole) this.#settle(record, this.#view.self, true, 0)
    else this.#reconsider(record, this.#view.self, FAILURE.voided)
  }

  #failHere(id: number, error: unknown): void {
    const refused = refusalHere(error, this.#deps.reportBug, "a write that this node coordinates")
    const record = this.#requests.get(id)
    if (!(record instanceof WriteRecord)) return
    if (refused !== null) this.#finish(record, refused)
    this.#settle(
      record,
      this.#view.self,
      false,
      error instanceof CorruptionError ? FAILURE.corrupt : isOverload(error) ? FAILURE.overloaded : FAILURE.unknown,
    )
  }

  /** The message's own request and those its payload names. */
  #acknowledged({ requestId, from, bytes, at }: Message): void {
    this.#answered(requestId, from, true, 0)
    for (let next = at; next + 4 <= bytes.length; next += 4) this.#answered(readUint32(bytes, next), from, true, 0)
  }

  #refused({ requestId, from, epoch }: Message, code: number): void {
    if (code !== FAILURE.staleEpoch && code !== FAILURE.voided) {
      this.#answered(requestId, from, false, code)
      return
    }
    if (!(this.#requests.get(requestId) instanceof WriteRecord)) return
    const record = (): WriteRecord | null => {
      // Meanwhile there may have been a new attempt, under another number, because another replica said the same.
      const open = this.#requests.get(requestId)
      return open instanceof WriteRecord ? open : null
    }
    onceCaughtUp(
      this.#deps,
      epoch,
      this.#deps.timeouts.writeMs,
      () => {
        const open = record()
        if (open !== null) this.#reconsider(open, from, code)
      },
      () => this.#answered(requestId, from, false, code),
    )
  }

  #answered(requestId: number, from: NodeId, acknowledged: boolean, code: number): void {
    const record = this.#requests.get(requestId)
    if (!(record instanceof WriteRecord)) return
    record.trace?.event(`REQUEST_RSP message received from /${this.#view.addressOf(from)}`)
    this.#settle(record, from, acknowledged, code)
  }

  #settle(record: WriteRecord, node: NodeId, acknowledged: boolean, code: number): void {
    const index = record.nodes.indexOf(node)
    if (index < 0 || record.states[index] !== REPLICA.waiting) return
    record.states[index] = acknowledged ? REPLICA.acknowledged : REPLICA.failed
    record.waiting--
    this.#unanswered.done(node, record.size)
    if (acknowledged) this.#count(record, node)
    else this.#fail(record, node, code)
    if (record.waiting === 0) this.#close(record)
  }

  #count(record: WriteRecord, node: NodeId): void {
    if (!this.#view.counts(node, record.consistency)) return
    record.received++
    const missing = record.missingByDataCenter
    if (missing !== null) {
      const dataCenter = this.#view.dataCenterOf(node)
      missing.set(dataCenter, (missing.get(dataCenter) ?? 0) - 1)
    }
    if (record.completion !== null && isSatisfied(this.#view, record)) this.#finish(record, null)
  }

  #fail(record: WriteRecord, node: NodeId, code: number): void {
    // This node itself gets one when it had no time. What else its disk refuses, a hint on the same disk does not mend.
    if (node !== this.#view.self || code === FAILURE.overloaded) hint(this.#deps, this.#view, record, node)
    if (!this.#view.counts(node, record.consistency)) return
    record.failures.push({ node, code })
    if (record.completion !== null && isHopeless(this.#view, record)) this.#finish(record, failure(this.#view, record))
  }

  /** Answers the client; what is still missing is waited for without it. */
  #finish(record: WriteRecord, error: RequestError | null): void {
    const completion = record.completion
    record.completion = null
    completion?.done(error)
  }

  /** Everybody has answered. */
  #close(record: WriteRecord): void {
    this.#requests.remove(record)
    // Only data centres can be short now, or a level that asks for more replicas than there are.
    if (record.completion !== null)
      this.#finish(record, record.failures.length > 0 ? failure(this.#view, record) : timeout(record))
    this.#records.release(record)
  }

  #expire(record: WriteRecord): void {
    for (let index = 0; index < record.nodes.length; index++) {
      if (record.states[index] === REPLICA.waiting) hint(this.#deps, this.#view, record, record.nodes[index] as NodeId)
    }
    if (record.completion !== null) this.#finish(record, timeout(record))
    this.#records.release(record)
  }

  #placement(record: WriteRecord): Placement {
    const mutation = record.mutation()
    return this.#view.snapshot().placement(record.keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
  }

  /** A replica refused as `code` says, and this node knows why by now. */
  #reconsider(record: WriteRecord, node: NodeId, code: number): void {
    const isVoid = code === FAILURE.voided
    if (record.completion !== null && !record.isDelivery && (record.isRenewable || !isVoid)) this.#attemptAgain(record)
    else if (isVoid) this.#settle(record, node, true, 0)
    else this.#hintOwners(record, node)
  }

  #attemptAgain(record: WriteRecord): void {
    const snapshot = this.#view.snapshot()
    this.#requests.renumber(record)
    this.#records.forgetAnswers(record)
    record.isRefusable = false
    if (record.isRenewable) {
      record.madeAt = snapshot.epoch
      const left = keepUpdates(record.mutation(), (table) => snapshot.schema.tableById(table) !== null)
      if (left === null || left.length < record.size) {
        // There may be another table of that name by now: the client must not think that it has the write.
        record.failures.push({ node: this.#view.self, code: FAILURE.unknownTable })
        this.#finish(record, failure(this.#view, record))
        this.#records.forgetAnswers(record)
      }
      if (left === null) {
        this.#close(record)
        return
      }
      if (left.length < record.size) record.keep(left)
    }
    this.#attempt(record, snapshot, this.#placement(record))
  }

  /** The range has new owners, and the client has gone. */
  #hintOwners(record: WriteRecord, refusing: NodeId): void {
    for (const node of this.#placement(record).write) {
      if (record.nodes.includes(node)) continue
      record.nodes.push(node)
      record.states.push(REPLICA.down)
      hint(this.#deps, this.#view, record, node)
    }
    this.#settle(record, refusing, false, FAILURE.staleEpoch)
  }
}

/** Hints and repairs wait for no view. */
function viewLevel({ isDelivery, consistency }: WriteRecord): Consistency {
  return isDelivery ? CONSISTENCY.any : consistency
}
