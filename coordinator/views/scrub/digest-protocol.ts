// The messages of a digest comparison (view-digests.ts).
// The types here are serialized as JSON; property names are part of the format.
//
//   SCRUB_REQUEST   from, to                     request                              response
//   digestsWanted   an owner, the coordinator    WantRequest                          WantResponse
//   digestStep      the coordinator, every owner StepRequest                          StepResponse
//   digestSums      base replica, view replica   u32 sender, u32 number, u8 size,     u8: 1 if the sums are counted
//                                                the comparison's id, and records
//                                                (leaf-sums.ts)
//
// Any request may be repeated. A sender numbers its messages of sums, and has at most one in flight to each node.
import type { InternalSizes } from "../../../data/support/internal-sizes.ts"
import type { LocalStore } from "../../../data/store/local-store.ts"
import type { Epoch, TableId, TableSchema } from "../../../data/schema/schema.ts"
import type { ReportBug } from "../../../runtime/bugs.ts"
import type { Clock } from "../../../runtime/clock.ts"
import type { NodeId } from "../../../runtime/network.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { backoffMs } from "../../../runtime/scheduled-task.ts"
import type { ClusterMetadata, Liveness } from "../../cluster/cluster-metadata.ts"
import type { ScrubMessages, ScrubRequestKind } from "../../requests/scrub-messages.ts"
import type { OmissionMarks } from "../entries/omission-marks.ts"
import type { Throttle } from "../state/range-job.ts"
import { NotAgreedError } from "./agreed-row.ts"
import type { EntryScrub } from "./entry-scrub.ts"
import { nodeName } from "../../cluster/node-names.ts"

export const ACTIVITY = "a digest comparison of a view"
/** Work for another node ends when that node has not asked for it for this long. */
export const ABANDONED_MS = 30_000
const REQUEST_TIMEOUT_MS = 2000
const MAX_ATTEMPTS = 10
const FIRST_POLL_MS = 5
const MAX_POLL_MS = 500

/** What a comparison is for: one of these, or the id of a view job. */
export const PURPOSE = { background: "background", dirty: "dirty" } as const

export interface ComparisonSpec {
  readonly id: string
  readonly purpose: string
  readonly view: TableId
  /** The comparison is void once the tables or their owners have changed after this epoch. */
  readonly epoch: Epoch
  /** The `ScrubBuckets`, as text. */
  readonly ofBase: string
  readonly ofView: string
  readonly depth: number
  readonly cutSeconds: number
  /** Set if the comparison ignores passing entries (passing-entries.ts). */
  readonly startMicros?: number
}

export interface WantRequest extends Pick<ComparisonSpec, "purpose" | "view" | "epoch"> {
  /** The comparison that an earlier response named. A request that has one never starts another. */
  readonly id: string | null
}

export interface WantResponse {
  /** The running comparison, or null if it cannot start yet or has ended. */
  readonly id: string | null
  readonly error?: string | undefined
}

export type StepRequest =
  | { readonly step: "open"; readonly id: string; readonly spec: ComparisonSpec }
  | { readonly step: "scan" | "compare" | "abort"; readonly id: string }
  | { readonly step: "finish"; readonly id: string; readonly leaves: string }

export interface StepResponse {
  /** Identifies the node's state for the comparison. It is absent until the step is done. */
  readonly task?: string
  /** The response to `compare`: the leaves that differ on the node. */
  readonly leaves?: string
  readonly error?: string
}

export interface DigestDeps {
  readonly self: NodeId
  readonly incarnation: number
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
  readonly messages: ScrubMessages
  readonly store: () => LocalStore
  readonly entries: Pick<EntryScrub, "baseOf" | "purgeableBefore">
  readonly sizes: InternalSizes
  readonly reportBug: ReportBug
  readonly omissions: OmissionMarks
  throttleOf(purpose: string, base: TableSchema): Throttle
  /** Returns a counter of the local events after which the table's views need another scrub. */
  changes(base: TableSchema): number
}

/** Sends a request until the node responds. Rejects with NotAgreedError if it does not. */
export async function request(
  { self, messages, liveness, metadata }: DigestDeps,
  node: NodeId,
  kind: ScrubRequestKind,
  payload: Buffer,
): Promise<Buffer> {
  for (let left = MAX_ATTEMPTS; left > 0 && (node === self || liveness.isAlive(node)); left--) {
    const answer = await messages.ask(node, kind, payload, REQUEST_TIMEOUT_MS)
    if (answer !== null) return answer.payload
  }
  throw new NotAgreedError(`${nodeName(metadata.current().nodes, node)} does not respond`)
}

/** Repeats `attempt` until it has a result. Rejects with NotAgreedError once `shouldContinue` is false. */
export async function poll<T>(
  clock: Clock,
  shouldContinue: () => boolean,
  attempt: () => Promise<T | null>,
): Promise<T> {
  for (let attempts = 1; shouldContinue(); attempts++) {
    const result = await attempt()
    if (result !== null) return result
    await clock.sleep(backoffMs(attempts, FIRST_POLL_MS, MAX_POLL_MS))
  }
  throw interruptedError()
}

export function interruptedError(): NotAgreedError {
  return new NotAgreedError("the comparison of digests was interrupted")
}

export function jsonOf(message: WantRequest | WantResponse | StepRequest | StepResponse): Buffer {
  return Buffer.from(JSON.stringify(message))
}

export interface SumsMessage {
  readonly id: string
  readonly sender: NodeId
  readonly number: number
  readonly records: Buffer
}

export function encodeSums({ id, sender, number, records }: SumsMessage): Buffer {
  const header = Buffer.alloc(9)
  header.writeUInt32BE(sender, 0)
  header.writeUInt32BE(number, 4)
  header.writeUInt8(id.length, 8)
  return Buffer.concat([header, Buffer.from(id, "latin1"), records])
}

export function decodeSums(bytes: Buffer): SumsMessage {
  const recordsAt = 9 + bytes.readUInt8(8)
  const id = bytes.toString("latin1", 9, recordsAt)
  return { id, sender: bytes.readUInt32BE(0), number: bytes.readUInt32BE(4), records: bytes.subarray(recordsAt) }
}
