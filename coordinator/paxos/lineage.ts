// Which updates of a partition were decided last. Each proposal says so, for proposers who have lost sight of their own.
//
// An update is named by the microseconds of the ballot under which it was proposed first, which no other has (ballot.ts). A lineage
// is the name of its proposal, then that of the update decided before it, and so on without a gap. NOTHING at its end says that no update
// came before. It is empty for proposals that change nothing, and for those that earlier builds have stored.
//
// As bytes: i64 microseconds for each name.
import type { ByteReader, ByteWriter } from "../../data/bytes.ts"
import { highOf, lowOf, toNumber } from "../../data/timestamp.ts"

/** INVARIANT: descending. */
export type Lineage = readonly number[]

export const NAME_BYTES = 8
const NOTHING = 0
const MOST_NAMES = 32
/** No proposer asks for longer. */
const KEPT_MICROS = 4_000_000

/** Of an update first proposed at `micros`. `before`: of the update that was decided last; null: there is none. */
export function lineageAfter(micros: number, before: Lineage | null): Lineage {
  const names = [micros]
  for (const name of before ?? [NOTHING]) {
    names.push(name)
    // One old name stays: it shows that nothing lies between it and the next.
    if (names.length === MOST_NAMES || name < micros - KEPT_MICROS) break
  }
  return names
}

export function writeLineage(lineage: Lineage, out: ByteWriter): void {
  for (const name of lineage) out.timestamp(highOf(name), lowOf(name))
}

/** Throws CorruptionError. */
export function readLineage(reader: ByteReader, count: number): Lineage {
  const names: number[] = []
  while (names.length < count) names.push(toNumber(reader.int32("lineage"), reader.uint32("lineage")))
  return names
}
