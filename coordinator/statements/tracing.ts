// TRACING ON: what a request did when and on which node, kept in memory while it runs and written to system_traces afterwards like any
// client's data, for a day.
//
// 1. `begin` gives the request a session id, which the answer carries.
// 2. Events collect with microseconds since the start. Other nodes report theirs (requests/trace-parts.ts).
// 3. `finish` gives the session its duration, and waits a little for reports that are missing: of replicas that the answer did not
//    wait for, and of views. Then the events are written, and once those are kept the session: clients wait for the duration before
//    they ask for events.
// 4. What is reported later is added to the events when it comes.
//
// With a probability, requests whose clients did not ask are traced as well (nodetool settraceprobability).
// While the activity log is on (activity-log.ts), all others have sessions too, which are not written.
import { CONSISTENCY, type Consistency, UnavailableError, consistencyName } from "../../cql/errors.ts"
import { REDACTED } from "../../cql/language/redaction.ts"
import type { Prepared, WritePlan } from "../../cql/plan.ts"
import type { BoundValues, QueryOptions, Reply } from "../../cql/request.ts"
import { cqlLiteral } from "../../cql/terms/cql-literal.ts"
import type { CqlType } from "../../data/cql-type.ts"
import { combineMutations } from "../../data/combine-mutations.ts"
import { MutationWriter } from "../../data/mutation.ts"
import { parseInet } from "../../data/types/inet.ts"
import { truncated, utf8Prefix } from "../../runtime/bounded-text.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Random } from "../../runtime/random.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import type { NodeCoordinator } from "../node-coordinator.ts"
import { failureCodeOf, reportUnexpected } from "../requests/failure.ts"
import { loggedText } from "../requests/logged-text.ts"
import type { Trace, TracePart } from "../requests/trace.ts"
import { MAX_FORKS, TraceEvents, type TraceParts, type TraceReport, sendingText } from "../requests/trace-parts.ts"
import { WriteTimestamps } from "../requests/write-timestamps.ts"
import { ActivityLog, type NodeEvent } from "./activity-log.ts"

const TTL_SECONDS = 86_400
const THREAD = "main"
/** Nobody reports so late but a node that is in trouble. */
const REPORTS_WAIT_MS = 500
const MAX_STATEMENT_BYTES = 16 * 1024
const MAX_ERROR_BYTES = 2000
const MAX_VALUE_BYTES = 1000
/** The bound values of one request together, with their names. Further ones are left out. */
const MAX_VALUES_BYTES = 128 * 1024
/** What other nodes report to a session of this size is left out. */
const MAX_SESSION_BYTES = 4 * 1024 * 1024
/** Estimates of the memory that is needed beside the texts. */
const SESSION_OVERHEAD_BYTES = 1000
const ITEM_OVERHEAD_BYTES = 150
/** Length of a value that was not sent. */
const UNSET = -2

const INSERT_SESSION =
  "INSERT INTO system_traces.sessions (session_id, client, command, coordinator, coordinator_port, duration, parameters, request, started_at) " +
  `VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) USING TTL ${TTL_SECONDS}`
const INSERT_EVENT =
  "INSERT INTO system_traces.events (session_id, event_id, activity, source, source_elapsed, source_port, thread) " +
  `VALUES (?, ?, ?, ?, ?, ?, ?) USING TTL ${TTL_SECONDS}`

export interface TracingDeps {
  readonly self: NodeId
  readonly clock: Clock
  readonly random: Random
  readonly current: () => Snapshot
  readonly compile: (text: string) => Prepared
  readonly coordinator: Pick<NodeCoordinator, "write" | "tracing" | "traceParts">
  readonly reportBug: ReportBug
}

/** What is traced. `prepared`: of an EXECUTE, whose values are shown. */
interface TracedRequest {
  /** "Execute CQL3 query" and the like. */
  readonly name: string
  /** Null: a batch has no text. */
  readonly query: string | null
  readonly prepared?: Prepared
}

