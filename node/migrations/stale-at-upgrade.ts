// The peers that were already stale when this node left a release before 0.4.0.
//
// Those releases counted each peer's absence in the file `absences`, and purged tombstones without a peer that had
// exceeded their limit. Such a peer may hold deleted rows, so it is rejected until an operator keeps, replaces or
// removes it. This release adds nothing to the counts, because it purges nothing that an absent replica lacks.
import { kindOfError } from "../../runtime/bugs.ts"
import type { StateFile } from "../../runtime/state-file.ts"

/**
 * The lowest limit of earlier releases. They allowed more if every table had a longer gc_grace_seconds, but the schema
 * does not show whether that was so throughout the absence.
 */
const LIMIT_SECONDS = 9 * 86_400

export class StaleAtUpgrade {
  readonly #file: StateFile
  /** The content of the file: seconds of absence by node number. */
  readonly #seconds: Record<number, number>
  #saving: Promise<void> = Promise.resolve()

  constructor(file: StateFile) {
    this.#file = file
    this.#seconds = (file.read() ?? {}) as Record<number, number>
  }

  has(node: number): boolean {
    return (this.#seconds[node] ?? 0) >= LIMIT_SECONDS
  }

  /** Called when an operator keeps the node. If the disk rejects the write, the next start rejects the node again. */
  forget(node: number): void {
    if (!this.has(node)) return
    this.#seconds[node] = 0
    this.#saving = this.#saving
      .then(() => this.#file.write(this.#seconds))
      .catch((error: unknown) => {
        if (kindOfError(error) !== "expected") throw error
      })
  }
}
