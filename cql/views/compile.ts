// Compiles the query of an extended view: resolve, lower, bind, rewrite, place and emit. Each stage that is found
// on the way goes through the last three before its consumer does. See docs/internals/view-compiler.md.
import { pushAll } from "../../data/support/arrays.ts"
import { resolveTable, underSemantics } from "../../data/schema/resolve-schema.ts"
import type { Schema, TableDescriptor, ViewDescriptor } from "../../data/schema/schema.ts"
import { assert } from "../../runtime/pure.ts"
import { findTable } from "../catalog/edit.ts"
import { InvalidRequestError, RequestError, orRefusal, problemOf } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { Constant } from "../language/ast-terms.ts"
import type { SelectQuery } from "../language/ast-view-query.ts"
import { starsOf, tablesIn } from "../language/query-tree.ts"
import { columnNode } from "../terms/expression-tree.ts"
import { termCql } from "../terms/term-text.ts"
import { type Key, NO_KEY, isGiven } from "./bind/key.ts"
import { Binder, type Consumer, type Sources } from "./bind/query.ts"
import { compileCassandraView } from "./cassandra-view.ts"
import type { ClockStage } from "./clock/clock-stage.ts"
import { differInTextOnly, withFixedTime } from "./clock/fixed-time.ts"
import { withExplicitClock } from "./clock/implied-clock.ts"
import { withoutClock } from "./clock/isolate.ts"
import { checkNamedZones } from "./clock/zone-limit.ts"
import { type DraftInput, ViewDraft, withFields } from "./draft.ts"
import type { Target } from "./emit/rows.ts"
import { interfaceOf, onlyRekeys, wrappedColumnsOf } from "./emit/shown-columns.ts"
import { emitOnUnion, emitUnion, unstoredUnion } from "./emit/union.ts"
import { type CompiledView, emitView, withCorrection } from "./emit/view.ts"
import { zoneWarnings } from "./emit/zone-warnings.ts"
import { Expansions } from "./limits.ts"
import { Lowering } from "./lower/lower.ts"
import { constantKeyWarning, hasConstantKey } from "./place/constant-key.ts"
import { inPlannedOrder } from "./place/join-order.ts"
import { filteringJoin } from "./place/last-join.ts"
import type { Layout } from "./place/layout.ts"
import { type Placed, type Stages, needsStage, place } from "./place/place.ts"
import type { Store } from "./place/split.ts"
import { branchesOf, hasNullableKey } from "./place/union-branches.ts"
import { rowKeyOf } from "./stored/source.ts"
import { Filter } from "./plan/filter.ts"
import { Join } from "./plan/join.ts"
import type { Operator } from "./plan/operator.ts"
import { Project } from "./plan/project.ts"
import { Scan } from "./plan/scan.ts"
import { scanOf } from "./plan/selection.ts"
import { Union } from "./plan/union.ts"
import { explainingRefusals } from "./refusals.ts"
import { DefinitionResolver } from "./resolve/resolve.ts"
import { isBlock, merged, sourceOf } from "./rewrite/merge.ts"
import { withNullRows } from "./rewrite/null-keys.ts"
import { storedParts, tableWithId } from "./stored/dependencies.ts"
import { type DriversKey, withBareKey } from "./emit/bare-key.ts"
import { isUniqueIn } from "./unique-keys.ts"
import { checkListedColumns } from "./stored/listed-columns.ts"
import { asksForTotals } from "./stored/maintenance.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { withLookupsByValue, withWrappersByValue } from "./stored/keys-by-value.ts"
import { WORK, spendWork } from "../language/work-budget.ts"

export interface Request extends Omit<Target, "schema" | "keyspace" | "id"> {
  /** The constants of the statement that stand where its text has 'now'. */
  readonly fixedTimes?: readonly Constant[]
  /** The option `listed_columns`. */
  readonly listedColumns?: readonly string[]
}

/**
 * "fewest" stores only the stages that the query needs. "written" adds optional ones, which count toward the limits on
 * stages. "planned" also chooses the order of joins, and may store the last one.
 */
type Strategy = "fewest" | "written" | "planned"

/** Each stage adds a table, several writes for each change, and a delay. */
const MAX_HIDDEN_VIEWS = 80

const OTHER_COLUMNS = "a stage would change the view's columns or key: leave out any non-frozen collections"

