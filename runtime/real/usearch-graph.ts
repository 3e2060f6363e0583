// Implements VectorGraph, an approximate nearest neighbour index, with the HNSW library USearch. Each graph runs in its
// own worker thread (usearch-worker.ts). The package is optional; see docs/reference/vectors.md.
//
// It is optional because it takes 22 MB. The graph is rebuilt after every restart. One that was stored with each
// SSTable would survive restarts, but every compaction would rebuild it.
import { createRequire } from "node:module"
import { Worker } from "node:worker_threads"
import type { Neighbour, VectorGraph, VectorMetric } from "../vector-graph.ts"
import { moduleUrl } from "./real-jobs.ts"
import type { GraphResponse, GraphRequest, GraphShape } from "./usearch-worker.ts"

/** Creates a graph, or returns null if the `usearch` package is not installed. */
export function createUsearchGraph(dimension: number, metric: VectorMetric): VectorGraph | null {
  try {
    createRequire(import.meta.url).resolve("usearch")
  } catch {
    return null
  }
  return new UsearchGraph({ dimension, metric })
}

class UsearchGraph implements VectorGraph {
  readonly #worker: Worker
  readonly #waiting = new Map<number, PromiseWithResolvers<readonly Neighbour[]>>()
  #lastId = 0
  #failure: Error | null = null

  constructor(shape: GraphShape) {
    this.#worker = new Worker(moduleUrl("./usearch-worker.ts", import.meta.url), { workerData: shape })
    this.#worker.on("message", ({ id, neighbours }: GraphResponse) => {
      this.#waiting.get(id)?.resolve(neighbours)
      this.#waiting.delete(id)
    })
    this.#worker.on("error", (error: Error) => this.#fail(error))
    this.#worker.on("exit", () => this.#fail(new Error("the thread of a vector graph has ended")))
    this.#worker.unref()
  }

  async add(floats: Float32Array): Promise<void> {
    await this.#request({ kind: "add", id: ++this.#lastId, floats })
  }
  search(floats: Float32Array, count: number): Promise<readonly Neighbour[]> {
    return this.#request({ kind: "search", id: ++this.#lastId, floats, count })
  }
  close(): void {
    this.#fail(new Error("the vector graph was closed"))
    // The worker exits by itself, so that it is never terminated in the middle of a native call.
    this.#worker.postMessage({ kind: "close" } satisfies GraphRequest, [])
  }

  #request(request: Exclude<GraphRequest, { kind: "close" }>): Promise<readonly Neighbour[]> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    const answer = Promise.withResolvers<readonly Neighbour[]>()
    this.#waiting.set(request.id, answer)
    this.#worker.postMessage(request, [])
    return answer.promise
  }

  #fail(error: Error): void {
    this.#failure ??= error
    for (const { reject } of this.#waiting.values()) reject(this.#failure)
    this.#waiting.clear()
  }
}
