// The messages of a read of totals. A request is JSON, and its property names are part of the format. A response is a list
// of parts, each after a u32 size: its head as JSON, and then its `parts`.
import { readSized, writeSized } from "../../../cql/functions/accumulators.ts"
import { ByteReader, type ByteWriter } from "../../../data/support/bytes.ts"
import type { Epoch, TableId } from "../../../data/schema/schema.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { GroupName } from "./group-totals.ts"

/** In place of a round: the leaf has not matched. */
export const UNMATCHED = 0xff

interface RequestHead {
  readonly view: TableId
  readonly epoch: Epoch
  readonly nowSeconds: number
  readonly timeoutMs: number
}

/** Gets one part for each section: the nodes of all its branches, or the leaves of those listed. */
export interface HashRequest {
  readonly kind: "hashes"
  /** Replicas with equal hashes have sent different totals, so this one should count its rows again. */
  readonly isDoubted?: true
  readonly sections: readonly { readonly range: TokenRange; readonly branches?: readonly number[] }[]
}

/** When the replicas agreed on each part of a section. Branches that are not listed matched in round 0. */
export interface Matches {
  readonly range: TokenRange
  /** `rounds` has a byte for each token leaf or, with `isByKey`, for each key leaf, in base64. */
  readonly branches: readonly { readonly branch: number; readonly isByKey: boolean; readonly rounds: string }[]
}

/**
 * Gets three encoded GroupTotals. The first two minus the third cover each matched leaf as of its round, and no other
 * leaf.
 */
export interface SumRequest {
  readonly kind: "sum"
  /** In token order. */
  readonly sections: readonly Matches[]
  /** The `position` of this replica's response in each round. */
  readonly positions: readonly number[]
  /** Only the groups whose names begin with this are wanted. */
  readonly prefix: GroupName
}

export type TotalsRequest = RequestHead & (HashRequest | SumRequest)

/** "later" passes by itself. The last two do not: the replica lacks memory, or is damaged or too far from that time. */
export type Readiness = "ready" | "later" | "overflowed" | "unable"

export interface TotalsResponse {
  readonly epoch: Epoch
  /** For each section. A sum has parts only if all are ready. */
  readonly states: readonly Readiness[]
  /** The replica's position among its recent changes. */
  readonly position?: number
  /** The next expiry in a sum, if there is one. */
  readonly untilSeconds?: number
  readonly parts: readonly Buffer[]
}

export function writeResponse({ parts, ...head }: TotalsResponse, out: ByteWriter): void {
  for (const part of [Buffer.from(JSON.stringify(head)), ...parts]) writeSized(part, out)
}

/** Throws CorruptionError. */
export function readResponse(bytes: Buffer): TotalsResponse {
  const reader = new ByteReader(bytes)
  const head = JSON.parse(readSized(reader).toString()) as TotalsResponse
  const parts: Buffer[] = []
  while (reader.remaining > 0) parts.push(readSized(reader))
  return { ...head, parts }
}