/** Returns a draft with the view, and any hidden views that it needs. Throws RequestError. */
export function compileView(input: DraftInput, request: Request): ViewDraft {
  const compile = request.semantics === "cql" ? compileCassandraView : compileStatement
  // Only compilation tells whether a string is a timestamp.
  const compileTimes = input.preview?.compileTimes ?? []
  const draft = compile(input, { ...request, compileTimes })
  if (compileTimes.length === 0 || input.preview !== undefined) return draft
  const { syntax: statement, times } = withFixedTime(request.statement, compileTimes, request.nowMicros)
  const fixed = orRefusal(() => compile(input, { ...request, statement, fixedTimes: times }))
  return fixed instanceof RequestError || !differInTextOnly(fixed.stored, draft.stored) ? draft : fixed
}

function compileStatement(input: DraftInput, written: Request): ViewDraft {
  checkNamedZones(written.statement)
  const request = { ...written, statement: withExplicitClock(written.statement) }
  const planned = new Compilation(input, request, "planned")
  const draft = planned.attempt()
  if (draft !== null && !planned.isReplanned) return draft
  // The query as written decides whether a definition is accepted, and what clients see of it.
  const reference =
    new Compilation(input, request, "written").attempt() ?? new Compilation(input, request, "fewest").run()
  const { name } = request.statement.view
  if (draft !== null && interfaceOf(draft.stored, name) === interfaceOf(reference.stored, name)) return draft
  const obstacle = planned.refusal === null ? OTHER_COLUMNS : `a stage for it is refused. ${planned.refusal}`
  if (planned.hasLastStage) reference.advice.push(unstoredJoinAdvice(obstacle))
  return reference
}

function unstoredJoinAdvice(obstacle: string): string {
  return `Each read computes the last join, because ${obstacle}`
}

function selectAll(scan: Scan, isStar: boolean): Project {
  const outputs = scan.names.map((name) => ({ name, node: columnNode(name) }))
  return new Project(new Filter(scan, []), outputs, isStar)
}

/** Methods throw RequestError. */
class Compilation implements Sources, Stages {
  readonly view: string
  readonly hidesKey: boolean
  readonly hasNullEntries: boolean
  readonly showsKeyColumns: boolean
  readonly hasTotals: boolean
  readonly preview: DraftInput["preview"]
  readonly expansions = new Expansions()
  readonly storeOptional: Store | null
  /** Whether the plan may differ from that of the strategy "written". */
  isReplanned = false
  /** Whether the plan stores its last join, or failed to. */
  hasLastStage = false
  /** The error for which `attempt` returned null. */
  refusal: string | null = null
  #hasOptionalStages = false
  #hasProvenKey = false
  readonly #strategy: Strategy
  readonly #draft: ViewDraft
  readonly #request: Request
  /** The names of the hidden views. */
  readonly #stored: string[] = []
  /** Warnings that hold for the view if they hold for any of its stages. */
  readonly #costs = new Set<string>()

  constructor(input: DraftInput, request: Request, strategy: Strategy) {
    this.#strategy = strategy
    this.view = request.statement.view.name
    this.hidesKey = !isGiven(request.statement) && input.showsKeyColumns !== true
    this.hasNullEntries = input.stagesNullKeys !== true
    this.showsKeyColumns = input.showsKeyColumns === true
    this.hasTotals = asksForTotals(request.statement.properties)
    this.preview = input.preview
    this.#draft = new ViewDraft(input)
    this.#request = request
    const storeOptional: Store = (plan) => {
      this.#hasOptionalStages = true
      return this.store(plan)
    }
    this.storeOptional = strategy === "fewest" ? null : storeOptional
  }

