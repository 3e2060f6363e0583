// The audit log: a file in the data directory with one line for each request in the enabled categories, in the format
// of Cassandra's FileAuditLogger:
//
//   user:app|source:/127.0.0.1|port:50000|timestamp:1797552000000|category:DDL|ks:shop|operation:DROP TABLE t
//
// 1. Passwords and comments are left out. Line feeds, and bars in names, become spaces, so that a client cannot forge
//    lines or fields.
// 2. A line is handed to the operating system before its request runs, so neither a flood of requests nor kill -9 loses
//    it.
// 3. Requests still run if the disk rejects their lines. The next successful write records how many lines are missing.
import { appendFileSync, closeSync, openSync } from "node:fs"
import type { Audit, AuditCategory } from "../../coordinator/statements/audit.ts"
import { abridged, withoutPasswords } from "../../cql/language/redaction.ts"
import type { Log } from "../support/log.ts"

/** The maximum length of a name or literal in a line. */
const MAX_CHARACTERS = 1000

export class AuditLog {
  /** The enabled categories. They may be changed at any time. */
  categories: readonly AuditCategory[]
  readonly #path: string
  readonly #nowMs: () => number
  readonly #log: Pick<Log, "error">
  #file: number | null = null
  #missing = 0

  /** The file is created when the first line is written. */
  constructor(path: string, categories: readonly AuditCategory[], nowMs: () => number, log: Pick<Log, "error">) {
    this.categories = categories
    this.#path = path
    this.#nowMs = nowMs
    this.#log = log
  }

  readonly record: Audit = (category, { role, remote, keyspace }, operation) => {
    if (!this.categories.includes(category)) return
    const colon = remote.lastIndexOf(":")
    const fields = [
      `user:${field(role ?? "anonymous")}`,
      `source:/${remote.slice(0, colon)}`,
      `port:${remote.slice(colon + 1)}`,
      `timestamp:${this.#nowMs()}`,
      `category:${category}`,
      ...(keyspace === null ? [] : [`ks:${field(keyspace)}`]),
      `operation:${abridged(withoutPasswords(operation), MAX_CHARACTERS)
        .replaceAll(/[\s\p{Cc}]+/gu, " ")
        .trim()}`,
    ]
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

function field(name: string): string {
  return name.slice(0, MAX_CHARACTERS).replaceAll(/[|\p{Cc}]+/gu, " ")
}
