/** A statement that may be provable. Only its identity matters. */
export type Fact = symbol

interface Rule {
  readonly premises: ReadonlySet<Fact>
  readonly conclusion: Fact
}

export const ALWAYS: Fact = Symbol("always")

/** A set of Horn clauses, such as functional dependencies. */
export class Implications {
  readonly #byPremise = new Map<Fact, Rule[]>()

  add(premises: readonly Fact[], conclusion: Fact): void {
    const rule = { premises: new Set(premises.length === 0 ? [ALWAYS] : premises), conclusion }
    for (const premise of rule.premises) {
      if (!this.#byPremise.has(premise)) this.#byPremise.set(premise, [])
      this.#byPremise.get(premise)?.push(rule)
    }
  }

  /** Returns everything that follows from the facts, in linear time. */
  closure(given: readonly Fact[]): ReadonlySet<Fact> {
    const known = new Set([ALWAYS, ...given])
    const missing = new Map<Rule, number>()
    for (const fact of known) {
      for (const rule of this.#byPremise.get(fact) ?? []) {
        missing.set(rule, (missing.get(rule) ?? rule.premises.size) - 1)
        if (missing.get(rule) === 0) known.add(rule.conclusion)
      }
    }
    return known
  }
}
