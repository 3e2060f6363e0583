// Synchronous reads from S3, for the storage engine's SSTable reader. A worker thread (read-worker.ts) makes each
// request while the calling thread waits on a shared flag.
import { once } from "node:events"
import { MessageChannel, type MessagePort, Worker, receiveMessageOnPort } from "node:worker_threads"
import { moduleUrl } from "../../../runtime/real/real-jobs.ts"
import { CHUNK_BYTES } from "./format.ts"
import type { S3Location } from "./location.ts"
import type { ByteRange } from "./object-store.ts"

/** A blocked thread cannot see that the worker has died. This is longer than the S3 client's retries. */
const WORKER_TIMEOUT_MS = 30 * 60_000

/** A chunk is missing from the bucket, or has the wrong content. */
export class DamagedChunkError extends Error {}

export interface ReadFailure {
  readonly message: string
  readonly isDamage: boolean
}

/** Reads a range of a chunk. The result is valid until the next call. Throws if the chunk is missing or too short. */
export type BlockingRead = (key: string, range: ByteRange) => Buffer

export interface ReadWorkerData {
  readonly location: S3Location
  /** Carries requests, and for each a ReadFailure or null. */
  readonly port: MessagePort
  readonly isDone: Int32Array
  readonly result: SharedArrayBuffer
}

export async function withBlockingReads<T>(location: S3Location, use: (read: BlockingRead) => Promise<T>): Promise<T> {
  const { port1, port2 } = new MessageChannel()
  const isDone = new Int32Array(new SharedArrayBuffer(4))
  const result = new SharedArrayBuffer(CHUNK_BYTES)
  const workerData: ReadWorkerData = { location, port: port2, isDone, result }
  const worker = new Worker(moduleUrl("./read-worker.ts", import.meta.url), { workerData, transferList: [port2] })
  try {
    await once(worker, "message")
    return await use((key, range) => {
      Atomics.store(isDone, 0, 0)
      port1.postMessage([key, range])
      // The notification for the previous request can arrive late, so only the flag counts.
      while (Atomics.load(isDone, 0) === 0)
        if (Atomics.wait(isDone, 0, 0, WORKER_TIMEOUT_MS) === "timed-out") throw new Error(`Reading ${key} timed out`)
      const failure = receiveMessageOnPort(port1)?.message as ReadFailure | null
      if (failure !== null) throw failure.isDamage ? new DamagedChunkError(failure.message) : new Error(failure.message)
      return Buffer.from(result, 0, range.bytes)
    })
  } finally {
    await worker.terminate()
  }
}
