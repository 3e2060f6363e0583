// The entry point of a worker thread of RealJobs. It runs one worker job (storage work such as a flush or compaction)
// at a time, with its own Disk and Clock.
import { flushCompileCache } from "node:module"
import { setPriority } from "node:os"
import { parentPort, workerData } from "node:worker_threads"
import type { Clock } from "../clock.ts"
import type { Disk } from "../disk.ts"
import { assert } from "../pure.ts"
import { RealClock } from "./real-clock.ts"
import { RealDisk } from "./real-disk.ts"

/** A message to the worker: call the function `run` that `module` exports, passing it `spec`. */
export interface JobRequest {
  readonly id: number
  readonly module: string
  readonly spec: unknown
}

/** A message to the worker: abort the running job `id`. `abort` is the message of the abort reason. */
export interface JobAbort {
  readonly id: number
  readonly abort: string
}

export interface JobWorkerData {
  readonly isBackground: boolean
}

export interface JobFailure {
  readonly name: string
  readonly message: string
  readonly stack: string | undefined
  readonly code: string | undefined
  readonly path: string | undefined
}

export interface JobResponse {
  readonly id: number
  readonly result?: unknown
  readonly failure?: JobFailure
}

interface JobModule {
  run(spec: unknown, disk: Disk, signal: AbortSignal, clock: Clock): Promise<unknown>
  /** Returns the large buffers of a result, which are moved to the main thread. Copying them there would stall it. */
  transferred?(result: unknown): ArrayBuffer[]
}

/**
 * The nice value of background workers. Against a normal thread (0), a thread at 10 gets about a tenth of a contended
 * CPU.
 */
const BACKGROUND_NICENESS = 10

const port = parentPort
assert(port !== null, "job-worker runs in a worker thread")
// Only on Linux does this set the priority of one thread. Elsewhere it would affect the whole process.
if ((workerData as JobWorkerData).isBackground && process.platform === "linux") setPriority(0, BACKGROUND_NICENESS)
const disk = new RealDisk()
const clock = new RealClock()
const loaded = new Set<JobModule>()
let running: { readonly id: number; readonly controller: AbortController } | null = null

async function runJob(request: JobRequest, signal: AbortSignal): Promise<[JobResponse, ArrayBuffer[]]> {
  try {
    const module = (await import(request.module)) as JobModule
    // A terminated thread does not write its compile cache.
    if (!loaded.has(module)) flushCompileCache()
    loaded.add(module)
    const result = await module.run(request.spec, disk, signal, clock)
    return [{ id: request.id, result }, module.transferred?.(result) ?? []]
  } catch (error) {
    return [{ id: request.id, failure: describe(error) }, []]
  }
}

function describe(error: unknown): JobFailure {
  if (!(error instanceof Error))
    return { name: "Error", message: String(error), stack: undefined, code: undefined, path: undefined }
  const { code, path } = error as { code?: unknown; path?: unknown }
  return {
    name: error.name,
    message: error.message,
    stack: error.stack,
    code: typeof code === "string" ? code : undefined,
    path: typeof path === "string" ? path : undefined,
  }
}

async function runJobAndRespond(request: JobRequest, signal: AbortSignal): Promise<void> {
  const [answer, transferred] = await runJob(request, signal)
  running = null
  try {
    port?.postMessage(answer, transferred)
  } catch (error) {
    // The result could not be cloned.
    port?.postMessage({ id: request.id, failure: describe(error) })
  }
}

port.on("message", (message: JobRequest | JobAbort) => {
  if ("abort" in message) {
    if (running?.id === message.id) running.controller.abort(new DOMException(message.abort, "AbortError"))
    return
  }
  const controller = new AbortController()
  running = { id: message.id, controller }
  void runJobAndRespond(message, controller.signal)
})
