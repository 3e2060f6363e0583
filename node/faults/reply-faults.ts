// Rules by which a node that was started for testing answers in place of what would have run: an exact protocol error, or the right
// answer late. It stands between clients and the statements. Without rules a request costs one look at a field that is null.
//
// 1. With rules, each request is compiled once more, to know its tables, and copied, since it may have to wait.
// 2. The first rule that fits counts. A rule for one time only is asked for outside (`claim`): of several nodes that a client tries
//    one after the other, only one may use it.
// 3. An error comes instead of the statement: nothing of it is done. A delay comes before it.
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
import { ownValues } from "../../cql/own-values.ts"
import type { BatchEntry, BatchType, QueryOptions, Reply, RequestHandler } from "../../cql/request.ts"
import { clientErrorOf } from "../../cql/unexpected.ts"
import { isCounterTable } from "../../data/counters.ts"
import type { TableSchema } from "../../data/schema.ts"
import { ownOptions } from "../../coordinator/statements/prior-reads.ts"
import type { Clock } from "../../runtime/clock.ts"

/** The names that drivers give them. */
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

export interface ReplyRule {
  readonly id: number
  /** "keyspace.table"; null: any. */
  readonly table: string | null
  /** Part of the statement's text, in whatever case; null: any. */
  readonly statement: string | null
  /** As cqlsh names it; null: any. */
  readonly consistency: string | null
  /** Null: the right answer. */
  readonly error: (typeof REPLY_ERRORS)[number] | null
  readonly delayMs: number
  readonly isOnce: boolean
}

export interface ReplyFaultsParts {
  readonly handler: RequestHandler
  readonly clock: Clock
  /** Throws RequestErrors. */
  readonly compile: (text: string, keyspace: string | null) => Prepared
  readonly prepared: () => Iterable<Prepared>
  /** Acknowledgements that the level needs in the keyspace. */
  readonly blockFor: (consistency: Consistency, keyspace: string) => number
  /** True for whoever asks first. */
  readonly claim: (id: number) => Promise<boolean>
}

interface Asked {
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

  /** These and no others from now on. */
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
    const own = ownOptions(options)
    this.#meet(this.#asked([this.#compiled(text, options, reply)]), own, reply, () =>
      this.#handler.query(text, own, reply),
    )
  }

  execute(id: string, resultMetadataId: string | null, options: QueryOptions, reply: Reply): void {
    if (this.#rules === null) return this.#handler.execute(id, resultMetadataId, options, reply)
    const own = ownOptions(options)
    this.#meet(this.#asked([this.#prepared(id)]), own, reply, () =>
      this.#handler.execute(id, resultMetadataId, own, reply),
    )
  }

  batch(type: BatchType, entries: readonly BatchEntry[], options: QueryOptions, reply: Reply): void {
    if (this.#rules === null) return this.#handler.batch(type, entries, options, reply)
    const own = ownOptions(options)
    const ownEntries = entries.map(({ query, preparedId, values }) => ({
      query,
      preparedId,
      values: ownValues(values),
    }))
    const asked = this.#asked(
      entries.map(({ query, preparedId }) =>
        query === null ? this.#prepared(preparedId ?? "") : this.#compiled(query, options, reply),
      ),
    )
    this.#meet({ ...asked, writeType: writeTypeOfBatch(type) }, own, reply, () =>
      this.#handler.batch(type, ownEntries, own, reply),
    )
  }

  /** Null: it will be refused, by whoever runs it. */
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

  #asked(statements: readonly (Prepared | null)[]): Asked {
    const known = statements.filter((statement) => statement !== null)
    const [first] = known
    return {
      texts: known.map(({ text }) => text.toLowerCase()),
      tables: known.flatMap(({ plan }) => tablesOf(plan)),
      writeType: first === undefined ? "SIMPLE" : writeTypeOf(first.plan),
    }
  }

  #meet(asked: Asked, options: QueryOptions, reply: Reply, run: () => void): void {
    const rule = this.#rules?.find((each) => fits(each, asked, options.consistency))
    if (rule === undefined) return run()
    this.#answer(rule, asked, options, reply, run).catch((error: unknown) => reply.error(clientErrorOf(error)))
  }

  async #answer(rule: ReplyRule, asked: Asked, options: QueryOptions, reply: Reply, run: () => void): Promise<void> {
    if (rule.isOnce && !(await this.#parts.claim(rule.id))) return run()
    if (rule.delayMs > 0) await this.#parts.clock.sleep(rule.delayMs)
    if (rule.error === null) return run()
    reply.error(this.#errorOf(rule.error, asked, options))
  }

  /** As if one acknowledgement had been missing. */
  #errorOf(
    name: (typeof REPLY_ERRORS)[number],
    { tables, writeType }: Asked,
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

function fits(
  { table, statement, consistency: level }: ReplyRule,
  { tables, texts }: Asked,
  consistency: Consistency,
): boolean {
  // What drivers ask when they connect is meant only when it is named.
  const isMeant = ({ keyspace, name }: TableSchema): boolean =>
    table === null ? !/^system(_|$)/.test(keyspace) : [table, table.toLowerCase()].includes(`${keyspace}.${name}`)
  // A statement that touches no rows, such as CREATE, is met by its text alone.
  if (tables.length === 0 ? table !== null || statement === null : !tables.some(isMeant)) return false
  if (statement !== null && !texts.some((text) => text.includes(statement.toLowerCase()))) return false
  return level === null || consistencyOf(level) === consistency
}

/** By the name that cqlsh takes; null: there is none. */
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
