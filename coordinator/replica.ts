// The replica side: applies the mutations and serves the reads that other coordinators send.
//
// A request names the metadata epoch that it needs, which is the last change of its table or range. A replica that is
// behind waits for that epoch. It then rejects the following:
//
//   a read or write sent before the range's owners last changed    staleEpoch
//   a read sent before the table was truncated                     staleEpoch
//   a Paxos read that overlapped a TRUNCATE on this node           truncated
//   a read whose response exceeds the maximum message size         READ_SIZE
//   a mutation created before its table was truncated or dropped   truncated; its updates of other tables are applied
//
// The sender then catches up with the metadata and decides whether to retry (writes/write-path.ts).
//
// Waiting requests are bounded in size, and are dropped once their sender has timed out (requests/waiting-requests.ts).
import { ByteReader } from "../data/bytes.ts"
import type { ApplySource, LocalStore } from "../data/local-store.ts"
import type { ReadCommand } from "../data/read-command.ts"
import { mutationTokenHigh, mutationTokenLow } from "../data/mutation.ts"
import { firstTable } from "../data/mutation-updates.ts"
import { LANE, MAX_MESSAGE_SIZE, type NodeId } from "../runtime/network.ts"
import { type Buffer, type Maybe, isPromise } from "../runtime/pure.ts"
import type { Snapshot } from "./cluster/cluster-metadata.ts"
import { afterCatchUp, epochNeeded } from "./requests/catch-up.ts"
import type { CoordinatorDeps } from "./requests/coordinator-deps.ts"
import { FAILURE, Refusal, failureCodeOf } from "./requests/failure.ts"
import { ENVELOPE_SIZE, type Message, type MessageHandler, type MessageRouter, VERB } from "./requests/messages.ts"
import { READ_SIZE, pageBytesOfFlags } from "./reads/answer-size.ts"
import { BulkTurns } from "./reads/bulk-turns.ts"
import { writeNearest } from "./reads/nearest-response.ts"
import { READ_FLAG, decodeReadCommand, decodeReadHead } from "./reads/read-command-codec.ts"
import { ResponseWriter, digestResponse } from "./reads/read-response.ts"
import { ReadTurns } from "./reads/read-turns.ts"
import type { TracePart } from "./requests/trace.ts"
import type { WaitingRequest } from "./requests/waiting-requests.ts"
import { LocalWrites, isVoid } from "./writes/local-writes.ts"
import { SOURCES, WRITE_HEAD_SIZE, madeAtOf, viewLevelOf } from "./writes/write-message.ts"

/** The sender of a request, and the envelope fields needed to respond to it. */
interface Asker {
  readonly from: NodeId
  readonly requestId: number
  readonly epoch: number
  readonly patienceMs: number
  readonly trace: TracePart | null
}

const VOIDED = new Refusal(FAILURE.voided)
const TOO_LARGE = new Refusal(READ_SIZE)
const OVERLOADED = new Refusal(FAILURE.overloaded)
const TOO_LATE = "Dropping the response because the requester has timed out"

/**
 * Sends each node one message that acknowledges all its writes, because a message costs as much as all the other work
 * of acknowledging.
 */
function acknowledge(router: MessageRouter, askers: readonly Asker[]): void {
  for (let first = 0; first < askers.length; first++) {
    const { from, requestId, patienceMs } = askers[first] as Asker
    if (isAmong(from, askers, first)) continue
    const out = router.begin(VERB.writeAck, 0, requestId, patienceMs)
    for (let index = first + 1; index < askers.length; index++) {
      const other = askers[index] as Asker
      if (other.from === from) out.uint32(other.requestId)
    }
    router.send(from)
  }
}

/** Whether one of the first `count` requesters is this node. There are few nodes, so the search ends quickly. */
function isAmong(node: NodeId, askers: readonly Asker[], count: number): boolean {
  for (let index = 0; index < count; index++) if ((askers[index] as Asker).from === node) return true
  return false
}

const MAX_POOLED_WRITERS = 16
const MAX_POOLED_BYTES = 256 * 1024
/** The pool may keep one larger writer, big enough for the pages of scans and streams. */
const MAX_LARGE_POOLED_BYTES = 2 << 20

