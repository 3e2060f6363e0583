// Small helpers for drawing from a seeded generator.
import { assert } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"

/** Picks a random element. Repeating a choice makes it more likely. REQUIRES: `choices` is not empty. */
export function pick<T>(random: Random, choices: readonly T[]): T {
  assert(choices.length > 0, "there is something to pick")
  return choices[random.below(choices.length)] as T
}

export function oneIn(random: Random, count: number): boolean {
  return random.below(count) === 0
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const left = [...items]
  return items.flatMap(() => left.splice(random.below(left.length), 1))
}
