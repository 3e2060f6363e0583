// The coordinator's state for one mutation in flight. Records are pooled, so a write allocates nothing once the pool is
// warm.
//
// A replica is either `down` from the start, which includes a live one with too many unanswered writes, or `waiting`
// until it becomes `acknowledged` or `failed`. `unsent` briefly marks a replica whose message the network rejected. A
// retry resets all replicas and uses a new request id.
import { CONSISTENCY, type Consistency, type WriteType } from "../../cql/errors.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import { type Completion, ORIGIN, type OriginKind } from "../requests/coordinator.ts"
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
  /** A copy of the mutation in `bytes[0, size)`, kept for hints and retries. */
  bytes: Buffer = Buffer.allocUnsafeSlow(1024)
  size = 0
  /** The message of the current attempt, if it was forwarded (write-forwarding.ts). */
  message: Buffer | null = null
  consistency: Consistency = CONSISTENCY.one
  writeType: WriteType = "SIMPLE"
  /** Null once the client has its response. */
  completion: Completion | null = null
  trace: Trace | null = null
  /** The replicas and, at the same index, their REPLICA state. */
  readonly nodes: NodeId[] = []
  readonly states: number[] = []
  /** The digests of rows that replicas have sent with their acknowledgements, by the same index. Usually empty. */
  readonly digests: number[] = []
  required = 0
  received = 0
  /** How many of the acknowledgements are from incomplete replicas. */
  lastResorts = 0
  waiting = 0
  /** The number of contacted replicas that count towards the consistency level. */
  candidates = 0
  failures: ReplicaFailureCode[] = []
  /** For EACH_QUORUM, the acknowledgements still missing in each data centre. */
  missingByDataCenter: Map<string, number> | null = null
  /**
   * During a range movement, the requirements that decide success; `required` is then used only in errors. Otherwise
   * null.
   */
  quorums: readonly OwnersQuorum[] | null = null
  /**
   * Whether this is a WritePath.deliver to a single node. The caller handles failures, so there are no hints or
   * retries.
   */
  isDelivery = false
  /** See Completion.scope. */
  scope: Completion["scope"] = undefined
  /** See Completion.isImport. */
  isImport = false
  /** See Completion.isSynced. */
  isSynced = false
  /** See Completion.skipsSync. */
  skipsSync = false
  /**
   * The metadata epoch (the version of the cluster metadata) at which the mutation was created. A later TRUNCATE
   * invalidates it on every replica and in hints.
   */
  createdEpoch: Epoch = 0
  /** The write's WriteOrigin. It also determines the age of its hints. */
  beganMicros = 0
  originKind: OriginKind = ORIGIN.request
  proofId: number | undefined = undefined
  /**
   * Whether the mutation is independent of any read, so that a retry may advance `createdEpoch` to the current epoch.
   */
  isRenewable = false
  /**
   * Whether the mutation is the client's whole request and has not been sent yet, so that rejecting it leaves no trace.
   */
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
    this.clearResponses()
    this.completion = null
    this.trace = null
    this.isDelivery = false
    this.isRefusable = false
  }

  clearResponses(): void {
    this.nodes.length = 0
    this.states.length = 0
    if (this.digests.length > 0) this.digests.length = 0
    this.received = 0
    this.lastResorts = 0
    this.waiting = 0
    this.candidates = 0
    if (this.failures.length > 0) this.failures = []
    this.missingByDataCenter = null
    this.quorums = null
    this.message = null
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
