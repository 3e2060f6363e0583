// Splits a definition that one view cannot compute into a chain of hidden views, each of which selects from the stored
// result of those before it.
//
// A query is first built as it is. If that fails with NeedsStageError, one part of it is stored, and the rest is tried
// again. The stored part goes through the same loop. Every step keeps the query's meaning.
import { pushAll } from "../../data/arrays.ts"
import { InvalidRequestError, NeedsStageError, UnstorableResultError, problemOf } from "../errors.ts"
import type { TableName } from "../language/ast-dml.ts"
import type { CreateViewStatement, JoinClause, ViewQuery } from "../language/ast-schema.ts"
import { aggregates, levelsOf, ranks } from "./flat-query-checks.ts"
import { JoinScope } from "./join-scope.ts"
import { type Stages, resolvedJoin } from "./resolved-join.ts"
import { withPartialAggregates } from "./rewrite/aggregate-first.ts"
import { overStoredJoin, overStoredPrefix } from "./split-join.ts"
import { overStoredGroups } from "./split-ranking.ts"
import { withoutStars } from "./query-text.ts"
import { splitJoinWarnings } from "./split-warnings.ts"
import { checkAliases, selects } from "./unselected-keys.ts"
import type { ViewDraft } from "./draft.ts"
import { checkWrittenQuery } from "./written-query-checks.ts"

/** Each stage adds a table, several writes for each change, and a delay. */
const MAX_STAGES = 12
const NO_KEY = { primaryKey: { partitionKey: [], clustering: [] }, clusteringOrder: [] }

/** Adds the view, and any hidden views that it needs. Throws InvalidRequestError. */
export function addInStages(draft: ViewDraft, statement: CreateViewStatement): void {
  checkWrittenQuery(statement)
  new QuerySplitter(draft, statement).addView()
}

class QuerySplitter implements Stages {
  readonly #draft: ViewDraft
  readonly #statement: CreateViewStatement
  readonly #stored: string[] = []
  /** The stored results of joined subqueries, by their syntax trees. */
  readonly #joined = new Map<string, TableName>()
  /** The columns that each stored subquery has without selecting them. */
  readonly #unselected = new Map<string, readonly string[]>()
  /** Set while building the pieces of a join, whose own warnings would name generated columns. */
  #hasWarned = false

  constructor(draft: ViewDraft, statement: CreateViewStatement) {
    this.#draft = draft
    this.#statement = statement
  }

  addView(): void {
    try {
      this.#build(this.#statement, (statement) =>
        this.#draft.add(statement, this.#stored.length === 0 ? {} : { queryText: this.#queryText() }),
      )
    } catch (error) {
      if (!(error instanceof InvalidRequestError) || this.#stored.length === 0) throw error
      // A corrected statement would be that of one stage.
      throw new InvalidRequestError(
        this.#stored.reduceRight((text, name) => text.replaceAll(name, "subquery"), problemOf(error)),
      )
    }
  }

