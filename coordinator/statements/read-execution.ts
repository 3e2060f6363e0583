// Executes SELECT and SUBSCRIBE. A SELECT gets the plan that fits the client's masks and any query rewrite, and then
// runs as a direct local read or as a loop of read commands (ReadRun).
import type { DirectSelect, ReadPlan } from "../../cql/plan.ts"
import type { QueryOptions, Reply } from "../../cql/request.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Access } from "./access.ts"
import { isSerial, validateForRead } from "../cluster/consistency.ts"
import type { RequestGuardrails } from "../guardrails/request-guardrails.ts"
import { MaskedPaging, type PlainRead } from "./masked-paging.ts"
import type { CachedStatement } from "./prepared-cache.ts"
import { copyOptions } from "./prior-reads.ts"
import { OPERATION, type RequestLatencies } from "../requests/request-latencies.ts"
import { ReadRun } from "./statement-runs.ts"
import { SubscribeExecution } from "./subscribe-execution.ts"
import type { TraceSession } from "./tracing.ts"
import { ReadPlans } from "./read-plans.ts"
import { chooseMatch, chooseRewrite } from "./rewrite-choice.ts"
import { CheckedRead } from "../views/scrub/checked-read.ts"
import type { ViewReads } from "./view-reads.ts"
import { replyOnFailure, finishAsync } from "./async-replies.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import type { RequestClock } from "./request-clock.ts"
import { hasReadClauses } from "../../data/store/read-command.ts"
import type { TransactionExecution } from "./transaction-execution.ts"
import { readsInTransaction, sourceOf } from "./transaction-levels.ts"
import { belongsToTotalsView } from "../../data/views/view-forms.ts"
import { readersWait } from "../../data/views/view-maintenance.ts"
import { TotalsReader } from "./computed-reads.ts"
import { virtualReader } from "./virtual-reader.ts"

export class ReadExecution {
  readonly #deps: ExecutorDeps
  readonly #transactions: TransactionExecution
  readonly #requestClock: RequestClock
  readonly #latencies: RequestLatencies
  readonly #guardrails: RequestGuardrails | null
  readonly #readPlans: ReadPlans
  readonly #maskedPaging: MaskedPaging
  readonly #viewReads: ViewReads
  readonly #readRuns: ReadRun[] = []
  /** Created by the first SUBSCRIBE. */
  #subscriptions: SubscribeExecution | null = null

  constructor(
    deps: ExecutorDeps,
    requestClock: RequestClock,
    latencies: RequestLatencies,
    guardrails: RequestGuardrails | null,
    access: Access | null,
    viewReads: ViewReads,
    transactions: TransactionExecution,
  ) {
    this.#deps = deps
    this.#transactions = transactions
    this.#requestClock = requestClock
    this.#latencies = latencies
    this.#guardrails = guardrails
    this.#viewReads = viewReads
    this.#readPlans = new ReadPlans(deps, access)
    this.#maskedPaging = new MaskedPaging(deps, access)
  }

  /** Null until the first SUBSCRIBE. */
  get liveQueries(): SubscribeExecution["queries"] | null {
    return this.#subscriptions?.queries ?? null
  }

