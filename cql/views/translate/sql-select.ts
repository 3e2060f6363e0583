// Translates the clauses of one SELECT, whose FROM has been translated.
import { nativeType } from "../../../data/types/type-name.ts"
import type { GroupCondition, Selector } from "../../language/ast-dml.ts"
import type { Selectable, SortKey, SubqueryNode } from "../../language/ast-terms.ts"
import type { SelectQuery, Star, ViewQuery } from "../../language/ast-view-query.ts"
import { TRUE_NODE, conditionOf, conjunctsOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { joinsOf, selectorsOf, starsOf } from "../../language/query-tree.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { asOperand, columnNode, expressionCql, replaceNodes, selectorName } from "../../terms/expression-tree.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import { expressionCanBeNull } from "../plan/nullable-keys.ts"
import { defaultName } from "../plan/selection.ts"
import { usesWindow } from "../plan/window.ts"
import { isAggregateCall, isCallOf } from "../query/query.ts"
import { havingOf } from "../resolve/select.ts"
import { type ExpressionTypes, type Facts, UNKNOWN, isLiteral } from "./expression-types.ts"
import { type Column, type Scope, columnOf, isQualified } from "./names.ts"
import { joinedTerms, rankedTerms } from "./null-keys.ts"
import { nodeText } from "./print-query.ts"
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
  readonly #names: ReadonlyMap<Selector, string>
  /** The conditions that all rows meet. */
  readonly #conditions: Selectable[]
  /** The aliases that are being replaced, which therefore do not mean themselves. */
  readonly #open = new Set<string>()

  constructor(query: SelectQuery, scope: Scope, definition: Definition) {
    this.#query = query
    this.#scope = scope
    this.#definition = definition
    this.#names = new Map(selectorsOf(query).map((each) => [each, this.#nameOf(each)]))
    this.#conditions = []
  }

  translated(use: Use): Translated<SelectQuery> {
    const query = this.#query
    const inner = joinsOf(query).flatMap(({ joinType, on }) => (joinType === "inner" && on !== undefined ? on : []))
    const written = query.where.map((each) => this.expression(conditionOf(each)))
    const having = (query.having ?? []).map((each) => this.expression(this.#withAliases(havingOf(each), "shadowing")))
    this.#conditions.push(...written, ...inner)
    const tests = this.#definition.leavesOutNulls ? this.#nullTests(use) : []
    const selected = [...query.selectors, ...this.#addedKeys(use)].map((each) => this.#selected(each, use))
    const { distinctOn, qualify, orderBy, limit } = query
    const isOrdered = use.isOutermost === true || (limit ?? distinctOn) !== undefined
    const order = isOrdered ? orderBy?.map((key) => this.#sortKey(key)) : undefined
    const { orderBy: _, ...unordered } = query
    return {
      // The compiler knows of a stored subquery only that its key has no nulls.
      columns: selected.flatMap(({ columns }) => columns).map((each) => ({ ...each, isNullable: true })),
      query: {
        ...unordered,
        selectors: selected.map(({ selector }) => selector),
        where: [...written, ...tests.filter((each) => !hasAggregate(each))].map((expression) => ({
          kind: "predicate",
          expression,
        })),
        groupBy: query.groupBy.map((term) => this.#groupTerm(term)),
        having: [...having, ...tests.filter(hasAggregate)].map(groupCondition),
        ...(distinctOn && { distinctOn: distinctOn.map((term) => this.expression(term)) }),
        ...(qualify && { qualify: this.expression(qualify) }),
        ...(order && { orderBy: order }),
      },
    }
  }

  /** Translates an expression, and notes its facts. */
  expression(written: Selectable): Selectable {
    const { types } = this.#definition
    const named = this.#factsOfName(written)
    if (named !== null)
      return types.note(
        { ...written },
        { type: named.type, isNullable: named.isNullable && !this.#isExcluded(written) },
      )
    if (written.kind === "subquery") return this.#subquery(written as SubqueryNode<ViewQuery>)
    const parts = (root: Selectable): Selectable =>
      replaceNodes(root, (each) => {
        if (each === root) return null
        if (needsNoZero(root, each)) return types.note(parts(each), types.factsOf(this.expression(each)))
        return isLiteral(each) && !["cast", "function"].includes(each.kind)
          ? types.note(each, this.#ofLiteral(each))
          : this.expression(each)
      })
    const node = parts(written)
    const result = inSql(node, types, this.#query.groupBy.length > 0)
    const canBeNull = (each: Selectable): boolean =>
      types.isKnown(each) ? types.factsOf(each).isNullable : expressionCanBeNull(withoutParentheses(each), canBeNull)
    const isNullable =
      (result.kind === "tuple" && result.elements.length === 1
        ? canBeNull(result.elements[0] as Selectable)
        : expressionCanBeNull(result, canBeNull)) && !this.#isExcluded(result)
    return types.note({ ...result }, { type: types.typeOf(node, "cql"), isNullable })
  }

  #ofLiteral(node: Selectable): Facts {
    return {
      type: this.#definition.types.typeOf(node, "cql"),
      isNullable: withoutParentheses(node).kind !== "constant",
    }
  }

  /** Returns null if the node is not the name of a column or an alias. */
  #factsOfName(node: Selectable): Facts | null {
    if (node.kind !== "column" && !isQualified(node, this.#scope)) return null
    const name = node.kind === "column" ? node.name : node.field
    const column = columnOf(node, this.#scope)
    const aliased = column?.isUnlisted === false || node.kind !== "column" ? undefined : this.#aliased(name)
    if (aliased === undefined) return column ?? this.#definition.stored.named(name) ?? UNKNOWN
    return this.#within(name, () => this.#definition.types.factsOf(this.expression(aliased)))
  }

  #subquery({ query, test, ...node }: SubqueryNode<ViewQuery>): Selectable {
    const { query: rows, columns } = this.#definition.subquery(query, this.#scope)
    const translated = test === undefined && node.isArray !== true ? withNullForNoRows(query, rows) : rows
    const tested = test && { test: test === "exists" ? test : { ...test, operand: this.expression(test.operand) } }
    const type = test ? nativeType("boolean") : node.isArray ? null : (columns[0]?.type ?? null)
    return this.#definition.types.note({ ...node, query: translated, ...tested }, { type, isNullable: true })
  }

  #selected(written: Selector | Star, { isUnnamed }: Use): { selector: Selector | Star; columns: readonly Column[] } {
    const [own = []] = this.#scope
    if ("starOf" in written) {
      return {
        selector: written,
        columns: own.filter(({ table }) => written.starOf === null || table === written.starOf),
      }
    }
    const name = written.alias ?? (this.#names.get(written) as string)
    const selectable = this.#within(name, () => this.expression(written.selectable))
    const needsName = isUnnamed !== true && this.#ownName(written.selectable) === null
    return {
      selector: {
        ...written,
        selectable,
        alias: this.#ownName(selectable) === name ? null : (written.alias ?? (needsName ? name : null)),
      },
      columns: [{ name, ...this.#definition.types.factsOf(selectable) }],
    }
  }

  /** Selects the terms of the key that the stored view has added, because their names came from their untranslated text. */
  #addedKeys({ isBranch, isOutermost, conditions = [] }: Use): Selector[] {
    const query = this.#query
    if (isBranch === true || query.isDistinct === true || !this.#definition.leavesOutNulls) return []
    const selected = new Set(selectorsOf(query).map(({ selectable }) => this.#identityOf(selectable)))
    const taken = new Set<string>()
    const ranked = rankedTerms(query, conditions, (node) => (node.kind === "column" ? this.#term(node) : node))
    return (ranked.length > 0 ? ranked : query.groupBy.map((term) => this.#term(term))).flatMap((term) => {
      const selectable = withoutParentheses(term)
      const [isColumn, column] = [this.#ownName(selectable) !== null, columnOf(selectable, this.#scope)]
      if (selectable.kind === "constant" || selected.has(this.#identityOf(selectable))) return []
      if (isColumn && (isOutermost !== true || column === undefined || starsOf(query).length > 0)) return []
      const alias = this.#namesOf(selectable, []).find(
        (name) => !taken.has(name) && this.#definition.stored.isKey(name),
      )
      if (alias === undefined) return []
      taken.add(alias)
      selected.add(this.#identityOf(selectable))
      return { selectable, alias, text: "" }
    })
  }

  #unqualified(root: Selectable): Selectable {
    return replaceNodes(root, (node) => (isQualified(node, this.#scope) ? columnNode(node.field) : null))
  }

  /** In GROUP BY, an alias took precedence over a column. */
  #groupTerm(term: Selectable): Selectable {
    const aliased = term.kind === "column" ? this.#shadowing(term.name) : undefined
    if (aliased === undefined || hasAggregate(aliased)) return this.expression(term)
    if (starsOf(this.#query).length > 0) return this.expression(aliased)
    const position = selectorsOf(this.#query).findIndex(({ selectable }) => selectable === aliased) + 1
    return { kind: "constant", type: "integer", text: String(position) }
  }

  /** A read sorted nulls last in both directions. */
  #sortKey(key: SortKey): SortKey {
    const { limit, distinctOn } = this.#query
    const { isNullable } = this.#definition.types.factsOf(this.expression(this.#term(key.expression)))
    const isMoved = (limit ?? distinctOn ?? key.nullsFirst) === undefined && key.descending && isNullable
    return { ...key, expression: this.expression(key.expression), ...(isMoved && { nullsFirst: false }) }
  }

  /** Returns IS NOT NULL for each term of a key that can be null, and counts it among the conditions. */
  #nullTests({ conditions = [], key = [], columnNames = [] }: Use): Selectable[] {
    const query = this.#query
    const selected = selectorsOf(query).map(({ selectable }) => selectable)
    const groups = query.groupBy.map((term) => (hasAggregate(this.#term(term)) ? term : this.#term(term)))
    const keyed = key.flatMap((each) => (typeof each === "number" ? (selected[each] ?? []) : this.#term(each)))
    const joined = joinedTerms(query, this.#scope)
    const ranked = rankedTerms(query, conditions, (node) => this.#term(node))
    const dropped = (clause: KeyClause, terms: readonly Selectable[]): Selectable[] =>
      terms.filter(
        (term) =>
          joinsOf(query).length === 0 ||
          !this.#definition.stored.keptNullsOfJoin(clause, this.#namesOf(term, columnNames)),
      )
    const terms = [
      ...joined,
      ...dropped("groups", query.isDistinct === true ? selected : groups),
      ...dropped("ranking", ranked),
      ...dropped("primaryKey", keyed),
    ]
    return terms.flatMap((written) => {
      const term = this.expression(this.#withAliases(withoutParentheses(written), "all"))
      const isAdded = term.kind === "column" && columnOf(term, this.#scope) === undefined
      if (isAdded || usesWindow(term) || !this.#definition.types.factsOf(term).isNullable) return []
      const test = sqlNode("isNull", [asOperand(term)], true)
      this.#conditions.push(test)
      return test
    })
  }

  /** Returns the names that the stored view may have for a term. */
  #namesOf(term: Selectable, columnNames: readonly string[]): string[] {
    const isSame = ({ selectable }: Selector): boolean => this.#identityOf(selectable) === this.#identityOf(term)
    const aliases = [...this.#names].flatMap(([selector, name], at) =>
      isSame(selector) ? (columnNames[at] ?? name) : [],
    )
    if (aliases.length > 0) return aliases
    const column = columnOf(withoutParentheses(term), this.#scope)
    const names = column
      ? [`${column.table}_${column.name}`, column.name]
      : [term, this.#unqualified(term)].map(defaultName)
    return names.filter((name) => ![...this.#names.values()].includes(name))
  }

  /** Returns the expression that a position or an alias stands for in GROUP BY, ORDER BY or the key. */
  #term(node: Selectable): Selectable {
    if (node.kind === "column") return this.#aliased(node.name) ?? node
    if (node.kind !== "constant" || node.type !== "integer") return this.#withAliases(node, "all")
    const all = this.#query.selectors.flatMap((each) =>
      "selectable" in each
        ? each.selectable
        : this.#selected(each, {}).columns.flatMap(({ name, isUnlisted }) => (isUnlisted ? [] : columnNode(name))),
    )
    return all[Number(node.text) - 1] ?? node
  }

  /** Replaces "all" names that are only aliases, or the aliases that are "shadowing" a column outside an aggregate. */
  #withAliases(root: Selectable, which: "all" | "shadowing"): Selectable {
    return replaceNodes(root, (node) => {
      if (
        node.kind === "subquery" ||
        isQualified(node, this.#scope) ||
        (which === "shadowing" && isAggregateCall(node))
      )
        return node
      if (node.kind !== "column") return null
      const isColumn = columnOf(node, this.#scope)?.isUnlisted === false
      const aliased =
        which === "shadowing" ? this.#shadowing(node.name) : isColumn ? undefined : this.#aliased(node.name)
      if (aliased === undefined) return node
      const replaced = which === "all" ? this.#within(node.name, () => this.#withAliases(aliased, which)) : aliased
      return node === root ? replaced : asOperand(replaced)
    })
  }

  #aliased(name: string): Selectable | undefined {
    return this.#open.has(name) ? undefined : [...this.#names].find(([, each]) => each === name)?.[0].selectable
  }

  /** Returns the expression of an alias that is also the name of another column. */
  #shadowing(name: string): Selectable | undefined {
    const [aliased, column] = [this.#aliased(name), columnOf(columnNode(name), this.#scope)]
    const isAmbiguous = (this.#scope[0] ?? []).filter((each) => each.name === name).length > 1
    return column !== undefined && aliased !== undefined && (isAmbiguous || columnOf(aliased, this.#scope) !== column)
      ? aliased
      : undefined
  }

  #within<Result>(alias: string, work: () => Result): Result {
    const isOpen = this.#open.has(alias)
    this.#open.add(alias)
    const result = work()
    if (!isOpen) this.#open.delete(alias)
    return result
  }

  /** Whether the conditions exclude the rows in which the term is null. */
  #isExcluded(term: Selectable): boolean {
    const identity = this.#identityOf(term)
    const marked = (node: Selectable): Selectable | null =>
      this.#identityOf(node) === identity ? columnNode("") : node.kind === "subquery" ? node : null
    return this.#conditions.flatMap(conjunctsOf).some((each) => rejectsNull(replaceNodes(each, marked), ""))
  }

  /** Returns a text that is the same with or without the names of tables. */
  #identityOf(root: Selectable): string {
    const qualified = (node: Selectable): Selectable | null => {
      const column = columnOf(node, this.#scope)
      return column ? columnNode(`${column.table}.${column.name}`) : node.kind === "subquery" ? node : null
    }
    return nodeText(replaceNodes(withoutParentheses(root), qualified))
  }

  /** Returns the name of a selected column, which is the same in SQL. */
  #ownName(node: Selectable): string | null {
    if (withoutParentheses(node).kind === "subquery") return ""
    return node.kind === "column" ? node.name : isQualified(node, this.#scope) ? node.field : null
  }

  /** The name of an expression had the words of its text, either as it was written or as it is printed. */
  #nameOf({ selectable, alias, text }: Selector): string {
    const own = alias ?? this.#ownName(selectable)
    if (own !== null) return own
    const plain = this.#unqualified(selectable)
    const names = [expressionCql(plain), text].map(
      (each) => selectorName({ selectable: plain, alias, text: each }) || "column",
    )
    return names.find((name) => this.#definition.stored.named(name) !== undefined) ?? (names[0] as string)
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
