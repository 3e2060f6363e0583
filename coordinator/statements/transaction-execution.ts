// Runs statements as transactions: BEGIN TRANSACTION, every write to a transactional table, and its serial reads. Each
// method copies the request before its first await, and sends the response. On failure, the caller sends the error.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { CasRequest, ReadPlan, TransactionPlan, WritePlan } from "../../cql/plan.ts"
import type { BoundValues, QueryOptions, Reply } from "../../cql/request.ts"
import type { ModificationPlan } from "../../cql/writes/write-plan.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { validateForRead, validateForWrite } from "../cluster/consistency.ts"
import type { RequestGuardrails } from "../guardrails/request-guardrails.ts"
import { timeLeftMs } from "../requests/deadline.ts"
import { OPERATION, type RequestLatencies } from "../requests/request-latencies.ts"
import type { Body } from "../transactions/transaction.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { copyOptions } from "./prior-reads.ts"
import type { RequestClock } from "./request-clock.ts"
import {
  type BodyContext,
  type Page,
  conditionalBody,
  pageBody,
  statementBody,
  writesBody,
} from "./transaction-bodies.ts"
import type { WriteExecution } from "./write-execution.ts"
import { transactionLevel } from "./transaction-levels.ts"
import type { BoundCas } from "../../cql/writes/cas-request.ts"
import { TotalsReader } from "./computed-reads.ts"
import type { ViewReads } from "./view-reads.ts"

type Statements = readonly { readonly table: TableSchema }[]

interface Work {
  readonly reads: Statements
  readonly writes: Statements
  /** Set if the limits of batches apply. */
  readonly batch?: readonly WritePlan[] | undefined
  /** Absent if PREPARE does not describe the result. Otherwise, whether the client's description is outdated. */
  readonly metadataChanged?: boolean
  /** Filled by the last attempt. */
  readonly warnings?: ReadonlySet<string>
  begin(context: BodyContext): Body<Page | null>
}

export interface TransactionExecutionParts {
  readonly deps: ExecutorDeps
  readonly requestClock: RequestClock
  readonly latencies: RequestLatencies
  readonly guardrails: RequestGuardrails | null
  readonly viewReads: ViewReads
  readonly limits: Pick<WriteExecution, "checkSizes" | "checkBatch">
}

export class TransactionExecution {
  readonly #parts: TransactionExecutionParts

  constructor(parts: TransactionExecutionParts) {
    this.#parts = parts
  }

