// The statements that this node is coordinating, for system_views.queries and the list of operations. It also decides
// which reads must end: those that an operator has cancelled, whose connection has closed, or that are overdue.
//
// Each request is answered through a RunningStatement, which adds to the statement's totals. A request joins the list
// only if it is still unanswered when the executor returns, so one that never waits pays only for that object.
import { type Consistency, InvalidRequestError, type RequestError } from "../../cql/errors.ts"
import { ForwardingReply } from "../../cql/forwarding-reply.ts"
import { ViewFailure } from "../../cql/functions/view-failure.ts"
import type { ResultMetadata } from "../../cql/metadata.ts"
import type { Prepared } from "../../cql/plan.ts"
import type { ClientState, ReadWatch, Reply, RequestAudit } from "../../cql/request.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { loggedText } from "../requests/logged-text.ts"
import { type CountedStatement, MAX_TEXT_BYTES, type StatementTotal, StatementTotals } from "./statement-totals.ts"

/** The pages that may run past their timeout at the same time. */
export const MAX_OVERDUE_READS = 4

/** Returns the error that a client gets when an expression of a view fails. */
type ExplainFailure = (failure: ViewFailure, statement: Prepared, client: ClientState) => RequestError

export class RunningStatements {
  readonly totals = new StatementTotals()
  readonly overdue = new Set<RunningStatement>()
  /** Counts the reads that have ended after a cancellation. */
  cancelledReads = 0
  readonly clock: Clock
  readonly explain: ExplainFailure
  /** In no order. Nearly every request joins and leaves, and a Set would hash each one and keep rebuilding its table. */
  readonly #listed: RunningStatement[] = []
  #lastNumber = 0

  constructor(clock: Clock, explain: ExplainFailure) {
    this.clock = clock
    this.explain = explain
  }

  /** Lists a request that has to wait. `begunMs` is a time of the monotonic clock. */
  add(statement: RunningStatement, begunMs: number): void {
    statement.number = ++this.#lastNumber
    statement.begunMs = begunMs
    statement.position = this.#listed.push(statement) - 1
  }

  /** The last statement of the list takes the place of the removed one. */
  remove(statement: RunningStatement): void {
    const last = this.#listed.pop() as RunningStatement
    if (last !== statement) {
      last.position = statement.position
      this.#listed[last.position] = last
    }
    if (this.overdue.size > 0) this.overdue.delete(statement)
    statement.number = 0
  }

  /** In the order in which they began. */
  all(): RunningStatement[] {
    return this.#listed.toSorted((a, b) => a.number - b.number)
  }
}

export class RunningStatement extends ForwardingReply implements ReadWatch {
  readonly audit: RequestAudit | undefined
  readonly consistency: Consistency
  /** Identifies it on this node, or is 0 while it is not listed. */
  number = 0
  /** Its index in the list. */
  position = 0
  begunMs = 0
  isAnswered = false
  isCancelled = false
  readonly #owner: RunningStatements
  /** The statement, or the first of a batch. */
  #first: CountedStatement | null = null
  #others: CountedStatement[] | null = null

  constructor(owner: RunningStatements, reply: Reply, consistency: Consistency) {
    super(reply)
    this.audit = reply.audit
    this.consistency = consistency
    this.#owner = owner
  }

  override get watch(): ReadWatch {
    return this
  }

  get runningMs(): number {
    return this.#owner.clock.monotonicMs() - this.begunMs
  }

  /** REQUIRES: `count` has been called. */
  get total(): StatementTotal {
    return this.#owner.totals.of(this.#first as CountedStatement)
  }

  /** Whether it is a read that consults its `watch`, and can therefore be cancelled. */
  get isRead(): boolean {
    const plan = this.#first?.prepared.plan
    return plan?.kind === "preview" || (plan?.kind === "read" && plan.subscription === undefined)
  }

  /** The text without passwords. If a table has masked columns, it has no literals either. */
  get text(): string {
    const statements = this.#first === null ? [] : [this.#first, ...(this.#others ?? [])]
    const texts = statements.map((each) =>
      hasMasks(each.prepared) ? this.#owner.totals.of(each).query : each.prepared.text,
    )
    return loggedText(texts, MAX_TEXT_BYTES).text
  }

  get clientText(): string {
    const { remote, role, applicationName = null } = this.client
    return [`client ${remote}`, role && `role ${role}`, applicationName && `application ${applicationName}`]
      .filter(Boolean)
      .join(", ")
  }

  /** Counts a call of the request's statement, or of one in its batch. */
  count(statement: CountedStatement): void {
    if (this.#first === null) this.#first = statement
    else (this.#others ??= []).push(statement)
    this.#owner.totals.of(statement).called(this.client)
  }

  examined(rows: number): void {
    const { total } = this
    // The total is new if it was evicted while the statement ran.
    if (total.calls === 0) total.called(this.client)
    total.rowsExamined += rows
  }

  /** The errors are of a type that drivers do not retry. */
  endError(): RequestError | null {
    if (this.isCancelled) return new InvalidRequestError("The read was cancelled by an operator")
    return this.client.isClosed === true ? new InvalidRequestError("The read's connection has closed") : null
  }

  /** Returns the error as the client gets it. */
  explained<Other>(error: Other): Other | RequestError {
    return error instanceof ViewFailure && this.#first !== null
      ? this.#owner.explain(error, this.#first.prepared, this.client)
      : error
  }

  mayOverrun(): boolean {
    const { overdue } = this.#owner
    if (this.number !== 0 && overdue.size < MAX_OVERDUE_READS) overdue.add(this)
    return this.number === 0 || overdue.has(this)
  }

  override rows(
    metadata: ResultMetadata,
    skipMetadata: boolean,
    metadataChanged: boolean,
    pagingState: Buffer | null,
    count: number,
    rows: Buffer,
  ): void {
    this.total.rowsReturned += count
    super.rows(metadata, skipMetadata, metadataChanged, pagingState, count, rows)
  }
  override endRows(pagingState: Buffer | null, count: number): void {
    this.total.rowsReturned += count
    super.endRows(pagingState, count)
  }
  override error(error: RequestError): void {
    if (this.isCancelled) this.#owner.cancelledReads++
    this.#end()
    super.error(this.explained(error))
  }
  protected override succeeding(): void {
    this.#end()
  }

  #end(): void {
    this.isAnswered = true
    if (this.number !== 0) this.#owner.remove(this)
  }
}

function hasMasks({ needs }: Prepared): boolean {
  return needs.masked !== null || needs.tables.some(({ table }) => table.columns.some(({ mask }) => mask !== undefined))
}