export class Tracing {
  readonly #deps: TracingDeps
  readonly #timestamps: WriteTimestamps
  /** Of requests whose clients do not ask for a trace. */
  probability = 0
  readonly activity = new ActivityLog()
  /** Whether the request that `isWanted` saw last is for system_traces, and whether any was. */
  #isForTables = false
  #hasWritten = false
  /** Not written yet, by id. */
  readonly #sessions = new Map<string, TraceSession>()

  constructor(deps: TracingDeps) {
    this.#deps = deps
    this.#timestamps = new WriteTimestamps(deps.clock)
    deps.coordinator.traceParts.onReport((from, report) => this.#reported(from, report))
  }

  /** Whether to trace a request: cheap when the probability is 0. */
  isWanted(reply: Reply): boolean {
    this.#isForTables = reply.traced || (this.probability !== 0 && this.#deps.random.float() < this.probability)
    return this.#isForTables || this.activity.capacity !== 0
  }

  /** Sets the reply's tracing id. REQUIRES: `isWanted` has just said so. */
  begin(reply: Reply, { name, query, prepared }: TracedRequest, options: QueryOptions): TraceSession {
    const {
      clock,
      coordinator: { traceParts },
      self,
    } = this.#deps
    const id = traceParts.ids.next()
    // A client that asked for no trace must not be told of one.
    if (reply.traced) reply.tracingId = id
    const parameters = new Map<string, string>([["consistency_level", consistencyName(options.consistency)]])
    if (options.pageSize > 0) parameters.set("page_size", String(options.pageSize))
    const logged = query === null ? null : loggedText([query], MAX_STATEMENT_BYTES)
    if (logged !== null) parameters.set("query", logged.text)
    parameters.set("serial_consistency_level", consistencyName(options.serialConsistency))
    if (prepared !== undefined) addValues(parameters, prepared, options.values)
    const description = {
      id,
      client: reply.client.remote,
      request: name,
      parameters,
      startedAtMicros: clock.nowMicros(),
      isRedacted: logged?.isRedacted === true,
    }
    const write = this.#isForTables ? () => this.#write(session) : null
    const session: TraceSession = new TraceSession(clock, traceParts, self, description, write)
    if (write !== null) this.#sessions.set(id.toString("latin1"), session)
    this.activity.add(session)
    return session
  }

  #reported(from: NodeId, report: TraceReport): void {
    const session = this.#sessions.get(report.session.toString("latin1"))
    if (session !== undefined) return session.reported(from, report)
    const logged = this.activity.find(report.session)
    logged?.reported(from, report)
    if (logged?.isForTables ?? this.#hasWritten)
      this.#safely(() =>
        this.#insertEvents(
          report.session,
          report.events.map((event) => ({ from, event })),
          () => undefined,
        ),
      )
  }

  #write(session: TraceSession): void {
    const { id } = session.description
    this.#hasWritten = true
    this.#sessions.delete(id.toString("latin1"))
    this.#safely(() => this.#insertEvents(id, session.events, () => this.#insertSession(session)))
  }

  /** A trace that cannot be written is no reason to fail the request. Writing it is not part of what is traced. */
  #safely(write: () => void): void {
    try {
      this.#deps.coordinator.tracing.run(null, write)
    } catch (error) {
      failureCodeOf(error, this.#deps.reportBug, "the trace of a request")
    }
  }

  #insertSession({ description, durationMicros }: TraceSession): void {
    const { id, client, request, parameters, startedAtMicros } = description
    const clientAddress = inet(client.slice(0, Math.max(0, client.lastIndexOf(":"))).replace(/^\[|\]$/g, ""))
    const row = [
      id,
      clientAddress,
      text("QUERY"),
      ...this.#addressOf(this.#deps.self),
      int(durationMicros),
      map(parameters),
      text(request),
      bigint(Math.floor(startedAtMicros / 1000)),
    ]
    this.#insert(INSERT_SESSION, [row], () => undefined)
  }

  #insertEvents(id: Buffer, events: readonly NodeEvent[], then: () => void): void {
    const rows = events.map(({ from, event }) => {
      const [address, port] = this.#addressOf(from)
      return [id, event.id, text(event.activity), address, int(event.elapsedMicros), port, text(THREAD)]
    })
    if (rows.length === 0) then()
    else this.#insert(INSERT_EVENT, rows, then)
  }

  /** As columns. */
  #addressOf(number: NodeId): [Buffer, Buffer] {
    const node = this.#deps.current().nodes.get(number)
    return [inet(node?.listenAddress ?? "127.0.0.1"), int(node?.listenPort ?? 7000)]
  }

  /** Rows of one partition. Who sees the session must find its events, so that all replicas are asked first. */
  #insert(statement: string, rows: readonly (readonly Buffer[])[], then: () => void): void {
    const plan = this.#deps.compile(statement).plan as WritePlan
    const writer = new MutationWriter(1024)
    const nowSeconds = Math.floor(this.#deps.clock.nowMicros() / 1_000_000)
    let count = 0
    for (const row of rows) {
      this.#timestamps.next()
      count += plan.encode(boundValues(row), {
        writer,
        timestampHigh: this.#timestamps.high,
        timestampLow: this.#timestamps.low,
        nowSeconds,
      })
    }
    const { bytes } = combineMutations(writer.out.take(), count, this.#deps.current().schema)
    this.#writeAt(CONSISTENCY.all, bytes, then)
  }

  #writeAt(consistency: Consistency, mutation: Buffer, then: () => void): void {
    this.#deps.coordinator.write("system_traces", mutation, 1, consistency, "SIMPLE", {
      done: (error) => {
        reportUnexpected(error, this.#deps.reportBug, "the trace of a request")
        if (error instanceof UnavailableError && consistency === CONSISTENCY.all)
          this.#writeAt(CONSISTENCY.any, mutation, then)
        else then()
      },
    })
  }
}

