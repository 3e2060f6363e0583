import type { RequestError } from "../../cql/errors.ts"
import type { Completion, WriteOrigin } from "./coordinator.ts"

/**
 * Combines several operations into one Completion, which is called after all have finished, with the first error if
 * any.
 */
export class GroupCompletion implements Completion {
  #left: number
  #error: RequestError | null = null
  readonly #whole: Completion

  constructor(parts: number, whole: Completion) {
    this.#left = parts
    this.#whole = whole
  }

  get deadlineMs(): number | undefined {
    return this.#whole.deadlineMs
  }
  get isBackground(): boolean | undefined {
    return this.#whole.isBackground
  }
  get scope(): Completion["scope"] {
    return this.#whole.scope
  }
  get replicaLimit(): number | undefined {
    return this.#whole.replicaLimit
  }
  get origin(): WriteOrigin | undefined {
    return this.#whole.origin
  }

  done(error: RequestError | null): void {
    this.#error ??= error
    if (--this.#left === 0) this.#whole.done(this.#error)
  }
}
