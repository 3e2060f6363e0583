// A proposal's lineage lists the most recently decided updates of its partition. A proposer that lost track of its own
// proposal uses a later commit's lineage to learn whether it was decided (own-proposals.ts).
//
// An update's id is the microseconds of the ballot under which it was first proposed, which are unique (ballot.ts). A
// lineage is the id of its own proposal, then that of the update decided before it, and so on without gaps. NOTHING at
// the end means that there was no earlier update. The lineage is empty for proposals that change nothing, and for those
// that are stored without one.
//
// Encoding: one i64 of microseconds per id.
import type { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { highOf, lowOf, toNumber } from "../../data/support/timestamp.ts"

/** Update ids, newest first. INVARIANT: they are in descending order. */
export type Lineage = readonly number[]

export const UPDATE_ID_BYTES = 8
const NOTHING = 0
const MAX_IDS = 32
/** How far back a lineage reaches. No proposer spends longer looking for its proposal. */
const KEPT_MICROS = 4_000_000

/** Builds the lineage of an update first proposed at `micros`. `before` is that of the last decided update, if any. */
export function lineageAfter(micros: number, before: Lineage | null): Lineage {
  const ids = [micros]
  for (const id of before ?? [NOTHING]) {
    ids.push(id)
    // Keep one id beyond the time window: it proves that no update was decided between it and the next newer one.
    if (ids.length === MAX_IDS || id < micros - KEPT_MICROS) break
  }
  return ids
}

export function writeLineage(lineage: Lineage, out: ByteWriter): void {
  for (const id of lineage) out.timestamp(highOf(id), lowOf(id))
}

/** Throws CorruptionError. */
export function readLineage(reader: ByteReader, count: number): Lineage {
  const ids: number[] = []
  while (ids.length < count) ids.push(toNumber(reader.int32("lineage"), reader.uint32("lineage")))
  return ids
}
