// Finds the keys of a join: the values that its equalities require to be the same in every table. Only those can
// partition all sides alike. All other conditions are tested on rows (join-where.ts).
import { typeName } from "../../../data/types/type-name.ts"
import { InvalidRequestError, NeedsStageError } from "../../errors.ts"
import type { Relation } from "../../language/ast-relations.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { checkedType } from "../../select/computation.ts"
import { columnsIn, expressionCql } from "../../terms/expression-tree.ts"
import { type JoinColumn, type JoinScope, qualifiedCql } from "../join-scope.ts"
import { propagatesNull } from "../plan/null-inputs.ts"

export interface JoinKey {
  /** The key's expression in each side, over full names. */
  readonly expressions: readonly Selectable[]
  readonly equalities: readonly Equality[]
}

export interface JoinKeys {
  readonly keys: readonly JoinKey[]
  /** The conjuncts of each side's ON. A table without ON gets the equalities of WHERE that join it. */
  readonly on: readonly (readonly Selectable[])[]
  /** The rest of WHERE. */
  readonly where: readonly Relation[]
}

export interface Equality {
  /** The element of `JoinKeys.on` that states it. */
  readonly conjunct: Selectable
  /** The same with its operands in the order of FROM. */
  readonly ordered: Selectable
  /** False if it names the table of an earlier LEFT JOIN: it then fails where that has no match. */
  readonly isImplied: boolean
}

/** An expression over one side. */
interface Operand {
  readonly side: number
  readonly node: Selectable
  readonly text: string
}

/** Operands of different sides that must be equal. */
interface EqualOperands {
  readonly operands: readonly Operand[]
  readonly equalities: readonly Equality[]
}

/** Throws InvalidRequestError if the tables have no common key. */
export function joinKeys(given: readonly Relation[], scope: JoinScope): JoinKeys {
  const on = scope.on.map((conjuncts) => [...conjuncts])
  const where = given.filter((relation) => {
    if (relation.kind !== "predicate") return true
    const conjunct = scope.qualify(relation.expression)
    const sides = operandsOf(conjunct, scope)?.map(({ side }) => side) ?? []
    if (!sides.some((side) => side > 0 && scope.on[side]?.length === 0) || scope.isOuter(sides[1] as number))
      return true
    on[sides[1] as number]?.push(conjunct)
    return false
  })
  let sets: readonly EqualOperands[] = []
  for (const [side, conjuncts] of on.entries())
    for (const conjunct of conjuncts) sets = withEquality(sets, conjunct, side, scope)
  const keys = sets
    .filter(({ operands }) => operands.length === on.length)
    .map(({ operands, equalities }) => ({
      expressions: operands.toSorted((a, b) => a.side - b.side).map(({ node }) => node),
      equalities,
    }))
  if (keys.length === 0) throw noCommonKey(on.flat(), sets, scope)
  return { keys, on, where }
}

/** Returns the columns of `*`. Of the columns that are joined with each other, it has the first. */
export function starredColumns(scope: JoinScope, keys: readonly JoinKey[]): JoinColumn[] {
  const repeated = keys.flatMap(({ expressions }) => plainColumns(expressions).slice(1))
  return scope.columns.filter((each) => !repeated.includes(each.fullName) && !scope.merged.has(each))
}

/** Returns the primary key columns of all tables that are not themselves among the keys. */
export function unjoinedKeyColumns(scope: JoinScope, keys: readonly JoinKey[]): JoinColumn[] {
  const joined = keys.flatMap(({ expressions }) => plainColumns(expressions))
  return scope.columns.filter(({ column, fullName }) => column.position >= 0 && !joined.includes(fullName))
}

export function isSameExpression(a: Selectable, b: Selectable): boolean {
  return expressionCql(withoutParentheses(a)) === expressionCql(withoutParentheses(b))
}

function plainColumns(expressions: readonly Selectable[]): string[] {
  return expressions.flatMap((node) => (node.kind === "column" ? [node.name] : []))
}

/** Merges the sets that a conjunct in the ON of `side` equates, if it is an equality that a key can rely on. */
function withEquality(
  sets: readonly EqualOperands[],
  conjunct: Selectable,
  side: number,
  scope: JoinScope,
): readonly EqualOperands[] {
  const pair = operandsOf(conjunct, scope)
  if (pair === null || typeOf(pair[0], scope) !== typeOf(pair[1], scope)) return sets
  const setOf = ({ text }: Operand): EqualOperands | undefined =>
    sets.find(({ operands }) => operands.some((each) => each.text === text))
  // The ON of a LEFT JOIN says nothing about how earlier tables relate to each other.
  if (scope.isOuter(side) && (pair[1].side !== side || setOf(pair[1]) !== undefined)) return sets
  // Nor does a later ON decide what a LEFT JOIN matches. An unmatched row must not join another partition either.
  const optional = pair.filter((each) => each.side !== side && scope.isOuter(each.side))
  const isStrict = ({ node }: Operand): boolean => columnsIn(node).some((name) => propagatesNull(node, name))
  if (optional.some((each) => setOf(each) === undefined || !isStrict(each))) return sets
  const old = pair.map((each) => setOf(each) ?? { operands: [each], equalities: [] })
  const operands = old.flatMap((set) => set.operands)
  if (new Set(operands.map((each) => each.side)).size < operands.length) return sets
  const equality = { conjunct, ordered: sqlNode("=", [pair[0].node, pair[1].node]), isImplied: optional.length === 0 }
  const merged = { operands, equalities: [...old.flatMap((set) => set.equalities), equality] }
  return [...sets.filter((set) => !old.includes(set)), merged]
}

/** Returns the operands of an equality between two sides, in the order of FROM, or null for any other condition. */
export function operandsOf(conjunct: Selectable, scope: JoinScope): [Operand, Operand] | null {
  if (conjunct.kind !== "sql" || conjunct.operator !== "=") return null
  const [a, b] = conjunct.operands.map(withoutParentheses).flatMap((node) => {
    const [side, other] = scope.sidesOf(node)
    // Tuples are compared element by element, and so differ from keys where an element is null.
    if (side === undefined || other !== undefined || node.kind === "tuple") return []
    return [{ side, node, text: qualifiedCql(node) }]
  })
  if (a === undefined || b === undefined || a.side === b.side) return null
  return a.side < b.side ? [a, b] : [b, a]
}

function typeOf({ node }: Operand, scope: JoinScope): string {
  return typeName(checkedType(node, scope.both, []))
}

function noCommonKey(on: readonly Selectable[], sets: readonly EqualOperands[], scope: JoinScope): InvalidRequestError {
  for (const conjunct of on) {
    const [first, second] = operandsOf(conjunct, scope)?.map((each) => typeOf(each, scope)) ?? []
    if (first === second) continue
    return new InvalidRequestError(
      `Joined columns must be of the same type, not ${first} and ${second} (got ${qualifiedCql(conjunct)}): convert one with CAST`,
    )
  }
  const joined = new Set(on.flatMap((conjunct) => operandsOf(conjunct, scope) ?? []).map(({ side }) => side))
  const alone = scope.aliases.findLast((_, side) => !joined.has(side))
  if (alone !== undefined)
    return new InvalidRequestError(
      `The join of ${alone} needs an equality with another table: write ON a.x = b.y, and add other conditions with AND. For a CROSS JOIN of small tables, join on a constant`,
    )
  const found = sets.map(({ operands }) => operands.map(({ text }) => text).join(" = ")).join("; ")
  return new NeedsStageError(
    `A materialized view cannot join tables on different keys (got ${found}): create a view for each key`,
  )
}
