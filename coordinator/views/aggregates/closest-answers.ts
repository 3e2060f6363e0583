// Picks the responses to an aggregate request that leave the coordinator the least work (group-replicas.ts).
import type { NodeId } from "../../../runtime/network.ts"

/** A cold replica may have any number of entries left to count, so it outweighs all differences. */
const COLD_COST = 2 ** 32

export interface Answer<T> {
  readonly node: NodeId
  readonly content: T
  readonly isCold: boolean
  /** The consistency level lets a replica stand in only for one of the same pool. */
  readonly pool: string
}

/**
 * Returns as many answers of each pool as `first` has. Instead of all subsets, it tries each answer with those that are
 * closest to it, which finds a warm and agreeing set if there is one. Ties go to `first`.
 */
export function closestAnswers<T>(
  first: readonly Answer<T>[],
  spares: readonly Answer<T>[],
  differences: (a: T, b: T) => number,
): Answer<T>[] {
  const all = [...first, ...spares]
  const sets = all.map((center) => {
    const ranked = all
      .map((answer) => {
        const distance = answer === center ? 0 : differences(center.content, answer.content)
        return { answer, cost: distance + (answer.isCold ? COLD_COST : 0) }
      })
      .sort((a, b) => a.cost - b.cost)
    const members = first.flatMap(({ pool }) => {
      const closest = ranked.findIndex(({ answer }) => answer.pool === pool)
      return ranked.splice(closest, 1)
    })
    // A cold response covers too little to tell whether the others agree.
    return { members, cost: members.reduce((sum, { cost }) => sum + cost, center.isCold ? COLD_COST : 0) }
  })
  return sets.reduce((best, set) => (set.cost < best.cost ? set : best)).members.map(({ answer }) => answer)
}
