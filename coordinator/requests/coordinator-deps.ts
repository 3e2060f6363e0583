// What the coordinator is made from.
import type { Consistency } from "../../cql/errors.ts"
import type { VirtualTable } from "../../cql/virtual-table.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { Derive, LocalStore } from "../../data/local-store.ts"
import type { Epoch, TableId } from "../../data/schema.ts"
import type { FigureSizes } from "../../data/view-groups.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Maybe } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import type { ClusterMetadata, Liveness } from "../cluster/cluster-metadata.ts"
import type { VoidedTables } from "../cluster/voided-tables.ts"
import type { MessageRouter } from "./messages.ts"
import type { WaitingRequests } from "./waiting-requests.ts"

export interface CoordinatorTimeouts {
  readonly readMs: number
  readonly rangeMs: number
  readonly writeMs: number
  /** These three may be left out: see `allTimeouts`. */
  readonly counterWriteMs?: number
  readonly casContentionMs?: number
  readonly truncateMs?: number
}

export const CAS_CONTENTION_MS = 1000

export function allTimeouts(given: CoordinatorTimeouts): Required<CoordinatorTimeouts> {
  return { counterWriteMs: given.writeMs, casContentionMs: CAS_CONTENTION_MS, truncateMs: 60_000, ...given }
}

export const DEFAULT_TIMEOUTS: CoordinatorTimeouts = { readMs: 5_000, rangeMs: 10_000, writeMs: 2_000 }

/** Keeps mutations for replicas that did not get them. */
export interface HintSink {
  /**
   * Copies the mutation, made at `madeAt`. False: not kept (over its bound, or the peer has been away for too long).
   * `writtenAtSeconds` is when the mutation was first written, if that was not just now. The hint's age counts from it.
   */
  add(node: NodeId, mutation: Buffer, madeAt: Epoch, writtenAtSeconds?: number): boolean
  /**
   * Hands what was added to the operating system, and where acknowledgements wait for the disk to that, before it returns or resolves:
   * an acknowledgement at ANY rests on it. False: something could not be kept.
   */
  store(): Maybe<boolean>
}

/** Change data capture. */
export interface ChangeSink {
  /** Some table's changes are captured. */
  readonly isOn: boolean
  /** Keeps the mutation's updates of such tables. Throws or rejects with DiskError. A promise: the acknowledgement waits for it. */
  record(mutation: Buffer): Maybe<void>
}

/** Holds a replica's acknowledgement until synchronous views have the write. */
export interface ViewWaits {
  /** False: there is no such view. */
  readonly isUsed: boolean
  /** Calls `apply` at once and gives its result once the views have the mutation at `level`. Rejects with ViewTimeoutError. */
  around(mutation: Buffer, level: Consistency, timeoutMs: number, apply: () => Maybe<boolean>): Maybe<boolean>
}

export interface CoordinatorDeps {
  readonly changes?: ChangeSink
  readonly self: NodeId
  readonly store: LocalStore
  readonly router: MessageRouter
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly random: Random
  readonly hints: HintSink
  readonly voided: VoidedTables
  readonly waiting: WaitingRequests
  /** Derives view obligations; null: no views. */
  readonly derive: Derive | null
  readonly viewWaits?: ViewWaits
  readonly virtualTables: ReadonlyMap<TableId, VirtualTable>
  readonly timeouts: CoordinatorTimeouts
  /** The store answers a write only when the commit log is synced. */
  readonly syncsBeforeAck?: boolean
  readonly reportBug: ReportBug
  readonly sizes: InternalSizes
  /** What reads for other nodes' copies leave to clients; unset: they do not rest. */
  readonly bulk?: { readonly bytesPerSecond: number; operations(): number }
  /** See TimedStore.writesSettled; unset: no write ever waits. */
  readonly writesSettled?: () => Promise<void>
  /** See writes/unanswered-writes.ts; unset: its own bound. */
  readonly maxUnansweredBytes?: number
  /** See reads/held-answers.ts; unset: its own bound. */
  readonly maxHeldAnswerBytes?: number
  /** Unset: those of aggregates/spans.ts. */
  readonly figureSizes?: FigureSizes | undefined
  /** Of clients; see mutation-size.ts. */
  readonly maxMutationBytes: number
}
