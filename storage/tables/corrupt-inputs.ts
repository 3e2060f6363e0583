// Remembers the SSTables that compactions could not read, so that automatic compactions continue with the others. Such
// a file stays live: reads use its intact blocks, and it keeps the tombstones that may cover its rows from being purged.
import type { SSTable } from "../sstable/sstable.ts"

/** One failed checksum may come from a bad read instead of a bad file. */
const MAX_FAILURES = 2

export class CorruptInputs {
  readonly #failures = new WeakMap<SSTable, number>()

  /** Counts the error of a compaction against the input that it names, if any. */
  failed(inputs: readonly SSTable[], error: unknown): void {
    // An error from a worker thread has lost its class.
    if (!(error instanceof Error) || error.name !== "CorruptFileError" || !("path" in error)) return
    const input = inputs.find(({ path }) => path === error.path)
    if (input !== undefined) this.#failures.set(input, (this.#failures.get(input) ?? 0) + 1)
  }

  has(sstable: SSTable): boolean {
    return (this.#failures.get(sstable) ?? 0) >= MAX_FAILURES
  }
}
