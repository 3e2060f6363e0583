// Sets up the requests that compute tables on the coordinator (views/computed/): PREVIEW, and reads of views with totals.
import { type Consistency, ReadTimeoutError } from "../../cql/errors.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import type { RowSink } from "../../data/local-store.ts"
import { shownFullName } from "../../data/logical-schema.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import { completed } from "../../runtime/completed.ts"
import type { Completion } from "../requests/coordinator.ts"
import { ComputedReader } from "../views/computed/computed-reader.ts"
import type { ComputingOptions } from "../views/computed/computing-request.ts"
import { droppedError } from "../views/waits/wait-errors.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import type { ViewReader } from "./statement-runs.ts"
import { omissionWarning } from "./view-reads.ts"
import { refreshedAt } from "../views/state/view-state.ts"

const BASE_BYTES = 16 << 10
const ADVICE = "use ALTER MATERIALIZED VIEW with aggregation = 'entries'"

type OwnOptions = Pick<
  ComputingOptions,
  "schema" | "parameters" | "client" | "consistency" | "trace" | "deadlineMs" | "timeoutError"
>

export function computingOptions(
  { coordinator, clock, functions, totalsCalls, workspaces, metadata }: ExecutorDeps,
  own: OwnOptions,
): ComputingOptions {
  const readStored: ComputingOptions["readStored"] = (command, sink) =>
    completed((done) =>
      coordinator.tracing.run(own.trace, () => coordinator.read(command, own.consistency, sink, { done })),
    )
  return {
    ...own,
    clock,
    functions,
    totalsCalls,
    memory: workspaces,
    secret: metadata.current().roles.pagingKey?.secret,
    readStored,
    refreshedAt: (view) => refreshedAt(metadata.current(), view),
  }
}

/** Reads one page of a view with totals. It needs every range, so it has the timeout of a scan. */
export class TotalsReader implements ViewReader {
  readonly #name: string
  readonly #reader: ComputedReader

  /** Throws RequestError. */
  constructor(
    deps: ExecutorDeps,
    view: TableSchema,
    { consistency, deadlineMs }: QueryOptions,
    nowSeconds: number,
    { isSerial, ...requester }: Pick<OwnOptions, "client" | "trace"> & { readonly isSerial?: true },
  ) {
    const { coordinator, clock, metadata, workspaces } = deps
    const { schema } = metadata.current()
    if (schema.tableById(view.id) === null) throw droppedError(view)
    this.#name = shownFullName(view)
    const required = coordinator.clusterView.requiredForRead(view.keyspace, consistency)
    const options = computingOptions(deps, {
      ...requester,
      schema,
      parameters: null,
      consistency,
      deadlineMs: deadlineMs ?? clock.monotonicMs() + coordinator.timeouts.rangeMs,
      timeoutError: (delay) =>
        new ReadTimeoutError(consistency, 0, required, false, `Timed out reading ${this.#name}: ${delay}`),
    })
    // A row must not be counted on a replica that is halfway through TRUNCATE.
    const readStored: ComputingOptions["readStored"] = (command, sink) =>
      options.readStored(isSerial ? { ...command, isSerial } : command, sink)
    const nowMs = Math.floor(clock.nowMicros() / 1000)
    const use = { what: `A read of ${this.#name}`, advice: ADVICE, baseBytes: BASE_BYTES }
    this.#reader = new ComputedReader(
      { ...options, readStored },
      workspaces.open(use, Math.floor(nowMs / 1000) === nowSeconds ? nowMs : 1000 * nowSeconds),
    )
  }

  get untilSeconds(): number {
    return this.#reader.untilSeconds
  }

  get warnings(): string[] {
    const { warnings, workspace } = this.#reader
    const omitted = workspace.omittedRows > 0 ? [omissionWarning(workspace.omittedRows)] : []
    return [...warnings, ...omitted].map((text) => `Materialized view ${this.#name} ${text}`)
  }

  read(command: ReadCommand, _consistency: Consistency, sink: RowSink, completion: Completion): void {
    this.#reader.read(command, sink).then(
      () => completion.done(null),
      (error: unknown) => completion.done(clientErrorOf(error)),
    )
  }

  close(): void {
    this.#reader.close()
    this.#reader.options.memory.release(this.#reader.workspace)
  }
}
