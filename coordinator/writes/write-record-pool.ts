// Pools WriteRecords, and keeps the count of unanswered bytes per replica in step with the records in use.
import type { Consistency, WriteType } from "../../cql/errors.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { type Completion, ORIGIN } from "../requests/coordinator.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { VERB } from "../requests/messages.ts"
import type { UnansweredWrites } from "./unanswered-writes.ts"
import { REPLICA, WriteRecord } from "./write-record.ts"

const MAX_POOLED_RECORDS = 4096
/** A record with a larger buffer is not pooled, so that one huge mutation does not keep its memory allocated. */
const MAX_POOLED_BYTES = 16 * 1024

export class WriteRecordPool {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #unanswered: UnansweredWrites
  readonly #expired: (record: WriteRecord) => void
  readonly #pool: WriteRecord[] = []

  constructor(
    deps: CoordinatorDeps,
    view: ClusterView,
    unanswered: UnansweredWrites,
    expired: (record: WriteRecord) => void,
  ) {
    this.#deps = deps
    this.#view = view
    this.#unanswered = unanswered
    this.#expired = expired
  }

  take(
    keyspace: string,
    mutation: Buffer,
    consistency: Consistency,
    writeType: WriteType,
    completion: Completion,
  ): WriteRecord {
    const record = this.#pool.pop() ?? new WriteRecord(this.#expired)
    record.keyspace = keyspace
    record.verb = VERB.write
    record.consistency = consistency
    record.writeType = writeType
    record.completion = completion
    record.scope = completion.scope
    record.isImport = completion.isImport === true
    record.isSynced = completion.isSynced === true
    record.skipsSync = completion.skipsSync === true
    record.beganMicros = completion.origin?.beganMicros ?? this.#deps.clock.nowMicros()
    record.originKind = completion.origin?.kind ?? ORIGIN.request
    record.proofId = completion.origin?.proofId
    record.trace = this.#deps.router.tracing.trace
    record.keep(mutation)
    return record
  }

  /** Stops waiting for the record's replicas, releases their outstanding bytes, and clears their responses. */
  clearResponses(record: WriteRecord): void {
    for (let index = 0; record.waiting > 0 && index < record.nodes.length; index++) {
      if (record.states[index] === REPLICA.waiting) this.#unanswered.done(record.nodes[index] as NodeId, record.size)
    }
    record.clearResponses()
  }

  release(record: WriteRecord): void {
    this.clearResponses(record)
    record.reset()
    if (record.bytes.length <= MAX_POOLED_BYTES && this.#pool.length < MAX_POOLED_RECORDS) this.#pool.push(record)
  }

  addReplica(record: WriteRecord, node: NodeId, isContacted: boolean): void {
    record.nodes.push(node)
    record.states.push(isContacted ? REPLICA.waiting : REPLICA.down)
    if (!isContacted) return
    record.waiting++
    this.#unanswered.sent(node, record.size)
    if (this.#view.counts(node, record.consistency)) record.candidates++
  }
}
