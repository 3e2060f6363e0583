// Tracks how long each peer has been absent (down, or unable to store writes) since it was last repaired. A peer that
// is absent for too long may hold rows whose tombstones the others have purged, so peer-judge.ts rejects it.
//
// attendance.ts decides which time counts, and when a total is cleared. The totals are saved so that they survive
// restarts, rounded down to ten minutes so that the file is rarely written.
import { kindOfError } from "../../runtime/bugs.ts"

const SAVE_EVERY_SECONDS = 600

export interface AbsencesFile {
  read(): unknown
  write(value: unknown): Promise<void>
}

interface Absence {
  seconds: number
  /** The part of `seconds` since the node was last present. */
  latestSeconds: number
}

export class Absences {
  readonly #file: AbsencesFile
  readonly #absences = new Map<number, Absence>()
  #savedText: string
  #isSaving = false

  constructor(file: AbsencesFile) {
    this.#file = file
    const saved = (file.read() ?? {}) as Readonly<Record<string, number>>
    for (const [node, seconds] of Object.entries(saved)) this.#absences.set(Number(node), { seconds, latestSeconds: 0 })
    this.#savedText = JSON.stringify(saved)
  }

  /** The nodes that have a recorded absence. */
  get nodes(): number[] {
    return [...this.#absences.keys()]
  }

  secondsOf(node: number): number {
    return this.#absences.get(node)?.seconds ?? 0
  }

  /** Adds `seconds` to each absent node's total, and saves the totals if their rounded values have changed. */
  tick(seconds: number, absent: readonly number[]): void {
    for (const node of absent) {
      const known = this.#absences.get(node) ?? { seconds: 0, latestSeconds: 0 }
      this.#absences.set(node, { seconds: known.seconds + seconds, latestSeconds: known.latestSeconds + seconds })
    }
    const rounded = this.nodes
      .sort((a, b) => a - b)
      .map((node) => [node, Math.floor(this.secondsOf(node) / SAVE_EVERY_SECONDS) * SAVE_EVERY_SECONDS] as const)
    const saved = Object.fromEntries(rounded.filter(([, away]) => away > 0))
    if (!this.#isSaving && JSON.stringify(saved) !== this.#savedText) void this.#save(saved)
  }

  /**
   * Called when a node returns and reports that it was in service for the last `servedSeconds`. That time is deducted
   * from its latest absence, because only its link to this node was down.
   */
  excuse(node: number, servedSeconds: number): void {
    const absence = this.#absences.get(node)
    if (absence === undefined) return
    absence.seconds -= Math.min(servedSeconds, absence.latestSeconds)
    absence.latestSeconds = 0
  }

  forget(node: number): void {
    this.#absences.delete(node)
  }

  async #save(saved: Readonly<Record<string, number>>): Promise<void> {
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
