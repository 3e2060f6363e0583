// Chooses the order in which inner joins are computed, from their equalities and the tables' primary keys.
//
// A LOOKUP is a join in which the equalities give the whole key of one table, so that each row of the other has at most
// one partner. Lookups among the looked-up tables come first. Their filters then apply as early as possible, and a change
// of the largest table passes through few stages. Ties are broken by alias, so the order of FROM has no effect.
import { typeName } from "../../../data/types/type-name.ts"
import { checkedType } from "../../expressions/computation.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import { coversKey, equalities } from "../bind/join-keys.ts"
import type { Join } from "../plan/join.ts"

/** Expressions over one table each, which have the same value in every joined row. */
export type EqualValues = readonly { readonly side: number; readonly node: Selectable }[]

/** Tables that have been joined. */
interface Part {
  readonly sides: readonly number[]
  /** The tables whose primary keys together identify a row. */
  readonly roots: readonly number[]
  readonly isFiltered: boolean
}

/** Separates the equalities between inner tables from the other conditions, and closes them transitively. */
export function equalValuesOf(
  conditions: readonly Selectable[],
  join: Join,
): { sets: EqualValues[]; others: Selectable[] } {
  const others: Selectable[] = []
  let sets: ReadonlyMap<string, EqualValues[number]>[] = []
  for (const [at, condition] of conditions.entries()) {
    const pair = equalities([condition], join)[0]?.map((node) => ({ side: join.sidesOf(node)[0] as number, node }))
    if (pair === undefined || pair.some(({ side }) => join.isOuter(side))) {
      others.push(condition)
      continue
    }
    // A comparison of different types converts its operands, so it says nothing about any third value.
    const isTransitive = new Set(pair.map(({ node }) => typeName(checkedType(node, join.table, [])))).size === 1
    const added = new Map(pair.map((each) => [`${isTransitive ? "" : at} ${expressionCql(each.node)}`, each]))
    const linked = sets.filter((set) => [...added.keys()].some((text) => set.has(text)))
    sets = [...sets.filter((set) => !linked.includes(set)), new Map([...linked, added].flatMap((set) => [...set]))]
  }
  return { sets: sets.map((set) => [...set.values()]), others }
}

export class JoinGraph {
  readonly #join: Join
  readonly #sets: readonly EqualValues[]
  #parts: readonly Part[]

  /** `conditions` are the conjuncts of WHERE and of the inner joins. */
  constructor(join: Join, conditions: readonly Selectable[]) {
    const { sets, others } = equalValuesOf(conditions, join)
    const filtered = others.map((node) => join.sidesOf(node)).filter(({ length }) => length === 1)
    this.#join = join
    this.#sets = sets
    this.#parts = join.aliases
      .toSorted()
      .map((alias) => join.aliases.indexOf(alias))
      .filter((side) => !join.isOuter(side))
      .map((side) => ({ sides: [side], roots: [side], isFiltered: filtered.flat().includes(side) }))
  }

  /**
   * Returns the joins to compute, until no equality is left. Each lists up to `maxInputs` tables with a common key, of
   * which the first stands for its result from then on.
   */
  steps(maxInputs: number): number[][] {
    const steps: number[][] = []
    for (let pair = this.#bestPair(); pair !== undefined; pair = this.#bestPair()) {
      const [first, keys] = [pair[0], this.#between(pair[0], pair[1])]
      const inputs: Part[] = [...pair]
      for (const part of this.#parts) {
        // Never give up an equality to save a stage: all rows that agree in the others would be compared.
        const hasSameKeys = inputs.every((input) => {
          const own = this.#between(input, part)
          return input !== part && own.length === keys.length && own.every((set) => keys.includes(set))
        })
        if (hasSameKeys && inputs.length < maxInputs && this.#looksUp(first, part)) inputs.push(part)
      }
      const joined: Part = {
        sides: inputs.flatMap(({ sides }) => sides),
        roots: inputs.flatMap((part) => (this.#looksUp(first, part) ? [] : part.roots)),
        isFiltered: inputs.some(({ isFiltered }) => isFiltered),
      }
      this.#parts = this.#parts.flatMap((part) => (part === first ? joined : inputs.includes(part) ? [] : part))
      steps.push(inputs.map(({ sides }) => sides[0] as number))
    }
    return steps
  }

  /** A change of the first input makes a stage reread one row's partners, and a change of another the whole partition. */
  #bestPair(): [Part, Part] | undefined {
    const pairs = this.#parts
      .flatMap((a) => this.#parts.map((b): [Part, Part] => [a, b]))
      .filter(([a, b]) => a !== b && this.#between(a, b).length > 0)
    const manyToOne = pairs.filter(([a, b]) => this.#looksUp(a, b) && !this.#looksUp(b, a))
    const [referring, referenced] = [new Set(manyToOne.map(([a]) => a)), new Set(manyToOne.map(([, b]) => b))]
    const preferences: ((a: Part, b: Part) => boolean)[] = [
      (a, b) => this.#looksUp(a, b),
      (_, b) => !referring.has(b),
      (a) => referenced.has(a),
      (_, b) => b.isFiltered,
      (a, b) => this.#between(a, b).length > 1,
      (a, b) => !this.#looksUp(b, a),
    ]
    return preferences.reduce((candidates, prefers) => {
      const preferred = candidates.filter(([a, b]) => prefers(a, b))
      return preferred.length > 0 ? preferred : candidates
    }, pairs)[0]
  }

  #looksUp(from: Part, to: Part): boolean {
    const known = this.#between(from, to).flatMap((set) => set.map(({ node }) => node))
    return from !== to && to.roots.every((side) => coversKey(known, side, this.#join))
  }

  #between(a: Part, b: Part): EqualValues[] {
    return this.#sets.filter((set) => [a, b].every(({ sides }) => set.some(({ side }) => sides.includes(side))))
  }
}