interface SessionDescription {
  readonly id: Buffer
  readonly client: string
  readonly request: string
  readonly parameters: ReadonlyMap<string, string>
  readonly startedAtMicros: number
  readonly isRedacted: boolean
}

export class TraceSession implements Trace {
  readonly description: SessionDescription
  readonly coordinator: NodeId
  durationMicros = 0
  /** Of a batch message, until it has finished. */
  statements: readonly string[] = []
  error: string | null = null
  sizeBytes = SESSION_OVERHEAD_BYTES
  onGrowth: ((bytes: number) => void) | null = null
  #batchText: string | null = null
  readonly #clock: Clock
  readonly #parts: TraceParts
  readonly #own: TraceEvents
  readonly #reported: NodeEvent[] = []
  readonly #write: (() => void) | null
  /** Parts that have not reported. What the network loses or repeats makes it wrong, which costs a wait or an event too late. */
  #missing = 0
  #forks = 0
  #isFinished = false
  #isWritten = false

  constructor(
    clock: Clock,
    parts: TraceParts,
    self: NodeId,
    description: SessionDescription,
    write: (() => void) | null,
  ) {
    this.#clock = clock
    this.#parts = parts
    this.coordinator = self
    this.#own = new TraceEvents(clock, parts.ids)
    this.#write = write
    this.description = description
    for (const [name, value] of description.parameters) this.#count(name + value)
  }

  /** Without passwords, and truncated. */
  get statement(): string {
    const text = this.description.parameters.get("query")
    return text ?? `BATCH ${this.#batchText ?? loggedText(this.statements, MAX_STATEMENT_BYTES).text}`
  }

