// The vectors of one column of one table in memory, numbered as they come. New ones are packed into chunks, which a search compares
// one by one: that is exact. When there are too many for that, full chunks move into a graph, oldest first, which finds most of the
// nearest ones. A search asks the graph and compares the chunks that are left, so it never waits for the graph to be built.
//
// INVARIANT: every version of a vector that a reader may see is here. It is filled from all rows of the table, while and after
// which each write adds its own vectors (apply/index-entries.ts). Nothing is ever taken out: versions that were overwritten or deleted
// stay until the cache is made anew, and whoever searches reads the rows that it names.
//
// What is bad about it: the first search after a start reads the whole table; a table whose vectors do not fit has no cache at all.
import { PackedVectors } from "../../runtime/packed-vectors.ts"
import type { CreateVectorGraph, VectorGraph } from "../../runtime/vector-graph.ts"
import { ByteReader, ByteWriter } from "../../data/bytes.ts"
import type { NearestRows } from "../../data/local-store.ts"
import type { Row } from "../../data/row.ts"
import type { Token } from "../../data/topology.ts"
import {
  type Nearest,
  type Similarity,
  type WantedVector,
  decodePlace,
  encodePlace,
} from "../../data/vector-similarity.ts"
import { NearestPlaces } from "./nearest-places.ts"

/** What is searched exactly at most fills so many chunks. One is compared in one turn of the event loop. */
const EXACT_CHUNKS = 4
/** Comparing a vector costs as much as so many more floats would. */
const OVERHEAD_FLOATS = 32
/** Handed to the graph at once. */
const GRAPH_BATCH = 256
/** What a vector takes beside its floats and its row's key, about: most of it are its edges in the graph. */
const OVERHEAD_BYTES = 200
/** Overwritten versions in a cache beyond which it is made anew. */
const MOST_STALE = 10_000

/** What all caches of a store share. */
export interface VectorSpace {
  bytes: number
  readonly mostBytes: number
  /** See StoreOptions.exactVectorFloats. */
  readonly exactFloats: number
  readonly createGraph: CreateVectorGraph
  graphFailed(error: unknown): void
}

interface Chunk {
  /** The number of its first vector. */
  readonly first: number
  readonly vectors: PackedVectors
  /** The sum of squares of each vector. */
  readonly lengths: number[]
}

export class VectorCache {
  readonly column: number
  readonly #dimension: number
  readonly #similarity: Similarity
  readonly #space: VectorSpace
  /** What it was made for: of another generation of the table it says nothing. */
  readonly #generation: number
  readonly #perChunk: number
  /** The vectors before the first of these are in the graph. The last one never moves there. */
  #chunks: readonly Chunk[] = []
  #graph: VectorGraph | null = null
  #isMoving = false
  readonly #places = new ByteWriter(1 << 12)
  readonly #placeAt: number[] = []
  #bytes = 0
  #countWhenFilled = Infinity
  /** False: it was released. */
  isWhole = true
  /** Because the vectors do not fit, or have floats that cannot be compared: another one would be of no more use. */
  isRefused = false

  /** For searches like this one. */
  constructor({ column, wanted }: Nearest, generation: number, space: VectorSpace) {
    this.column = column
    this.#dimension = wanted.floats.length
    this.#similarity = wanted.similarity
    this.#generation = generation
    this.#space = space
    this.#perChunk = Math.ceil(space.exactFloats / EXACT_CHUNKS / (this.#dimension + OVERHEAD_FLOATS))
  }

  get count(): number {
    return this.#placeAt.length
  }
  /** Every row has been added once. */
  filled(): void {
    this.#countWhenFilled = this.count
  }
  /** Still of use for the table as it is. */
  fits(generation: number, { similarity }: WantedVector): boolean {
    const isSame = this.#generation === generation && this.#similarity === similarity
    return this.isWhole && isSame && this.count <= 2 * this.#countWhenFilled + MOST_STALE
  }

