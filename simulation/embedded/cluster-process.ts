// A child process that hosts the worker thread of `startCluster`'s in-memory cluster, for a caller whose own Node.js is
// too old. It relays messages both ways.
import { Worker } from "node:worker_threads"

const [file = "", workerData = ""] = process.argv.slice(2)
const worker = new Worker(file, { workerData: JSON.parse(workerData) })
worker.on("message", (message: object) => process.send?.(message)).on("exit", () => process.exit())
process.on("message", (message) => worker.postMessage(message)).on("disconnect", () => process.exit())
