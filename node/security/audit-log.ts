// The audit log: a file in the data directory, with the fields of Cassandra's FileAuditLogger:
//
//   user:app|source:/127.0.0.1|port:50000|timestamp:1000|type:TRUNCATE|category:DDL|ks:shop|scope:t|operation:TRUNCATE t
//
// 1. Passwords and comments are left out. Line feeds, and bars in names, become spaces, so that a client cannot forge
//    lines or fields.
// 2. A line is handed to the operating system at once, so neither a flood of requests nor kill -9 loses it.
// 3. Requests still run if the disk rejects their lines. The next successful write records how many lines are missing.
import { appendFileSync, closeSync, openSync } from "node:fs"
import type { AuditSubject, AuditTarget } from "../../cql/audit-subject.ts"
import { ERROR_CODE, RequestError } from "../../cql/errors.ts"
import { REDACTED, abridged, withoutPasswords } from "../../cql/language/redaction.ts"
import type { ClientState } from "../../cql/request.ts"
import type { Log } from "../support/log.ts"
import { type AuditFilter, passes } from "../settings/audit-filter.ts"

export interface AuditEntry extends AuditSubject {
  readonly client: Pick<ClientState, "role" | "remote">
  readonly operation: string
}

/** The maximum length of a name, literal or error message in a line. */
const MAX_CHARACTERS = 1000
const DENIED = { type: "UNAUTHORIZED_ATTEMPT", category: "AUTH" } as const
const FAILED = { type: "REQUEST_FAILURE", category: "ERROR" } as const
const QUOTING_ERRORS: readonly number[] = [
  ERROR_CODE.syntax,
  ERROR_CODE.invalid,
  ERROR_CODE.functionFailure,
  ERROR_CODE.server,
]
const NO_TARGET: readonly AuditTarget[] = [{ keyspace: null }]

export class AuditLog {
  /** It may be replaced at any time. */
  filter: AuditFilter
  readonly #path: string
  readonly #nowMs: () => number
  readonly #log: Pick<Log, "error">
  #file: number | null = null
  #missing = 0

  /** The file is created when the first line is written. */
  constructor(path: string, filter: AuditFilter, nowMs: () => number, log: Pick<Log, "error">) {
    this.filter = filter
    this.#path = path
    this.#nowMs = nowMs
    this.#log = log
  }

  record(entry: AuditEntry): void {
    if (this.filter.categories.includes(entry.category)) this.#write(entry, null)
  }

  /**
   * Records that a request failed. Unless it `isRecorded` already, a statement's own category also selects its line,
   * so that a log of DDL shows every attempt to change the schema.
   */
  recordFailure(entries: readonly AuditEntry[], error: unknown, isRecorded = false): void {
    const isDenied = error instanceof RequestError && error.code === ERROR_CODE.unauthorized
    const failure = isDenied ? DENIED : FAILED
    const { categories } = this.filter
    const selected = entries.filter(
      ({ category }) => categories.includes(failure.category) || (!isRecorded && categories.includes(category)),
    )
    if (selected.length === 0) return
    const isSecret = !isDenied && entries.some(({ operation }) => mayQuoteSecret(operation, error))
    const message = error instanceof Error ? error.message : String(error)
    for (const entry of selected) this.#write({ ...entry, ...failure }, isSecret ? REDACTED : message)
  }

  /** Writes a line for each keyspace, so that a batch cannot evade a filter by also naming another keyspace. */
  #write({ client: { role, remote }, type, category, targets, operation }: AuditEntry, reason: string | null): void {
    const { includedUsers, excludedUsers, includedKeyspaces, excludedKeyspaces } = this.filter
    const user = role ?? "anonymous"
    if (!passes(user, includedUsers, excludedUsers)) return
    const colon = remote.lastIndexOf(":")
    for (const [keyspace, objects] of Map.groupBy(targets.length > 0 ? targets : NO_TARGET, (each) => each.keyspace)) {
      if (!passes(keyspace, includedKeyspaces, excludedKeyspaces)) continue
      const scope = [...new Set(objects.flatMap(({ name }) => name ?? []))].map(field).join()
      const text = abridged(withoutPasswords(operation), MAX_CHARACTERS) + (reason === null ? "" : `; ${field(reason)}`)
      this.#append([
        `user:${field(user)}`,
        `source:/${remote.slice(0, colon)}`,
        `port:${remote.slice(colon + 1)}`,
        `timestamp:${this.#nowMs()}`,
        `type:${type}`,
        `category:${category}`,
        ...(keyspace === null ? [] : [`ks:${field(keyspace)}`]),
        ...(scope === "" ? [] : [`scope:${scope}`]),
        `operation:${text.replaceAll(/[\s\p{Cc}]+/gu, " ").trim()}`,
      ])
    }
  }

  #append(fields: readonly string[]): void {
    try {
      this.#file ??= openSync(this.#path, "a", 0o600)
      appendFileSync(
        this.#file,
        `${this.#missing === 0 ? "" : `\n${this.#missing} lines are missing here\n`}${fields.join("|")}\n`,
      )
      this.#missing = 0
    } catch (error) {
      if (this.#missing++ === 0) this.#log.error(`The audit log has failed: ${(error as Error).message}`)
    }
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file)
    this.#file = null
  }
}

/** Whether the error may quote what the statement's line omits: a password, a comment or a bound value. */
function mayQuoteSecret(operation: string, error: unknown): boolean {
  if (withoutPasswords(operation) !== operation) return true
  const quotesInput = !(error instanceof RequestError) || QUOTING_ERRORS.includes(error.code)
  return quotesInput && /[?:]|--|\/[*/]/.test(operation)
}

function field(name: string): string {
  return name.slice(0, MAX_CHARACTERS).replaceAll(/[|\p{Cc}]+/gu, " ")
}
