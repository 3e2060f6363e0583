// One mutation on its way to its replicas. Pooled: a write allocates nothing once the pool is warm.
//
// A replica is `down` from the start, or `waiting` until it has `acknowledged` or `failed`; `unsent` is one that was to be waited for,
// but the network did not take its message. A new attempt begins with all of them anew, under another request number.
import { CONSISTENCY, type Consistency, type WriteType } from "../../cql/errors.ts"
import type { Epoch } from "../../data/schema.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Completion } from "../requests/coordinator.ts"
import { mutationSizeAt } from "../requests/mutation-tables.ts"
import type { InFlight } from "../requests/request-table.ts"
import type { Trace } from "../requests/trace.ts"
import type { OwnersQuorum } from "./moving-ranges.ts"

export const REPLICA = { waiting: 0, acknowledged: 1, failed: 2, down: 3, unsent: 4 } as const

export interface ReplicaFailureCode {
  readonly node: NodeId
  readonly code: number
}

export class WriteRecord implements InFlight {
  requestId = 0
  keyspace = ""
  verb = 0
  /** The bytes are kept for hints and for sending again: `bytes[0, size)`. */
  bytes: Buffer = Buffer.allocUnsafeSlow(1024)
  size = 0
  consistency: Consistency = CONSISTENCY.one
  writeType: WriteType = "SIMPLE"
  /** Null once the client has its answer. */
  completion: Completion | null = null
  trace: Trace | null = null
  /** The replicas and, at the same index, their REPLICA state. */
  readonly nodes: NodeId[] = []
  readonly states: number[] = []
  required = 0
  received = 0
  waiting = 0
  /** Replicas whose answer could count. */
  candidates = 0
  failures: ReplicaFailureCode[] = []
  /** EACH_QUORUM: acknowledgements still missing in each data centre. */
  missingByDataCenter: Map<string, number> | null = null
  /** While the range changes its owners: these decide, and `required` is for errors. Null: nothing moves. */
  quorums: readonly OwnersQuorum[] | null = null
  /** For one node alone, which whoever sends it sees to: no hint, no other owners. */
  isDelivery = false
  /** Metadata epoch of what the mutation says: a TRUNCATE after it makes it void, on every replica and in every hint. */
  madeAt: Epoch = 0
  /** When the mutation was first written, for the age of its hints. Undefined: just now. */
  writtenAtSeconds: number | undefined = undefined
  /** It says the same whenever it is made: a new attempt is made at the epoch of then. */
  isRenewable = false
  /** It is all that its client asked for, and nobody has it yet: when it is refused, nothing was done. */
  isRefusable = false
  readonly #onExpire: (record: WriteRecord) => void

  constructor(onExpire: (record: WriteRecord) => void) {
    this.#onExpire = onExpire
  }

  /** Copies the mutation that `bytes` starts with. */
  keep(bytes: Buffer): void {
    const size = mutationSizeAt(bytes, 0)
    if (this.bytes.length < size) this.bytes = Buffer.allocUnsafeSlow(Math.max(size, this.bytes.length * 2))
    bytes.copy(this.bytes, 0, 0, size)
    this.size = size
  }

  mutation(): Buffer {
    return this.bytes.subarray(0, this.size)
  }

  reset(): void {
    this.forgetAnswers()
    this.completion = null
    this.trace = null
    this.writtenAtSeconds = undefined
    this.isDelivery = false
    this.isRefusable = false
  }

  forgetAnswers(): void {
    this.nodes.length = 0
    this.states.length = 0
    this.received = 0
    this.waiting = 0
    this.candidates = 0
    if (this.failures.length > 0) this.failures = []
    this.missingByDataCenter = null
    this.quorums = null
  }

  isSatisfied(): boolean {
    if (this.received < this.required) return false
    if (this.missingByDataCenter === null) return true
    for (const missing of this.missingByDataCenter.values()) if (missing > 0) return false
    return true
  }

  expire(): void {
    this.#onExpire(this)
  }
}
