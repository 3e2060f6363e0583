// The thread of an embedded cluster. A message is a method of EmbeddedNodes with its arguments; the answer is its value or error.
import { enableCompileCache, flushCompileCache } from "node:module"
import { type MessagePort, parentPort, workerData } from "node:worker_threads"
import type * as Nodes from "./embedded-nodes.ts"

enableCompileCache()
// Once built, the same modules are in a bundle, which loads faster.
const source = import.meta.url.endsWith(".ts") ? "./embedded-nodes.ts" : "./bundle/main.mjs"
const { EmbeddedNodes, freePlaces } = (await import(source)) as typeof Nodes
// A thread that is terminated does not write it by itself.
flushCompileCache()
const options = workerData as { nodes: number; activity: boolean }
const nodes = new EmbeddedNodes(await freePlaces(options.nodes), options.activity)
const port = parentPort as MessagePort
port.on("message", ([method, ...values]: [Exclude<keyof typeof nodes, "pacer">, ...unknown[]]) => nodes.pacer.inject(() => {
  const answer = Reflect.apply(nodes[method], nodes, values) as Promise<unknown>
  answer.then((value) => port.postMessage({ value }), (error: unknown) => port.postMessage({ error: (error as Error).message }))
}))
await nodes.pacer.run()
