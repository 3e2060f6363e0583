// Finds the greatest rank that the conditions of a top-N view allow. Reads stop there.
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { RANKING_FUNCTIONS, type RankingFunction, isRankingCall } from "../../language/parse-windows.ts"
import { MAX_RANK } from "../../language/ast-view-query.ts"

interface Bound {
  readonly limit: number
  /** Whether the condition holds for every rank up to the limit. */
  readonly isExact: boolean
}

const UNBOUNDED: Bound = { limit: Infinity, isExact: false }

interface RankLimit {
  readonly function: RankingFunction
  readonly limit?: number
  /** The conditions that the limit does not imply. */
  readonly rest: Selectable[]
}

/** Returns the first ranking function that has a limit, or else `preferred`. Throws InvalidRequestError. */
export function rankLimit(conditions: readonly Selectable[], preferred: RankingFunction): RankLimit {
  const conjuncts = conditions.flatMap(conjunctsOf)
  for (const name of [preferred, ...RANKING_FUNCTIONS]) {
    const limit = conjuncts.reduce((least, node) => Math.min(least, boundOf(node, name).limit), Infinity)
    if (limit === Infinity) continue
    // In SQL, a condition that no rank meets is valid.
    if (limit < 1) return { function: name, limit: 1, rest: conjuncts }
    checkRankLimit(limit)
    return { function: name, limit, rest: conjuncts.filter((node) => !boundOf(node, name).isExact) }
  }
  return { function: preferred, rest: conjuncts }
}

export function checkRankLimit(limit: number): void {
  if (limit >= 1 && limit <= MAX_RANK) return
  throw new InvalidRequestError(`The limit of a top-N view must be between 1 and ${MAX_RANK} (got ${limit})`)
}

function boundOf(node: Selectable, name: RankingFunction): Bound {
  if (node.kind !== "sql" || node.isNegated === true) return UNBOUNDED
  const { operator } = node
  const operands = node.operands.map(withoutParentheses)
  const at = operands.findIndex((each) => isRankingCall(each) && each.name.name === name)
  const values = operands.flatMap((each) =>
    each.kind === "constant" && each.type === "integer" ? Number(each.text) : [],
  )
  if (at < 0 || values.length < operands.length - 1) return UNBOUNDED
  const limit = values.reduce((greatest, value) => Math.max(greatest, value), 0)
  if (operator === (at === 0 ? "<=" : ">=")) return { limit, isExact: true }
  if (operator === (at === 0 ? "<" : ">")) return { limit: limit - 1, isExact: true }
  if (operator === "=") return { limit, isExact: limit === 1 }
  return at === 0 && (operator === "in" || operator === "between") ? { limit, isExact: false } : UNBOUNDED
}
