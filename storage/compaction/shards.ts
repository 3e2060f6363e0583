// Decides where a compaction's output is cut into files. The ring is divided into equal shards, whose number doubles as
// the data gets denser. Files of similar density thus end at the same tokens, and each shard is compacted on its own.
import { type OutputCuts, type SSTableInfo, totalBytes } from "./choice.ts"
import { MAX_SHARDS, type ShardOptions } from "./compaction-options.ts"
import { type Span, spanOf } from "./overlaps.ts"

const RING = 2 ** 64
const FIRST_TOKEN = -(2n ** 63n)
/** A span below this has too few partitions for a meaningful density, and counts as the whole ring. */
const MIN_COVERED = 2 ** -48

/** The fraction of the ring between the first and the last token. */
export function widthOf({ firstToken, lastToken }: Span): number {
  return Number(lastToken - firstToken) / RING
}

/** Returns the size that the data would have if it covered the whole ring. */
export function densityOf(bytes: number, span: Span): number {
  const covered = widthOf(span)
  return bytes / (covered < MIN_COVERED ? 1 : covered)
}

export function cutsOf(inputs: readonly SSTableInfo[], options: ShardOptions): OutputCuts {
  const [bytes, span] = [totalBytes(inputs), spanOf(inputs)]
  const density = densityOf(bytes, span)
  const shards = shardsOf(density, options)
  return {
    boundaries: bytes < 2 * options.minBytes ? [] : shardBoundaries(shards, span),
    minOutputBytes: options.smallBytes,
    // A node may own little of the ring, so that most of its data lies in a few shards.
    maxOutputBytes: 2 * Math.max(options.targetBytes, density / shards / Math.SQRT2),
  }
}

/** Returns base_shard_count times a power of two, or fewer shards if there is little data. */
export function shardsOf(density: number, { baseShards, minBytes, targetBytes, growth }: ShardOptions): number {
  const max = density / minBytes
  if (max < baseShards) return Math.min(powerOfTwo(max), baseShards & -baseShards)
  // Aim for 0.7 to 1.4 times the target size.
  const wanted = density / (targetBytes * Math.SQRT1_2 * baseShards)
  return Math.min(baseShards * powerOfTwo(wanted ** (1 - growth)), MAX_SHARDS)
}

function powerOfTwo(value: number): number {
  return value < 2 ? 1 : 2 ** Math.floor(Math.log2(value))
}

/** Returns the first token of every shard that begins inside the span. */
export function shardBoundaries(shards: number, { firstToken, lastToken }: Span): bigint[] {
  const boundaries: bigint[] = []
  for (let index = ((firstToken - FIRST_TOKEN) * BigInt(shards)) >> 64n; ; index++) {
    const boundary = FIRST_TOKEN + (index << 64n) / BigInt(shards)
    if (boundary > lastToken) return boundaries
    if (boundary > firstToken) boundaries.push(boundary)
  }
}
