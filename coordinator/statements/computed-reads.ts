// Sets up the requests that compute tables on the coordinator (views/computed/): PREVIEW, and reads of views with totals.
import { type Consistency, ReadTimeoutError } from "../../cql/errors.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import { shownFullName } from "../../data/schema/logical-schema.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { completed } from "../../runtime/completed.ts"
import type { Completion } from "../requests/coordinator.ts"
import { ComputedReader } from "../views/computed/computed-reader.ts"
import type { ComputingOptions } from "../views/computed/computing-request.ts"
import { droppedError } from "../views/waits/wait-errors.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import type { ViewReader } from "./statement-runs.ts"
import { refreshedAt } from "../views/state/view-state.ts"

const BASE_BYTES = 16 << 10
const ADVICE = "use ALTER MATERIALIZED VIEW with aggregation = 'entries'"

type OwnOptions = Omit<ComputingOptions, "clock" | "functions" | "totalsCalls" | "memory" | "secret" | "refreshedAt">

export function computingOptions(
  { clock, functions, totalsCalls, workspaces, metadata }: ExecutorDeps,
  own: OwnOptions,
): ComputingOptions {
  return {
    ...own,
    clock,
    functions,
    totalsCalls,
    memory: workspaces,
    secret: metadata.current().roles.pagingKey?.secret,
    refreshedAt: (view) => refreshedAt(metadata.current(), view),
  }
}

export function readStored(
  { coordinator }: ExecutorDeps,
  { trace, watch }: Pick<OwnOptions, "trace" | "watch">,
  command: ReadCommand,
  consistency: Consistency,
  sink: RowSink,
): Promise<void> {
  return completed((done) =>
    coordinator.tracing.run(trace, () =>
      coordinator.read(command, consistency, sink, {
        done,
        get isUnwanted() {
          return (watch?.endError() ?? null) !== null
        },
      }),
    ),
  )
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
    { isSerial, ...requester }: Pick<OwnOptions, "client" | "watch" | "trace"> & { readonly isSerial?: true },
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
      // A row must not be counted on a replica that is halfway through TRUNCATE.
      readStored: (command, sink) =>
        readStored(deps, requester, isSerial ? { ...command, isSerial } : command, consistency, sink),
    })
    const nowMs = Math.floor(clock.nowMicros() / 1000)
    const use = { what: `A read of ${this.#name}`, advice: ADVICE, baseBytes: BASE_BYTES }
    this.#reader = new ComputedReader(
      options,
      workspaces.open(use, Math.floor(nowMs / 1000) === nowSeconds ? nowMs : 1000 * nowSeconds),
    )
  }

  get untilSeconds(): number {
    return this.#reader.untilSeconds
  }

  get warnings(): string[] {
    return [...this.#reader.warnings].map((text) => `Materialized view ${this.#name} ${text}`)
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
