// For how long each other node has been down while this one ran. Time in which the whole cluster was off does not count: nothing
// was deleted then. It is saved now and then, so that it outlives restarts of this node.
import { kindOfError } from "../../runtime/bugs.ts"

const SAVE_EVERY_SECONDS = 600

export interface AbsencesFile {
  read(): unknown
  write(value: unknown): Promise<void>
}

type SecondsByNode = Readonly<Record<number, number>>

export class Absences {
  readonly #file: AbsencesFile
  #seconds: SecondsByNode
  #savedText: string
  #isSaving = false

  constructor(file: AbsencesFile) {
    this.#file = file
    this.#seconds = (file.read() ?? {}) as SecondsByNode
    this.#savedText = JSON.stringify(this.#seconds)
  }

  secondsOf(node: number): number {
    return this.#seconds[node] ?? 0
  }

  /** So many seconds have passed, and these nodes are down. */
  tick(seconds: number, down: readonly number[]): void {
    this.#seconds = Object.fromEntries(down.map((node) => [node, this.secondsOf(node) + seconds]))
    const rounded = down.map((node) => [node, Math.floor(this.secondsOf(node) / SAVE_EVERY_SECONDS) * SAVE_EVERY_SECONDS] as const)
    const saved = Object.fromEntries(rounded.filter(([, away]) => away > 0))
    if (!this.#isSaving && JSON.stringify(saved) !== this.#savedText) void this.#save(saved)
  }

  async #save(saved: SecondsByNode): Promise<void> {
    this.#isSaving = true
    try {
      await this.#file.write(saved)
      this.#savedText = JSON.stringify(saved)
    } catch (error) {
      // The next tick tries again.
      if (kindOfError(error) !== "expected") throw error
    }
    this.#isSaving = false
  }
}
