// The parts of a collection or user type, for code that looks into one value many times: `m[1], m[2], ...` or
// `IF l CONTAINS 1 AND l CONTAINS 2 ...`. The value is unpacked once, and sorted once it has been searched often.
import type { CqlType } from "../cql-type.ts"
import { unpackCollection } from "./collections.ts"
import { unpackTuple } from "./tuples.ts"
import { compareValues } from "./type-operations.ts"
import { type Buffer, assert } from "../../runtime/pure.ts"

/** A few passes over the elements cost less than sorting them. */
const LINEAR_SEARCHES = 8

/** A map's keys, or the elements of a list or set; or a map's values. */
export type Searched = "keys" | "values"

export class ValueParts {
  /** Views of the value. A map's keys and values alternate; only fields can be null. */
  readonly parts: readonly (Buffer | null)[]
  readonly #type: CqlType
  #searches = 0
  /** Positions in `parts`, in ascending order of the parts. */
  readonly #sorted: Partial<Record<Searched, readonly number[]>> = {}

  constructor(type: CqlType, value: Buffer) {
    this.#type = type
    this.parts = type.kind === "udt" ? unpackTuple(value) : unpackCollection(value)
  }

  /** The position in `parts` of the first one that equals `wanted`, or -1. The stored order need not be sorted. */
  find(searched: Searched, wanted: Uint8Array): number {
    const type = this.#type
    assert(type.kind === "list" || type.kind === "set" || type.kind === "map", "a collection")
    const stride = type.kind === "map" ? 2 : 1
    const first = searched === "values" ? stride - 1 : 0
    const compare = compareValues(type.kind !== "map" ? type.element : searched === "keys" ? type.key : type.value)
    const parts = this.parts as readonly Buffer[]
    const order = (at: number, other: Uint8Array): number => {
      const part = parts[at] as Buffer
      return compare(part, 0, part.length, other, 0, other.length)
    }
    if (++this.#searches <= LINEAR_SEARCHES) {
      for (let at = first; at < parts.length; at += stride) if (order(at, wanted) === 0) return at
      return -1
    }
    this.#sorted[searched] ??= Array.from({ length: parts.length / stride }, (_, index) => first + index * stride)
      .sort((a, b) => order(a, parts[b] as Buffer))
    const sorted = this.#sorted[searched]
    let low = 0
    for (let high = sorted.length; low < high; ) {
      const middle = (low + high) >>> 1
      if (order(sorted[middle] as number, wanted) < 0) low = middle + 1
      else high = middle
    }
    const found = sorted[low]
    return found !== undefined && order(found, wanted) === 0 ? found : -1
  }
}
