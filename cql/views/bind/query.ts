// The first pass: turns the syntax tree of a query into a plan. This file binds FROM, and select.ts the other clauses.
//
// Queries are bound from the inside out. A subquery that its consumer cannot read directly is stored first, and the
// consumer is bound against the stored result, exactly as against a named view. That is why it also sees the key columns
// that the subquery does not select.
import type { Schema } from "../../../data/schema.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { TableName } from "../../language/ast-dml.ts"
import { type JoinClause, type JoinStep, QUALIFIER_MARK, type ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { conditionOf, conjunctsOf, sqlNode } from "../../language/conditions.ts"
import { columnNode, expressionCql } from "../../terms/expression-tree.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join, fullNameOf } from "../plan/join.ts"
import { type Operator, operatorsIn } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { Scan } from "../plan/scan.ts"
import { Union } from "../plan/union.ts"
import { Unnest } from "../plan/unnest.ts"
import { Window } from "../plan/window.ts"
import { type Bound, Scope } from "./scope.ts"
import { type Definition, type Role, aggregates, bindSelect, passedOn, ranks } from "./select.ts"
import { unnested } from "./unnest.ts"

/** The operator that reads a table or subquery. */
export type Consumer = "project" | "window" | "aggregate" | "unnest" | "join"

/** Methods throw InvalidRequestError. */
export interface Sources extends Definition {
  readonly schema: Schema
  /** Whether the key is derived, and `SELECT *` from the view omits the columns that it adds. */
  readonly hidesKey: boolean
  named(name: string): Scan
  /** Returns the columns of `SELECT *` from a table or view. */
  listed(scan: Scan): readonly string[]
  /** Returns the plan itself if the consumer can read it, and otherwise a Scan that has at least its columns. */
  readable(plan: Operator, consumer: Consumer): Operator
}

/** A read holds a page of each table in memory. */
export const MAX_TABLES = 8
const NONE: ReadonlySet<string> = new Set()

/** Methods throw InvalidRequestError. */
export class Binder {
  /** The columns that each `*` stands for, by `starKey`. */
  readonly stars = new Map<string, readonly string[]>()
  readonly #sources: Sources
  /** A subquery that is joined several times is stored once. */
  readonly #joined = new Map<string, Bound>()
  readonly #copies = new Map<string, Bound>()

  constructor(sources: Sources) {
    this.#sources = sources
  }

  bind(query: ViewQuery, role: Role = "whole"): Bound {
    if (query.unionAll !== undefined) return this.#union(query.unionAll)
    const from = query.join === undefined ? this.#from(query) : this.#join(query, query.join)
    const { starred, ...bound } = bindSelect(query, from, role, this.#sources)
    if (starred.length > 0) this.stars.set(starKey(query), starred)
    return bound
  }

  #from(query: ViewQuery): Bound {
    const { baseTable, subquery, unnest } = query
    const consumer = unnest ? "unnest" : aggregates(query) ? "aggregate" : ranks(query) ? "window" : "project"
    const from = this.#input(baseTable, subquery, consumer, query)
    if (unnest === undefined) return from
    const argument = new Scope(from, { ...query, selectors: null }).bind(unnest.argument)
    const clause = { ...unnest, argument, ...(this.#sources.hidesKey && { pathName: `${unnest.names[0]}$id` }) }
    const { table } = unnested(clause, (from.plan as Scan).table, this.#sources.schema)
    const plan = new Unnest(from.plan, clause, table)
    return {
      plan,
      listed: [...(from.listed ?? []), ...clause.names],
      unselected: new Set([...from.unselected, ...plan.names.filter((name) => name === clause.pathName)]),
    }
  }

  #input(table: TableName, subquery: ViewQuery | undefined, consumer: Consumer, outer?: ViewQuery): Bound {
    const role = consumer === "project" || consumer === "window" ? "merged" : "whole"
    const bound = subquery === undefined ? this.#named(table.name) : this.#subquery(subquery, role)
    const limited = consumer === "project" || outer === undefined ? bound.plan : this.#withLimit(bound, outer)
    const plan = this.#sources.readable(limited, consumer)
    const selected = new Set(bound.listed ?? bound.plan.names.filter((name) => !bound.unselected.has(name)))
    return { plan, listed: [...selected], unselected: new Set(plan.names.filter((name) => !selected.has(name))) }
  }

  /** Lowering copies subqueries, as for the two tests of NOT IN. The copies share the stages within them. */
  #subquery(query: ViewQuery, role: Role): Bound {
    if (query.keepsNulls !== true) return this.bind(query, role)
    const key = JSON.stringify([query, role])
    if (!this.#copies.has(key)) this.#copies.set(key, this.bind(query, role))
    return this.#copies.get(key) as Bound
  }

  #named(name: string): Bound {
    const plan = this.#sources.named(name)
    const listed = this.#sources.listed(plan)
    return { plan, listed, unselected: new Set(plan.names.filter((each) => !listed.includes(each))) }
  }

  /** A ranking that is stored needs its limit, which may be in the WHERE of its consumer. */
  #withLimit(subquery: Bound, { baseTable, alias, where, unnest }: ViewQuery): Operator {
    const { plan } = subquery
    if (plan instanceof Union || !operatorsIn(plan).some((each) => each instanceof Window)) return plan
    const all: ViewQuery = { selectors: null, baseTable, where, groupBy: [], ...(alias === undefined ? {} : { alias }) }
    const scope = new Scope(subquery, all)
    const own = where.filter((each) => unnest === undefined || scope.canBind(conditionOf(each)))
    return bindSelect({ ...all, where: own }, subquery, "merged", this.#sources).plan
  }

  #join(query: ViewQuery, { leftAlias, leftSubquery, steps }: JoinClause): Bound {
    if (steps.length >= MAX_TABLES) throw tooManyTables()
    const first = { isOuter: false, table: query.baseTable, alias: leftAlias, on: null }
    const all: JoinStep[] = [leftSubquery === undefined ? first : { ...first, subquery: leftSubquery }, ...steps]
    const inputs = all.map(({ table, subquery }) => {
      const key = withoutStarMarks(subquery ?? table.name)
      const input = this.#joined.get(key) ?? this.#input(table, subquery, "join")
      this.#joined.set(key, input)
      return input
    })
    const scans = inputs.map(({ plan }) => plan as Scan)
    const sides = all.map(({ table, subquery, alias, isOuter, using }, side) => ({
      alias: alias ?? (subquery === undefined ? table.name : (scans[side] as Scan).table.name),
      isOuter,
      using,
      on: [],
    }))
    const repeated = sides.find(({ alias }, side) => sides.findIndex((each) => each.alias === alias) < side)
    if (repeated !== undefined)
      throw new InvalidRequestError(
        `Both tables of the join are called ${repeated.alias}: give one another name with AS`,
      )
    const unselected = new Set(
      sides.flatMap(({ alias }, side) =>
        [...(inputs[side] as Bound).unselected].map((name) => fullNameOf(alias, name)),
      ),
    )
    const tables = { plan: new Join(scans, sides), unselected }
    const joined = sides.map((each, side) => ({ ...each, on: bindOn(all[side] as JoinStep, side, tables, query) }))
    const listed = sides.flatMap(({ alias }, side) =>
      (inputs[side]?.listed ?? []).map((name) => fullNameOf(alias, name)),
    )
    return { plan: new Join(scans, joined), listed, unselected }
  }

  #union(queries: readonly ViewQuery[]): Bound {
    const branches = queries.map((query, at) => {
      const { plan, unselected } = this.bind(query, at === 0 ? "merged" : "branch")
      checkBranch(query, plan)
      // The terms of GROUP BY that a branch does not select are not among its columns.
      if (!aggregates(query) || !(plan instanceof Aggregate || plan instanceof Project)) return { plan, unselected }
      const selected = plan.outputs.filter(({ name }) => !unselected.has(name))
      return { plan: new Project(new Filter(plan, []), passedOn(selected)), unselected: NONE }
    })
    return { plan: new Union(branches.map(({ plan }) => plan)), unselected: (branches[0] as Bound).unselected }
  }
}

