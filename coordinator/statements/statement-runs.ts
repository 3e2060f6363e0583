// The state of a write or read request while it waits for replicas. The objects are pooled, so that a request that
// completes synchronously creates no garbage.
import { type Consistency, InvalidRequestError, ReadTimeoutError, type RequestError } from "../../cql/errors.ts"
import type { Select, WritePlan } from "../../cql/plan.ts"
import type { ClientState, ReadWatch, Reply } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import {
  type ReadCommand,
  type ReadClauses,
  withReadClauses,
  copyReadCommand,
  continuesPartition,
  partitionHash,
} from "../../data/store/read-command.ts"
import type { TableId } from "../../data/schema/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import { SERIAL_PARTITIONS, isSerial } from "../cluster/consistency.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { NodeCoordinator } from "../node-coordinator.ts"
import { OPERATION, type RequestLatencies } from "../requests/request-latencies.ts"
import type { TraceSession } from "./tracing.ts"
import { INDEX_TURN_MS, isTurnOver } from "../../runtime/turn-budget.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import type { CommandCheck } from "../views/omissions/omitted-rows.ts"
import { KeyReadAhead } from "./key-read-ahead.ts"
import { MAX_OVERDUE_READS } from "./running-statements.ts"

const MAX_POOLED = 4096
/** The commands of a SELECT on one partition yield only after this long, since a write could come between them. */
const MAX_PARTITION_MS = 4

/** The completion of a write: records its latency and sends the response. */
export class WriteRun implements Completion {
  reply: Reply | null = null
  session: TraceSession | null = null
  /** The plan of the statement, or the plans of a batch's statements. */
  #plan: WritePlan | readonly WritePlan[] | null = null
  #begunMs = 0
  readonly #pool: WriteRun[]
  readonly #latencies: RequestLatencies

  constructor(pool: WriteRun[], latencies: RequestLatencies) {
    this.#pool = pool
    this.#latencies = latencies
  }

  static take(
    pool: WriteRun[],
    latencies: RequestLatencies,
    plan: WritePlan | readonly WritePlan[],
    reply: Reply,
    session: TraceSession | null,
  ): WriteRun {
    const run = pool.pop() ?? new WriteRun(pool, latencies)
    run.reply = reply
    run.session = session
    run.#plan = plan
    run.#begunMs = latencies.begin()
    return run
  }

  done(error: RequestError | null): void {
    const reply = this.reply as Reply
    const session = this.session
    this.#record(this.#plan as WritePlan | readonly WritePlan[], reply)
    this.#plan = null
    this.reply = null
    this.session = null
    if (this.#pool.length < MAX_POOLED) this.#pool.push(this)
    session?.finish(error)
    if (error === null) reply.void()
    else reply.error(error)
  }

  #record(plan: WritePlan | readonly WritePlan[], { statement }: Reply): void {
    if ("table" in plan) this.#latencies.done(plan.table.id, OPERATION.write, this.#begunMs, statement)
    else
      for (const id of new Set(plan.map(({ table }) => table.id)))
        this.#latencies.done(id, OPERATION.write, this.#begunMs, statement)
  }
}

/** The part of a Reply that a read uses. */
export interface ReadReply extends Pick<Reply, "warnings" | "statement" | "watch" | "rows" | "error"> {
  readonly client: Pick<ClientState, "acceptsResponses">
}

/** Takes the commands of one page in place of the coordinator: for SELECT WITH CHECK, totals or a virtual table. */
export interface ViewReader extends Pick<NodeCoordinator, "read"> {
  readonly warnings: readonly string[]
  close?(): void
}

