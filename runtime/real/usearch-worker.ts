// The worker thread that holds one HNSW graph. An error ends the thread, and usearch-graph.ts then rejects all pending
// calls.
import { createRequire } from "node:module"
import { setImmediate } from "node:timers/promises"
import { type MessagePort, parentPort, workerData } from "node:worker_threads"
import type { Neighbour, VectorMetric } from "../vector-graph.ts"

export interface GraphShape {
  readonly dimension: number
  readonly metric: VectorMetric
}
export type GraphRequest =
  | { readonly kind: "add"; readonly id: number; readonly floats: Float32Array }
  | { readonly kind: "search"; readonly id: number; readonly floats: Float32Array; readonly count: number }
  | { readonly kind: "close" }
export interface GraphResponse {
  readonly id: number
  readonly neighbours: readonly Neighbour[]
}

/**
 * The part of the package's API that is used here. It is declared locally because the package may be absent at compile
 * time.
 */
interface Usearch {
  readonly Index: new (options: object) => {
    add(key: bigint, vector: Float32Array, threads: number): void
    search(
      vector: Float32Array,
      count: number,
      threads: number,
    ): { readonly keys: BigUint64Array; readonly distances: Float32Array }
  }
}

const METRICS = { cosine: "cos", euclidean: "l2sq", dot_product: "ip" } as const
/**
 * Vectors are stored as 32-bit floats. With 16 bits, vectors far from the origin, such as coordinates, would be
 * indistinguishable.
 */
const PARAMETERS = { quantization: "f32", connectivity: 16, expansion_add: 100, expansion_search: 256 } as const

const { dimension, metric } = workerData as GraphShape
const { Index } = createRequire(import.meta.url)("usearch") as Usearch
const graph = new Index({ dimensions: dimension, metric: METRICS[metric], ...PARAMETERS })
const port = parentPort as MessagePort
let added = 0n

port.on("message", (request: GraphRequest) => {
  if (request.kind === "close") process.exit()
  const answer = (neighbours: readonly Neighbour[]): void =>
    port.postMessage({ id: request.id, neighbours } satisfies GraphResponse, [])
  if (request.kind === "add") void add(request.floats).then(() => answer([]))
  else answer(search(request.floats, request.count))
})

async function add(floats: Float32Array): Promise<void> {
  for (let at = 0; at < floats.length; at += dimension) {
    graph.add(added++, floats.subarray(at, at + dimension), 1)
    // Yield, so that searches can run between insertions.
    await setImmediate()
  }
}

function search(wanted: Float32Array, count: number): Neighbour[] {
  const { keys, distances } = graph.search(wanted, count, 1)
  return Array.from(keys, (key, at) => ({ index: Number(key), distance: distances[at] as number }))
}
