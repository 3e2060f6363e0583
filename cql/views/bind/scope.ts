// The names that one SELECT can use: the columns of its FROM, and the aliases of its select list. These rules are the
// same over a table, a subquery and a join.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import { isStateFunction } from "../../functions/partial-states.ts"
import { QUALIFIER_MARK, type ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { clockCall, clockKeyword } from "../../language/clock-calls.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { checkTreeDepth } from "../../language/tree-depth.ts"
import { checkExpressionLength } from "../../expressions/computation.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import { asOperand, columnNode, columnsIn, expressionCql, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { undefinedColumn } from "../../terms/find-table.ts"
import { Expansions } from "../limits.ts"
import { Join } from "../plan/join.ts"
import type { Operator } from "../plan/operator.ts"
import { Scan } from "../plan/scan.ts"
import { Unnest } from "../plan/unnest.ts"
import { needsWindow } from "../plan/window-functions.ts"

export interface Bound {
  readonly plan: Operator
  /** The columns that a subquery returns without selecting them, because they are part of its key. */
  readonly unselected: ReadonlySet<string>
  /** For a FROM, the other columns in the order of their select lists, which a stored result does not keep. */
  readonly listed?: readonly string[]
}

/** Methods throw InvalidRequestError. */
export class Scope {
  readonly from: Bound
  /** The expressions that have been selected so far, by name. */
  readonly aliases = new Map<string, Selectable>()
  readonly #query: ViewQuery
  readonly #names: ReadonlySet<string>
  /** The aliases that give an expression another name than its own. */
  readonly #renames: ReadonlySet<string>
  readonly #lastSide: number
  readonly #expansions: Expansions
  /** Under SQL's semantics, a selected column of FROM precedes every alias, and an unselected one follows it. */
  readonly #isSql: boolean

  /** An ON sees only the tables of the join up to `lastSide`. */
  constructor(
    from: Bound,
    query: ViewQuery,
    { lastSide = Infinity, expansions = new Expansions(), isSql = false } = {},
  ) {
    this.#isSql = isSql
    this.from = from
    this.#query = query
    this.#names = new Set(from.plan.names)
    this.#lastSide = lastSide
    this.#expansions = expansions
    const renames = (query.selectors ?? []).flatMap(({ selectable, alias }) => {
      const plain = this.unqualified(selectable)
      return alias === null || (plain.kind === "column" && plain.name === alias) ? [] : [alias]
    })
    this.#renames = new Set(renames)
  }

  /** A name is a column, or else an alias. With `prefersAliases`, it is the reverse, except within aggregates. */
  bind(written: Selectable, prefersAliases = false): Selectable {
    const marked = this.#marked(written)
    let length = 0
    const resolved = (expression: Selectable, prefers: boolean): Selectable =>
      replaceNodes(expression, (node) => {
        checkCall(node)
        if (prefers && isNativeAggregate(node)) return resolved(node, false)
        if (node.kind !== "column") return clockCall(node)
        const found =
          (prefers && !this.prefersColumn(node.name) ? this.aliases.get(node.name) : undefined) ??
          this.#resolve(node.name)
        // Each alias can multiply the size of an expression.
        if (found.kind !== "column") checkExpressionLength((length += this.#expansions.add(found)))
        return node === marked ? found : asOperand(found)
      })
    const bound = resolved(marked, prefersAliases)
    if (length > 0) checkTreeDepth(bound)
    return bound
  }

  /** Whether every name in the expression is a column, or an alias that has been selected. */
  canBind(written: Selectable): boolean {
    return columnsIn(this.#marked(written)).every(
      (name) => this.#isColumn(name) || this.aliases.has(name) || clockKeyword(name) !== undefined,
    )
  }

  /** Whether the name means a column even where CQL's rules would prefer an alias. */
  prefersColumn(name: string): boolean {
    return this.#isSql && this.#selected(name).length > 0
  }

  /** Returns the expression with `t.a` as `a`. */
  unqualified(written: Selectable): Selectable {
    return replaceNodes(written, (node) => (this.#qualifierOf(node) === null ? null : columnNode(fieldOf(node))))
  }

  #resolve(name: string): Selectable {
    const { plan, unselected } = this.from
    const isJoin = plan instanceof Join
    if (!this.#isColumn(name)) {
      const aliased = this.aliases.get(isJoin ? name : withoutMark(name)) ?? clockKeyword(name)
      if (aliased !== undefined) return aliased
      if (!isJoin) throw this.#undefined(withoutMark(name))
    }
    const [only, other] = this.#selected(name)
    if (only !== undefined && other === undefined) return columnNode(only)
    const aliased = this.#isSql && only === undefined ? this.aliases.get(name) : undefined
    if (aliased !== undefined) return aliased
    const id = isJoin ? plan.find(name, this.#lastSide).fullName : withoutMark(name)
    // In SQL the subquery would lack this column, and the name would mean the alias.
    if (unselected.has(id) && this.#renames.has(name))
      throw new InvalidRequestError(
        `Name ${quoteIdentifier(name)} is both an alias and a key column that the subquery does not select: choose another alias`,
      )
    return columnNode(id)
  }

  /** Returns the ids of the columns that a name can mean, without those that a subquery does not select. */
  #selected(name: string): string[] {
    const { plan, unselected } = this.from
    const ids =
      plan instanceof Join
        ? plan.candidates(name, this.#lastSide).map(({ fullName }) => fullName)
        : [withoutMark(name)].filter((id) => this.#names.has(id))
    return ids.filter((id) => !unselected.has(id))
  }

  #isColumn(name: string): boolean {
    const { plan } = this.from
    return plan instanceof Join ? plan.candidates(name).length > 0 : this.#names.has(withoutMark(name))
  }

  /** The parser reads `t.a` as the field `a` of a column `t`. This makes it one name, with QUALIFIER_MARK. */
  #marked(written: Selectable): Selectable {
    return replaceNodes(written, (node) => {
      const qualifier = this.#qualifierOf(node)
      return qualifier === null ? null : columnNode(qualifier + QUALIFIER_MARK + fieldOf(node))
    })
  }

  #qualifierOf(node: Selectable): string | null {
    if (node.kind !== "field" || node.operand.kind !== "column") return null
    const { name } = node.operand
    const { plan } = this.from
    const { alias, subquery, baseTable, unnest } = this.#query
    if (plan instanceof Join) return plan.aliases.includes(name) ? name : null
    if (name === alias) return name
    const isTable = alias === undefined && subquery === undefined && name === baseTable.name
    const isElement = name === unnest?.alias && unnest.names.includes(node.field)
    // If a column of a user type has the same name, `t.f` is a field of that column.
    const isField =
      (plan instanceof Scan || plan instanceof Unnest) && plan.table.columnByName.get(name)?.type.kind === "udt"
    return (isTable || isElement) && !isField ? name : null
  }

  #undefined(name: string): Error {
    const { plan } = this.from
    if (plan instanceof Scan || plan instanceof Unnest) return undefinedColumn(name, plan.table)
    return new InvalidRequestError(`Undefined column name ${quoteIdentifier(name)}: the subquery does not select it`)
  }
}

function checkCall(node: Selectable): void {
  if (isNativeAggregate(node) && nodesIn(node).some(isWindowCall))
    throw new InvalidRequestError(
      `An aggregate cannot contain a window function (got ${expressionCql(node)}): compute the latter in a subquery`,
    )
  // Only rewrite/aggregate-first.ts may call the aggregates of partial states.
  if (node.kind === "function" && isStateFunction(node.name))
    throw new InvalidRequestError(`Unknown function '${node.name.name}'`)
  if (needsWindow(node) && !isWindowCall(node))
    throw new InvalidRequestError(`${expressionCql(node)} needs a window: add OVER (PARTITION BY ... ORDER BY ...)`)
}

function fieldOf(node: Selectable): string {
  return (node as Extract<Selectable, { kind: "field" }>).field
}

function withoutMark(name: string): string {
  return name.slice(name.indexOf(QUALIFIER_MARK) + 1)
}
