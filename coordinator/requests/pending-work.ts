// Lets a caller wait for all the work started so far, but not for work that starts later. Tracking a piece of work
// allocates no object of its own.

class Generation {
  open = 0
  onEnd: (() => void) | null = null
  readonly ended = (): void => {
    if (--this.open === 0) this.onEnd?.()
  }
}

export class PendingWork {
  #current = new Generation()
  #earlier: Promise<void> = Promise.resolve()

  add(work: Promise<unknown>): void {
    const generation = this.#current
    generation.open++
    work.then(generation.ended, generation.ended)
  }

  /** Resolves when all the work added before this call has succeeded or failed. */
  settled(): Promise<void> {
    const generation = this.#current
    if (generation.open === 0) return this.#earlier
    this.#current = new Generation()
    const ended = new Promise<void>((resolve) => (generation.onEnd = resolve))
    this.#earlier = this.#earlier.then(() => ended)
    return this.#earlier
  }
}
