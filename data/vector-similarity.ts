// How near a vector of floats is to the one asked for, as the functions similarity_cosine, similarity_euclidean and
// similarity_dot_product have it: greater is nearer.
import type { Buffer } from "../runtime/pure.ts"
import type { ByteReader, ByteWriter } from "./bytes.ts"
import { readClusteringSize, writeClusteringSize } from "./clustering-size.ts"
import type { Token } from "./topology.ts"

/** Messages name them by their place here. */
export const SIMILARITIES = ["cosine", "euclidean", "dot_product"] as const
export type Similarity = (typeof SIMILARITIES)[number]

/** The rows wanted whose vectors are nearest to one. */
export interface Nearest {
  /** Id of the column that has the vectors. */
  readonly column: number
  readonly wanted: WantedVector
  readonly count: number
}

/** A row, and how near some version of its vector is. */
export interface NearPlace {
  readonly token: Token
  readonly key: Buffer
  readonly clustering: Buffer
  readonly similarity: number
}

/** i64 token, u16 key size, key, clustering size (clustering-size.ts), clustering. */
export function encodePlace(token: Token, key: Uint8Array, clustering: Uint8Array, out: ByteWriter): void {
  out.timestamp(token.high, token.low)
  out.uint16(key.length)
  out.bytes(key)
  writeClusteringSize(out, clustering.length)
  out.bytes(clustering)
}

/** Key and clustering are views. Throws CorruptionError. */
export function decodePlace(reader: ByteReader, similarity: number): NearPlace {
  const token = { high: reader.int32("token"), low: reader.uint32("token") }
  const key = reader.bytes(reader.uint16("key size"), "key")
  const clustering = reader.bytes(readClusteringSize(reader, "clustering size"), "clustering")
  return { token, key, clustering, similarity }
}

/**
 * Sums are made in the order of the floats wherever they are made (runtime/packed-vectors.ts too): equal vectors must give
 * equal numbers to the last bit, since numbers decide which rows are read.
 */
export class WantedVector {
  readonly floats: Float32Array
  readonly similarity: Similarity
  readonly #length: number

  /** `value`: as the protocol sends vectors. */
  constructor(value: Buffer, dimension: number, similarity: Similarity) {
    this.floats = Float32Array.from({ length: dimension }, (_, place) => value.readFloatBE(4 * place))
    this.similarity = similarity
    this.#length = this.floats.reduce((sum, float) => sum + float * float, 0)
  }

  /** Sum of squares. */
  get length(): number {
    return this.#length
  }
  get isEuclidean(): boolean {
    return this.similarity === "euclidean"
  }

  /** Of a vector as the protocol sends it. Null: it has no similarity (all zeros and cosine). */
  to(value: Buffer): number | null {
    // One loop over a DataView: this is done for every row of a table, and with readFloatBE and a function for each term it was nine
    // tenths of a search (30 us for 384 floats instead of 0.6).
    const { floats: wanted, isEuclidean } = this
    const floats = new DataView(value.buffer, value.byteOffset, value.length)
    let sum = 0
    let length = 0
    if (isEuclidean) {
      for (let place = 0; place < wanted.length; place++) {
        const difference = floats.getFloat32(4 * place) - (wanted[place] as number)
        sum += difference * difference
      }
    } else {
      for (let place = 0; place < wanted.length; place++) {
        const float = floats.getFloat32(4 * place)
        sum += float * (wanted[place] as number)
        length += float * float
      }
    }
    return this.ofSums(sum, length)
  }

  /** Of a distance as graphs have it (runtime/vector-graph.ts). */
  ofDistance(distance: number): number {
    return this.isEuclidean ? 1 / (1 + distance) : 1 - distance / 2
  }

  /** `sum`: the squared distance for euclidean similarity, otherwise the dot product; `length`: the vector's sum of squares. */
  ofSums(sum: number, length: number): number | null {
    if (this.similarity === "euclidean") return 1 / (1 + sum)
    if (this.similarity === "dot_product") return (1 + sum) / 2
    const lengths = this.#length * length
    return lengths === 0 ? null : (1 + sum / Math.sqrt(lengths)) / 2
  }
}
