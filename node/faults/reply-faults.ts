// Injects faults into replies to clients, on a node started with --testing. ReplyFaults wraps the request handler. When
// a rule matches a request, it returns a specific protocol error or delays the normal response. Without rules, the cost
// per request is one null check.
//
// 1. While there are rules, each unprepared statement is compiled an extra time to find its tables, and each request is
//    copied because it may have to wait.
// 2. The first matching rule applies. A one-time rule must first be claimed from the cluster (`claim`), so that only
//    one node applies it when a client retries on several nodes.
// 3. With an error, the statement is not executed at all. A delay happens before the statement is executed.
import {
  CONSISTENCY,
  CasWriteUnknownError,
  ERROR_CODE,
  OverloadedError,
  ReadFailureError,
  ReadTimeoutError,
  RequestError,
  UnavailableError,
  WriteFailureError,
  WriteTimeoutError,
  type Consistency,
  type WriteType,
} from "../../cql/errors.ts"
import type { Plan, Prepared } from "../../cql/plan.ts"
import { copyBoundValues } from "../../cql/copy-bound-values.ts"
import type { BatchEntry, BatchType, QueryOptions, Reply, RequestHandler } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import { isCounterTable } from "../../data/counters.ts"
import { copyOptions } from "../../coordinator/statements/prior-reads.ts"
import { type TableSchema, isBuiltInKeyspace } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"

/** The errors that a rule can return, under the names that drivers use. */
export const REPLY_ERRORS = [
  "WriteTimeout",
  "ReadTimeout",
  "Unavailable",
  "WriteFailure",
  "ReadFailure",
  "Overloaded",
  "ServerError",
  "IsBootstrapping",
  "TruncateError",
  "CasWriteUnknown",
] as const

/** Serialized as JSON within NodeFaults; property names are part of the format. */
export interface ReplyRule {
  readonly id: number
  /** Matches "keyspace.table". Null matches any table outside the system keyspaces. */
  readonly table: string | null
  /** Matches a substring of the statement, ignoring case. Null matches any statement. */
  readonly statement: string | null
  /** Matches a consistency level, named as in cqlsh. Null matches any level. */
  readonly consistency: string | null
  /** The error to return, or null to execute the statement normally. */
  readonly error: (typeof REPLY_ERRORS)[number] | null
  readonly delayMs: number
  readonly isOnce: boolean
}

export interface ReplyFaultsParts {
  readonly handler: RequestHandler
  readonly clock: Clock
  /** Compiles a statement. Throws a RequestError if it is invalid. */
  readonly compile: (text: string, keyspace: string | null) => Prepared
  readonly prepared: () => Iterable<Prepared>
  /** Returns how many acknowledgements the consistency level requires in the keyspace. */
  readonly blockFor: (consistency: Consistency, keyspace: string) => number
  /** Claims a one-time rule. Resolves with true only for the first node that claims it. */
  readonly claim: (id: number) => Promise<boolean>
}

interface RequestSummary {
  readonly texts: readonly string[]
  readonly tables: readonly TableSchema[]
  readonly writeType: WriteType
}

export class ReplyFaults implements RequestHandler {
  readonly #parts: ReplyFaultsParts
  readonly #handler: RequestHandler
  #rules: readonly ReplyRule[] | null = null

  constructor(parts: ReplyFaultsParts) {
    this.#parts = parts
    this.#handler = parts.handler
  }

  /** Replaces all rules. */
  set(rules: readonly ReplyRule[]): void {
    this.#rules = rules.length === 0 ? null : rules
  }

  readBegins(): void {
    this.#handler.readBegins?.()
  }
  readEnds(): void {
    this.#handler.readEnds?.()
  }
  prepare(text: string, keyspace: string | null, reply: Reply): void {
    this.#handler.prepare(text, keyspace, reply)
  }

  query(text: string, options: QueryOptions, reply: Reply): void {
    if (this.#rules === null) return this.#handler.query(text, options, reply)
    const copiedOptions = copyOptions(options)
    this.#applyMatchingRule(this.#summarize([this.#compiled(text, options, reply)]), copiedOptions, reply, () =>
      this.#handler.query(text, copiedOptions, reply),
    )
  }

  execute(id: string, resultMetadataId: string | null, options: QueryOptions, reply: Reply): void {
    if (this.#rules === null) return this.#handler.execute(id, resultMetadataId, options, reply)
    const copiedOptions = copyOptions(options)
    this.#applyMatchingRule(this.#summarize([this.#prepared(id)]), copiedOptions, reply, () =>
      this.#handler.execute(id, resultMetadataId, copiedOptions, reply),
    )
  }

