/** The user pressed Ctrl-C. */
export class InterruptError extends Error {}

/** Stops waiting for `work` when `signal` is aborted, and then rejects with InterruptError. The work itself continues. */
export function interruptible<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(new InterruptError("Interrupted"))
    if (signal.aborted) abort()
    signal.addEventListener("abort", abort)
    work.finally(() => signal.removeEventListener("abort", abort)).then(resolve, reject)
  })
}
