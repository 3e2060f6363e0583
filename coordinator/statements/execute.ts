// Runs statements: the RequestHandler of a node. Statements are compiled once (prepared-cache.ts), bound per request, and
// their plans run on the coordinator.
//
// 1. PREPARE compiles and remembers; EXECUTE finds the plan by id (prepared-statements.ts). QUERY texts are remembered as well, in a
//    cache of their own, and compiled again when the schema has changed.
// 2. A write is encoded into one shared buffer and handed to the coordinator, which copies what it must keep; a pooled
//    WriteRun answers. On one node both happen before this returns.
// 3. A read is a loop of commands (ReadRun).
// 4. Schema statements, TRUNCATE, conditional updates, writes that read first and traced requests may take promises.
import type { ScriptHost } from "../../cql/scripts/script-host.ts"
import { InvalidRequestError, type WriteType } from "../../cql/errors.ts"
import type { BatchPlan, CasRequest, DirectSelect, EncodeContext, Prepared, PriorRows, ReadPlan, RolePlan, WritePlan } from "../../cql/plan.ts"
import { ownValues } from "../../cql/own-values.ts"
import type { BatchEntry, BatchType, BoundValues, ClientState, QueryOptions, Reply } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import { type ConditionalEntry, bindConditionalBatch } from "../../cql/writes/cas-plan.ts"
import { MutationWriter } from "../../data/mutation.ts"
import type { Epoch, Schema, TableId } from "../../data/schema.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import { Access, type AccessDeps } from "./access.ts"
import { type Audit, categoryOf } from "./audit.ts"
import { BatchWriter } from "./batch.ts"
import { type BatchLimits, batchLimits, batchWarnings } from "../guardrails/batch-guardrails.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { validateForCas, validateForCasCommit, validateForCounters, validateForRead, validateForWrite } from "../cluster/consistency.ts"
import type { NodeCoordinator } from "../node-coordinator.ts"
import type { GuardrailSettings } from "../guardrails/guardrail-settings.ts"
import { type GuardrailDeps, RequestGuardrails } from "../guardrails/request-guardrails.ts"
import { MaskedPaging, type PlainRead } from "./masked-paging.ts"
import type { Executor } from "./newest-schema.ts"
import { type CachedStatement, PreparedCache } from "./prepared-cache.ts"
import { PreparedStatements } from "./prepared-statements.ts"
import { checkBatchTables } from "../../cql/writes/batch.ts"
import { isCounterTable } from "../../data/counters.ts"
import { ownOptions, runPriorReads, validateForPriorReads } from "./prior-reads.ts"
import { executeDescribe } from "./describe-execution.ts"
import { oversizedMutation } from "../requests/mutation-size.ts"
import { OPERATION, RequestLatencies } from "../requests/request-latencies.ts"
import { type RoleExecutionDeps, executeRoleStatement } from "./role-execution.ts"
import { executeSchema, executeTruncate } from "./schema-execution.ts"
import { ReadRun, WriteRun } from "./statement-runs.ts"
import { type TraceSession, Tracing } from "./tracing.ts"
import { SUSPECT_BYTES, checkDerivedKeys, checkLongClusterings } from "../views/entries/key-limits.ts"
import type { WriteTimestamps } from "../requests/write-timestamps.ts"
import { ReadPlans } from "./read-plans.ts"
import { chooseRewrite } from "./rewrite-choice.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { ViewJobs } from "../views/jobs/view-jobs.ts"
import { CheckedRead } from "../views/scrub/checked-read.ts"
import type { ViewPressure } from "../views/scrub/pressure.ts"
import { executeViewJob } from "./view-execution.ts"
import { ViewReads } from "./view-reads.ts"

export interface ExecutorDeps {
  readonly self: NodeId
  readonly coordinator: NodeCoordinator
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly random: Random
  readonly viewJobs: ViewJobs
  readonly viewPressure: ViewPressure
  /** cql/compile.ts. Throws RequestErrors. */
  readonly compile: (text: string, schema: Schema, keyspace: string | null, hidesMasked?: boolean) => Prepared
  readonly reportBug: ReportBug
  /** Runs user-defined functions; left out: there are none. */
  readonly scripts?: Pick<ScriptHost, "begin">
  readonly guardrails?: GuardrailSettings
  readonly tightDisks: GuardrailDeps["tightDisks"]
  /** Absent: nobody logs in, and everybody may do everything. */
  readonly logins?: Pick<RoleExecutionDeps, "hashPassword"> & Omit<AccessDeps, "metadata">
  readonly partitioner?: string
  readonly snitch?: string
}

