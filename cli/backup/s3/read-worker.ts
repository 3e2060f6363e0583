// The worker thread of blocking-reads.ts.
import { parentPort, workerData } from "node:worker_threads"
import type { ReadWorkerData } from "./blocking-reads.ts"
import type { ByteRange } from "./object-store.ts"
import { openStore } from "./s3-store.ts"

const { location, port, isDone, result } = workerData as ReadWorkerData
const store = await openStore(location)

port.on("message", async ([key, range]: [string, ByteRange]) => {
  try {
    const bytes = await store.get(key, range)
    if (bytes === null) throw new Error(`${store.url}${key} is missing`)
    if (bytes.length !== range.bytes) throw new Error(`${store.url}${key} has the wrong size`)
    bytes.copy(Buffer.from(result))
    port.postMessage(null)
  } catch (error) {
    port.postMessage((error as Error).message)
  }
  Atomics.store(isDone, 0, 1)
  Atomics.notify(isDone, 0)
})
parentPort?.postMessage("ready")
