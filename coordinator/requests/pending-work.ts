// Lets somebody wait for all work that has begun, and not for what begins later. It costs no allocation of its own for each piece.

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

  /** Resolves when all that was added before the call has succeeded or failed. */
  settled(): Promise<void> {
    const generation = this.#current
    if (generation.open === 0) return this.#earlier
    this.#current = new Generation()
    const ended = new Promise<void>((resolve) => (generation.onEnd = resolve))
    this.#earlier = this.#earlier.then(() => ended)
    return this.#earlier
  }
}
