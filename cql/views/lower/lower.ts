// The second pass: rewrites subqueries in expressions, and LATERAL, into joins and groups. The result is the whole query
// in terms of the plan's operators, before any stage is stored. See docs/internals/view-compiler.md.
//
// A SELECT is lowered before the queries within it, so it never refers to an enclosing one by then.
import type { TableName } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { conjunctsOf } from "../../language/conditions.ts"
import { checkTreeDepth } from "../../language/tree-depth.ts"
import { columnNode, parseExpression } from "../../terms/expression-tree.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import type { Output } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import { limited } from "./decorrelate.ts"
import { overGroups } from "./groups.ts"
import { Joins } from "./joins.ts"
import {
  type Query,
  type Select,
  type Source,
  columnsOf,
  hasSubquery,
  isIn,
  keyOf,
  mapResults,
} from "../query/query.ts"
import {
  reference,
  referencesOf,
  replaceOuter,
  replaceOwn,
  replaceReferences,
  selectOf,
  sourceOf,
} from "../query/query.ts"
import { Subqueries, onlyIf, singleRowOf } from "./subqueries.ts"
import { withStoredArguments, withUnnestsEnclosed } from "./unnests.ts"
import { withGuardedSubqueries } from "./pushdown.ts"

/** Methods throw InvalidRequestError. */
export class Lowering {
  readonly #context: Context
  /** Copies of a query get the same generated names, so that the binder can store them once. */
  readonly #done = new Map<string, Select>()

  /** The source of a SELECT without FROM: a total has a row although it counts none. */
  readonly #oneRow: Source

  /** `table` is any table of the query. */
  constructor(context: Context, table: TableName) {
    this.#context = context
    const from = [sourceOf("none", { table, key: null, multiCell: [] })]
    const columns = [{ name: context.name("none"), node: parseExpression("count(*)") }]
    this.#oneRow = sourceOf(context.name("row"), selectOf({ columns, from, where: [parseExpression("false")] }))
  }

