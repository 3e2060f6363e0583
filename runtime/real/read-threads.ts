// Limits the threads of libuv's pool that disk reads may occupy. The pool has one queue, so a sync of the commit log would
// otherwise wait behind every read that came before it. node/launch.mjs sizes the pool.

/** Without the variable, libuv starts four threads. */
const POOL_THREADS = Math.min(1024, Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? "4", 10) || 1)
const MAX_READS = Math.max(1, POOL_THREADS - Math.min(4, Math.ceil(POOL_THREADS / 4)))

let running = 0
/** A queue in two stacks. The limits on requests bound its length. */
let arrived: (() => void)[] = []
let due: (() => void)[] = []

/** Calls `start` once a thread is free, in the order of arrival. The read must end with `releaseReadThread`. */
export function takeReadThread(start: () => void): void {
  if (running === MAX_READS) return void arrived.push(start)
  start()
  running++
}

export function releaseReadThread(): void {
  if (due.length === 0) [due, arrived] = [arrived.reverse(), due]
  const next = due.pop()
  if (next === undefined) running--
  else next()
}
