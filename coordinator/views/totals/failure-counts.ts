// Counts the rows of a group for which an expression fails, by cause, so that a read can raise the error without finding
// the row. Encoded, big-endian:
//
//   u32 causes, u32 failures of unknown cause, and for each cause: u32 size, cause as UTF-8, u64 failures
import { type Sign, readCount, readSized, writeCount, writeSized } from "../../../cql/functions/accumulators.ts"
import { failureError, storedFailure } from "../../../cql/functions/failure-functions.ts"
import type { ByteReader, ByteWriter } from "../../../data/support/bytes.ts"
import { Buffer, assert } from "../../../runtime/pure.ts"

/** The index of an aggregate or READ_CONDITION, a space, and the error as a stage would store it. */
export type Cause = string
/** Null if no row fails. */
export type FailureCounts = Map<Cause, number> | null

/** Only the rows can tell what a read must do. */
export const UNKNOWN_CAUSE: Cause = ""
/** The estimated memory use. */
export const CAUSE_BYTES = 350

/** Throws the error again unless it comes from the values of the expression. */
export function causeOf(index: number, error: unknown): Cause {
  const failure = storedFailure(error)
  if (failure === null) throw error
  return `${index} ${failure.toString()}`
}

/** Returns the error of the first of these expressions that fails. */
export function errorAmong(counts: FailureCounts, indexes: readonly number[]): Error | undefined {
  const causes = [...(counts?.keys() ?? [])].sort()
  const [cause] = indexes.flatMap((index) => causes.filter((each) => each.startsWith(`${index} `)))
  return cause === undefined ? undefined : failureError(cause.slice(cause.indexOf(" ") + 1))
}

/** May change and return `into`. */
export function mergeFailures(into: FailureCounts, part: FailureCounts, sign: Sign): FailureCounts {
  if (part === null) return into
  const counts = into ?? new Map<Cause, number>()
  for (const [cause, count] of part) {
    const sum = (counts.get(cause) ?? 0) + sign * count
    assert(sum >= 0, "a row fails in the same way when it is added and subtracted")
    if (sum === 0) counts.delete(cause)
    else counts.set(cause, sum)
  }
  return counts.size === 0 ? null : counts
}

export function writeFailures(counts: FailureCounts, out: ByteWriter): void {
  if (counts === null) return writeCount(0, out)
  const named = [...counts.keys()].filter((cause) => cause !== UNKNOWN_CAUSE).sort()
  out.uint32(named.length)
  out.uint32(counts.get(UNKNOWN_CAUSE) ?? 0)
  for (const cause of named) {
    writeSized(Buffer.from(cause), out)
    writeCount(counts.get(cause) as number, out)
  }
}

/** Throws CorruptionError. */
export function readFailures(reader: ByteReader): FailureCounts {
  const causes = reader.uint32("causes")
  const unknown = reader.uint32("failures")
  if (causes + unknown === 0) return null
  const counts = new Map<Cause, number>(unknown === 0 ? [] : [[UNKNOWN_CAUSE, unknown]])
  for (let left = causes; left > 0; left--) counts.set(readSized(reader).toString(), readCount(reader))
  return counts
}
