// One request of a preview: it routes reads to memory or to the cluster, and bounds the time that the request takes.
import { InvalidRequestError } from "../../../cql/errors.ts"
import type { PreviewPlan } from "../../../cql/plan.ts"
import type { ClientState } from "../../../cql/request.ts"
import type { AggregatesSink } from "../../../cql/select/run/view-aggregates.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../../data/internal-sizes.ts"
import type { RowSink } from "../../../data/local-store.ts"
import type { ReadCommand } from "../../../data/read-command.ts"
import { SCAN_LEVEL } from "../../../data/view-groups.ts"
import type { Clock } from "../../../runtime/clock.ts"
import type { ScanSource } from "./base-scan.ts"
import { ADVICE, type Workspace } from "./workspaces.ts"
import type { FunctionContext } from "../../../cql/functions/context.ts"

/** Below the default timeout of cqlsh, so that users see this error instead. */
const MAX_SECONDS = 8

export interface PreviewRequest {
  readonly plan: PreviewPlan
  readonly functions: FunctionContext
  readonly clock: Clock
  readonly client: Pick<ClientState, "acceptsResponses">
  /** Reads a stored table at the request's consistency level. */
  readonly readStored: ScanSource["read"]
}

export class PreviewRun implements ScanSource {
  readonly request: PreviewRequest
  readonly workspace: Workspace
  readonly sizes: InternalSizes
  readonly nowSeconds: number
  readonly #deadlineMs: number
  #turnStartMs: number

  constructor(request: PreviewRequest, workspace: Workspace) {
    this.request = request
    this.workspace = workspace
    this.sizes = request.functions.sizes ?? DEFAULT_SIZES
    this.nowSeconds = Math.floor(workspace.nowMs / 1000)
    this.#turnStartMs = request.clock.monotonicMs()
    this.#deadlineMs = this.#turnStartMs + MAX_SECONDS * 1000
  }

  /** If true, the caller must await `pause`. */
  get isDue(): boolean {
    return this.request.clock.isSliceOver(this.#turnStartMs)
  }

  /** Lets other requests run. Rejects if the preview has to end. */
  async pause(): Promise<void> {
    await this.request.clock.nextSlice()
    this.#turnStartMs = this.request.clock.monotonicMs()
    this.check()
  }

  /** Runs work that yields wherever it can pause. */
  async drive(work: Iterable<void>): Promise<void> {
    for (const _ of work) if (this.isDue) await this.pause()
  }

  readonly read = async (command: ReadCommand, sink: RowSink & Partial<AggregatesSink>): Promise<void> => {
    if (this.isDue) await this.pause()
    this.check()
    const table = this.workspace.tables.get(command.table.id)
    if (table === undefined)
      await this.request.readStored({ ...command, deadlineMs: this.#deadlineMs }, sink).finally(() => this.check())
    else if (command.aggregateLevel === undefined) await this.drive(table.read(command, sink))
    // Nothing is cached, so the reader falls back to the rows.
    else if (command.aggregateLevel === SCAN_LEVEL) sink.scanEnded?.(false)
    else sink.aggregates?.(null)
  }

  /** Throws if the preview has to end. */
  check(): void {
    const { client, clock } = this.request
    if (!client.acceptsResponses)
      throw new InvalidRequestError("PREVIEW was cancelled, because its client does not read responses")
    if (clock.monotonicMs() >= this.#deadlineMs)
      throw new InvalidRequestError(`PREVIEW cannot run for more than ${MAX_SECONDS} seconds: ${ADVICE}`)
  }
}