/** Counted since the start. */
export interface StatementFigures {
  readonly preparedCount: number
  readonly preparedEvicted: number
  /** Executions of prepared statements, and of texts; those in batches are not counted, as in Cassandra. */
  readonly preparedExecuted: number
  readonly regularExecuted: number
}

const MAX_QUERIES = 1_000
const MAX_QUERIES_BYTES = 64 * 1024 * 1024
/** As many values as a request can bring. */
const MOST_MARKERS = 0xffff
/** Longer texts are mostly data. */
const MAX_CACHED_TEXT = 2_000
/** A buffer that once held a huge mutation is given back. */
const MAX_KEPT_BYTES = 1024 * 1024

export class StatementExecutor implements Executor {
  readonly #deps: ExecutorDeps
  readonly #prepared: PreparedStatements
  readonly #queries = new PreparedCache(MAX_QUERIES, MAX_QUERIES_BYTES)
  readonly #timestamps: WriteTimestamps
  readonly #tracing: Tracing
  readonly #batches: BatchWriter
  readonly #viewReads: ViewReads
  /** Null: nobody logs in. */
  readonly #access: Access | null
  /** Null: nobody keeps a record. */
  audit: Audit | null = null
  /** Null: none is set. */
  readonly #guardrails: RequestGuardrails | null
  readonly #batchLimits: BatchLimits
  readonly #readPlans: ReadPlans
  readonly #maskedPaging: MaskedPaging
  /** Shorter mutations need no check. */
  readonly #suspectBytes: number
  #writer = new MutationWriter(64 * 1024)
  readonly #writeRuns: WriteRun[] = []
  readonly #readRuns: ReadRun[] = []
  /** What the clock said when the requests of this read had come in; 0: outside of one. Reading the clock for each costs 0.2 us. */
  #readMicros = 0
  readonly latencies: RequestLatencies
  #preparedExecuted = 0
  #regularExecuted = 0
  /** Reused for each write. */
  readonly #context: { -readonly [K in keyof EncodeContext]: EncodeContext[K] }

  constructor(deps: ExecutorDeps) {
    this.#deps = deps
    const { self, clock, coordinator, metadata, random, reportBug } = deps
    this.#prepared = new PreparedStatements({ metadata, clock, compile: (text, keyspace) => this.#compile(text, keyspace) })
    this.#timestamps = coordinator.timestamps
    this.latencies = new RequestLatencies(clock)
    this.#context = { writer: this.#writer, timestampHigh: 0, timestampLow: 0, nowSeconds: 0 }
    this.#viewReads = new ViewReads(metadata, clock)
    this.#batches = new BatchWriter(coordinator)
    this.#access = deps.logins === undefined ? null : new Access({ metadata, ...deps.logins })
    this.#readPlans = new ReadPlans(deps, this.#access)
    this.#maskedPaging = new MaskedPaging(deps, this.#access)
    const isGuarded = (client: ClientState): boolean => this.#access?.roleOf(client).isSuper === false
    this.#guardrails = deps.guardrails === undefined ? null : new RequestGuardrails(deps.guardrails, { ...deps, isGuarded })
    this.#batchLimits = batchLimits(deps.guardrails)
    this.#suspectBytes = Math.min(SUSPECT_BYTES, coordinator.maxMutationBytes)
    const compile = (text: string): Prepared => this.#compiled(text, null).prepared
    this.#tracing = new Tracing({ self, clock, random: random.child("traces"), coordinator, reportBug, compile, current: () => metadata.current() })
  }

  readBegins(): number {
    this.#readMicros = this.#deps.clock.nowMicros()
    return this.latencies.readBegins()
  }
  readEnds(): void {
    this.#readMicros = 0
    this.latencies.readEnds()
  }

  /** For system.prepared_statements. */
  preparedStatements(): Iterable<Prepared> {
    return this.#prepared.values()
  }

