// The port for approximate nearest neighbours: a graph of vectors, kept on another thread.

export type VectorMetric = "cosine" | "euclidean" | "dot_product"

export interface Neighbour {
  /** Vectors are numbered from 0 in the order in which they were added. */
  readonly index: number
  /** One minus the cosine, the squared distance, or one minus the dot product. */
  readonly distance: number
}

/** Once it has failed or was closed, every call rejects. */
export interface VectorGraph {
  /** Vectors one behind the other. Resolves when they can be found. REQUIRES: the last call has resolved. */
  add(floats: Float32Array): Promise<void>
  /** At most `count` vectors, most of them the nearest ones. Does not wait for `add`. */
  search(wanted: Float32Array, count: number): Promise<readonly Neighbour[]>
  close(): void
}

/** Null: graphs are not available here. */
export type CreateVectorGraph = (dimension: number, metric: VectorMetric) => VectorGraph | null
