// Executes a computed query: PREVIEW, or a SELECT that needs the SQL of views. Its paging state is:
//
//   2 bytes   MAGIC
//   6 bytes   the time of the first page in milliseconds, big-endian, which now() returns on every page
//   8 bytes   random
//   the rest  the state of the SELECT that reads the result
//
// The first 16 bytes name the workspace. Masks need no sealing, because a client
// that is subject to them cannot run a query that has masked values in a key.
import { CONSISTENCY, type Consistency, InvalidRequestError, consistencyName, orRefusal } from "../../cql/errors.ts"
import { EXPLAIN_METADATA } from "../../cql/explain/explain-rows.ts"
import { bindTerms } from "../../cql/expressions/selection.ts"
import type { Matches, Prepared, ReadPlan } from "../../cql/plan.ts"
import type { CompiledPreview } from "../../cql/preview/compile-preview.ts"
import { explainReads, limitAdvice } from "../../cql/preview/describe-reads.ts"
import { isKeyed } from "../../cql/preview/input-reads.ts"
import type { BoundValues, ClientState, QueryOptions, Reply } from "../../cql/request.ts"
import { unauthorized } from "../../cql/roles/role-changes.ts"
import { orderValues } from "../../cql/terms/bind-variables.ts"
import { type Parameters, newParameters } from "../../cql/terms/parameters.ts"
import { encodedRows } from "../../cql/terms/result-metadata.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import { rootsOf } from "../../data/views/stages.ts"
import { Buffer, md5 } from "../../runtime/pure.ts"
import { isSerial, validateForRead } from "../cluster/consistency.ts"
import type { RequestGuardrails } from "../guardrails/request-guardrails.ts"
import type { ComputingOptions } from "../views/computed/computing-request.ts"
import type { GuardRead } from "../views/computed/input-reader.ts"
import { QueryRun } from "../views/computed/query-run.ts"
import type { WorkspaceUse } from "../views/computed/workspaces.ts"
import type { Access } from "./access.ts"
import { computingOptions, readStored } from "./computed-reads.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { MaskedPaging } from "./masked-paging.ts"
import { copyOptions } from "./prior-reads.ts"
import { invalidPagingState } from "../../cql/select/run/paging-state.ts"
import type { CommandCheck } from "../views/omissions/omitted-rows.ts"
import type { ViewReads } from "./view-reads.ts"
import { hasUsableMatch } from "./rewrite-choice.ts"
import type { CachedStatement } from "./prepared-cache.ts"

const MAGIC = 0x7051
const ID_BYTES = 16
/** Below the default timeout of cqlsh, so that users see this error instead. */
const MAX_SECONDS = 8
const BASE_BYTES = 256 << 10

export class PreviewExecution {
  readonly #deps: ExecutorDeps
  readonly #access: Access | null
  readonly #viewReads: ViewReads
  readonly #guardrails: RequestGuardrails | null
  readonly #paging: MaskedPaging
  readonly #maskedPlans = new WeakMap<Prepared, CompiledPreview>()

  constructor(deps: ExecutorDeps, access: Access | null, viewReads: ViewReads, guardrails: RequestGuardrails | null) {
    this.#deps = deps
    this.#access = access
    this.#viewReads = viewReads
    this.#guardrails = guardrails
    this.#paging = new MaskedPaging(deps, access)
  }

  /** Returns a computed query as a read of a view that matches it, if this request can use one. */
  rewritten(statement: CachedStatement, options: QueryOptions, client: ClientState): CachedStatement {
    const { plan } = statement.prepared
    if (plan.kind !== "preview" || plan.matched === undefined) return statement
    const canUse =
      acceptsValues(plan.matched, statement.prepared, options.values) && this.#canUse(plan.matched, options, client)
    return canUse ? { ...statement, prepared: plan.matched } : statement
  }