  select(
    statement: CachedStatement,
    plan: ReadPlan,
    options: QueryOptions,
    reply: Reply,
    resultMetadataId: string | null,
    session: TraceSession | null,
  ): void {
    const { needs } = statement.prepared
    if (!this.#maskedPaging.appliesTo(needs, options)) {
      return this.#select(statement, plan, options, reply, resultMetadataId, session)
    }
    const waiting = this.#maskedPaging.run(
      plan,
      needs,
      options,
      reply,
      this.#selectCallback(statement, plan, resultMetadataId, session),
    )
    if (waiting !== null) replyOnFailure(waiting, reply, session)
  }

  #select(
    statement: CachedStatement,
    plan: ReadPlan,
    options: QueryOptions,
    reply: Reply,
    resultMetadataId: string | null,
    session: TraceSession | null,
  ): void {
    const ownPlan = this.#readPlans.choose(statement.prepared, plan, options.pagingState, reply.client)
    const chosenPlan = (ownPlan.matches && chooseMatch(ownPlan.matches, options, this.#deps, session)) ?? ownPlan
    const isChanged = resultMetadataId !== null && resultMetadataId !== statement.resultMetadataId
    const isTransaction = readsInTransaction(chosenPlan, options.consistency, this.#deps.metadata)
    const rewriting = isTransaction ? undefined : chosenPlan.rewriting
    const usedPlan = (rewriting && chooseRewrite(rewriting, options, this.#deps, session)) ?? chosenPlan
    if (isTransaction || usedPlan.standIn?.needs === "transaction")
      return finishAsync(this.#transactions.page(usedPlan, options, reply, isChanged), reply, session)
    const { table } = usedPlan
    if (table.view === null) return this.#read(usedPlan, options, reply, isChanged, session)
    validateForRead(options.consistency)
    if (isSerial(options.consistency))
      throw this.#viewReads.serialRefusal(table, options.consistency, sourceOf(usedPlan)?.isScan)
    const built = this.#viewReads.admit(table, options)
    if (built === null && !readersWait(table)) return this.#read(usedPlan, options, reply, isChanged, session)
    replyOnFailure(this.#readAfter(built, usedPlan, copyOptions(options), reply, isChanged, session), reply, session)
  }

  /** Reads a view after its build and its stages. */
  async #readAfter(
    built: Promise<void> | null,
    plan: ReadPlan,
    given: QueryOptions,
    reply: Reply,
    metadataChanged: boolean,
    session: TraceSession | null,
  ): Promise<void> {
    const { current } = this.#viewReads
    const options = { ...given, consistency: current.levelFor(plan.table, given.consistency) }
    if (built !== null) await built
    const wait = current.wait(plan.table, options)
    if (wait !== null) {
      session?.event("Waiting for the stages of the view")
      await wait
      await this.#viewReads.admit(plan.table, options)
    }
    this.#read(plan, options, reply, metadataChanged, session)
  }

  /**
   * Returns a callback that runs the SELECT. It is a method of its own, because a closure in `select` would make V8
   * allocate the captured variables for every request.
   */
  #selectCallback(
    statement: CachedStatement,
    plan: ReadPlan,
    id: string | null,
    session: TraceSession | null,
  ): PlainRead {
    return (options, reply) => this.#select(statement, plan, options, reply, id, session)
  }

  #read(
    requestedPlan: ReadPlan,
    options: QueryOptions,
    reply: Reply,
    metadataChanged: boolean,
    session: TraceSession | null,
  ): void {
    validateForRead(options.consistency)
    const { table, checkedAgainst } = requestedPlan
    let nowSeconds = this.#requestClock.nowSeconds(options)
    if (table.view !== null) {
      nowSeconds = this.#viewReads.begin(table, options.consistency, nowSeconds, reply)
      this.#viewReads.scans.warn(requestedPlan, reply)
    }
    const plan = this.#guardrails?.read(requestedPlan, reply) ?? requestedPlan
    const check = table.view === null ? null : this.#viewReads.omissionCheck(table)
    const hasClauses = hasReadClauses(options)
    const direct =
      session === null && !hasClauses && checkedAgainst === undefined && check === null && !belongsToTotalsView(table)
        ? plan.direct
        : null
    if (direct !== null && this.#readDirect(direct, options, nowSeconds, reply, metadataChanged)) return
    const select = plan.bind(options, nowSeconds)
    const reader = belongsToTotalsView(table)
      ? new TotalsReader(this.#deps, table, options, nowSeconds, {
          client: reply.client,
          watch: reply.watch,
          trace: session,
        })
      : table.kind === "virtual"
        ? virtualReader(this.#deps.coordinator, reply.client)
        : null
    const run = ReadRun.take(this.#readRuns, this.#deps.coordinator, this.#latencies)
    run.table = plan.table.id
    run.reply = reply
    run.select = select
    run.check = check
    run.warnings = plan.warnings
    run.session = session
    run.consistency = options.consistency
    run.skipMetadata = options.skipMetadata
    run.metadataChanged = metadataChanged
    run.reader = checkedAgainst === undefined ? reader : new CheckedRead(this.#deps.coordinator, checkedAgainst)
    if (table.view !== null) run.onSorted = this.#viewReads.scans.sortWatcher(requestedPlan, reply)
    if (hasClauses) run.clauses = options
    run.run()
  }

  /**
   * The fast path for local reads: rows are written from the store straight into the response frame. Returns false,
   * with nothing sent, if the read needs the general path.
   */
  #readDirect(
    select: DirectSelect,
    options: QueryOptions,
    nowSeconds: number,
    reply: Reply,
    metadataChanged: boolean,
  ): boolean {
    const { coordinator, store } = this.#deps
    const begunMs = this.#latencies.begin()
    if (!coordinator.mayReadDirect(select.table.keyspace, options.consistency) || !select.bind(options, nowSeconds)) {
      select.unbind()
      return false
    }
    const out = reply.beginRows(select.metadata, options.skipMetadata, metadataChanged)
    const isSearch = "search" in select
    const mergedBefore = store.rowsMerged(select.table.id)
    let pagingState: Buffer | null
    try {
      select.start(out)
      if (!(isSearch ? coordinator.searchDirect(select) : coordinator.readDirect(select, select))) {
        reply.dropRows()
        return false
      }
      pagingState = select.pagingState()
    } catch (error) {
      reply.dropRows()
      throw error
    } finally {
      select.unbind()
    }
    reply.watch?.examined(store.rowsMerged(select.table.id) - mergedBefore)
    reply.endRows(pagingState, select.count)
    this.#latencies.done(select.table.id, isSearch ? OPERATION.scan : OPERATION.read, begunMs, reply.statement)
    return true
  }

  subscribe(
    { prepared, resultMetadataId }: CachedStatement,
    options: QueryOptions,
    reply: Reply,
    knownId: string | null,
  ): void {
    this.#subscriptions ??= new SubscribeExecution({
      deps: this.#deps,
      guardrails: this.#guardrails,
      latencies: this.#latencies,
      readPlans: this.#readPlans,
      viewReads: this.#viewReads,
    })
    this.#subscriptions.page(prepared, options, reply, knownId !== null && knownId !== resultMetadataId)
  }
}