  store(query: ViewQuery): TableName {
    const name = this.#build({ ...this.#withQuery(query), ...NO_KEY }, (statement) => this.#draft.addInner(statement))
    if (this.#stored.push(name) > MAX_STAGES)
      throw new InvalidRequestError(
        `A materialized view can have at most ${MAX_STAGES} stages: make a subquery a view of its own`,
      )
    return { keyspace: null, name }
  }

  scopeOf({ baseTable, join }: ViewQuery): JoinScope {
    const names = [baseTable, ...(join as JoinClause).steps.map(({ table }) => table)]
    const tables = names.map(({ name }) => this.#draft.source(name))
    return new JoinScope(tables, join as JoinClause)
  }

  #build<T>(written: CreateViewStatement, add: (statement: CreateViewStatement) => T): T {
    const statement = this.#withoutJoinedSubqueries(written)
    checkAliases(statement, (table, column) => this.#isUnselected(table, column))
    const [hasWarned, count] = [this.#hasWarned, this.#draft.warnings.length]
    try {
      const result = add(statement)
      if (hasWarned) this.#draft.warnings.length = count
      return result
    } catch (error) {
      if (!(error instanceof NeedsStageError)) throw error
      return this.#build(this.#splitOrRefuse(statement, error), add)
    } finally {
      this.#hasWarned = hasWarned
    }
  }

  #splitOrRefuse(statement: CreateViewStatement, refusal: NeedsStageError): CreateViewStatement {
    try {
      const rest = this.#split(statement)
      if (rest === null) throw refusal
      return rest
    } catch (error) {
      if (!(error instanceof UnstorableResultError)) throw error
      throw new InvalidRequestError(`${error.message}. Or avoid the intermediate result. ${refusal.message}`)
    }
  }

  /** Stores one part of the query and returns the rest, or null if it has no such part. */
  #split(statement: CreateViewStatement): CreateViewStatement | null {
    const levels = levelsOf(statement)
    const { primaryKey, clusteringOrder } = statement
    const replacing = (at: number, level: ViewQuery): CreateViewStatement => {
      const nest = (subquery: ViewQuery, outer: ViewQuery): ViewQuery => ({
        ...outer,
        subquery,
        baseTable: level.baseTable,
      })
      return { primaryKey, clusteringOrder, ...this.#withQuery(levels.slice(0, at).reduceRight(nest, level)) }
    }
    for (const [at, level] of levels.entries()) {
      if (aggregates(level) && ranks(level)) {
        const { rest, warnings } = overStoredGroups(level, this, statement.view.name)
        this.#warn(warnings)
        return replacing(at, rest)
      }
      const { subquery, ...outer } = level
      if (subquery === undefined) break
      // A ranking stays with the levels above it, which may have its limit.
      const isBoundary =
        aggregates(level) ||
        (ranks(level) && levelsOf(subquery).some(ranks)) ||
        (aggregates(subquery) && !ranks(subquery))
      if (isBoundary) return replacing(at, this.#overStored(outer, subquery))
    }
    const innermost = levels.at(-1) as ViewQuery
    if (innermost.join === undefined) return null
    const join = resolvedJoin(
      innermost,
      this.scopeOf(innermost),
      levels.length === 1 ? statement : { ...statement, ...NO_KEY },
    )
    this.#warn(splitJoinWarnings(join, statement.view.name, this.#draft.schema))
    // The levels above the join have not been examined.
    const isRanked = levels.slice(0, -1).some(ranks)
    this.#hasWarned = true
    const needsRows = join.isGrouped || levels.some(ranks) || primaryKey.partitionKey.length > 0
    const rest = needsRows ? overStoredJoin(withPartialAggregates(join, this), this) : overStoredPrefix(join, this)
    this.#hasWarned = !isRanked
    return { ...replacing(levels.length - 1, rest), ...(levels.length === 1 ? join.key : {}) }
  }

  /** WHERE may have the limit of the subquery's ranking, and is then stored with it. */
  #overStored(outer: ViewQuery, subquery: ViewQuery): ViewQuery {
    if (aggregates(subquery) ? !ranks(subquery) : !levelsOf(subquery).some(ranks))
      return { ...outer, baseTable: this.#storeSubquery(subquery) }
    const { baseTable, where, alias } = outer
    const filtered = {
      selectors: null,
      baseTable,
      subquery,
      where,
      groupBy: [],
      ...(alias === undefined ? {} : { alias }),
    }
    return { ...outer, baseTable: this.#storeSubquery(filtered) }
  }

  #withoutJoinedSubqueries<Query extends ViewQuery>(query: Query): Query {
    if (query.unionAll !== undefined) return query
    if (query.subquery !== undefined) {
      const subquery = this.#withoutJoinedSubqueries(query.subquery)
      return { ...query, subquery, baseTable: subquery.baseTable }
    }
    if (query.join === undefined) return query
    const { leftSubquery, ...join } = query.join
    const baseTable = leftSubquery === undefined ? query.baseTable : this.#storeOnce(leftSubquery)
    const steps = join.steps.map(({ subquery, ...step }) =>
      subquery === undefined ? step : { ...step, table: this.#storeOnce(subquery) },
    )
    return { ...query, baseTable, join: { ...join, steps } }
  }

  #storeOnce(subquery: ViewQuery): TableName {
    const key = JSON.stringify(subquery, (field, value: unknown) => (field === "starAt" ? undefined : value))
    const table = this.#joined.get(key) ?? this.#storeSubquery(subquery)
    this.#joined.set(key, table)
    return table
  }

  #storeSubquery(subquery: ViewQuery): TableName {
    const stored = this.store(subquery)
    const columnsOf = (table: string): string[] => this.#draft.source(table).columns.map(({ name }) => name)
    const isInStar = (table: string, column: string): boolean =>
      columnsOf(table).includes(column) && !this.#isUnselected(table, column)
    this.#unselected.set(
      stored.name,
      columnsOf(stored.name).filter((name) => !selects(subquery, name, isInStar)),
    )
    return stored
  }

  #isUnselected(table: string, column: string): boolean {
    return this.#unselected.get(table)?.includes(column) === true
  }

  #queryText(): string {
    return withoutStars(this.#statement, this.#draft, (query) => this.scopeOf(this.#withoutJoinedSubqueries(query)))
  }

  #withQuery(query: ViewQuery): Omit<CreateViewStatement, keyof typeof NO_KEY> {
    const { kind, view, ifNotExists, compactStorage, properties } = this.#statement
    return { ...query, kind, view, ifNotExists, compactStorage, properties, isSql: true }
  }

  #warn(warnings: readonly string[]): void {
    if (!this.#hasWarned) pushAll(this.#draft.warnings, warnings)
  }
}
