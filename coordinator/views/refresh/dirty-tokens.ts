// The base rows that a refresh visits: those in whole token buckets, and those with listed tokens in other buckets. A
// token is listed by its high half.
import { MIN_TOKEN, commonRange } from "../../../data/ring/token.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import {
  BUCKET_COUNT,
  type Buckets,
  bucketIndex,
  bucketRange,
  bucketsText,
  bucketIndexes,
} from "../../cluster/ring-buckets.ts"

const MAX_LOW = 0xffffffff

/** Serialized as JSON; property names are part of the format. */
export interface SentTokens {
  readonly buckets: string
  /** Pairs of a bucket and its listed tokens. */
  readonly tokens?: readonly (readonly [number, readonly number[]])[]
}

export class DirtyTokens {
  readonly whole: Buckets
  /** `whole` in binary, because testing a bit of a bigint allocates 512 bytes. */
  readonly #bits: string
  readonly #listed: ReadonlyMap<number, readonly number[]>

  /** REQUIRES: the tokens of each bucket are distinct and ascending. */
  constructor(whole: Buckets, listed: SentTokens["tokens"] = []) {
    this.whole = whole
    this.#bits = whole.toString(2).padStart(BUCKET_COUNT, "0")
    this.#listed = new Map(listed)
  }

  get sent(): SentTokens {
    return { buckets: bucketsText(this.whole), ...(this.#listed.size > 0 && { tokens: [...this.#listed] }) }
  }

  get isMostlyWhole(): boolean {
    return bucketIndexes(this.whole).length > this.#listed.size
  }

  has(tokenHigh: number): boolean {
    const bucket = bucketIndex(tokenHigh)
    return this.#isWhole(bucket) || this.#listed.get(bucket)?.includes(tokenHigh) === true
  }

  /** Yields the dirty parts of the ranges, about `count` at a time. REQUIRES: the ranges ascend and do not wrap around. */
  *partsOf(ranges: readonly TokenRange[], count: number): Generator<TokenRange[]> {
    let parts: TokenRange[] = []
    for (const range of ranges) {
      const last = bucketIndex(range.end.high)
      for (let bucket = bucketIndex(range.start.high); bucket <= last; bucket++) {
        const first = bucket
        const isWhole = this.#isWhole(first)
        if (isWhole) while (bucket < last && this.#isWhole(bucket + 1)) bucket++
        for (const dirty of isWhole ? [bucketRange(first, bucket)] : (this.#listed.get(bucket) ?? []).map(rangeOf)) {
          const part = commonRange(range, dirty)
          if (part !== null) parts.push(part)
        }
        if (parts.length < count) continue
        yield parts
        parts = []
      }
    }
    if (parts.length > 0) yield parts
  }

  #isWhole(bucket: number): boolean {
    return this.#bits[BUCKET_COUNT - 1 - bucket] === "1"
  }
}

function rangeOf(high: number): TokenRange {
  return { start: high === MIN_TOKEN.high ? MIN_TOKEN : { high: high - 1, low: MAX_LOW }, end: { high, low: MAX_LOW } }
}