  /** Adds the row's vector, if it has one. */
  add(token: Token, key: Uint8Array, row: Row): void {
    if (!this.isWhole) return
    for (const { column, value } of row.cells) {
      if (column === this.column && value !== null && value.length === 4 * this.#dimension)
        this.#addVector(token, key, row.clustering, value)
    }
  }

  /** As LocalStore.nearest; null when it was released meanwhile. `pause` lets others run. */
  async search({ wanted, count }: Nearest, pause: () => Promise<void>): Promise<NearestRows | null> {
    // As of now: a chunk that moves meanwhile is still compared here.
    const chunks = this.#chunks
    const inGraph = chunks[0]?.first ?? 0
    // One more than is named, for the bound.
    const asked =
      inGraph === 0
        ? null
        : this.#graph?.search(wanted.floats, count + 1).catch((error: unknown) => this.#graphFailed(error))
    const found = new NearestPlaces(count)
    for (const chunk of chunks) {
      if (chunk !== chunks[0]) await pause()
      compareChunk(chunk, wanted, found)
    }
    for (const { index, distance } of (await asked) ?? [])
      if (index < inGraph) found.add(wanted.ofDistance(distance), index)
    if (!this.isWhole) return null
    const places = found
      .finish()
      .map(({ index, similarity }) =>
        decodePlace(new ByteReader(this.#places.buffer, this.#placeAt[index]), similarity),
      )
    return { places, bound: found.worst }
  }

  /** Lets go of the memory. */
  release(): void {
    this.isWhole = false
    this.#space.bytes -= this.#bytes
    this.#bytes = 0
    this.#chunks = []
    this.#graph?.close()
    this.#graph = null
    this.#placeAt.length = 0
    this.#places.reset()
    this.#places.shrink(0)
  }

  #refuse(): void {
    this.isRefused = true
    this.release()
  }

  #addVector(token: Token, key: Uint8Array, clustering: Uint8Array, value: Uint8Array): void {
    const bytes = value.length + key.length + clustering.length + OVERHEAD_BYTES
    if (this.#space.bytes + bytes > this.#space.mostBytes) return this.#refuse()
    if (this.count % this.#perChunk === 0 && !this.#addChunk()) return this.#refuse()
    this.#space.bytes += bytes
    this.#bytes += bytes
    const { vectors, lengths } = this.#chunks.at(-1) as Chunk
    const length = vectors.add(value)
    // Infinite and undefined floats compare in ways of their own: such a table is read row by row.
    if (!Number.isFinite(length)) return this.#refuse()
    lengths.push(length)
    this.#placeAt.push(this.#places.length)
    encodePlace(token, key, clustering, this.#places)
  }

  /** False: there is no memory for it. That must not fail the write that brought the vector. */
  #addChunk(): boolean {
    try {
      this.#chunks = [
        ...this.#chunks,
        { first: this.count, vectors: new PackedVectors(this.#dimension, this.#perChunk), lengths: [] },
      ]
    } catch (error) {
      if (error instanceof RangeError) return false
      throw error
    }
    if (this.count >= EXACT_CHUNKS * this.#perChunk && !this.#isMoving)
      this.#moveToGraph().catch((error: unknown) => this.#graphFailed(error))
    return true
  }

  async #moveToGraph(): Promise<void> {
    const graph = (this.#graph ??= this.#space.createGraph(this.#dimension, this.#similarity))
    if (graph === null) return
    this.#isMoving = true
    while (this.#chunks.length > 1) {
      const { vectors } = this.#chunks[0] as Chunk
      for (let from = 0; from < vectors.count; from += GRAPH_BATCH)
        await graph.add(vectors.slice(from, Math.min(from + GRAPH_BATCH, vectors.count)))
      this.#chunks = this.#chunks.slice(1)
    }
    this.#isMoving = false
  }

  /** What was in the graph is lost: the next search makes a new cache. */
  #graphFailed(error: unknown): null {
    if (this.isWhole) this.#space.graphFailed(error)
    this.release()
    return null
  }
}

function compareChunk({ first, vectors, lengths }: Chunk, wanted: WantedVector, into: NearestPlaces): void {
  const sums = vectors.compare(wanted.floats, wanted.isEuclidean ? "distances" : "products")
  for (let index = 0; index < sums.length; index++)
    into.add(wanted.ofSums(sums[index] as number, lengths[index] as number), first + index)
}
