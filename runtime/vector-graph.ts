// The interface for approximate nearest neighbour search: a graph of vectors that is kept on another thread.

export type VectorMetric = "cosine" | "euclidean" | "dot_product"

export interface Neighbour {
  /** Vectors are numbered from 0 in the order in which they were added. */
  readonly index: number
  /** One minus the cosine, the squared distance, or one minus the dot product. */
  readonly distance: number
}

/** An approximate nearest neighbour index. Once it has failed or been closed, every call rejects. */
export interface VectorGraph {
  /**
   * Adds the concatenated vectors, and resolves when they are searchable. REQUIRES: the previous `add` has resolved.
   */
  add(floats: Float32Array): Promise<void>
  /** Returns up to `count` approximate nearest neighbours. Does not wait for an `add` in progress. */
  search(wanted: Float32Array, count: number): Promise<readonly Neighbour[]>
  close(): void
}

/** Creates a graph, or returns null if graphs are not available in this environment. */
export type CreateVectorGraph = (dimension: number, metric: VectorMetric) => VectorGraph | null
