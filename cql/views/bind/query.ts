// Turns a lowered query into a plan. This file binds FROM, and select.ts the other clauses.
//
// Queries are bound from the inside out. A subquery that its consumer cannot read directly is stored first, and the
// consumer is bound against the stored result, exactly as against a named view.
import type { Schema, ViewDescriptor } from "../../../data/schema/schema.ts"
import { conjunctsOf } from "../../language/conditions.ts"
import { isListCall } from "../../language/parse-aggregate-calls.ts"
import { columnNode, columnsIn, expressionCql, nodesIn } from "../../terms/expression-tree.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join, fullNameOf } from "../plan/join.ts"
import { type Operator, operatorsIn } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import type { Scan } from "../plan/scan.ts"
import { Union } from "../plan/union.ts"
import { Unnest } from "../plan/unnest.ts"
import { Window } from "../plan/window.ts"
import { type Query, type Select, type Source, keyOf, mapResults, withoutTables } from "../query/query.ts"
import { type Bound, binderOver } from "./columns.ts"
import { type Definition, type Role, aggregates, bindSelect, passedOn, ranks } from "./select.ts"
import { unnested } from "./unnest.ts"

/** The operator that reads a table or subquery. */
export type Consumer = "project" | "window" | "aggregate" | "unnest" | "join"

/** Methods throw InvalidRequestError. */
export interface Sources extends Definition {
  readonly schema: Schema
  /** Whether the key is derived, and `SELECT *` from the view omits the columns that it adds. */
  readonly hidesKey: boolean
  /** Whether the plan is a join that `readable` may store under another key, if its consumer `ignoresKey`. */
  mayReorder(plan: Operator): boolean
  named(name: string): Scan
  viewOf(scan: Scan): ViewDescriptor | null
  /** Returns the plan itself if the consumer can read it, and otherwise a Scan that has at least its columns. */
  readable(plan: Operator, consumer: Consumer, ignoresKey: boolean): Operator
}

/** Methods throw InvalidRequestError. */
export class Binder {
  readonly #sources: Sources
  readonly #isDirect: boolean
  /** A subquery that is read several times is stored once. */
  readonly #stored = new Map<string, Bound>()
  readonly #storedUnordered = new Map<string, Bound>()
  readonly #copies = new Map<string, Bound>()

  constructor(sources: Sources, isDirect: boolean) {
    this.#sources = sources
    this.#isDirect = isDirect
  }

  /**
   * Binds the outermost query. There, ORDER BY without LIMIT is the order of the reads that have none of their own. Terms
   * that it does not select become unselected columns.
   */
  view(query: Query): Bound & Pick<ViewDescriptor, "order"> {
    if ("branches" in query) return this.#bind(query, "whole")
    const { orderBy, ...ranking } = query.ranking
    if (orderBy === undefined || (ranking.limit ?? ranking.distinctOn) !== undefined) return this.#bind(query, "whole")
    const columns = [...query.columns]
    const order = orderBy.map(({ expression, ...direction }) => {
      const equal = columns.filter(({ node }) => keyOf(node) === keyOf(expression))
      const column = equal.find(({ node }) => node === expression) ??
        equal[0] ?? { name: `order$${columns.length - query.columns.length}`, node: expression }
      if (equal.length === 0) columns.push(column)
      return { column: column.name, ...direction }
    })
    const { plan, unselected } = this.#bind({ ...query, columns, ranking }, "whole")
    return {
      plan,
      unselected: new Set([...unselected, ...columns.slice(query.columns.length).map(({ name }) => name)]),
      order,
    }
  }

  #bind(query: Query, role: Role): Bound {
    if ("branches" in query) return this.#union(query.branches)
    const from = query.from.length > 1 ? this.#join(query.from) : this.#from(query)
    return bindSelect(query, from, role, this.#isDirect, this.#sources)
  }

