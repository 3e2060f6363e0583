// Stores the progress of this node's view builds, view jobs or view scrubs in one small file, by id. A checkpoint only
// avoids repeating work: if the file cannot be written, the work resumes from an earlier position.
import { kindOfError } from "../../../runtime/bugs.ts"
import type { StateFile } from "../../../runtime/state-file.ts"

export class Checkpoints<T> {
  readonly #file: StateFile
  readonly #log: (line: string) => void
  #byJob: Record<string, T>
  #writing: Promise<void> = Promise.resolve()

  constructor(file: StateFile, log: (line: string) => void) {
    this.#file = file
    this.#log = log
    this.#byJob = (file.read() ?? {}) as Record<string, T>
  }

  get(job: string): T | undefined {
    return this.#byJob[job]
  }

  entries(): [job: string, checkpoint: T][] {
    return Object.entries(this.#byJob)
  }

  /** Saves a job's checkpoint. REQUIRES: `checkpoint` can be serialized as JSON and is not modified afterwards. */
  set(job: string, checkpoint: T): Promise<void> {
    this.note(job, checkpoint)
    return this.#write()
  }

  /** Like `set`, but leaves the checkpoint for the next write of the file. */
  note(job: string, checkpoint: T): void {
    this.#byJob[job] = checkpoint
  }

  keepOnly(isWanted: (job: string) => boolean): void {
    const kept = Object.entries(this.#byJob).filter(([job]) => isWanted(job))
    if (kept.length === Object.keys(this.#byJob).length) return
    this.#byJob = Object.fromEntries(kept)
    void this.#write()
  }

  #write(): Promise<void> {
    this.#writing = this.#writing
      .then(() => this.#file.write(this.#byJob))
      .catch((error: unknown) => this.#failed(error))
    return this.#writing
  }

  #failed(error: unknown): void {
    // A bug that may have corrupted shared state must end the process.
    if (kindOfError(error) === "sharedState") throw error
    this.#log(`Checkpoints of view jobs are not available: ${String(error)}`)
  }
}
