// Executes PREVIEW: builds the plan's tables in memory (views/computed/), and reads a page of its view from them.
//
// A paging state is 16 random bytes that name the workspace, followed by the state of that SELECT. It needs no sealing,
// because a client that is subject to masks cannot preview a query that has masked values in a key.
import { InvalidRequestError, consistencyName } from "../../cql/errors.ts"
import type { Prepared, PreviewPlan, Select } from "../../cql/plan.ts"
import type { ClientState, QueryOptions, Reply } from "../../cql/request.ts"
import { unauthorized } from "../../cql/roles/role-changes.ts"
import { rootsOf } from "../../data/stages.ts"
import { Buffer } from "../../runtime/pure.ts"
import { isSerial, validateForRead } from "../cluster/consistency.ts"
import { ComputedReader } from "../views/computed/computed-reader.ts"
import type { ComputingOptions } from "../views/computed/computing-request.ts"
import { MAX_WORKSPACE_BYTES, type WorkspaceUse, type Workspaces } from "../views/computed/workspaces.ts"
import { computingOptions } from "./computed-reads.ts"
import type { Access } from "./access.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { copyOptions } from "./prior-reads.ts"
import { invalidPagingState } from "./sealed-paging-state.ts"
import { type ViewReads, omissionWarning } from "./view-reads.ts"
import { filledTable, isStreamed } from "../views/computed/fill-tables.ts"
import { WRAPPED_SUM, hasWrapWarning } from "../../cql/functions/wrapped-sums.ts"

const ID_BYTES = 16
/** Below the default timeout of cqlsh, so that users see this error instead. */
const MAX_SECONDS = 8
const USE: WorkspaceUse = {
  what: "PREVIEW",
  advice: "restrict the partition keys of its tables with = or IN, or create the view",
  baseBytes: 4 << 20,
}

export class PreviewExecution {
  readonly #deps: ExecutorDeps
  readonly #access: Access | null
  readonly #viewReads: ViewReads
  readonly #memory: Workspaces

  constructor(deps: ExecutorDeps, access: Access | null, viewReads: ViewReads) {
    this.#deps = deps
    this.#access = access
    this.#viewReads = viewReads
    this.#memory = deps.workspaces
  }

  get bytes(): number {
    return this.#memory.bytes
  }

  stop(): void {
    this.#memory.stop()
  }

  async page(prepared: Prepared, given: QueryOptions, reply: Reply, metadataChanged: boolean): Promise<void> {
    const plan = this.#planFor(prepared, reply.client)
    const { observer: _observer, ...options } = copyOptions(given)
    const { pagingState, consistency } = options
    validateForRead(consistency)
    if (isSerial(consistency))
      throw new InvalidRequestError(`${consistencyName(consistency)} consistency is not supported by PREVIEW`)
    if (pagingState !== null && pagingState.length <= ID_BYTES) throw invalidPagingState()
    const request = this.#requestOf(plan, options, reply.client)
    const nowMs = options.nowSeconds < 0 ? Math.floor(this.#deps.clock.nowMicros() / 1000) : options.nowSeconds * 1000
    await this.#admitViews(plan, options, nowMs, reply)
    const id = pagingState?.subarray(0, ID_BYTES) ?? this.#deps.functions.randomBytes(ID_BYTES)
    const name = [id.toString("hex"), prepared.id.toString("hex"), plan.schema.version, consistency].join()
    const workspace = this.#memory.take(name) ?? this.#memory.open(USE, nowMs)
    let page: ReturnType<Select["result"]> | undefined
    const run = new ComputedReader(request, workspace)
    try {
      const resumed = { pagingState: pagingState?.subarray(ID_BYTES) ?? null, maxResultBytes: MAX_WORKSPACE_BYTES }
      const select = plan.select.bind({ ...options, ...resumed }, run.nowSeconds)
      for (const table of plan.tables) if (!isStreamed(run, table)) await filledTable(run, table)
      for (let command = select.next(); command !== null; command = select.next()) await run.read(command, select)
      page = select.result()
    } finally {
      run.close()
      if (page === undefined || page.pagingState === null) this.#memory.release(workspace)
      else this.#memory.keep(name, workspace)
    }
    const warnings = [
      ...(reply.warnings ?? []),
      ...(pagingState === null ? plan.warnings : []),
      ...(hasWrapWarning([...run.warnings, ...page.warnings]) ? [`The preview ${WRAPPED_SUM}`] : []),
      ...(workspace.omittedRows > 0 ? [`The preview ${omissionWarning(workspace.omittedRows)}`] : []),
    ]
    if (warnings.length > 0) reply.warnings = warnings
    const next = page.pagingState && Buffer.concat([id, page.pagingState])
    reply.rows(page.metadata, options.skipMetadata, metadataChanged, next, page.count, page.rows)
  }

  /** Returns the plan with the client's masks. Throws if the query could reveal a masked value. */
  #planFor(prepared: Prepared, client: ClientState): PreviewPlan {
    const plan = prepared.plan as PreviewPlan
    const masked = plan.sources.find(
      (source) =>
        rootsOf(source, plan.schema).some(({ columns }) => columns.some(({ mask }) => mask !== undefined)) &&
        this.#access?.isMasked(client, source, []) === true,
    )
    if (masked === undefined) return plan
    if (plan.dependsOnMasked)
      throw unauthorized(
        `User ${client.role} has no UNMASK permission on table ${masked.keyspace}.${masked.name}, so PREVIEW can only select its masked columns: they cannot be in an expression, a condition, an order or a primary key`,
      )
    this.#deps.scripts?.begin()
    return this.#deps.compile(prepared.text, this.#deps.metadata.current().schema, prepared.keyspace, true)
      .plan as PreviewPlan
  }

  /** Waits for short builds of the views in FROM, and adds the warnings that a SELECT on them would get. */
  async #admitViews({ sources }: PreviewPlan, options: QueryOptions, nowMs: number, reply: Reply): Promise<void> {
    for (const view of new Set(sources.filter(({ kind }) => kind === "view"))) {
      await this.#viewReads.current.wait(view, options, reply)
      const admit = (): Promise<void> | null => this.#viewReads.admit(view)
      for (let wait = admit(); wait !== null; wait = admit()) await wait
      this.#viewReads.begin(view, Math.floor(nowMs / 1000), reply)
    }
  }

  #requestOf({ schema, tables }: PreviewPlan, { consistency }: QueryOptions, client: ClientState): ComputingOptions {
    const { coordinator, clock } = this.#deps
    return computingOptions(this.#deps, {
      schema,
      tables,
      client,
      consistency,
      trace: coordinator.tracing.trace,
      deadlineMs: clock.monotonicMs() + MAX_SECONDS * 1000,
      timeoutError: () =>
        new InvalidRequestError(`PREVIEW cannot run for more than ${MAX_SECONDS} seconds: ${USE.advice}`),
    })
  }
}