  get isForTables(): boolean {
    return this.#write !== null
  }
  get session(): Buffer {
    return this.description.id
  }
  get events(): readonly NodeEvent[] {
    return [...this.#own.all.map((event) => ({ from: this.coordinator, event })), ...this.#reported]
  }

  event(activity: string): void {
    const { length } = this.#own.all
    this.#own.add(activity)
    if (this.#own.all.length > length) this.#count(activity)
  }
  asked(node: NodeId, message: string, size: number): void {
    this.#missing++
    this.event(sendingText(message, this.#parts.addressOf(node), size))
  }
  fork(): TracePart | null {
    if (this.#forks++ >= MAX_FORKS) return null
    this.#missing++
    return this.#parts.begin(this.session, this.coordinator)
  }

  reported(from: NodeId, { asked, events }: TraceReport): void {
    this.#missing += asked - 1
    for (const event of events) {
      if (this.sizeBytes >= MAX_SESSION_BYTES) break
      this.#reported.push({ from, event })
      this.#count(event.activity)
    }
    if (this.#isFinished) this.#writeWhenWhole()
  }

  /** The client has its answer. Again: changes nothing. */
  finish(error: unknown = null): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.durationMicros = this.#own.elapsedMicros
    const batch = loggedText(this.statements, MAX_STATEMENT_BYTES)
    this.#batchText = batch.text
    this.statements = []
    const isRedacted = this.description.isRedacted || batch.isRedacted
    if (error instanceof Error) this.error = isRedacted ? REDACTED : truncated(error.message, MAX_ERROR_BYTES)
    this.#count(batch.text + (this.error ?? ""))
    if (this.#write === null) return
    this.#clock.after(REPORTS_WAIT_MS, () => this.#writeOnce())
    this.#writeWhenWhole()
  }

  #count(kept: string): void {
    const bytes = ITEM_OVERHEAD_BYTES + Buffer.byteLength(kept)
    this.sizeBytes += bytes
    this.onGrowth?.(bytes)
  }

  #writeWhenWhole(): void {
    if (this.#missing <= 0) this.#writeOnce()
  }
  #writeOnce(): void {
    if (this.#isWritten) return
    this.#isWritten = true
    this.#write?.()
  }
}

/** As Cassandra shows them. */
function addValues(parameters: Map<string, string>, { bindVariables }: Prepared, values: BoundValues): void {
  let bytes = 0
  for (const [index, { name, type }] of bindVariables.entries()) {
    if (bytes >= MAX_VALUES_BYTES) return
    const at = values.names === null ? index : values.names.indexOf(name)
    const size = at < 0 ? UNSET : (values.lengths[at] ?? UNSET)
    const offset = values.offsets[at] ?? 0
    const whole =
      size === UNSET ? "<unset>" : valueText(type, size < 0 ? null : values.buffer.subarray(offset, offset + size))
    const prefix = utf8Prefix(whole, MAX_VALUE_BYTES)
    const shown = prefix.length < whole.length ? `${prefix}...'` : prefix
    const key = utf8Prefix(`bound_var_${index}_${name}`, MAX_VALUE_BYTES)
    parameters.set(key, name.toLowerCase() === "password" ? REDACTED : shown)
    bytes += ITEM_OVERHEAD_BYTES + Buffer.byteLength(key + shown)
  }
}

/** What is no value of its type is refused by whoever binds it. */
function valueText(type: CqlType, bytes: Buffer | null): string {
  try {
    return cqlLiteral(type, bytes)
  } catch {
    return `0x${bytes?.toString("hex") ?? ""}`
  }
}

function boundValues(values: readonly Buffer[]): BoundValues {
  const offsets = new Int32Array(values.length)
  const lengths = new Int32Array(values.length)
  let at = 0
  values.forEach((value, index) => {
    offsets[index] = at
    lengths[index] = value.length
    at += value.length
  })
  return { buffer: Buffer.concat(values), count: values.length, offsets, lengths, names: null }
}

function text(value: string): Buffer {
  return Buffer.from(value, "utf8")
}
function int(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}
function bigint(value: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(BigInt(value))
  return bytes
}
function inet(address: string): Buffer {
  return parseInet(address) ?? Buffer.from([0, 0, 0, 0])
}
function map(entries: ReadonlyMap<string, string>): Buffer {
  const parts: Buffer[] = [int(entries.size)]
  for (const [key, value] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
    for (const part of [text(key), text(value)]) parts.push(int(part.length), part)
  }
  return Buffer.concat(parts)
}
