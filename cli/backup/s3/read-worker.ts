// The worker thread of blocking-reads.ts.
import { parentPort, workerData } from "node:worker_threads"
import { DamagedChunkError, type ReadFailure, type ReadWorkerData } from "./blocking-reads.ts"
import type { ByteRange } from "./object-store.ts"
import { openStore } from "./s3-store.ts"

const { location, port, isDone, result } = workerData as ReadWorkerData
const store = await openStore(location)

port.on("message", async ([key, range]: [string, ByteRange]) => {
  try {
    const bytes = await store.get(key, range)
    if (bytes === null) throw new DamagedChunkError(`${store.url}${key} is missing`)
    if (bytes.length !== range.bytes) throw new DamagedChunkError(`${store.url}${key} has the wrong size`)
    bytes.copy(Buffer.from(result))
    port.postMessage(null)
  } catch (error) {
    port.postMessage({
      message: (error as Error).message,
      isDamage: error instanceof DamagedChunkError,
    } satisfies ReadFailure)
  }
  Atomics.store(isDone, 0, 1)
  Atomics.notify(isDone, 0)
})
parentPort?.postMessage("ready")