export class Replica {
  readonly #deps: CoordinatorDeps
  readonly #local: LocalWrites
  readonly #readLocally: LocalStore["read"]
  readonly #bulk: BulkTurns
  readonly #writers: ResponseWriter[] = []
  /** The writes that are in the memtable and not yet acknowledged. */
  #applied: Asker[] = []
  readonly #sendAcknowledgements = (): void => {
    const askers = this.#applied
    this.#applied = []
    const { router, store } = this.#deps
    try {
      store.writeOut()
    } catch (error) {
      for (const asker of askers) this.#refuse(asker, VERB.writeFailed, error)
      return
    }
    acknowledge(router, askers)
  }

  /** `fence` resolves when all writes accepted so far are applied; see StreamingReadThrottle. */
  constructor(
    deps: CoordinatorDeps,
    readLocally: LocalStore["read"] = (command, sink) => deps.store.read(command, sink),
    fence: (() => Promise<unknown>) | null = null,
    local = new LocalWrites(deps),
  ) {
    this.#readLocally = readLocally
    this.#deps = deps
    this.#local = local
    const handle = (verb: number, handler: MessageHandler, failed: number): void => {
      // Wait for metadata for half the write timeout, so that a rejection still reaches the sender in time.
      deps.router.handle(
        verb,
        afterCatchUp(deps, epochNeeded, deps.timeouts.writeMs / 2, handler, (message, error) =>
          this.#refuse(message, failed, error),
        ),
      )
    }
    const { tracing } = deps.router
    const traced =
      (serve: MessageHandler): MessageHandler =>
      (message) => {
        if (message.trace === null) serve(message)
        else tracing.run(message.trace, () => serve(message))
      }
    for (const [verb, source] of SOURCES)
      handle(
        verb,
        traced((message) => this.#write(message, source)),
        VERB.writeFailed,
      )
    const read = traced((message) => void this.#read(message))
    const refuseRead = (message: Message, error: unknown): void => this.#refuse(message, VERB.readFailed, error)
    const turns = new ReadTurns(deps, read, refuseRead)
    this.#bulk = new BulkTurns(deps, (message) => this.#read(message), refuseRead, fence)
    handle(
      VERB.read,
      (message) => ((message.flags & READ_FLAG.bulk) === 0 ? turns : this.#bulk).take(message),
      VERB.readFailed,
    )
  }

  #write(message: Message, source: ApplySource): void {
    const asker = askerOf(message)
    const mutation = message.bytes.subarray(message.at + WRITE_HEAD_SIZE)
    const { waiting } = this.#deps
    let applied: Maybe<boolean>
    try {
      waiting.admit(message)
      // Only plain writes are checked here. A hint or a repair is addressed to this node, not routed by range.
      if (message.verb === VERB.write) this.#checkRoute(asker, mutation)
      applied = this.#local.applyAt(viewLevelOf(message), mutation, madeAtOf(message), source, message.patienceMs)
    } catch (error) {
      this.#refuse(asker, VERB.writeFailed, error)
      return
    }
    if (isPromise(applied)) this.#answerLater(asker, applied, waiting.begin(message))
    else this.#answerWrite(asker, applied)
  }

  #answerLater(asker: Asker, applied: Promise<boolean>, waiting: WaitingRequest): void {
    applied.then(
      (isWhole) => {
        if (waiting.end()) this.#answerWrite(asker, isWhole)
        else endTrace(asker, TOO_LATE)
      },
      (error: unknown) => {
        if (waiting.end()) this.#refuse(asker, VERB.writeFailed, error)
        else endTrace(asker, TOO_LATE)
      },
    )
  }

  #answerWrite(asker: Asker, isWhole: boolean): void {
    if (isWhole) this.#acknowledge(asker)
    else this.#refuse(asker, VERB.writeFailed, VOIDED)
  }

  /**
   * Queues an acknowledgement. At the end of the event loop iteration, one commit log write covers all queued
   * mutations, and then they are acknowledged.
   */
  #acknowledge(asker: Asker): void {
    endTrace(asker, "Enqueuing response")
    if (this.#applied.length === 0) this.#deps.clock.atTurnEnd(this.#sendAcknowledgements)
    this.#applied.push(asker)
  }

  /** Throws Refusal if the range's owners changed after the sender routed the write. */
  #checkRoute(asker: Asker, mutation: Buffer): void {
    const snapshot = this.#deps.metadata.current()
    if (asker.epoch >= snapshot.epoch) return
    // The first table is a user table even in a Paxos commit, whose system.paxos row comes last.
    const keyspace = snapshot.schema.tableById(firstTable(mutation))?.keyspace
    if (keyspace === undefined) return
    const { since } = snapshot.placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
    if (asker.epoch < since) throw new Refusal(FAILURE.staleEpoch)
  }

  #read(message: Message): Maybe<void> {
    const asker = askerOf(message)
    const { flags } = message
    const writer = this.#writers.pop() ?? new ResponseWriter()
    writer.maxBytes = pageBytesOfFlags(flags)
    const failed = (error: unknown): void => {
      this.#giveBack(writer)
      this.#refuse(asker, VERB.readFailed, error)
    }
    let command: ReadCommand
    let reading: Maybe<void>
    try {
      this.#deps.waiting.admit(message)
      command = this.#command(asker, new ByteReader(message.bytes, message.at))
      const { namesOf, table } = command
      reading =
        namesOf === undefined
          ? this.#readLocally(command, writer)
          : writeNearest(this.#deps.store, table.id, namesOf, writer.out)
      if (!isPromise(reading)) this.#answer(asker, command, writer, flags)
    } catch (error) {
      failed(error)
      return
    }
    if (isPromise(reading))
      return this.#readLater(message, reading, writer, () => this.#answer(asker, command, writer, flags), failed)
  }

  /** Finishes an asynchronous read. If the requester times out, the read stops at its next row. */
  #readLater(
    message: Message,
    reading: Promise<void>,
    writer: ResponseWriter,
    answer: () => void,
    failed: (error: unknown) => void,
  ): Promise<void> {
    const { clock } = this.#deps
    const waiting = this.#deps.waiting.begin(message)
    const timer = message.patienceMs === 0 ? null : clock.after(message.patienceMs, () => writer.stop())
    const isWaitedFor = (): boolean => {
      if (timer !== null) clock.cancel(timer)
      // The timer may fire slightly before the deadline. A response that it cut short must not be sent as if complete.
      const isInTime = waiting.end() && !writer.isStopped
      if (!isInTime) {
        endTrace(message, TOO_LATE)
        this.#giveBack(writer)
      }
      return isInTime
    }
    return reading
      .then(
        () => {
          if (isWaitedFor()) answer()
        },
        (error: unknown) => {
          if (isWaitedFor()) throw error
        },
      )
      .catch(failed)
  }

  #command(asker: Asker, reader: ByteReader): ReadCommand {
    const snapshot: Snapshot = this.#deps.metadata.current()
    const { tableId } = decodeReadHead(reader)
    const table = snapshot.schema.tableById(tableId)
    if (table === null) throw new Refusal(FAILURE.unknownTable)
    const command = decodeReadCommand(table, reader)
    if (asker.epoch < snapshot.epoch) {
      const token = command.target.kind === "partition" ? command.target.token : command.target.range.end
      // An index entry's token differs from its row's, so a change to any range matters. A vector search covers all
      // ranges.
      const isOfAll = table.kind === "index" || command.namesOf !== undefined
      const since = isOfAll
        ? lastMove(snapshot, table.keyspace)
        : snapshot.placement(table.keyspace, token.high, token.low).since
      if (asker.epoch < Math.max(since, snapshot.truncationEpoch(tableId))) throw new Refusal(FAILURE.staleEpoch)
    }
    return command
  }

  #answer(asker: Asker, command: ReadCommand, writer: ResponseWriter, flags: number): void {
    const { router, voided, metadata } = this.#deps
    const { id } = command.table
    // Check after the read, because a TRUNCATE may have removed the rows while the read waited for the disk.
    if ((flags & READ_FLAG.serial) !== 0 && (voided.isEmptied(id) || isVoid(id, asker.epoch, metadata.current())))
      throw VOIDED
    const isDigest = (flags & READ_FLAG.digest) !== 0
    if (!isDigest && ENVELOPE_SIZE + writer.out.length > MAX_MESSAGE_SIZE) throw TOO_LARGE
    endTrace(asker, "Enqueuing response")
    const out = router.begin(isDigest ? VERB.readDigest : VERB.readData, 0, asker.requestId, asker.patienceMs)
    const response = writer.out.view()
    if (isDigest) out.bytes(digestResponse(response, command.table))
    else out.copy(response, 0, response.length)
    const isBulk = (flags & READ_FLAG.bulk) !== 0
    const isSent = router.send(asker.from, isBulk ? LANE.bulk : LANE.data)
    if (isSent && isBulk) this.#bulk.sent(out.length)
    // The link's queue may still have room for a rejection, which lets the coordinator try another replica at once.
    if (!isSent) this.#refuse({ ...asker, trace: null }, VERB.readFailed, OVERLOADED)
    // This must come last: if anything above throws, the caller's error handler returns the writer to the pool.
    this.#giveBack(writer)
  }

  #giveBack(writer: ResponseWriter): void {
    writer.reset()
    const { length } = writer.out.buffer
    if (
      length > MAX_POOLED_BYTES &&
      (length > MAX_LARGE_POOLED_BYTES || this.#writers.some(({ out }) => out.buffer.length > MAX_POOLED_BYTES))
    )
      return
    if (this.#writers.length < MAX_POOLED_WRITERS) this.#writers.push(writer)
  }

  #refuse(asker: Pick<Asker, "from" | "requestId" | "trace">, verb: number, error: unknown): void {
    const { router, reportBug } = this.#deps
    const code = failureCodeOf(
      error,
      reportBug,
      `a ${verb === VERB.readFailed ? "read" : "write"} requested by node ${asker.from}`,
    )
    endTrace(asker, "Rejecting the request")
    router.begin(verb, 0, asker.requestId).uint16(code)
    router.send(asker.from)
  }
}

function askerOf({ from, requestId, epoch, patienceMs, trace }: Message): Asker {
  return { from, requestId, epoch, patienceMs, trace }
}

/**
 * Ends this node's part of a trace. Call it before responding, so that the trace report is sent ahead of the response.
 */
function endTrace({ trace }: Pick<Asker, "trace">, activity: string): void {
  trace?.event(activity)
  trace?.end()
}

/** The epoch of the last ownership change of any range in the keyspace. */
function lastMove(snapshot: Snapshot, keyspace: string): number {
  return snapshot.ranges(keyspace).reduce((last, { placement }) => Math.max(last, placement.since), 0)
}
