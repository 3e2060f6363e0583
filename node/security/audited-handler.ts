// Writes clients' requests to the audit log, with their outcomes.
//
// 1. A statement's line is written before the statement can change anything, and before its result is sent. A crash
//    therefore cannot hide a change or a read.
// 2. A request that fails before that point, as a denied one does, has only the line of its failure. One that fails
//    later, as with a write timeout, has both.
import type { AuditSubject } from "../../cql/audit-subject.ts"
import type { RequestError } from "../../cql/errors.ts"
import { ForwardingReply } from "../../cql/forwarding-reply.ts"
import type { BatchEntry, BatchType, QueryOptions, Reply, RequestAudit, RequestHandler } from "../../cql/request.ts"
import type { AuditEntry, AuditLog } from "./audit-log.ts"

const NOT_COMPILED: AuditSubject = { type: "REQUEST_FAILURE", category: "ERROR", targets: [] }

/** The methods avoid closures, so that a request allocates nothing here while the log is disabled. */
export class AuditedHandler implements RequestHandler {
  readonly #handler: RequestHandler
  readonly #log: AuditLog

  constructor(handler: RequestHandler, log: AuditLog) {
    this.#handler = handler
    this.#log = log
  }

  readBegins(): void {
    this.#handler.readBegins?.()
  }
  readEnds(): void {
    this.#handler.readEnds?.()
  }

  query(text: string, options: QueryOptions, reply: Reply): void {
    const audited = this.#audited(reply)
    try {
      this.#handler.query(text, options, audited ?? reply)
    } catch (error) {
      audited?.failed(error)
      throw error
    }
  }
  prepare(text: string, keyspace: string | null, reply: Reply): void {
    const audited = this.#audited(reply)
    try {
      this.#handler.prepare(text, keyspace, audited ?? reply)
    } catch (error) {
      audited?.failed(error)
      throw error
    }
  }
  execute(id: string, resultMetadataId: string | null, options: QueryOptions, reply: Reply): void {
    const audited = this.#audited(reply)
    try {
      this.#handler.execute(id, resultMetadataId, options, audited ?? reply)
    } catch (error) {
      audited?.failed(error)
      throw error
    }
  }
  batch(type: BatchType, entries: readonly BatchEntry[], options: QueryOptions, reply: Reply): void {
    const audited = this.#audited(reply)
    try {
      this.#handler.batch(type, entries, options, audited ?? reply)
    } catch (error) {
      audited?.failed(error)
      throw error
    }
  }

  #audited(reply: Reply): AuditedReply | null {
    return this.#log.filter.categories.length === 0 ? null : new AuditedReply(reply, this.#log)
  }
}

class AuditedReply extends ForwardingReply implements RequestAudit {
  readonly audit: RequestAudit = this
  readonly #log: AuditLog
  readonly #subjects: AuditSubject[] = []
  #isRecorded = false

  constructor(reply: Reply, log: AuditLog) {
    super(reply)
    this.#log = log
  }

  compiled(subject: AuditSubject, index = 0): void {
    this.#subjects[index] = subject
  }

  authorized(): void {
    if (this.#isRecorded) return
    this.#isRecorded = true
    for (const entry of this.#entries()) this.#log.record(entry)
  }

  failed(error: unknown): void {
    this.#log.recordFailure(this.#entries(), error, this.#isRecorded)
  }

  protected override succeeding(): void {
    this.authorized()
  }

  override error(error: RequestError): void {
    this.failed(error)
    super.error(error)
  }

  #entries(): AuditEntry[] {
    // A request with an unknown prepared id has no text.
    const texts = this.statement?.length ? [this.statement].flat() : [""]
    return texts.map((operation, index) => {
      const { type, category, targets } = this.#subjects[index] ?? NOT_COMPILED
      return { type, category, targets, client: this.client, operation }
    })
  }
}