  batch(type: BatchType, entries: readonly BatchEntry[], options: QueryOptions, reply: Reply): void {
    if (this.#rules === null) return this.#handler.batch(type, entries, options, reply)
    const copiedOptions = copyOptions(options)
    const copiedEntries = entries.map(({ query, preparedId, values }) => ({
      query,
      preparedId,
      values: copyBoundValues(values),
    }))
    const summary = this.#summarize(
      entries.map(({ query, preparedId }) =>
        query === null ? this.#prepared(preparedId ?? "") : this.#compiled(query, options, reply),
      ),
    )
    this.#applyMatchingRule({ ...summary, writeType: writeTypeOfBatch(type) }, copiedOptions, reply, () =>
      this.#handler.batch(type, copiedEntries, copiedOptions, reply),
    )
  }

  /** Returns null for an invalid statement, which the wrapped handler will reject. */
  #compiled(text: string, options: QueryOptions, reply: Reply): Prepared | null {
    try {
      return this.#parts.compile(text, options.keyspace ?? reply.client.keyspace)
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      return null
    }
  }
  #prepared(id: string): Prepared | null {
    for (const prepared of this.#parts.prepared()) if (prepared.id.toString("latin1") === id) return prepared
    return null
  }

  #summarize(statements: readonly (Prepared | null)[]): RequestSummary {
    const known = statements.filter((statement) => statement !== null)
    const [first] = known
    return {
      texts: known.map(({ text }) => text.toLowerCase()),
      tables: known.flatMap(({ plan }) => tablesOf(plan)),
      writeType: first === undefined ? "SIMPLE" : writeTypeOf(first.plan),
    }
  }

  #applyMatchingRule(summary: RequestSummary, options: QueryOptions, reply: Reply, run: () => void): void {
    const rule = this.#rules?.find((each) => ruleMatches(each, summary, options.consistency))
    if (rule === undefined) return run()
    this.#applyRule(rule, summary, options, reply, run).catch((error: unknown) => reply.error(clientErrorOf(error)))
  }

  async #applyRule(
    rule: ReplyRule,
    summary: RequestSummary,
    options: QueryOptions,
    reply: Reply,
    run: () => void,
  ): Promise<void> {
    if (rule.isOnce && !(await this.#parts.claim(rule.id))) return run()
    if (rule.delayMs > 0) await this.#parts.clock.sleep(rule.delayMs)
    if (rule.error === null) return run()
    reply.error(this.#errorOf(rule.error, summary, options))
  }

  /** Builds the error as if exactly one acknowledgement had been missing. */
  #errorOf(
    name: (typeof REPLY_ERRORS)[number],
    { tables, writeType }: RequestSummary,
    { consistency }: QueryOptions,
  ): RequestError {
    const keyspace = tables[0]?.keyspace
    const required = keyspace === undefined ? 1 : this.#parts.blockFor(consistency, keyspace)
    const failure = [{ address: "127.0.0.1", code: 0 }]
    switch (name) {
      case "WriteTimeout":
        return new WriteTimeoutError(consistency, required - 1, required, writeType)
      case "ReadTimeout":
        return new ReadTimeoutError(consistency, required - 1, required, false)
      case "Unavailable":
        return new UnavailableError(consistency, required, required - 1)
      case "WriteFailure":
        return new WriteFailureError(consistency, required - 1, required, failure, writeType)
      case "ReadFailure":
        return new ReadFailureError(consistency, required - 1, required, failure, false)
      case "CasWriteUnknown":
        return new CasWriteUnknownError(consistency, required - 1, required)
      case "Overloaded":
        return new OverloadedError("Server is overloaded")
      case "IsBootstrapping":
        return new RequestError(ERROR_CODE.isBootstrapping, "Cannot read from a bootstrapping node")
      case "TruncateError":
        return new RequestError(ERROR_CODE.truncate, "Error during truncate")
      case "ServerError":
        return new RequestError(ERROR_CODE.server, "Server error")
    }
  }
}

function ruleMatches(
  { table, statement, consistency: level }: ReplyRule,
  { tables, texts }: RequestSummary,
  consistency: Consistency,
): boolean {
  // System tables match only if the rule names them, so that drivers can still connect.
  const isMeant = ({ keyspace, name }: TableSchema): boolean =>
    table === null ? !isBuiltInKeyspace(keyspace) : [table, table.toLowerCase()].includes(`${keyspace}.${name}`)
  // A statement that touches no rows, such as CREATE, matches only a rule that has a statement text and no table.
  if (tables.length === 0 ? table !== null || statement === null : !tables.some(isMeant)) return false
  if (statement !== null && !texts.some((text) => text.includes(statement.toLowerCase()))) return false
  return level === null || consistencyOf(level) === consistency
}

/** Returns the consistency level with this cqlsh name, or null if there is none. */
export function consistencyOf(name: string): Consistency | null {
  const known = Object.entries(CONSISTENCY).find(
    ([each]) => each.toLowerCase() === name.replaceAll("_", "").toLowerCase(),
  )
  return known === undefined ? null : known[1]
}

function tablesOf(plan: Plan): readonly TableSchema[] {
  switch (plan.kind) {
    case "read":
    case "write":
    case "cas":
    case "truncate":
      return [plan.table]
    case "viewJob":
      return [plan.view]
    case "batch":
      return plan.statements.map(({ table }) => table)
    default:
      return []
  }
}

function writeTypeOf(plan: Plan): WriteType {
  if (plan.kind === "cas") return "CAS"
  if (plan.kind === "batch") return writeTypeOfBatch(plan.type)
  return plan.kind === "write" && isCounterTable(plan.table) ? "COUNTER" : "SIMPLE"
}
function writeTypeOfBatch(type: BatchType): WriteType {
  return type === "LOGGED" ? "BATCH" : type === "UNLOGGED" ? "UNLOGGED_BATCH" : "COUNTER"
}
