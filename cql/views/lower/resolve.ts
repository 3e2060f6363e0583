// Resolves the names of a syntax tree (query.ts). A name is a column of the innermost query that has one, and otherwise
// an alias of the select list. Set operators, RIGHT JOIN and FULL JOIN are replaced on the way.
import { isMultiCell } from "../../../data/cql-type.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { JoinStep, UnnestClause, ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { clockKeyword } from "../../language/clock-calls.ts"
import { conditionOf, conjunctsOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { callNode, expressionCql, parseExpression, selectorName } from "../../terms/expression-tree.ts"
import { MAX_TABLES, type Sources, starKey, tooManyTables } from "../bind/query.ts"
import { withSqlNames } from "../bind/sql-names.ts"
import { fullNameOf } from "../plan/join.ts"
import type { Output } from "../plan/operator.ts"
import type { Context } from "./context.ts"
import { distinctRows } from "./groups.ts"
import { withoutRightJoin } from "./outer-joins.ts"
import { type Query, type Select, type Source, columnsOf, hasOwn, isAggregateCall, isIn, keyOf } from "./query.ts"
import { isRow, mapResults, reference, referencesOf, replaceOwn, selectOf, sourceOf } from "./query.ts"
import { combinedQuery } from "./set-operators.ts"
import { unnestItem, withAttachedUnnest, withUnnestInFrom } from "./unnests.ts"

/** A column of FROM. `text` is how a select list can name it. */
interface Column extends Output {
  readonly text: string
}

/** The names of one FROM. */
interface Level {
  /** By the name that the user gave the table. */
  readonly tables: Map<string, readonly Column[]>
  /** In the order of `*`. */
  columns: readonly Column[]
  readonly from: Source[]
}

/** Methods throw InvalidRequestError. */
export class Resolver {
  /** The columns that each `*` stands for, by `starKey`. */
  readonly stars = new Map<string, readonly string[]>()
  readonly #context: Context
  readonly #sources: Sources

  constructor(context: Context, sources: Sources) {
    this.#context = context
    this.#sources = sources
  }

  /** `outer` has the enclosing queries, innermost first. */
  resolve(query: ViewQuery, outer: readonly Level[] = []): Query {
    const branches = query.unionAll?.map((branch) => this.resolve(branch, outer))
    const rows = branches ? combinedQuery(query.setOperator, branches, this.#context) : this.#select(query, outer)
    return query.columnNames === undefined ? rows : renamed(rows, query.columnNames)
  }

  #select(query: ViewQuery, outer: readonly Level[]): Select {
    const level: Level = { tables: new Map(), columns: [], from: [] }
    const [steps, unnests] = [stepsOf(query), query.laterUnnests ?? []]
    if (steps.length + unnests.length > MAX_TABLES) throw tooManyTables()
    /** By position in FROM, the functions that remove the items which the binder lacks. */
    const rewrites = new Map<number, typeof withoutRightJoin>()
    for (const [at, step] of steps.entries()) {
      if (step.keepsRight === true) rewrites.set(level.from.length, withoutRightJoin)
      this.#addSource(step, query, level, outer)
      for (const { clause } of unnests.filter(({ joins }) => joins === at)) {
        rewrites.set(level.from.length, withAttachedUnnest)
        this.#addUnnest(clause, level, outer)
      }
    }
    let select = this.#clauses(query, [level, ...outer])
    for (const [position, rewrite] of rewrites) {
      // Each rewrite merges only items up to its own.
      select = rewrite(select, position - (level.from.length - select.from.length), this.#context)
      this.#context.measure(select)
    }
    select = withUnnestInFrom(select, this.#context)
    return query.isDistinct === true ? distinctRows(select, this.#context) : select
  }

  #addUnnest(clause: UnnestClause, level: Level, outer: readonly Level[]): void {
    const written = clause.alias as string
    checkUnused(written, level)
    const argument = this.#bind(clause.argument, [level, ...outer], new Map())
    const item = unnestItem({ ...clause, argument }, this.#context)
    const own = clause.names.map((name) => ({
      name,
      node: reference(item.alias, name),
      text: fullNameOf(written, name),
    }))
    level.from.push(item)
    level.tables.set(written, own)
    level.columns = [...level.columns, ...own]
  }

  #addSource(step: JoinStep, { unnest }: ViewQuery, level: Level, outer: readonly Level[]): void {
    const written = step.alias ?? (step.subquery === undefined ? step.table.name : null)
    if (written !== null) checkUnused(written, level)
    if (step.isLateral === true && step.keepsRight === true)
      throw new InvalidRequestError("A LATERAL subquery needs JOIN or LEFT JOIN, not RIGHT JOIN or FULL JOIN")
    let alias = written ?? `subquery$${level.from.length}`
    while ([level, ...outer].some(({ from }) => from.some((each) => each.alias === alias))) alias += "$"
    const { rows, names, multiCell } = this.#rowsOf(step, step.isLateral === true ? [level, ...outer] : outer)
    const columnOf = (name: string, table: string | null): Column => ({
      name,
      node: reference(alias, name),
      text: table === null ? quoteIdentifier(name) : fullNameOf(table, name),
    })
    const own = names.map((name) => columnOf(name, written))
    if (written !== null) level.tables.set(written, own)
    const { columns, on } = joinedColumns(level.columns, own, step)
    level.columns = columns
    const at = level.from.push(sourceOf(alias, rows)) - 1
    const bind = (node: Selectable): Selectable => this.#bind(node, [level, ...outer], new Map())
    const source = { alias, rows, isOuter: step.isOuter, on: step.on === null ? on : conjunctsOf(bind(step.on)) }
    level.from[at] = source
    if (unnest === undefined || at > 0) return
    const argument = bind(unnest.argument)
    level.from[at] = { ...source, unnest: { ...unnest, argument } }
    // A view cannot store the non-frozen column that it unnests.
    const kept = own.filter(({ name, node }) => !multiCell.includes(name) || keyOf(node) !== keyOf(argument))
    const elements = unnest.names.map((name) => columnOf(name, unnest.alias ?? written))
    level.columns = [...kept, ...elements]
    if (written !== null) level.tables.set(written, unnest.alias === undefined ? level.columns : kept)
    if (unnest.alias !== undefined) level.tables.set(unnest.alias, elements)
  }

  #rowsOf(step: JoinStep, visible: readonly Level[]): { rows: Source["rows"]; names: string[]; multiCell: string[] } {
    if (step.subquery !== undefined) {
      const rows = this.resolve(step.subquery, visible)
      return { rows, names: columnsOf(rows).map(({ name }) => name), multiCell: [] }
    }
    const scan = this.#sources.named(step.table.name)
    const { columns, partitionKey, clustering, descriptor } = scan.table
    const isTable = descriptor.view === null && descriptor.stage === undefined
    return {
      rows: { table: step.table, key: isTable ? [...partitionKey, ...clustering].map(({ name }) => name) : null },
      names: [...this.#sources.listed(scan)],
      multiCell: columns.flatMap(({ name, type }) => (isMultiCell(type) ? name : [])),
    }
  }

  #clauses(query: ViewQuery, levels: readonly [Level, ...Level[]]): Select {
    const [level] = levels
    const aliases = new Map<string, Selectable>()
    const bind = (node: Selectable): Selectable => this.#bind(node, levels, aliases)
    const starred = query.selectors === null || query.hasStar === true ? this.#star(query, level) : []
    const written = query.selectors ?? []
    const named = this.#context.isSql ? withSqlNames(written, starred) : written
    const selected: Output[] = written.map((selector, at) => {
      const node = bind(selector.selectable)
      const name = selector.alias ?? nameOfSubquery(node) ?? nameOf(named[at] as Selector, level)
      aliases.set(name, node)
      return { name, node }
    })
    const { starIndex = 0 } = query
    const columns = [...selected.slice(0, starIndex), ...starred, ...selected.slice(starIndex)]
    const termOf = (node: Selectable, clause: string, isAlias = true): Selectable => {
      const isPosition = node.kind === "constant" && node.type === "integer"
      const named = isAlias && node.kind === "column" ? aliases.get(node.name) : undefined
      const found = isPosition ? columns[Number(node.text) - 1]?.node : (named ?? bind(node))
      if (found !== undefined) return found
      throw new InvalidRequestError(`${clause} position ${expressionCql(node)} is not in the select list`)
    }
    const groupOf = (node: Selectable): Selectable => {
      const name = node.kind === "column" ? node.name : ""
      const isColumn = level.columns.some((each) => each.name === name)
      const isAlias = !isColumn || (!this.#context.isSql && !hasOwn(aliases.get(name) ?? node, isAggregateCall))
      return termOf(node, "GROUP BY", isAlias)
    }
    const { distinctOn, orderBy, limit, qualify } = query
    const order = selectOf({
      ranking: { ...(distinctOn && { distinctOn }), ...(orderBy && { orderBy }), ...(limit && { limit }) },
    })
    const { ranking } = mapResults(order, (node) => termOf(node, "ORDER BY"))
    // A condition in CQL's form has its parts apart, and no subquery.
    const having = (query.having ?? []).map(({ operand, text }) =>
      hasOwn(operand, ({ kind }) => kind === "subquery") ? operand : parseExpression(text),
    )
    return {
      columns,
      from: level.from,
      where: query.where.map(conditionOf).map(bind),
      groupBy: query.groupBy
        .flatMap((node) => (this.#context.isSql && isRow(node) ? node.elements : node))
        .map(groupOf),
      having: having.map(bind).flatMap(conjunctsOf),
      ranking: { ...ranking, ...(qualify && { qualify: bind(qualify) }) },
    }
  }

  #star(query: ViewQuery, level: Level): Output[] {
    const table = query.join?.starred ?? (query.unnest?.isOutsideStar && (query.alias ?? query.baseTable.name))
    const columns = table === undefined ? level.columns : level.tables.get(table)
    if (columns === undefined)
      throw new InvalidRequestError(`${table}.* must name a table in FROM: ${[...level.tables.keys()].join(" or ")}`)
    this.stars.set(
      starKey(query),
      columns.map(({ name, text }) => (query.join === undefined ? name : text)),
    )
    return columns.map(({ name, node }) => ({ name, node }))
  }

  #bind(written: Selectable, levels: readonly Level[], aliases: ReadonlyMap<string, Selectable>): Selectable {
    const resolved = (node: Selectable): Selectable | null => {
      if (node.kind === "field" && node.operand.kind === "column") {
        const { name } = node.operand
        const columns = levels.find(({ tables }) => tables.has(name))?.tables.get(name)
        const found = columns && findColumn(columns, node.field)
        if (found !== undefined || levels.some((each) => findColumn(each.columns, name))) return found ?? null
        throw new InvalidRequestError(`Undefined column name ${fullNameOf(name, node.field)}`)
      }
      if (node.kind !== "column") return null
      for (const { columns } of levels) {
        const found = findColumn(columns, node.name)
        if (found !== undefined) return found
      }
      const aliased = aliases.get(node.name) ?? clockKeyword(node.name)
      if (aliased === undefined) throw new InvalidRequestError(`Undefined column name ${quoteIdentifier(node.name)}`)
      this.#context.measure(aliased)
      return aliased
    }
    const bound = replaceOwn(written, resolved, (query) => this.resolve(query as unknown as ViewQuery, levels))
    if (hasOwn(bound, (node) => isOuterAggregate(node, (levels[0] as Level).from)))
      throw new InvalidRequestError(
        "Materialized views cannot have an aggregate of only the outer query's columns in a subquery: group the outer query in FROM or WITH, and use the aggregate's alias",
      )
    return bound
  }
}

function stepsOf({ baseTable, subquery, alias, join, hasNoFrom }: ViewQuery): JoinStep[] {
  const rows = subquery ?? join?.leftSubquery
  const first = { isOuter: false, table: baseTable, alias: alias ?? join?.leftAlias ?? null, on: null }
  return hasNoFrom === true ? [] : [{ ...first, ...(rows && { subquery: rows }) }, ...(join?.steps ?? [])]
}

function checkUnused(alias: string, { tables }: Level): void {
  if (tables.has(alias))
    throw new InvalidRequestError(`Both tables of the join are called ${alias}: give one another name with AS`)
}

function renamed(query: Query, names: readonly string[]): Query {
  if ("branches" in query) return { branches: query.branches.map((branch) => renamed(branch, names) as Select) }
  if (names.length > query.columns.length)
    throw new InvalidRequestError(`A subquery has ${query.columns.length} columns, but ${names.length} names for them`)
  return { ...query, columns: query.columns.map(({ name, node }, at) => ({ name: names[at] ?? name, node })) }
}

function findColumn(columns: readonly Column[], name: string): Selectable | undefined {
  const [found, other] = columns.filter((each) => each.name === name)
  if (found === undefined || other === undefined || keyOf(found.node) === keyOf(other.node)) return found?.node
  throw new InvalidRequestError(
    `Column name ${quoteIdentifier(name)} is ambiguous: write ${found.text} or ${other.text}`,
  )
}

/** USING and NATURAL merge the columns that they compare. */
function joinedColumns(
  left: readonly Column[],
  right: readonly Column[],
  { using = [], isNatural, isOuter, keepsRight }: JoinStep,
): { columns: Column[]; on: Selectable[] } {
  const names = isNatural ? left.map(({ name }) => name).filter((name) => findColumn(right, name)) : using
  const pairs = names.map((name) => {
    const [a, b] = [findColumn(left, name), findColumn(right, name)]
    if (a === undefined || b === undefined)
      throw new InvalidRequestError(`Column ${quoteIdentifier(name)} of USING must be on both sides of the join`)
    const node = keepsRight !== true ? a : isOuter ? callNode("coalesce", [a, b]) : b
    return { column: { name, node, text: quoteIdentifier(name) }, equality: sqlNode("=", [a, b]) }
  })
  return {
    columns: [...pairs.map(({ column }) => column), ...[...left, ...right].filter(({ name }) => !names.includes(name))],
    on: pairs.map(({ equality }) => equality),
  }
}

/** A subquery gives its column the name that it has in PostgreSQL. */
function nameOfSubquery(bound: Selectable): string | undefined {
  const node = withoutParentheses(bound)
  if (node.kind !== "subquery" || typeof node.test === "object") return undefined
  return node.test ?? columnsOf(node.query as Query)[0]?.name
}

function nameOf({ selectable, alias }: Selector, { tables }: Level): string {
  const plain = replaceOwn(selectable, (each) =>
    each.kind === "field" && each.operand.kind === "column" && tables.has(each.operand.name)
      ? { kind: "column", name: each.field }
      : null,
  )
  return selectorName({ selectable: plain, alias, text: expressionCql(plain) }) || "column"
}

/** SQL computes such an aggregate in the outer query. */
function isOuterAggregate(node: Selectable, from: readonly Source[]): boolean {
  const references = isAggregateCall(node) ? referencesOf(node) : []
  return references.length > 0 && !references.some((each) => isIn(each, from))
}
