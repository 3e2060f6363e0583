// Translates the clauses of one SELECT, whose FROM has been translated.
import { nativeType } from "../../../data/types/type-name.ts"
import type { GroupCondition, Selector } from "../../language/ast-dml.ts"
import type { Selectable, SortKey, SubqueryNode } from "../../language/ast-terms.ts"
import type { SelectQuery, Star, ViewQuery } from "../../language/ast-view-query.ts"
import { TRUE_NODE, conditionOf, conjunctsOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { joinsOf, selectorsOf, starsOf } from "../../language/query-tree.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { asOperand, columnNode, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import { usesWindow } from "../plan/window.ts"
import { isAggregateCall, isCallOf } from "../query/query.ts"
import { hasGroupingSets } from "../resolve/grouping-sets.ts"
import { havingOf } from "../resolve/select.ts"
import { type ExpressionTypes, type Facts, UNKNOWN, isLiteral } from "./expression-types.ts"
import { joinedTerms, rankedTerms } from "./null-keys.ts"
import { type Column, type Scope, columnOf, isQualified } from "./scope.ts"
import { SelectNames } from "./select-names.ts"
import { inSql, needsNoZero } from "./sql-expressions.ts"
import type { KeyClause, StoredColumns } from "./stored-columns.ts"

export interface Translated<Query = ViewQuery> {
  readonly query: Query
  readonly columns: readonly Column[]
}

/** What all SELECTs of one view share. */
export interface Definition {
  readonly types: ExpressionTypes
  readonly stored: StoredColumns
  readonly leavesOutNulls: boolean
  subquery(query: ViewQuery, outer: Scope): Translated
}

/** How the enclosing query uses a SELECT. */
export interface Use {
  /** Its conditions on the columns of the SELECT. */
  readonly conditions?: readonly Selectable[]
  /** The columns of the view's PRIMARY KEY, each by its name or its position. */
  readonly key?: readonly (Selectable | number)[]
  /** Set for the branches of a union after the first, whose names do not matter. */
  readonly isUnnamed?: boolean
  readonly isBranch?: boolean
  /** The view's names for the first columns. */
  readonly columnNames?: readonly string[]
  readonly isOutermost?: boolean
}

export class SqlSelect {
  readonly #query: SelectQuery
  readonly #scope: Scope
  readonly #definition: Definition
  readonly #names: SelectNames
  /** The conditions that all rows meet. */
  #conditions: readonly Selectable[] = []
  /** The conjuncts of HAVING. */
  readonly #groupTests = new Set<Selectable>()

  constructor(query: SelectQuery, scope: Scope, definition: Definition) {
    this.#query = query
    this.#scope = scope
    this.#definition = definition
    this.#names = new SelectNames(query, scope, definition.stored)
  }

  translated(use: Use): Translated<SelectQuery> {
    const { orderBy, ...query } = this.#query
    const { distinctOn, qualify, limit } = query
    const inner = joinsOf(query).flatMap(({ joinType, on }) => (joinType === "inner" && on !== undefined ? on : []))
    const where = query.where.map((each) => this.expression(conditionOf(each)))
    const having = (query.having ?? []).map((each) => this.#condition(this.#names.withoutShadowing(havingOf(each))))
    this.#conditions = [...where, ...inner].flatMap(conjunctsOf)
    const tests = this.#definition.leavesOutNulls ? this.#nullTests(use) : []
    const selected = [...query.selectors, ...this.#addedKeys(use)].map((each) => this.#selected(each, use))
    // The order of a subquery did not reach the query around it.
    const isOrdered = use.isOutermost === true || (limit ?? distinctOn) !== undefined
    return {
      // The compiler knows of a stored subquery only that its key has no nulls.
      columns: selected.flatMap(({ columns }) => columns).map((each) => ({ ...each, isNullable: true })),
      query: {
        ...query,
        selectors: selected.map(({ selector }) => selector),
        where: [...where, ...tests.filter((each) => !hasAggregate(each))].map((expression) => ({
          kind: "predicate",
          expression,
        })),
        groupBy: query.groupBy.map((term) => this.#groupTerm(term)),
        having: [...having, ...tests.filter(hasAggregate)].map(groupCondition),
        ...(distinctOn && { distinctOn: distinctOn.map((term) => this.expression(term)) }),
        ...(qualify && { qualify: this.expression(qualify) }),
        ...(orderBy && isOrdered && { orderBy: orderBy.map((key) => this.#sortKey(key)) }),
      },
    }
  }

  /** Translates an expression, and notes its facts. */
  expression(written: Selectable): Selectable {
    const { types } = this.#definition
    if (written.kind === "subquery") return this.#subquery(written as SubqueryNode<ViewQuery>)
    const named = this.#factsOfName(written)
    if (named !== null)
      return types.note(
        { ...written },
        { type: named.type, isNullable: named.isNullable && !this.#isExcluded(written) },
      )
    const node = this.#withOperands(written)
    const result = inSql(node, types, this.#query.groupBy.length > 0 && !hasGroupingSets(this.#query))
    const isNullable = types.canBeNull(result) && !this.#isExcluded(result)
    return types.note({ ...result }, { type: types.typeOf(node, "cql"), isNullable })
  }

  #condition(written: Selectable): Selectable {
    for (const conjunct of conjunctsOf(written)) this.#groupTests.add(conjunct)
    return this.expression(written)
  }

  /** Translates the operands of a node, except for the literals, which take their type from it. */
  #withOperands(node: Selectable): Selectable {
    const { types } = this.#definition
    return replaceNodes(node, (each) => {
      if (each === node) return null
      if (this.#groupTests.has(node) && needsNoZero(node, each))
        return types.note(this.#withOperands(each), types.factsOf(this.expression(each)))
      if (!isLiteral(each) || each.kind === "cast" || each.kind === "function") return this.expression(each)
      return types.note(each, {
        type: types.typeOf(each, "cql"),
        isNullable: withoutParentheses(each).kind !== "constant",
      })
    })
  }

  /** Returns null if the node is not the name of a column or an alias. */
  #factsOfName(node: Selectable): Facts | null {
    if (node.kind !== "column" && !isQualified(node, this.#scope)) return null
    const { types, stored } = this.#definition
    return (
      this.#names.ofAlias(node, (aliased) => types.factsOf(this.expression(aliased))) ??
      columnOf(node, this.#scope) ??
      stored.named(node.kind === "column" ? node.name : node.field) ??
      UNKNOWN
    )
  }

  #subquery({ query, test, ...node }: SubqueryNode<ViewQuery>): Selectable {
    const { query: rows, columns } = this.#definition.subquery(query, this.#scope)
    const translated = test === undefined && node.isArray !== true ? withNullForNoRows(query, rows) : rows
    const tested = test && { test: test === "exists" ? test : { ...test, operand: this.expression(test.operand) } }
    const type = test ? nativeType("boolean") : node.isArray ? null : (columns[0]?.type ?? null)
    return this.#definition.types.note({ ...node, query: translated, ...tested }, { type, isNullable: true })
  }

  #selected(written: Selector | Star, { isUnnamed }: Use): { selector: Selector | Star; columns: readonly Column[] } {
    const names = this.#names
    if ("starOf" in written) return { selector: written, columns: names.starred(written) }
    const name = names.nameOf(written)
    const selectable = names.within(name, () => this.expression(written.selectable))
    const needsAlias = names.ownName(selectable) !== name && (written.alias !== null || isUnnamed !== true)
    return {
      selector: { ...written, selectable, alias: needsAlias ? name : null },
      columns: [{ name, ...this.#definition.types.factsOf(selectable) }],
    }
  }

  /** Selects the terms that the stored view has added to its key, whose names would otherwise come from their new text. */
  #addedKeys({ isBranch, isOutermost, conditions = [] }: Use): Selector[] {
    const [query, names, { stored, leavesOutNulls }] = [this.#query, this.#names, this.#definition]
    if (isBranch === true || query.isDistinct === true || !leavesOutNulls) return []
    const selected = new Set(selectorsOf(query).map(({ selectable }) => names.identityOf(selectable)))
    const taken = new Set<string>()
    const ranked = rankedTerms(query, conditions, (node) => (node.kind === "column" ? names.term(node) : node))
    return (ranked.length > 0 ? ranked : query.groupBy.map((term) => names.term(term))).flatMap((term) => {
      const selectable = withoutParentheses(term)
      if (selectable.kind === "constant" || selected.has(names.identityOf(selectable))) return []
      const mayAddColumn = isOutermost && starsOf(query).length === 0 && columnOf(selectable, this.#scope) !== undefined
      if (names.ownName(selectable) !== null && !mayAddColumn) return []
      const alias = names.storedNamesOf(selectable).find((name) => !taken.has(name) && stored.isKey(name))
      if (alias === undefined) return []
      taken.add(alias)
      selected.add(names.identityOf(selectable))
      return { selectable, alias, text: "" }
    })
  }

  /** In GROUP BY, an alias took precedence over a column. */
  #groupTerm(term: Selectable): Selectable {
    const aliased = this.#names.shadowing(term)
    if (aliased === undefined || hasAggregate(aliased)) return this.expression(term)
    if (starsOf(this.#query).length > 0) return this.expression(aliased)
    const position = selectorsOf(this.#query).findIndex(({ selectable }) => selectable === aliased) + 1
    return { kind: "constant", type: "integer", text: String(position) }
  }

  /** A read sorted nulls last in both directions. */
  #sortKey(key: SortKey): SortKey {
    const { limit, distinctOn } = this.#query
    const { isNullable } = this.#definition.types.factsOf(this.expression(this.#names.term(key.expression)))
    const isMoved = (limit ?? distinctOn ?? key.nullsFirst) === undefined && key.descending && isNullable
    return { ...key, expression: this.expression(key.expression), ...(isMoved && { nullsFirst: false }) }
  }

  /** Returns IS NOT NULL for each term of a key that can be null, and counts it among the conditions. */
  #nullTests({ conditions = [], key = [], columnNames }: Use): Selectable[] {
    const [query, names, { stored, types }] = [this.#query, this.#names, this.#definition]
    const selected = selectorsOf(query).map(({ selectable }) => selectable)
    const groups = query.groupBy.map((term) => (hasAggregate(names.term(term)) ? term : names.term(term)))
    const ranked = rankedTerms(query, conditions, (node) => names.term(node))
    const keyed = key.flatMap((each) => (typeof each === "number" ? (selected[each] ?? []) : names.term(each)))
    const isJoin = joinsOf(query).some(({ right }) => right.form !== "call")
    const dropped = (clause: KeyClause, terms: readonly Selectable[]): Selectable[] =>
      terms.filter((term) => !isJoin || !stored.keptNullsOfJoin(clause, names.storedNamesOf(term, columnNames)))
    return [
      ...joinedTerms(query, this.#scope),
      ...dropped("groups", query.isDistinct === true ? selected : groups),
      ...dropped("ranking", ranked),
      ...dropped("primaryKey", keyed),
    ].flatMap((written) => {
      const term = this.expression(names.withoutAliases(withoutParentheses(written)))
      const isAdded = term.kind === "column" && columnOf(term, this.#scope) === undefined
      if (isAdded || usesWindow(term) || !types.factsOf(term).isNullable) return []
      const test = sqlNode("isNull", [asOperand(term)], true)
      this.#conditions = [...this.#conditions, test]
      return test
    })
  }

  /** Whether the conditions exclude the rows in which the term is null. */
  #isExcluded(term: Selectable): boolean {
    const size = nodesIn(term).length
    const conditions = this.#conditions.filter((each) => nodesIn(each).length >= size)
    if (conditions.length === 0) return false
    const identity = this.#names.identityOf(term)
    const isTerm = (node: Selectable): boolean =>
      (node.kind === term.kind || columnOf(node, this.#scope) !== undefined) &&
      this.#names.identityOf(node) === identity
    const marked = (node: Selectable): Selectable | null =>
      isTerm(node) ? columnNode("") : node.kind === "subquery" ? node : null
    return conditions.some((each) => rejectsNull(replaceNodes(each, marked), ""))
  }
}

/** A scalar subquery that is only a sum or an average was null without values, as in SQL. */
function withNullForNoRows(written: ViewQuery, translated: ViewQuery): ViewQuery {
  if (!("from" in written && "from" in translated) || written.groupBy.length > 0 || written.having) return translated
  const [[own], [selector]] = [selectorsOf(written), selectorsOf(translated)]
  if (!own || !selector || !isAggregateCall(own.selectable) || !isCallOf(selector.selectable, "coalesce"))
    return translated
  return { ...translated, selectors: [{ ...selector, selectable: selector.selectable.arguments[0] as Selectable }] }
}

function groupCondition(operand: Selectable): GroupCondition {
  return { operand, operator: "=", values: [TRUE_NODE], text: "" }
}