/** Runs the read commands of a Select in sequence, and responds with the resulting page. */
export class ReadRun implements Completion {
  reply: ReadReply | null = null
  select: Select | null = null
  /** The plan's warnings, to be sent with an error. A successful result carries its own. */
  warnings: readonly string[] = []
  session: TraceSession | null = null
  consistency: Consistency = 1
  reader: ViewReader | null = null
  check: CommandCheck | null = null
  /** Called before the response, with the rows that the page has sorted and returned. */
  onSorted: ((sortedRows: number, count: number) => void) | null = null
  clauses: ReadClauses | null = null
  skipMetadata = false
  metadataChanged = false
  /** It is raised only at the end, because the error of a failing expression in the row says more. */
  #omission: RequestError | null = null
  #isStarting = false
  #isDone = false
  /**
   * Whether at least one command has completed, so that the request already holds part of its result. Admission control
   * (reads/read-admission.ts) serves such reads first.
   */
  holdsPart = false
  /** Until a command has had to wait, nothing is gained by reading ahead. */
  #hasWaited = false
  #ahead: KeyReadAhead | null = null
  #serialKey: Buffer | null = null
  readonly #pool: ReadRun[]
  readonly #coordinator: NodeCoordinator
  readonly #latencies: RequestLatencies
  table: TableId = -1
  #isScan = false
  /** The keyspace of the current command, or null for a virtual table. */
  #keyspace: string | null = null
  #incompleteReadsBefore = 0
  /** When the statement first resumed in this event loop iteration. */
  #turnBegunMs: number | null = null
  readonly #endTurn = (): void => {
    this.#turnBegunMs = null
  }
  #begunMs = 0
  /** The examined rows that have been added to the statement's totals. */
  #reportedRows = 0
  /** Set once the read must end. It replaces the error of the step that has noticed. */
  #endError: RequestError | null = null

  constructor(pool: ReadRun[], coordinator: NodeCoordinator, latencies: RequestLatencies) {
    this.#pool = pool
    this.#coordinator = coordinator
    this.#latencies = latencies
  }

  static take(pool: ReadRun[], coordinator: NodeCoordinator, latencies: RequestLatencies): ReadRun {
    const run = pool.pop() ?? new ReadRun(pool, coordinator, latencies)
    run.#incompleteReadsBefore = coordinator.incompleteReads.count
    run.#begunMs = latencies.begin()
    return run
  }

  /** Starts or resumes the read. REQUIRES: the caller has set all public fields. */
  run(postponed: ReadCommand | null = null): void {
    try {
      this.#run(postponed)
    } catch (error) {
      this.#fail(clientErrorOf(error))
    }
  }

  /**
   * Uses a loop rather than recursion through `done`, because reads of in-memory data complete before `read` returns. A
   * long sequence of such reads yields to the event loop.
   */
  #run(postponed: ReadCommand | null): void {
    const select = this.select as Select
    const { clock } = this.#coordinator
    const startedMs = clock.monotonicMs()
    let command = postponed ?? select.next()
    if (command !== null && this.holdsPart && this.#hasUsedTurn(startedMs)) return this.#postpone(command)
    while (command !== null) {
      if (this.holdsPart && this.#mustEnd()) return this.#fail(this.#endError as RequestError)
      const partition = partitionHash(command)
      if (command.target.kind === "range") this.#isScan = true
      this.#keyspace = command.table.kind === "virtual" ? null : command.table.keyspace
      this.#checkSerial(command)
      this.#omission ??= this.check?.(command) ?? null
      this.#isStarting = true
      this.#isDone = false
      if (this.#hasWaited && this.reader === null && !isSerial(this.consistency))
        this.#readAhead(select).read(command, this)
      else this.#read(command, select, this)
      this.#isStarting = false
      // If the read is still pending, `done` resumes the loop. If it failed, this object has already been released.
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- A read that ends at once sets it.
      if (!this.#isDone || this.select === null) return
      command = select.next()
      if (command === null) break
      const isInPartition = continuesPartition(command, partition)
      if (isInPartition ? clock.monotonicMs() - startedMs > MAX_PARTITION_MS : clock.isSliceOver(startedMs))
        return this.#postpone(command)
    }
    if (this.#omission === null) return this.#respond(select)
    select.result()
    throw this.#omission
  }

  /**
   * A local index read calls `done` from a microtask, without the event loop having run. The turn is therefore timed
   * across calls of `run`, until the iteration ends, as it does during a wait for another node. The first command is
   * not timed, so that a point read pays nothing.
   */
  #hasUsedTurn(nowMs: number): boolean {
    const { clock } = this.#coordinator
    if (this.#turnBegunMs !== null) return isTurnOver(clock, this.#turnBegunMs, INDEX_TURN_MS)
    this.#turnBegunMs = nowMs
    clock.atTurnEnd(this.#endTurn)
    return false
  }

  #postpone(command: ReadCommand): void {
    const copy = copyReadCommand(command)
    void this.#coordinator.clock.nextSlice().then(() => this.run(copy))
  }

  #readAhead(select: Select): KeyReadAhead {
    return (this.#ahead ??= new KeyReadAhead(select, {
      node: this.#coordinator,
      read: this.#read.bind(this),
      retry: this.run.bind(this),
    }))
  }

  #read(plain: ReadCommand, sink: RowSink, completion: Completion): void {
    const given = this.clauses === null ? plain : withReadClauses(plain, this.clauses)
    const coordinator = this.#coordinator
    const acceptsIncomplete = coordinator.knowsOfDamage && !isSerial(this.consistency) && this.reader === null
    const command = acceptsIncomplete ? { ...given, acceptsIncomplete } : given
    const reader = this.reader ?? coordinator
    if (this.session === null) {
      reader.read(command, this.consistency, sink, completion)
      return
    }
    // Restore the trace context, since later commands start from the callback of a replica's response.
    coordinator.tracing.run(this.session, () => reader.read(command, this.consistency, sink, completion))
  }

  /** Rejects a serial read whose commands span more than one partition. */
  #checkSerial({ target }: ReadCommand): void {
    if (!isSerial(this.consistency) || target.kind !== "partition") return
    if (this.#serialKey !== null && !this.#serialKey.equals(target.key)) {
      throw new InvalidRequestError(SERIAL_PARTITIONS)
    }
    this.#serialKey ??= Buffer.from(target.key)
  }

  done(error: RequestError | null): void {
    if (error !== null) {
      this.#isDone = true
      this.#fail(error)
      return
    }
    this.holdsPart = true
    this.#hasWaited ||= !this.#isStarting
    if (this.#isStarting) this.#isDone = true
    else this.run()
  }

  /** Whether the read must end or its client cannot receive the response, so that a queued or long command may be dropped. */
  get isUnwanted(): boolean {
    return this.reply !== null && (this.#mustEnd() || !this.reply.client.acceptsResponses)
  }

  /** Called between the steps of a read. It also keeps the totals of a long read current. */
  #mustEnd(): boolean {
    const { watch } = this.reply as ReadReply
    if (watch === undefined) return false
    this.#reportRows()
    this.#endError ??= watch.endError() ?? this.#overdueError(watch)
    return this.#endError !== null
  }

  /** The configured timeouts bound each step. A whole page may exceed them, but only a few pages at a time. */
  #overdueError(watch: ReadWatch): RequestError | null {
    const { clock, timeouts, clusterView } = this.#coordinator
    const timeoutMs = this.#isScan ? timeouts.rangeMs : timeouts.readMs
    const isOverdue = this.clauses?.deadlineMs === undefined && clock.monotonicMs() - this.#begunMs > timeoutMs
    if (!isOverdue || this.#keyspace === null || watch.mayOverrun()) return null
    const setting = this.#isScan ? "range_request_timeout" : "read_request_timeout"
    return new ReadTimeoutError(
      this.consistency,
      0,
      clusterView.requiredForRead(this.#keyspace, this.consistency),
      false,
      `Operation timed out - the page has taken more than ${setting} (${timeoutMs} ms), and this node is already running ${MAX_OVERDUE_READS} overdue reads. Send fewer such reads at once, or raise ${setting}`,
    )
  }

  #reportRows(): void {
    const rows = this.select?.rowsExamined ?? 0
    this.reply?.watch?.examined(rows - this.#reportedRows)
    this.#reportedRows = rows
  }

  #respond(select: Select): void {
    const reply = this.reply as ReadReply
    const { skipMetadata, metadataChanged, session } = this
    // This can still throw, because the final functions of aggregates run here.
    const { metadata, count, rows, pagingState, warnings, sortedRows = 0 } = select.result()
    this.onSorted?.(sortedRows, count)
    if (this.reader !== null && this.reader.warnings.length > 0)
      reply.warnings = [...(reply.warnings ?? []), ...this.reader.warnings]
    const incomplete = this.#coordinator.incompleteReads.warningSince(this.table, this.#incompleteReadsBefore)
    if (incomplete !== null) reply.warnings = [...(reply.warnings ?? []), incomplete]
    this.#release()
    if (warnings.length > 0) reply.warnings = [...(reply.warnings ?? []), ...warnings]
    session?.finish()
    reply.rows(metadata, skipMetadata, metadataChanged, pagingState, count, rows)
  }

  #fail(cause: RequestError): void {
    const error = this.#endError ?? cause
    const reply = this.reply as ReadReply
    this.#coordinator.explainRead(error, this.table)
    this.session?.finish(error)
    this.#release()
    if (this.warnings.length > 0) reply.warnings = [...(reply.warnings ?? []), ...this.warnings]
    reply.error(error)
  }

  #release(): void {
    this.#latencies.done(
      this.table,
      this.#isScan ? OPERATION.scan : OPERATION.read,
      this.#begunMs,
      (this.reply as ReadReply).statement,
    )
    this.#reportRows()
    this.#reportedRows = 0
    this.#endError = null
    this.#isScan = false
    this.holdsPart = false
    this.#turnBegunMs = null
    this.#hasWaited = false
    this.#ahead?.close()
    this.#ahead = null
    this.#serialKey = null
    this.reader?.close?.()
    this.reader = null
    this.check = null
    this.#omission = null
    this.onSorted = null
    this.clauses = null
    this.reply = null
    this.select = null
    this.session = null
    if (this.#pool.length < MAX_POOLED) this.#pool.push(this)
  }
}