export function tooManyTables(): InvalidRequestError {
  return new InvalidRequestError(`A materialized view can join at most ${MAX_TABLES} tables: create several views`)
}

/** Identifies the clauses that determine the columns of a query's `*`. */
export function starKey({ baseTable, subquery, join, unnest, laterUnnests, where }: ViewQuery): string {
  return withoutStarMarks([baseTable, subquery !== undefined, join, unnest, laterUnnests, where])
}

function withoutStarMarks(syntax: unknown): string {
  return JSON.stringify(syntax, (field, value: unknown) => (field === "starAt" ? undefined : value))
}

function bindOn(
  { on, using = [] }: JoinStep,
  side: number,
  from: Bound & { plan: Join },
  query: ViewQuery,
): Selectable[] {
  if (on !== null) {
    const scope = new Scope(from, query, { lastSide: side })
    return conjunctsOf(scope.bind(on)).filter((node) => expressionCql(node) !== "true")
  }
  const tables = from.plan
  return using.map((name) => {
    const pair = [tables.find(name, side - 1), tables.find(tables.aliases[side] + QUALIFIER_MARK + name)]
    return sqlNode(
      "=",
      pair.map(({ fullName }) => columnNode(fullName)),
    )
  })
}

/** The columns of a branch are matched by position, so each must be at a known one. */
function checkBranch(query: ViewQuery, plan: Operator): void {
  if (plan.names.length < (query.selectors?.length ?? 0))
    throw new InvalidRequestError("A branch of UNION ALL has two columns of one name: give one another name with AS")
  // The syntax tree does not record where in the list the star was.
  if (query.hasStar === true)
    throw new InvalidRequestError("A branch of UNION ALL cannot select both * and other columns: list the columns")
  const [input] = plan.inputs.flatMap(({ inputs }) => inputs)
  if (query.selectors === null && query.subquery !== undefined && !(input instanceof Scan))
    checkBranch(query.subquery, input as Operator)
}