  /** All pages have one source. */
  #canUse({ plan, needs }: Prepared, options: QueryOptions, client: ClientState): boolean {
    const { pagingState, consistency } = options
    if (orRefusal(() => this.#access?.check(client, needs)) !== undefined) return false
    if (pagingState !== null) return pagingState.length <= ID_BYTES || pagingState.readUInt16BE() !== MAGIC
    return isSerial(consistency) || hasUsableMatch((plan as ReadPlan).matches as Matches, options, this.#deps)
  }

  async page(prepared: Prepared, given: QueryOptions, reply: Reply, metadataChanged: boolean): Promise<void> {
    const plan = this.#planFor(prepared, reply.client)
    validateForRead(given.consistency)
    const consistency = plan.sources.reduce(
      (level, each) => this.#viewReads.current.levelFor(each, level),
      given.consistency,
    )
    const { observer: _observer, ...options } = copyOptions({ ...given, consistency })
    if (isSerial(options.consistency))
      throw new InvalidRequestError(
        `${consistencyName(options.consistency)} consistency is not supported by ${plan.isSelect ? "a computed query: store it as a view with REFRESH ON COMMIT" : "PREVIEW"}`,
      )
    if (plan.isExplained) {
      const { metadata, count, rows } = encodedRows(
        EXPLAIN_METADATA,
        explainReads(plan, (read) => this.#viewReads.scans.textFor(read)).map(({ item, target, detail }) => [
          item,
          target,
          detail,
        ]),
      )
      return reply.rows(metadata, options.skipMetadata, false, null, count, rows)
    }
    if (!plan.isSelect) return this.#page(prepared, plan, options, reply, metadataChanged)
    return new Promise((resolve, reject) => {
      const read = (plain: QueryOptions, sealing: Reply): void =>
        resolve(this.#page(prepared, plan, plain, sealing, metadataChanged))
      this.#paging.run(plan.select, prepared.needs, options, reply, read)?.catch(reject)
    })
  }

  async #page(
    prepared: Prepared,
    plan: CompiledPreview,
    options: QueryOptions,
    reply: Reply,
    metadataChanged: boolean,
  ): Promise<void> {
    const { workspaces, clock } = this.#deps
    const { pagingState, consistency } = options
    if (pagingState !== null && pagingState.length <= ID_BYTES) throw invalidPagingState()
    const nowMs = options.nowSeconds < 0 ? Math.floor(clock.nowMicros() / 1000) : options.nowSeconds * 1000
    const id = pagingState?.subarray(0, ID_BYTES) ?? this.#newId(nowMs)
    const values = bindTerms({ terms: plan.markers }, orderValues(options.values, prepared.bindVariables))
    const now = Buffer.alloc(8)
    now.writeUIntBE(id.readUInt16BE() === MAGIC ? id.readUIntBE(2, 6) : nowMs, 2, 6)
    const parameters = newParameters(plan.types, [...values, now])
    const use = { what: plan.isSelect ? "This query" : "PREVIEW", advice: limitAdvice(plan), baseBytes: BASE_BYTES }
    const deadlineMs = options.deadlineMs ?? clock.monotonicMs() + MAX_SECONDS * 1000
    const checks = await this.#admitViews(plan, options, nowMs, reply)
    const request = this.#requestOf(plan, use, parameters, options, reply, { deadlineMs, checks })
    // No other statement, values, role or level may continue with these rows.
    const nameOf = (): string =>
      md5(
        JSON.stringify([
          [id, prepared.id, ...values].map((each) => each?.toString("hex")),
          plan.schema.version,
          prepared.schemaVersion,
          consistency,
          reply.client.role,
        ]),
      ).toString("hex")
    const workspace = (pagingState && workspaces.take(nameOf())) ?? workspaces.open(use, nowMs)
    const run = new QueryRun(plan, request, workspace, this.#guardOf(plan, reply))
    const page = await run
      .page({ ...options, values: parameters, pagingState: pagingState?.subarray(ID_BYTES) ?? null })
      .catch((error: unknown) => {
        workspaces.release(workspace)
        throw error
      })
    if (page.pagingState === null) workspaces.release(workspace)
    else workspaces.keep(nameOf(), workspace)
    const warnings = [...(reply.warnings ?? []), ...(pagingState === null ? plan.warnings : [])]
    if (warnings.length > 0) reply.warnings = warnings
    const next = page.pagingState && Buffer.concat([id, page.pagingState])
    reply.rows(page.metadata, options.skipMetadata, metadataChanged, next, page.count, page.rows)
  }

  #newId(nowMs: number): Buffer {
    const id = Buffer.from(this.#deps.functions.randomBytes(ID_BYTES))
    id.writeUInt16BE(MAGIC)
    id.writeUIntBE(nowMs, 2, 6)
    return id
  }

  /** Returns the plan with the client's masks. Throws if the query could reveal a masked value. */
  #planFor(prepared: Prepared, client: ClientState): CompiledPreview {
    const plan = prepared.plan as CompiledPreview
    const { schema } = this.#deps.metadata.current()
    const masked = plan.sources.find(
      (source) =>
        rootsOf(source, schema).some(({ columns }) => columns.some(({ mask }) => mask !== undefined)) &&
        this.#access?.isMasked(client, source, []) === true,
    )
    if (masked === undefined) return plan
    if (plan.dependsOnMasked)
      throw unauthorized(
        `User ${client.role} has no UNMASK permission on table ${masked.keyspace}.${masked.name}, so ${plan.isSelect ? "this query" : "PREVIEW"} can only select its masked columns: they cannot be in an expression, a condition, an order or a primary key`,
      )
    this.#deps.scripts?.begin()
    if (!this.#maskedPlans.has(prepared))
      this.#maskedPlans.set(
        prepared,
        this.#deps.compile(prepared.text, schema, prepared.keyspace, true).plan as CompiledPreview,
      )
    return this.#maskedPlans.get(prepared) as CompiledPreview
  }

  /** Treats the views in FROM as a SELECT on them would, and returns the checks for their omitted rows. */
  async #admitViews(
    { sources }: CompiledPreview,
    options: QueryOptions,
    nowMs: number,
    reply: Reply,
  ): Promise<CommandCheck[]> {
    const views = sources.filter(({ kind }) => kind === "view")
    for (const view of views) {
      await this.#viewReads.admit(view, options)
      await this.#viewReads.current.wait(view, options)
      this.#viewReads.begin(view, options.consistency, Math.floor(nowMs / 1000), reply)
    }
    return views.flatMap((view) => this.#viewReads.omissionCheck(view) ?? [])
  }

  /** PREVIEW counts as filtering, and so is either refused or free to read anything. */
  #guardOf({ isSelect }: CompiledPreview, reply: Reply): GuardRead {
    const guardrails = isSelect ? this.#guardrails : null
    return (access, named) => {
      this.#viewReads.scans.warn(access.plan, reply)
      guardrails?.inputRead(access.plan.table.name, named, !isKeyed(access), reply)
    }
  }

