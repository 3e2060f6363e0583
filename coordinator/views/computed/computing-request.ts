// One request that computes tables in memory: a page of a computed query, or of a view with totals. This class bounds its time and
// memory, and gathers what the client must be told.
import { type Consistency, InvalidRequestError, type RequestError } from "../../../cql/errors.ts"
import type { FunctionContext } from "../../../cql/functions/context.ts"
import type { ClientState, ReadWatch } from "../../../cql/request.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../../data/support/internal-sizes.ts"
import type { RowSink } from "../../../data/store/local-store.ts"
import type { ReadCommand } from "../../../data/store/read-command.ts"
import type { Schema, TableSchema } from "../../../data/schema/schema.ts"
import type { Clock } from "../../../runtime/clock.ts"
import type { Trace } from "../../requests/trace.ts"
import type { TotalsCalls } from "../totals/totals-calls.ts"
import type { ScanSource } from "./base-scan.ts"
import type { Workspace, Workspaces } from "./workspaces.ts"
import { type Parameters, withParameters } from "../../../cql/terms/parameters.ts"
import { failureAmong } from "../entries/missing-rows.ts"
import type { MemoryTable } from "./memory-table.ts"

export interface ComputingOptions {
  readonly schema: Schema
  /** Null except in a computed query. */
  readonly parameters: Parameters | null
  /** The same on all nodes. It exists once any client may read only the result of a view. */
  readonly secret: string | undefined
  readonly functions: FunctionContext
  readonly clock: Clock
  readonly client: Pick<ClientState, "acceptsResponses">
  readonly watch?: ReadWatch | undefined
  readonly consistency: Consistency
  readonly trace: Trace | null
  readonly memory: Workspaces
  readonly totalsCalls: TotalsCalls
  /** Reads a stored table at the request's consistency level. */
  readonly readStored: ScanSource["read"]
  /** The time in seconds as of which the TTLs of a refreshed view are evaluated. Null for other views. */
  readonly refreshedAt: (view: TableSchema) => number | null
  readonly deadlineMs: number
  readonly timeoutError: (delay: string) => RequestError
}

export abstract class ComputingRequest implements ScanSource {
  readonly options: ComputingOptions
  readonly workspace: Workspace
  readonly sizes: InternalSizes
  readonly nowSeconds: number
  /** Each continues a sentence about the view. */
  readonly warnings = new Set<string>()
  /** The likely cause, should the request time out. */
  delay = "its replicas differ or do not respond"
  /** When the result may next change without a write. */
  untilSeconds = Infinity
  #turnStartMs: number
  /** Set once the request has ended. It returns the error for any further work. */
  #end: (() => unknown) | null = null

  constructor(options: ComputingOptions, workspace: Workspace) {
    this.options = options
    this.workspace = workspace
    this.sizes = options.functions.sizes ?? DEFAULT_SIZES
    this.nowSeconds = Math.floor(workspace.nowMs / 1000)
    this.#turnStartMs = options.clock.monotonicMs()
  }

  abstract read(command: ReadCommand, sink: RowSink): Promise<void>

  get leftMs(): number {
    return this.options.deadlineMs - this.options.clock.monotonicMs()
  }

  /** If true, the caller must await `pause`. */
  get isDue(): boolean {
    return this.options.clock.isSliceOver(this.#turnStartMs)
  }

  /** Lets other requests run. Rejects if this one has to end. */
  async pause(): Promise<void> {
    await this.options.clock.nextSlice()
    this.#turnStartMs = this.options.clock.monotonicMs()
    this.check()
  }

  /** Runs work that yields wherever it can pause. */
  async drive(work: Iterable<void>): Promise<void> {
    const steps = work[Symbol.iterator]()
    const runSlice = (): boolean => {
      while (steps.next().done !== true) if (this.isDue) return true
      return false
    }
    while (this.within(runSlice)) await this.pause()
  }

  /** Rejects, and ends the request, if the command may need a row that the table omits. */
  async readMemory(memory: MemoryTable, command: ReadCommand, sink: RowSink): Promise<void> {
    const failure = failureAmong(memory.missing, command, command.table)
    if (failure === null) return this.drive(memory.read(command, sink))
    this.#end = () => failure
    throw failure
  }

  /** Runs work that evaluates the expressions of a computed query. */
  within<Result>(work: () => Result): Result {
    return withParameters(this.options.parameters, work)
  }

  /** Throws RequestError if there is no room. */
  charge(bytes: number): void {
    try {
      if (this.#end === null) this.options.memory.charge(this.workspace, bytes)
    } catch (error) {
      this.#end = () => error
      throw error
    }
  }

  expires(seconds: number): void {
    if (seconds > this.nowSeconds && seconds < this.untilSeconds) this.untilSeconds = seconds
  }

  /** Ends the reads that are still running after a failure. Call it before the workspace is released or kept. */
  close(): void {
    this.#end ??= () =>
      new InvalidRequestError(`${this.workspace.use.what} was cancelled, because its client does not read responses`)
  }

  /** Throws if the request has to end. */
  check(): void {
    const ended = this.options.watch?.endError() ?? null
    if (ended !== null) throw ended
    if (!this.options.client.acceptsResponses) this.close()
    if (this.#end !== null) throw this.#end()
    if (this.leftMs < 1) throw this.options.timeoutError(this.delay)
  }
}