  lower(query: Query): Query {
    const result = this.#query(query)
    if (!this.#context.isDirect) checkTreeDepth(result)
    return result
  }

  #query(query: Query): Query {
    return "branches" in query ? { branches: query.branches.map((each) => this.#select(each)) } : this.#select(query)
  }

  #select(written: Select): Select {
    if (this.#context.isDirect) return this.#withLoweredFrom(this.#guarded(written))
    const text = this.#context.measure(written)
    const select =
      this.#done.get(text) ??
      this.#withLoweredFrom(withUnnestsEnclosed(this.#joined(this.#prepared(this.#guarded(written)))))
    this.#done.set(text, select)
    return select
  }

  #guarded(select: Select): Select {
    return withGuardedSubqueries(withStoredArguments(select), this.#context)
  }

  #withLoweredFrom(select: Select): Select {
    return {
      ...select,
      from: select.from.map((each) => ("table" in each.rows ? each : { ...each, rows: this.#query(each.rows) })),
    }
  }

  /** Leaves only subqueries that are evaluated for each row of FROM, or for each row of a part of it. */
  #prepared(written: Select): Select {
    let select = written
    for (const { alias } of written.from.slice(1)) {
      select = this.#withoutRightSubqueries(withoutSingleRow(select, alias), alias)
      if (select !== written) this.#context.measure(select)
    }
    const { orderBy, limit, ...rest } = select.ranking
    // Any rows will do for a LIMIT without an order. An order without a LIMIT is left to the binder.
    if (limit !== undefined && orderBy === undefined)
      select = limited({ ...select, ranking: rest }, 0, { orderBy: [], limit }, this.#context)
    return overGroups(select, this.#context)
  }

  /** A subquery in the ON of a LEFT JOIN that refers to the joined table becomes a column of that table. */
  #withoutRightSubqueries(select: Select, alias: string): Select {
    const source = select.from.find((each) => each.alias === alias)
    if (source === undefined || !source.isOuter) return select
    const added: Output[] = []
    const asColumn = (node: Selectable): Selectable | null => {
      const references = node.kind === "subquery" ? referencesOf(node) : []
      if (!references.some((each) => isIn(each, [source]))) return null
      // The column may refer to earlier tables too, as after LATERAL.
      added.push({ name: this.#context.name("value"), node })
      return reference(alias, (added.at(-1) as Output).name)
    }
    const on = source.on.map((node) => replaceOwn(node, asColumn))
    if (added.length === 0) return select
    const later = select.from.slice(select.from.indexOf(source) + 1)
    const used = referencesOf({ ...select, from: later, where: [...select.where, ...on] })
    const passed = used.filter((each) => isIn(each, [source]) && !added.some(({ name }) => name === each.field))
    const columns = [...passed.map((node) => ({ name: node.field, node })), ...added]
    const rows = selectOf({ columns, from: [{ ...source, isOuter: false, on: [] }] })
    return { ...select, from: select.from.map((each) => (each === source ? { ...source, rows, on } : each)) }
  }

  #joined(select: Select): Select {
    const moved = select.from.flatMap(({ isOuter, on }) => (isOuter ? [] : on.filter(hasSubquery)))
    const joins = new Joins(select.where, this.#context)
    const subqueries = new Subqueries(joins, this.#context)
    for (const source of select.from) {
      joins.add({ ...source, on: source.on.filter((node) => !moved.includes(node)).map(subqueries.condition) })
    }
    const where = [...select.where, ...moved].map(subqueries.condition).flatMap(conjunctsOf)
    const groupBy = select.groupBy.map(subqueries.value)
    const results = mapResults(select, subqueries.value)
    if (joins.from.length === 0) joins.add(this.#oneRow)
    const from = joins.from.map((source, at) =>
      at === 0 || (joins.isAdded(at) && needsMatch(source, where)) ? { ...source, isOuter: false } : source,
    )
    // A join with a total comes last if it can, so that no stage depends on the total.
    const isTotal = (source: Source, at: number): boolean =>
      at > 0 && joins.isAdded(at) && source.on.length === 0 && !from.some(({ on }) => refersTo(on, source))
    return {
      ...results,
      from: [...from.filter((each, at) => !isTotal(each, at)), ...from.filter(isTotal)],
      where,
      groupBy,
    }
  }
}

/** Replaces the columns of a LATERAL total, or of a LATERAL query without FROM, with their expressions. */
function withoutSingleRow(select: Select, alias: string): Select {
  const source = select.from.find((each) => each.alias === alias) as Source
  if (source.unnest !== undefined) return select
  if ("table" in source.rows || (referencesOf(source.rows).length === 0 && !isWithoutFrom(source.rows))) return select
  const row = singleRowOf(source.rows)
  if (row === null) return select
  const valueOf = (name: string): Selectable => (columnsOf(row).find((each) => each.name === name) as Output).node
  const on = source.on.map((node) =>
    replaceReferences(node, (each) => (isIn(each, [source]) ? valueOf(each.field) : null)),
  )
  const conditions = [...row.where, ...on].filter(
    (node) => node.kind !== "constant" || node.text.toLowerCase() !== "true",
  )
  const rest = replaceOuter({ ...select, from: select.from.filter((each) => each !== source) }, (node) =>
    isIn(node, [source]) ? onlyIf(source.isOuter ? conditions : [], valueOf(node.field)) : null,
  )
  return source.isOuter ? rest : { ...rest, where: [...rest.where, ...conditions] }
}

function isWithoutFrom(query: Query): boolean {
  return "from" in query && query.from.length === 0
}

function refersTo(nodes: readonly Selectable[], source: Source): boolean {
  return nodes.some((node) => referencesOf(node).some((each) => isIn(each, [source])))
}

/** Whether WHERE rejects the rows that a LEFT JOIN leaves unmatched, so that an inner join gives the same result. */
function needsMatch(source: Source, where: readonly Selectable[]): boolean {
  const withNulls = (node: Selectable): Selectable =>
    replaceReferences(node, (each) => columnNode(isIn(each, [source]) ? "" : keyOf(each)))
  return where.some((node) => refersTo([node], source) && rejectsNull(withNulls(node), ""))
}