  statement(plan: TransactionPlan, options: QueryOptions, reply: Reply, metadataChanged: boolean): Promise<void> {
    const { reads, writes } = plan
    const values = plan.bind(options.values)
    return this.#run(
      {
        reads,
        writes,
        ...(plan.resultMetadata !== null && { metadataChanged }),
        warnings: values.warnings,
        begin: (context) => statementBody(plan, values, context),
      },
      options,
      reply,
    )
  }

  /** Runs a write, or the statements of a batch. Those of one BEGIN BATCH have the same values. */
  writes(
    entries: readonly { readonly plan: WritePlan; readonly values: BoundValues }[],
    options: QueryOptions,
    reply: Reply,
  ): Promise<void> {
    validateForWrite(options.consistency)
    const copies = new Map<BoundValues, BoundValues>()
    const members = entries.map((entry) => {
      const plan = entry.plan as ModificationPlan
      const values = copies.get(entry.values) ?? plan.copyValues(entry.values)
      copies.set(entry.values, values)
      return { plan, values }
    })
    const writes = members.map(({ plan }) => plan)
    return this.#run(
      {
        reads: [],
        writes,
        batch: writes.length > 1 ? writes : undefined,
        begin: (context) => writesBody(members, true, context),
      },
      options,
      reply,
    )
  }

  conditional(request: CasRequest, hidesMasked: boolean, options: QueryOptions, reply: Reply): Promise<void> {
    return this.#run(
      {
        reads: [],
        writes: [request],
        begin: (context) => conditionalBody((request as BoundCas).at(context.nowSeconds), hidesMasked, context),
      },
      options,
      reply,
    )
  }

  page(plan: ReadPlan, options: QueryOptions, reply: Reply, metadataChanged: boolean): Promise<void> {
    validateForRead(options.consistency)
    transactionLevel(options.consistency, "read", plan.table.keyspace, this.#parts.deps)
    return this.#run(
      { reads: [plan], writes: [], metadataChanged, begin: (context) => pageBody(plan, context) },
      options,
      reply,
    )
  }

  async #run(work: Work, given: QueryOptions, reply: Reply): Promise<void> {
    const { reads, writes, batch, metadataChanged, begin } = work
    const { deps, latencies, requestClock, viewReads } = this.#parts
    const { consistency, deadlineMs, skipMetadata } = given
    const keyspace = (writes[0] ?? reads[0])?.table.keyspace as string
    const writeLevel =
      writes.length > 0 ? transactionLevel(consistency, "write/commit", keyspace, deps) : CONSISTENCY.quorum
    reply.markConsensus?.()
    const context = this.#context(given, reply, batch)
    const { trace } = deps.coordinator.tracing
    const begunMs = latencies.begin()
    const delayMs = deps.viewPressure.admit(writes)
    if (delayMs > 0) await deps.clock.sleep(Math.min(delayMs, timeLeftMs(deps.clock, deadlineMs, Infinity)))
    const page = await deps.transactions.run({
      keyspace,
      nowSeconds: () => requestClock.nowSeconds(context.options),
      writeLevel,
      deadlineMs,
      trace,
      begin: (nowSeconds) => begin({ ...context, nowSeconds }),
      admit: (result) => reply.reserve?.(writes.length > 0 ? (result?.rows.length ?? 0) : 0),
    })
    for (const id of new Set((writes.length > 0 ? writes : reads).map(({ table }) => table.id)))
      latencies.done(id, writes.length > 0 ? OPERATION.write : OPERATION.read, begunMs, reply.statement)
    for (const { table } of reads)
      if (table.view !== null)
        viewReads.begin(table, CONSISTENCY.serial, requestClock.nowSeconds(context.options), reply)
    // Each attempt has added the guardrails' warnings.
    const warnings = new Set([...(reply.warnings ?? []), ...(page?.warnings ?? []), ...(work.warnings ?? [])])
    if (warnings.size > 0) reply.warnings = [...warnings]
    if (writes.length > 0) reply.markCommitted?.()
    if (page === null) return reply.void()
    reply.rows(
      page.metadata,
      skipMetadata && metadataChanged !== undefined,
      metadataChanged === true,
      page.pagingState,
      page.count,
      page.rows,
    )
  }

  #context(given: QueryOptions, reply: Reply, batch: Work["batch"]): Omit<BodyContext, "nowSeconds"> {
    const { deps, guardrails, limits, viewReads } = this.#parts
    // An observer would take the reads of aborted attempts for those of the request.
    const { observer: _observer, ...options } = copyOptions(given)
    const requester = { client: reply.client, trace: deps.coordinator.tracing.trace, isSerial: true as const }
    return {
      options,
      watch: reply.watch,
      totalsReader: (view, nowSeconds, deadlineMs) =>
        new TotalsReader(
          deps,
          view,
          { ...options, consistency: CONSISTENCY.quorum, deadlineMs },
          nowSeconds,
          requester,
        ),
      maxBytes: deps.coordinator.maxMutationBytes,
      guardRead: (plan) => guardrails?.read(plan, reply) ?? plan,
      omissionCheck: (table) => viewReads.omissionCheck(table),
      guardWrite: (encode) => (context) => {
        deps.scripts?.begin()
        const count = encode(context)
        guardrails?.mutations(context.writer.out.view(), reply)
        if (batch !== undefined) limits.checkBatch("LOGGED", batch, context.writer.out.view(), count, reply)
        limits.checkSizes(context.writer.out.view(), count)
        if (deps.lateWrites.isOn) deps.lateWrites.check(context.writer.out.view(), reply)
        return count
      },
    }
  }
}