  /** Like `run`, but returns null for an error that a simpler strategy may avoid. */
  attempt(): ViewDraft | null {
    try {
      return this.run()
    } catch (error) {
      if (!(error instanceof RequestError) || !(this.isReplanned || this.#hasOptionalStages)) throw error
      this.refusal = error.message
      return null
    }
  }

  run(): ViewDraft {
    const { statement } = this.#request
    for (const { name } of tablesIn(statement.query)) this.#draft.source(name)
    explainingRefusals(statement, this.#draft.stored, () => this.#addView())
    return this.#draft
  }

  get schema(): Schema {
    return this.#draft.schema
  }

  #addView(): void {
    const { statement } = this.#request
    const resolver = new DefinitionResolver(statement, this)
    const { isDirect, warnings } = resolver.context
    resolver.context.hasOpenNames = this.showsKeyColumns
    const lowering = new Lowering(resolver.context, statement.baseTable)
    const { query, key } = resolver.definition()
    try {
      const { plan, unselected, order } = new Binder(this, isDirect).view(lowering.lower(query))
      for (const time of this.#request.fixedTimes ?? []) resolver.text.replace(time, termCql(time))
      const shown = isGiven(key) ? "tokens" : "values"
      const emitted = this.#emit(plan, key, false)
      const views = withLookupsByValue(emitted.views, lookupIn(this.schema))
      const compiled = this.#withKeyForms({ ...emitted, views }, shown)
      const { columnNames } = statement
      const selected = plan.names.filter((name) => !unselected.has(name))
      const view = compiled.views[0] as TableDescriptor
      const listed = { listed: selected }
      const { listedColumns } = this.#request
      if (listedColumns !== undefined) checkListedColumns(view, selected, listedColumns)
      const text = (): Partial<ViewDescriptor> => ({
        ...(listedColumns ? { listed: listedColumns, hasListedColumns: true } : listed),
        ...(this.#hasProvenKey && { provenClustering: key.primaryKey.clustering.length }),
        ...(order && { order }),
        ...(columnNames && { columnNames }),
        queryText: resolver.queryText(),
      })
      const isPlain =
        this.#stored.length === 0 &&
        isDirect &&
        !listedColumns &&
        onlyRekeys(statement, view, findTable(this.#draft.stored, statement.baseTable.name))
      const isStar = isPlain && starsOf(statement.query as SelectQuery).length > 0
      this.#draft.add(compiled, !isPlain ? text() : isStar ? { includeAllColumns: true } : listed)
      pushAll(this.#draft.warnings, [...warnings, ...this.#costs])
    } catch (error) {
      if (!(error instanceof InvalidRequestError) || (isDirect && this.#stored.length === 0)) throw error
      // A corrected statement would be that of one stage.
      throw new InvalidRequestError(
        this.#stored.reduceRight((text, name) => text.replaceAll(name, "subquery"), problemOf(error)),
        error.syntax,
      )
    }
  }

  named(name: string): Scan {
    const table = this.#draft.source(name)
    const branches = table.view?.union === undefined ? [] : storedParts(this.#draft.keyspace, table)
    return new Scan(underSemantics(resolveTable(table), "sql"), undefined, branches)
  }

  viewOf({ table: { descriptor } }: Scan): ViewDescriptor | null {
    return descriptor.stage === undefined
      ? descriptor.view
      : tableWithId(this.#draft.stored, descriptor.stage.source).view
  }

  readable(plan: Operator, consumer: Consumer, ignoresKey: boolean): Operator {
    if (!needsStage(plan, consumer))
      return plan instanceof Union
        ? unstoredUnion(branchesOf(plan, this.store, this.expansions), this.#innerTarget())
        : plan
    if (!(plan instanceof Scan)) return ignoresKey ? this.storeUnordered(plan) : this.store(plan)
    return this.store(selectAll(plan, true))
  }

  readonly provesKey = (plan: Project, columns: readonly string[]): boolean => {
    const isUnique = isUniqueIn(this.#draft.stored, plan, columns)
    this.#hasProvenKey ||= isUnique
    return isUnique
  }

  mayReorder(plan: Operator): plan is Project {
    if (this.#strategy !== "planned" || !(plan instanceof Project)) return false
    return sourceOf(plan) instanceof Join || this.mayReorder(sourceOf(plan))
  }

  readonly storeUnordered: Store = (plan) => {
    if (!this.mayReorder(plan)) return this.store(plan)
    this.isReplanned = true
    const rows = merged(plan, this.expansions) as Project
    const last = this.withoutWarnings(() => inPlannedOrder(rows, this.store))
    if (last === rows) return this.store(plan)
    return this.withoutWarnings(() => this.store(last))
  }

  readonly store = (plan: Operator, clock?: ClockStage): Scan => {
    // A corrected statement would be that of the stage.
    const compiled = withCorrection(
      () => this.#withKeyForms(this.#emit(plan, NO_KEY, true, clock), "stored"),
      (problem, syntax) => new InvalidRequestError(problem, syntax),
    )
    return this.#addStage(plan, clock?.attach(compiled) ?? compiled)
  }

  #addStage(plan: Operator, compiled: CompiledView): Scan {
    const result = this.#draft.addInner(compiled)
    if (this.#stored.push(result.name) > MAX_HIDDEN_VIEWS)
      throw new InvalidRequestError(
        `A materialized view can have at most ${MAX_HIDDEN_VIEWS} stages: make a subquery a view of its own`,
      )
    const scan = new Scan(underSemantics(resolveTable(result), "sql"))
    assert(
      plan.names.every((name) => scan.table.columnByName.has(name)),
      "a stored result has every column of its plan",
    )
    return scan
  }

  readonly withoutClock = (select: Operator): Operator => {
    assert(isBlock(select), "a SELECT is bound to a block")
    return withoutClock(select, (plan, clock) => new Scan(clock.withPlainKey(this.store(plan, clock).table)))
  }

  advise(advice: readonly string[]): void {
    pushAll(this.#draft.advice, advice)
  }

  withoutWarnings<T>(work: () => T): T {
    const count = this.#draft.warnings.length
    const result = work()
    this.#draft.warnings.length = count
    return result
  }

  #emit(plan: Operator, key: Key, isStage: boolean, clock?: ClockStage): CompiledView {
    spendWork(WORK.view)
    // Placement adds stages, so the target's id and schema are taken after it.
    const target = (): Target => (isStage ? this.#innerTarget() : this.#target(this.#request.statement))
    if (plan instanceof Union) {
      const branches = branchesOf(plan, this.store, this.expansions)
      const asUnion = (): CompiledView => emitUnion(branches, key, target())
      if (!hasNullableKey(branches, key)) return asUnion()
      // Only a SELECT can wrap its key.
      const rows = unstoredUnion(branches, this.#innerTarget())
      const missing = rowKeyOf(rows.table).filter((name) => !isInKey(key, name))
      // The union's own rules then tell whether the key is unique, and their errors speak of the text that the user wrote.
      if (missing.length > 0) asUnion()
      this.#hasProvenKey ||= missing.length > 0
      const outputs = [...new Set([...plan.names, ...missing])].map((name) => ({ name, node: columnNode(name) }))
      return this.#emit(new Project(new Filter(rows, []), outputs), withClustering(key, missing), isStage)
    }
    assert(isBlock(plan), "a query is a union or one SELECT")
    const keyed = plan instanceof Project ? withNullRows(plan, key) : { plan, key }
    const placed = place(keyed.plan, keyed.key, this, isStage)
    if (isStage || !this.#storesLast(placed.layout)) return this.#emitPlaced(placed, target(), clock)
    this.isReplanned = this.hasLastStage = true
    const result = this.#addStage(plan, this.#withKeyForms(this.#emitPlaced(placed, this.#innerTarget()), "stored"))
    return this.#emit(selectAll(result, false), NO_KEY, false)
  }

  /** A first stage would cost the view its write times and make readers wait, so only a view with stages gets another. */
  #storesLast(layout: Layout): boolean {
    if (this.#stored.length === 0) return false
    const join = filteringJoin(layout, (scan) => this.viewOf(scan)?.groups?.isWhole === true)
    if (join === null) return false
    if (join.obstacle !== null) this.advise([unstoredJoinAdvice(join.obstacle)])
    return join.obstacle === null && this.#strategy === "planned"
  }

  #emitPlaced({ layout, hasOwnWarnings }: Placed, target: Target, clock?: ClockStage): CompiledView {
    if (hasConstantKey(layout)) this.#costs.add(constantKeyWarning(this.view))
    const emit = scanOf(layout.source).branches.length > 0 ? emitOnUnion : emitView
    const { views, warnings } = emit(clock?.spread(layout) ?? layout, target)
    for (const warning of zoneWarnings(views[0] as TableDescriptor, this.schema)) this.#costs.add(warning)
    const wrappedColumns = wrappedColumnsOf(layout, (scan) => this.viewOf(scan)?.wrappedColumns ?? [])
    const first = views[0] as TableDescriptor
    return {
      views: wrappedColumns.length === 0 ? views : views.with(0, withFields(first, { wrappedColumns })),
      warnings: hasOwnWarnings ? warnings : [],
    }
  }

  #withKeyForms(compiled: CompiledView, shown: DriversKey): CompiledView {
    const views = withWrappersByValue(compiled.views, lookupIn(this.schema))
    return { ...compiled, views: withBareKey(views, this.schema, shown) }
  }

  /** A hidden view gets its options from the finished view. */
  #innerTarget(): Target {
    return { ...this.#target({ ...this.#request.statement, properties: [], isSql: true }), isInner: true }
  }

  #target(statement: CreateViewStatement): Target {
    const { schema, keyspace, nextId: id } = this.#draft
    return { ...this.#request, statement, schema, keyspace, id }
  }
}

function isInKey({ primaryKey }: Key, name: string): boolean {
  return primaryKey.partitionKey.includes(name) || primaryKey.clustering.includes(name)
}

function withClustering(key: Key, added: readonly string[]): Key {
  const { primaryKey, clusteringOrder } = key
  const order = clusteringOrder.length === 0 ? [] : added.map((column) => ({ column, descending: false }))
  return {
    ...key,
    primaryKey: { ...primaryKey, clustering: [...primaryKey.clustering, ...added] },
    clusteringOrder: [...clusteringOrder, ...order],
  }
}
