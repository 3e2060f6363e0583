// The worker thread that runs the in-memory cluster of `startCluster`. Each message names a method of EmbeddedNodes,
// followed by its arguments.
// The response is `{ value }` or `{ error }`.
import { enableCompileCache, flushCompileCache, getCompileCacheDir } from "node:module"
import { join } from "node:path"
import { type MessagePort, parentPort, workerData } from "node:worker_threads"
import { Scripts } from "../../runtime/real/run-script.ts"
import type * as Nodes from "./embedded-nodes.ts"

/** See --embedded in cli/packaging/write-bundle.ts. */
interface Bundle {
  loadEmbedded(): Promise<typeof Nodes>
}

enableCompileCache()
// In a built package, load the same modules from the node's bundle, which is faster.
const scripts = new Scripts(getCompileCacheDir(), "belvedere-embedded")
const loaded = import.meta.url.endsWith(".ts")
  ? await import("./embedded-nodes.ts")
  : await (scripts.run(join(import.meta.dirname, "../../bundle/whole.cjs")) as Bundle).loadEmbedded()
const { EmbeddedNodes, findFreeEndpoints } = loaded
// Flush explicitly, because a terminated thread does not write its compile cache.
flushCompileCache()
const options = workerData as Nodes.EmbeddedOptions
const nodes = new EmbeddedNodes(await findFreeEndpoints(options.nodes), options)
const port = parentPort as MessagePort
port.on("message", ([method, ...values]: [Exclude<keyof typeof nodes, "runner">, ...unknown[]]) =>
  nodes.runner.inject(() => {
    const answer = Reflect.apply(nodes[method], nodes, values) as Promise<unknown>
    // Once a call has succeeded, save the code compiled so far, to speed up the next start.
    void answer.then(
      () => scripts.keep("started"),
      () => undefined,
    )
    answer.then(
      (value) => port.postMessage({ value }),
      (error: unknown) => port.postMessage({ error: (error as Error).message }),
    )
  }),
)
await nodes.runner.run()