  #from(select: Select): Bound {
    const [{ rows, unnest }] = select.from as [Source]
    const consumer = unnest ? "unnest" : aggregates(select) ? "aggregate" : ranks(select) ? "window" : "project"
    const from = this.#input(rows, consumer, select)
    if (unnest === undefined) return from
    const argument = binderOver(from.plan)(unnest.argument)
    const clause = { ...unnest, argument, ...(this.#sources.hidesKey && { pathName: `${unnest.names[0]}$id` }) }
    const { table } = unnested(clause, (from.plan as Scan).table, this.#sources.schema)
    const plan = new Unnest(from.plan, clause, table)
    return { plan, unselected: new Set([...from.unselected, ...plan.names.filter((name) => name === clause.pathName)]) }
  }

  #input(rows: Source["rows"], consumer: Consumer, outer?: Select): Bound {
    const role = consumer === "project" || consumer === "window" ? "merged" : "whole"
    const key = JSON.stringify(["table" in rows ? rows.table.name : rows, role])
    // Lowering copies subqueries, as for the two tests of NOT IN.
    const isShared = consumer === "join" || (!this.#isDirect && !("table" in rows))
    const bound =
      (isShared ? this.#copies.get(key) : undefined) ??
      ("table" in rows ? this.#named(rows.table.name) : this.#bind(rows, role))
    if (isShared) this.#copies.set(key, bound)
    const limited = consumer === "project" || outer === undefined ? bound.plan : this.#withLimit(bound, outer)
    const isFree = consumer === "aggregate" && this.#sources.mayReorder(limited) && ignoresKey(outer as Select, bound)
    const isReusable =
      isShared && limited === bound.plan && role === "whole" && (consumer === "join" || !(limited instanceof Union))
    const known = this.#stored.get(key) ?? (isFree ? this.#storedUnordered.get(key) : undefined)
    if (isReusable && known !== undefined) return known
    const plan = this.#sources.readable(limited, consumer, isFree)
    const selected = new Set(bound.plan.names.filter((name) => !bound.unselected.has(name)))
    const input = { plan, unselected: new Set(plan.names.filter((name) => !selected.has(name))) }
    if (isReusable) (isFree ? this.#storedUnordered : this.#stored).set(key, input)
    return input
  }

  #named(name: string): Bound {
    const plan = this.#sources.named(name)
    const listed = new Set(this.#sources.viewOf(plan)?.listed ?? plan.names)
    return { plan, unselected: new Set(plan.names.filter((each) => !listed.has(each))) }
  }

  /** A ranking that is stored needs its limit, which may be in the WHERE of its consumer. */
  #withLimit({ plan, unselected }: Bound, { where }: Select): Operator {
    if (plan instanceof Union || !operatorsIn(plan).some((each) => each instanceof Window)) return plan
    const own = where.filter((node) => columnsIn(withoutTables(node)).every((name) => plan.names.includes(name)))
    const names = plan.names.filter((name) => !unselected.has(name))
    const outputs = names.map((name) => ({ name, node: columnNode(name) }))
    return this.#sources.withoutClock(new Project(Filter.of(plan, own.map(binderOver(plan))), outputs))
  }

  #join(from: readonly Source[]): Bound {
    const inputs = from.map(({ rows }) => this.#input(rows, "join"))
    const scans = inputs.map(({ plan }) => plan as Scan)
    const sides = from.map(({ alias, isOuter, using }) => ({ alias, isOuter, using, on: [] }))
    const tables = new Join(scans, sides)
    const joined = sides.map((each, side) => {
      const on = (from[side] as Source).on.map(binderOver(tables, side))
      return { ...each, on: on.flatMap(conjunctsOf).filter((node) => expressionCql(node) !== "true") }
    })
    const unselected = from.flatMap(({ alias }, side) =>
      [...(inputs[side] as Bound).unselected].map((name) => fullNameOf(alias, name)),
    )
    return { plan: new Join(scans, joined), unselected: new Set(unselected) }
  }

  #union(selects: readonly Select[]): Bound {
    const branches = selects.map((select): Bound => {
      const { plan, unselected } = this.#bind(select, "branch")
      // The terms of GROUP BY that a branch does not select are not among its columns.
      if (!aggregates(select) || !(plan instanceof Aggregate || plan instanceof Project)) return { plan, unselected }
      const selected = plan.outputs.filter(({ name }) => !unselected.has(name))
      return { plan: new Project(new Filter(plan, []), passedOn(selected)), unselected: new Set() }
    })
    return { plan: new Union(branches.map(({ plan }) => plan)), unselected: (branches[0] as Bound).unselected }
  }
}

/** Whether the groups are the same under any key of their subquery: they name no unselected column, and list no rows. */
function ignoresKey(groups: Select, { plan, unselected }: Bound): boolean {
  const expressions = [...groups.where, ...groups.groupBy]
  mapResults(groups, (node) => {
    expressions.push(node)
    return node
  })
  const names = expressions.map(withoutTables).flatMap(columnsIn)
  return (
    names.every((name) => plan.names.includes(name) && !unselected.has(name)) &&
    !expressions.flatMap(nodesIn).some(isListCall)
  )
}