  get figures(): StatementFigures {
    const { size, evicted } = this.#prepared
    return { preparedCount: size, preparedEvicted: evicted, preparedExecuted: this.#preparedExecuted, regularExecuted: this.#regularExecuted }
  }

  /** Of requests whose clients do not ask for one, from 0 to 1. */
  get traceProbability(): number {
    return this.#tracing.probability
  }
  set traceProbability(probability: number) {
    this.#tracing.probability = probability
  }

  get activity(): Tracing["activity"] {
    return this.#tracing.activity
  }

  /** See BatchWriter.sizes. */
  get batchSizes(): BatchWriter["sizes"] {
    return this.#batches.sizes
  }

  /** For averages: `seconds` have passed since the last call. `isKnown`: whether the table is there still. */
  tick(seconds: number, isKnown: (id: TableId) => boolean): void {
    this.latencies.tick(seconds, isKnown)
    this.#batches.tick(seconds)
  }

  query(text: string, options: QueryOptions, reply: Reply): void {
    this.#regularExecuted++
    reply.statement = text
    const keyspace = options.keyspace ?? reply.client.keyspace
    if (!this.#tracing.isWanted(reply)) {
      this.#run(this.#compiled(text, keyspace), options, reply, null, null)
      return
    }
    const session = this.#tracing.begin(reply, { name: "Execute CQL3 query", query: text }, options)
    this.#traced(session, () => {
      session.event(`Parsing ${session.statement}`)
      const statement = this.#compiled(text, keyspace)
      session.event("Preparing statement")
      this.#run(statement, options, reply, null, session)
    })
  }

  prepare(text: string, keyspace: string | null, reply: Reply): void {
    reply.statement = text
    this.#access?.roleOf(reply.client)
    const prepared = this.#compile(text, keyspace ?? reply.client.keyspace)
    const markers = prepared.bindVariables.length
    if (markers > MOST_MARKERS) throw new InvalidRequestError(`Too many markers(?). ${markers} markers exceed the allowed maximum of ${MOST_MARKERS}`)
    this.#prepared.add(prepared, reply.client)
    if (prepared.warnings.length > 0) reply.warnings = [...prepared.warnings]
    reply.prepared(prepared)
  }

  execute(id: string, resultMetadataId: string | null, options: QueryOptions, reply: Reply): void {
    // From v5 on a client says which columns it knows.
    const statement = this.#prepared.find(id, reply.client, options.skipMetadata && resultMetadataId === null)
    reply.statement = statement.prepared.text
    this.#preparedExecuted++
    const markers = statement.prepared.bindVariables.length
    if (options.values.names === null && options.values.count !== markers) {
      throw new InvalidRequestError(`there were ${markers} markers(?) in CQL but ${options.values.count} bound variables`)
    }
    if (!this.#tracing.isWanted(reply)) {
      this.#run(statement, options, reply, resultMetadataId, null)
      return
    }
    const session = this.#tracing.begin(reply, { name: "Execute CQL3 prepared query", query: statement.prepared.text, prepared: statement.prepared }, options)
    this.#traced(session, () => this.#run(statement, options, reply, resultMetadataId, session))
  }

  batch(type: BatchType, entries: readonly BatchEntry[], options: QueryOptions, reply: Reply): void {
    validateForWrite(options.consistency)
    const keyspace = options.keyspace ?? reply.client.keyspace
    if (!this.#tracing.isWanted(reply)) {
      this.#batch(type, entries, options, reply, keyspace, null)
      return
    }
    const session = this.#tracing.begin(reply, { name: "Execute batch of CQL3 queries", query: null }, options)
    this.#traced(session, () => this.#batch(type, entries, options, reply, keyspace, session))
  }

  #batch(type: BatchType, entries: readonly BatchEntry[], options: QueryOptions, reply: Reply, keyspace: string | null, session: TraceSession | null): void {
    const texts: string[] = []
    reply.statement = texts
    if (session !== null) session.statements = texts
    const statements = entries.map((entry) => this.#batchStatement(entry, keyspace, texts, options, reply))
    if (statements.some(({ plan }) => plan.kind === "cas")) {
      this.#later(this.#conditional(bindConditionalBatch(statements, this.#nowSeconds(options)), options, reply), reply, session)
      return
    }
    const writes = statements as WriteEntry[]
    checkBatchTables(type, writes.map(({ plan }) => plan))
    if (writes.some(({ plan }) => plan.readsFirst)) {
      this.#orFail(this.#batchAfterReads(type, writes.map(({ plan, values }) => ({ plan, values: ownValues(values) })), ownOptions(options), reply, session), reply, session)
      return
    }
    const context = this.#encodeContext(options)
    let count = 0
    for (const { plan, values } of writes) count += plan.encode(values, context)
    this.#writeBatch(type, writes.map(({ plan }) => plan), count, options, reply, session)
  }

  /** `texts` get the statement's. */
  #batchStatement({ query, preparedId, values }: BatchEntry, keyspace: string | null, texts: string[], options: QueryOptions, reply: Reply): ConditionalEntry {
    if (query !== null) texts.push(query)
    const { prepared } = query === null ? this.#prepared.find(preparedId ?? "", reply.client, false) : this.#compiled(query, keyspace)
    if (query === null) texts.push(prepared.text)
    const { plan } = prepared
    this.#admit(prepared, options, reply)
    if (plan.kind !== "write" && plan.kind !== "cas") throw new InvalidRequestError("Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed.")
    const markers = prepared.bindVariables.length
    if (query !== null && markers !== values.count) throw new InvalidRequestError(`There were ${markers} markers(?) in CQL but ${values.count} bound variables`)
    return { plan, values }
  }

  /** REQUIRES: the options and values are copies. */
  async #batchAfterReads(type: BatchType, writes: readonly WriteEntry[], options: QueryOptions, reply: Reply, session: TraceSession | null): Promise<void> {
    validateForPriorReads(options.consistency)
    const { coordinator, metadata } = this.#deps
    const start = (): PriorRows[] => writes.map(({ plan, values }) => plan.prior(values, this.#nowSeconds(options)))
    const { prior, readAt } = await runPriorReads(coordinator, metadata, start, options.consistency)
    const context = this.#encodeContext(options)
    let count = 0
    writes.forEach(({ plan, values }, index) => {
      count += plan.encode(values, context, prior[index])
    })
    coordinator.tracing.run(session, () => this.#writeBatch(type, writes.map(({ plan }) => plan), count, options, reply, session, readAt))
  }

  /** A statement that is refused at once has a session too. */
  #traced(session: TraceSession, run: () => void): void {
    try {
      this.#deps.coordinator.tracing.run(session, run)
    } catch (error) {
      session.finish(error)
      throw error
    }
  }

  #run(statement: CachedStatement, options: QueryOptions, reply: Reply, resultMetadataId: string | null, session: TraceSession | null): void {
    const { prepared } = statement
    const { plan } = prepared
    if (prepared.warnings.length > 0) reply.warnings = [...prepared.warnings]
    this.#admit(prepared, options, reply)
    switch (plan.kind) {
      case "write":
        this.#write(plan, options, reply, session)
        return
      case "read": {
        if (!this.#maskedPaging.concerns(prepared.needs, options)) {
          return this.#select(statement, plan, options, reply, resultMetadataId, session)
        }
        const waiting = this.#maskedPaging.run(plan, prepared.needs, options, reply,
          this.#laterSelect(statement, plan, resultMetadataId, session))
        if (waiting !== null) this.#orFail(waiting, reply, session)
        return
      }
      case "cas":
        this.#later(this.#conditional(plan.bind(options.values, this.#nowSeconds(options)), options, reply), reply, session)
        return
      case "batch": {
        validateForWrite(options.consistency)
        if (plan.readsFirst) {
          this.#orFail(this.#planAfterReads(plan, ownOptions(options), reply, session), reply, session)
          return
        }
        const count = plan.encode(options.values, this.#encodeContext(options))
        this.#writeBatch(plan.type, plan.statements, count, options, reply, session)
        return
      }
      case "describe":
        executeDescribe(this.#deps, plan, options, reply)
        break
      case "use":
        this.#use(plan.keyspace, reply)
        break
      case "schema":
        this.#later(executeSchema({ ...this.#deps, access: this.#access }, plan, this.#timestamps, reply), reply, session)
        return
      case "role":
        this.#later(this.#roles(plan, reply), reply, session)
        return
      case "viewJob":
        this.#later(executeViewJob(this.#deps.viewJobs, plan, options.values, reply), reply, session)
        return
      case "truncate":
        this.#later(executeTruncate({ ...this.#deps, access: this.#access }, plan, reply), reply, session)
        return
    }
    session?.finish()
  }

  /** Records the statement; throws when the client may not run it. */
  #admit(prepared: Prepared, options: QueryOptions, reply: Reply): void {
    const { client } = reply
    // Functions must not be charged for those of the request before.
    if (prepared.userFunctions.length > 0) this.#deps.scripts?.begin()
    if (this.audit !== null) this.audit(categoryOf(prepared.plan), { role: client.role, remote: client.remote, keyspace: prepared.keyspace }, prepared.text)
    if (this.#access === null) return
    const { plan, needs } = prepared
    this.#access.check(client, needs)
    if (needs.masked !== null && plan.kind === "cas") this.#access.isMasked(client, plan.table, needs.masked)
    this.#guardrails?.statement(prepared, options, reply)
  }

  #select(
    statement: CachedStatement, plan: ReadPlan, options: QueryOptions, reply: Reply, resultMetadataId: string | null,
    session: TraceSession | null,
  ): void {
    const shown = this.#readPlans.choose(statement.prepared, plan, options.pagingState, reply.client)
    const ofView = shown.rewriting && chooseRewrite(shown.rewriting, options, this.#deps.metadata.current(), session)
    const isChanged = resultMetadataId !== null && resultMetadataId !== statement.resultMetadataId
    this.#read(ofView ?? shown, options, reply, isChanged, session)
  }

  /** A method of its own, because a closure in `#run` would make every request allocate its context. */
  #laterSelect(statement: CachedStatement, plan: ReadPlan, id: string | null, session: TraceSession | null): PlainRead {
    return (options, reply) => this.#select(statement, plan, options, reply, id, session)
  }

  /** A conditional update; only its own errors reject. */
  async #conditional(request: CasRequest, options: QueryOptions, reply: Reply): Promise<void> {
    // The options are gone after the first wait.
    const { serialConsistency, consistency } = options
    const nowSeconds = this.#nowSeconds(options)
    validateForCas(serialConsistency)
    validateForCasCommit(consistency)
    const { clock, coordinator } = this.#deps
    const delayMs = this.#deps.viewPressure.admit([request])
    if (delayMs > 0) await clock.sleep(delayMs)
    const begunMs = clock.monotonicMs()
    const hidesMasked = this.#access?.isMasked(reply.client, request.table, []) === true
    const guarded = this.#guardrails?.conditional(request, reply) ?? request
    const applied = await coordinator.conditionalUpdate(guarded, serialConsistency, consistency, nowSeconds)
    this.latencies.conditional.record((clock.monotonicMs() - begunMs) * 1000, 1)
    const { metadata, count, rows } = request.result(applied, hidesMasked)
    reply.rows(metadata, false, false, null, count, rows)
  }

  /** REQUIRES: the options are a copy. */
  async #planAfterReads(plan: WritePlan | BatchPlan, options: QueryOptions, reply: Reply, session: TraceSession | null): Promise<void> {
    validateForPriorReads(options.consistency)
    const { coordinator, metadata } = this.#deps
    const { prior, readAt } = await runPriorReads(coordinator, metadata, () => [plan.prior(options.values, this.#nowSeconds(options))], options.consistency)
    const count = plan.encode(options.values, this.#encodeContext(options), prior[0])
    coordinator.tracing.run(session, () => {
      if (plan.kind === "batch") this.#writeBatch(plan.type, plan.statements, count, options, reply, session, readAt)
      else this.#writeEncoded(plan, count, options, reply, session, readAt)
    })
  }

  #write(plan: WritePlan, options: QueryOptions, reply: Reply, session: TraceSession | null): void {
    if (isCounterTable(plan.table)) validateForCounters(options.consistency, plan.table.name)
    else validateForWrite(options.consistency)
    if (plan.readsFirst) {
      this.#orFail(this.#planAfterReads(plan, ownOptions(options), reply, session), reply, session)
      return
    }
    this.#writeEncoded(plan, plan.encode(options.values, this.#encodeContext(options)), options, reply, session)
  }

  /** Writes what the shared writer holds. `readAt`: as Coordinator.write. */
  #writeEncoded(plan: WritePlan, count: number, options: QueryOptions, reply: Reply, session: TraceSession | null, readAt?: Epoch): void {
    if (count === 0) {
      session?.finish()
      reply.void()
      return
    }
    const { coordinator } = this.#deps
    const { out } = this.#writer
    this.#guardrails?.mutations(out.view(), reply)
    if (out.length >= this.#suspectBytes) this.#checkSizes(out.view(), count)
    if (isCounterTable(plan.table)) {
      coordinator.writeCounters(plan.table.keyspace, out.view(), count, options.consistency, WriteRun.take(this.#writeRuns, this.latencies, plan, reply, session))
      return
    }
    const writeType: WriteType = count === 1 ? "SIMPLE" : "UNLOGGED_BATCH"
    const run = this.#writeRun(plan, reply, session)
    coordinator.write(plan.table.keyspace, out.buffer, count, options.consistency, writeType, run, readAt)
  }

  #writeBatch(type: BatchType, plans: readonly WritePlan[], count: number, options: QueryOptions, reply: Reply, session: TraceSession | null, readAt?: Epoch): void {
    const { metadata } = this.#deps
    const counter = plans.find(({ table }) => isCounterTable(table))
    if (counter !== undefined) validateForCounters(options.consistency, counter.table.name)
    const mutations = this.#writer.out.view()
    this.#guardrails?.mutations(mutations, reply)
    const warnings = batchWarnings(this.#batchLimits, type, plans, mutations, count, metadata.current().schema)
    if (warnings !== null) reply.warnings = [...(reply.warnings ?? []), ...warnings]
    if (mutations.length >= this.#suspectBytes) this.#checkSizes(mutations, count)
    const run = this.#writeRun(plans, reply, session)
    this.#batches.write(type, plans, mutations, count, options.consistency, metadata.current().schema, run, readAt)
  }

  /** What answers a write, late if views are behind. Throws OverloadedError. */
  #writeRun(plans: WritePlan | readonly WritePlan[], reply: Reply, session: TraceSession | null): Completion {
    const { viewPressure } = this.#deps
    const delayMs = viewPressure.isOn ? viewPressure.admit([plans].flat()) : 0
    const run = WriteRun.take(this.#writeRuns, this.latencies, plans, reply, session)
    return delayMs === 0 ? run : viewPressure.delayed(run, delayMs)
  }

  /** Only the client can be told: a replica takes whatever another one took. */
  #checkSizes(mutations: Buffer, count: number): void {
    const { schema } = this.#deps.metadata.current()
    const oversized = oversizedMutation(mutations, count, schema, this.#deps.coordinator.maxMutationBytes)
    if (oversized !== null) throw oversized
    checkLongClusterings(mutations, count, this.#deps.metadata)
    checkDerivedKeys(mutations, count, schema)
  }

  #read(asked: ReadPlan, options: QueryOptions, reply: Reply, metadataChanged: boolean, session: TraceSession | null): void {
    validateForRead(options.consistency)
    const { table, checkedAgainst } = asked
    let nowSeconds = this.#nowSeconds(options)
    if (table.view !== null) {
      const built = this.#viewReads.admit(table, options.consistency)
      if (built !== null) return this.#orFail(built.then(this.#read.bind(this, asked, ownOptions(options), reply, metadataChanged, session)), reply, session)
      nowSeconds = this.#viewReads.begin(table, nowSeconds, reply)
    }
    const plan = this.#guardrails?.read(asked, reply) ?? asked
    const direct = session === null && checkedAgainst === undefined ? plan.direct : null
    if (direct !== null && this.#readDirect(direct, options, nowSeconds, reply, metadataChanged)) return
    const select = plan.bind(options, nowSeconds)
    const run = ReadRun.take(this.#readRuns, this.#deps.coordinator, this.latencies)
    run.table = plan.table.id
    run.reply = reply
    run.select = select
    run.warnings = plan.warnings
    run.session = session
    run.consistency = options.consistency
    run.skipMetadata = options.skipMetadata
    run.metadataChanged = metadataChanged
    if (checkedAgainst !== undefined) run.checked = new CheckedRead(this.#deps.coordinator, checkedAgainst)
    run.run()
  }

  /** The short way: rows go from the store into the answer. False: nothing was answered. */
  #readDirect(select: DirectSelect, options: QueryOptions, nowSeconds: number, reply: Reply, metadataChanged: boolean): boolean {
    const { coordinator } = this.#deps
    const begunMs = this.latencies.begin()
    if (!coordinator.mayReadDirect(select.table.keyspace, options.consistency) || !select.bind(options, nowSeconds)) return false
    const out = reply.beginRows(select.metadata, options.skipMetadata, metadataChanged)
    let pagingState: Buffer | null
    try {
      select.start(out)
      if (!coordinator.readDirect(select, select)) {
        reply.dropRows()
        return false
      }
      pagingState = select.pagingState()
    } catch (error) {
      reply.dropRows()
      throw error
    }
    reply.endRows(pagingState, select.count)
    this.latencies.done(select.table.id, OPERATION.read, begunMs, reply.statement)
    return true
  }

  #roles(plan: RolePlan, reply: Reply): Promise<void> {
    const { metadata, clock, logins } = this.#deps
    const hashPassword = logins?.hashPassword ?? (() => Promise.reject(new Error("nobody logs in")))
    return executeRoleStatement({ metadata, clock, access: this.#access, hasPermissions: logins?.hasPermissions === true, hashPassword }, plan, reply)
  }

  #use(keyspace: string, reply: Reply): void {
    if (!this.#deps.metadata.current().schema.keyspaces.has(keyspace)) throw new InvalidRequestError(`Keyspace '${keyspace}' does not exist`)
    reply.client.keyspace = keyspace
    reply.setKeyspace(keyspace)
  }

  #later(work: Promise<void>, reply: Reply, session: TraceSession | null): void {
    this.#orFail(session === null ? work : work.then(() => session.finish()), reply, session)
  }

  /** For work that hands the request on when it succeeds. */
  #orFail(work: Promise<void>, reply: Reply, session: TraceSession | null): void {
    work.catch((error: unknown) => {
      session?.finish(error)
      reply.error(clientErrorOf(error))
    })
  }

  /** The context for one request, with an empty writer. */
  #encodeContext(options: QueryOptions): EncodeContext {
    const context = this.#context
    if (this.#writer.out.buffer.length > MAX_KEPT_BYTES) {
      this.#writer = new MutationWriter(64 * 1024)
      context.writer = this.#writer
    }
    this.#writer.reset()
    this.#deps.scripts?.begin()
    const timestamps = this.#timestamps
    if (options.hasTimestamp) {
      context.timestampHigh = options.timestampHigh
      context.timestampLow = options.timestampLow
      context.nowSeconds = this.#nowSeconds(options)
    } else {
      const nowMicros = this.#nowMicros()
      timestamps.next(nowMicros)
      context.timestampHigh = timestamps.high
      context.timestampLow = timestamps.low
      context.nowSeconds = options.nowSeconds >= 0 ? options.nowSeconds : Math.floor(nowMicros / 1_000_000)
    }
    return context
  }

  #nowSeconds(options: QueryOptions): number {
    return options.nowSeconds >= 0 ? options.nowSeconds : Math.floor(this.#nowMicros() / 1_000_000)
  }

  #nowMicros(): number {
    return this.#readMicros === 0 ? this.#deps.clock.nowMicros() : this.#readMicros
  }

  #compiled(text: string, keyspace: string | null): CachedStatement {
    const name = keyspace === null ? text : `${keyspace}\0${text}`
    const statement = this.#queries.get(name)
    if (statement !== null && statement.prepared.schemaVersion === this.#deps.metadata.current().schema.version) return statement
    const prepared = this.#compile(text, keyspace)
    if (text.length <= MAX_CACHED_TEXT && !prepared.hasMoment) return this.#queries.set(name, prepared)
    return { prepared, resultMetadataId: null, definition: null, used: false, bytes: 0 }
  }

  #compile(text: string, keyspace: string | null): Prepared {
    return this.#deps.compile(text, this.#deps.metadata.current().schema, keyspace)
  }
}

/** An entry of a batch without conditions. */
interface WriteEntry {
  readonly plan: WritePlan
  readonly values: BoundValues
}
