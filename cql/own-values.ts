// Bound values that outlive the frame of their request.
import { copyOf } from "../data/bytes.ts"
import type { BoundValues } from "./request.ts"

/** The values as they are now: those of a request go away with its frame. */
export function ownValues({ buffer, count, offsets, lengths, names }: BoundValues): BoundValues {
  // The buffer may hold many requests: only what is between the first value and the last is copied.
  // The length before the first belongs to it: rows take values with their lengths (cql/writes/simple-write.ts).
  let from = buffer.length
  let to = 0
  for (let index = 0; index < count; index++) {
    const length = lengths[index] as number
    if (length < 0) continue
    const offset = offsets[index] as number
    from = Math.min(from, Math.max(0, offset - 4))
    to = Math.max(to, offset + length)
  }
  const own = offsets.slice(0, count)
  for (let index = 0; index < count; index++)
    own[index] = (lengths[index] as number) < 0 ? 0 : (own[index] as number) - from
  return {
    buffer: copyOf(buffer, Math.min(from, to), to),
    count,
    offsets: own,
    lengths: lengths.slice(0, count),
    names: names === null ? null : [...names],
  }
}
