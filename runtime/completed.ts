/**
 * Runs an operation that reports its end through a callback. The promise rejects with the error that the operation
 * reports or throws.
 */
export function completed(start: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => start((error) => (error === null ? resolve() : reject(error))))
}