  #requestOf(
    { isSelect }: CompiledPreview,
    { what, advice }: WorkspaceUse,
    parameters: Parameters,
    options: QueryOptions,
    reply: Reply,
    { deadlineMs, checks }: { readonly deadlineMs: number; readonly checks: readonly CommandCheck[] },
  ): ComputingOptions {
    const { coordinator, metadata } = this.#deps
    const time = options.deadlineMs === undefined ? `${MAX_SECONDS} seconds` : "its USING TIMEOUT"
    const { consistency } = options
    const { trace } = coordinator.tracing
    const { watch } = reply
    const read: ComputingOptions["readStored"] = async (command, sink) => {
      const [omission] = checks.flatMap((check) => check(command) ?? [])
      if (omission !== undefined) throw omission
      const before = sink.rowsExamined ?? 0
      return readStored(this.#deps, { trace, watch }, command, levelOf(command, consistency), sink).finally(() =>
        watch?.examined((sink.rowsExamined ?? 0) - before),
      )
    }
    return computingOptions(this.#deps, {
      schema: metadata.current().schema,
      parameters,
      client: reply.client,
      watch,
      consistency,
      trace,
      readStored: (isSelect ? this.#guardrails?.storedReads(read, consistency, reply) : null) ?? read,
      deadlineMs,
      timeoutError: () => new InvalidRequestError(`${what} cannot run for more than ${time}: ${advice}`),
    })
  }
}

/** A view may have other names for the markers. Under 'cql', its read also refuses nulls. */
function acceptsValues(
  matched: Prepared,
  { bindVariables }: Prepared,
  { names, lengths, count }: BoundValues,
): boolean {
  if (names !== null && bindVariables.some(({ name }, at) => name !== matched.bindVariables[at]?.name)) return false
  return (matched.plan as ReadPlan).table.semantics !== "cql" || lengths.subarray(0, count).every((size) => size >= 0)
}

/** Under transactional_mode = 'full', a read of named partitions sees every acknowledged transaction. */
function levelOf({ table, target }: ReadCommand, requested: Consistency): Consistency {
  const needsQuorum = table.descriptor.transactionalMode === "full" && target.kind === "partition"
  return needsQuorum && requested !== CONSISTENCY.all ? CONSISTENCY.quorum : requested
}
