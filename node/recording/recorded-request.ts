// Follows one request from its arrival to its response, and writes its record.
import { ERROR_CODE, RequestError, WriteFailureError, WriteTimeoutError } from "../../cql/errors.ts"
import type { CommandSink, ConditionalSteps, RequestObserver } from "../../cql/request-observer.ts"
import { decodeMutations } from "../../data/rows/decode-mutation.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema/schema.ts"
import { MAX_RECORDED_CELLS, ReadCapture } from "./read-capture.ts"
import { tableName, writtenPartition } from "./recorded-cells.ts"
import type { RequestFile } from "./request-file.ts"
import type { Effect, RecordedPartition, RequestRecord } from "./request-record.ts"
import { spied } from "./spied.ts"

/** "not applied" is the result of a conditional update whose conditions did not hold. */
export type Outcome = "ok" | "not applied" | { readonly error: unknown }

export function monotonicMicros(): number {
  return Number(process.hrtime.bigint() / 1000n)
}

export class RecordedRequest implements RequestObserver {
  readonly #file: RequestFile
  readonly #id: string
  readonly #tables: readonly TableSchema[]
  readonly isConditional: boolean
  readonly #hasUnrecordedWrites: boolean
  /** The properties that are not in the file yet. */
  #unwritten: Partial<RequestRecord>
  #reads: ReadCapture | null = null
  readonly #writes: RecordedPartition[] = []
  #writtenCells = 0

  constructor(file: RequestFile, arrival: RequestRecord, tables: readonly TableSchema[]) {
    this.#file = file
    this.#id = arrival.id
    this.#tables = tables
    this.#unwritten = arrival
    this.isConditional = arrival.tested !== undefined
    this.#hasUnrecordedWrites = arrival.isTransaction === true && arrival.targets !== undefined
    if (this.#hasUnrecordedWrites || arrival.resets !== undefined) this.#write({})
  }

  writing(mutations: Buffer): void {
    for (const update of decodeMutations(mutations)) {
      const table = this.#tables.find(({ id }) => id === update.table)
      if (table === undefined) continue
      const partition = writtenPartition(table, update)
      this.#writtenCells += partition.cells.length
      if (this.#writtenCells > MAX_RECORDED_CELLS)
        return this.#write({ writes: [], isPartial: true, resets: [...new Set(this.#tables.map(tableName))] })
      this.#writes.push(partition)
    }
    this.#write({ writes: this.#writes })
  }

  selecting<S extends CommandSink>(select: S, columns: readonly ColumnSchema[], nowSeconds: number): S {
    const reads = (this.#reads = new ReadCapture())
    this.#unwritten = { ...this.#unwritten, selected: columns.map(({ name }) => name), nowSeconds }
    return spied<CommandSink>(select, {
      ...reads.spies,
      next: (call) => {
        const command = call()
        reads.begin(command)
        return command
      },
    }) as S
  }

  conditional<R extends ConditionalSteps>(request: R): R {
    return spied<ConditionalSteps>(request, {
      // Only the last round's read decides the result.
      read: (call) => {
        const { command, sink } = call()
        const reads = (this.#reads = new ReadCapture())
        reads.begin(command)
        return { command, sink: spied(sink, reads.spies) }
      },
      encode: (call, { writer }) => {
        const count = call()
        this.writing(writer.out.view())
        return count
      },
    }) as R
  }

  /** Notes how the execution ended. A reply fault may tell the client something else, or nothing. */
  executed(outcome: Outcome): void {
    const reads = this.#reads
    const effect = this.#writtenCells === 0 ? "none" : effectOf(outcome, this.isConditional)
    this.#write({
      effect: this.#hasUnrecordedWrites ? "unknown" : effect,
      endMicros: monotonicMicros(),
      ...(reads === null ? {} : { reads: reads.partitions }),
      ...(reads?.isPartial === true ? { isPartial: true } : {}),
    })
  }

  /** Notes the response, or with null that the connection can no longer take it. */
  answered(outcome: Outcome | null): void {
    const endMicros = monotonicMicros()
    if (outcome === null) this.#write({ endMicros })
    else this.#write({ endMicros, response: typeof outcome === "string" ? outcome : errorName(outcome.error) })
  }

  #write(part: Partial<RequestRecord>): void {
    this.#file.append({ id: this.#id, ...this.#unwritten, ...part })
    this.#unwritten = {}
  }
}

/** REQUIRES: the request has encoded a mutation. */
function effectOf(outcome: Outcome, isConditional: boolean): Effect {
  if (typeof outcome === "string") return outcome === "ok" ? "applied" : "none"
  const { error } = outcome
  if (error instanceof WriteTimeoutError || error instanceof WriteFailureError) {
    if (error.writeType === "CAS" || error.writeType === "BATCH_LOG") return "unknown"
    // A decided conditional update and a batch in the batch log are completed even if no replica has answered.
    return error.received > 0 || isConditional || error.writeType === "BATCH" ? "applied" : "unknown"
  }
  return ["Unavailable", "Overloaded", "Invalid"].includes(errorName(error)) ? "none" : "unknown"
}

/** Returns the name that drivers use for the error, such as WriteTimeout. */
function errorName(error: unknown): string {
  const code = error instanceof RequestError ? error.code : ERROR_CODE.server
  const [name = "server"] = Object.entries(ERROR_CODE).find(([, each]) => each === code) ?? []
  return `${name.charAt(0).toUpperCase()}${name.slice(1)}${name === "server" || name === "truncate" ? "Error" : ""}`
}
