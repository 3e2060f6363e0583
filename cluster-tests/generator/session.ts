// Runs generated steps against one keyspace and checks the responses. The `Server` interface hides whether the server
// is simulated or real.
import { CONSISTENCY, type Consistency, ERROR_CODE } from "../../cql/errors.ts"
import { OPCODE } from "../../cql/protocol/opcode.ts"
import { type ResponseFrame, type BatchStatement, errorOf } from "../../cql/protocol/client-side.ts"
import { compareValues } from "../../data/types/type-operations.ts"
import { type ResponseText, responseText } from "../../simulation/client/response-text.ts"
import type { CqlClient } from "../../simulation/client/cql-client.ts"
import { type Rows, Wrong, compare } from "./results.ts"
import { type RewriteCounts, type RewriteReader, checkRewrite } from "./rewrite-check.ts"
import type { Request, Step } from "./world.ts"

export interface Server {
  /** Returns a client of any node. */
  client(): Promise<CqlClient>
  /** Waits for `work`. Rejects if no response arrives or a node exits. */
  wait<T>(work: Promise<T>): Promise<T>
  /** Waits until the views have caught up with their base tables. */
  settle(): Promise<void>
  /** Flushes all memtables to SSTables. */
  flush(): Promise<void>
  /** Lets time pass, so that data with a TTL expires. */
  sleep(ms: number): Promise<void>
  nowSeconds(): number
  /** Waits until every replica has every write and the views have caught up. */
  converge(): Promise<void>
  readsOf: RewriteReader["readsOf"]
}

/** The error codes that blame the statement. The cluster is healthy, so any other code indicates a bug. */
const REJECTION_CODES: ReadonlySet<number> = new Set([
  ERROR_CODE.invalid,
  ERROR_CODE.syntax,
  ERROR_CODE.alreadyExists,
  ERROR_CODE.functionFailure,
  ERROR_CODE.config,
  ERROR_CODE.unauthorized,
])
const MAX_PAGES = 2000

type Prepared = NonNullable<ResponseText["prepared"]>

/**
 * The settings of a read. `nowSeconds` fixes the time for expiry, so that two reads can be compared; if it is null, the
 * server uses its own clock.
 */
interface ReadSettings {
  readonly nowSeconds: number | null
  readonly consistency: Consistency
}

export class Session {
  readonly #server: Server
  readonly #prepared = new Map<string, Prepared>()
  readonly #rewrites: RewriteCounts

  constructor(server: Server, rewrites: RewriteCounts) {
    this.#rewrites = rewrites
    this.#server = server
  }

  /**
   * Runs a step. Returns null if it was accepted, or the error message if it was rejected. Throws Wrong if a check
   * fails.
   */
  async run(step: Step): Promise<string | null> {
    switch (step.kind) {
      case "ask": {
        const answer = await this.#rows(step.request)
        return typeof answer === "string" ? answer : null
      }
      case "batch":
        return this.#batch(step)
      case "flush":
        await this.#server.flush()
        return null
      case "sleep":
        await this.#server.sleep(step.ms)
        return null
      case "same":
        return this.#same(step.requests)
      case "row":
        return this.#row(step)
      case "view":
        return this.#view(step)
      case "index":
        return this.#index(step)
    }
  }

  async #batch({ type, requests }: Extract<Step, { kind: "batch" }>): Promise<string | null> {
    const client = await this.#server.client()
    const statements: BatchStatement[] = []
    for (const { text, values, isPrepared } of requests) {
      const prepared = isPrepared ? await this.#prepare(client, text) : null
      if (prepared !== null && "opcode" in prepared) return this.#rejection(prepared)
      statements.push({ query: prepared === null ? text : prepared.id, values })
    }
    const answer = await this.#server.wait(client.batch(type, statements, { consistency: CONSISTENCY.quorum }))
    if (answer.opcode !== OPCODE.error) return null
    // The statement was prepared for a schema that has changed since.
    if (errorOf(answer).code === ERROR_CODE.unprepared) this.#prepared.clear()
    return errorOf(answer).code === ERROR_CODE.unprepared ? "unprepared" : this.#rejection(answer)
  }

  async #prepare(client: CqlClient, text: string): Promise<Prepared | ResponseFrame> {
    const known = this.#prepared.get(text)
    if (known !== undefined) return known
    const answer = await this.#server.wait(client.prepare(text))
    if (answer.opcode === OPCODE.error) return answer
    const { prepared } = responseText(answer)
    if (prepared === null) throw new Wrong("PREPARE gave no statement")
    this.#prepared.set(text, prepared)
    return prepared
  }

  async #same([one, other]: readonly [Request, Request]): Promise<string | null> {
    // A view that is still catching up with the last write could change between the two reads.
    if (/\bFROM w\d/.test(one.text)) await this.#server.settle()
    const now = this.#server.nowSeconds()
    const [left, right] = [await this.#rows(one, now), await this.#rows(other, now)]
    if (typeof left === "string" && typeof right === "string") return left
    if (typeof left === "string") throw new Wrong(`rejected with literals, but accepted with bound values: ${left}`)
    if (typeof right === "string")
      throw new Wrong(`accepted with literals, but rejected with bound values or paging: ${right}`)
    // Column names, and therefore JSON keys, depend on whether values are literals or bind markers, so they are not
    // compared.
    const rows = ({ lines }: Rows): string[] =>
      lines.slice(1).map((line) => (lines[0] === "[json] text" ? line.replaceAll(/"(?:[^"\\]|\\.)*": /g, "") : line))
    compare("the rows differ when values are bound or pages small", rows(left), rows(right))
    return null
  }

  async #row({ write, read, expected }: Extract<Step, { kind: "row" }>): Promise<string | null> {
    const written = await this.#rows(write)
    if (typeof written === "string") return written
    const found = await this.#rows(read)
    if (typeof found === "string") throw new Wrong(`a row that was written cannot be read: ${found}`)
    const hex = (row: readonly (Buffer | null)[] | undefined): string[] =>
      (row ?? []).map((cell) => cell?.toString("hex") ?? "null")
    compare(`a row is read back differently:\n${found.lines.join("\n")}`, hex(expected), hex(found.cells[0]))
    return null
  }

  async #view({ view, base, keyCount, forms }: Extract<Step, { kind: "view" }>): Promise<string | null> {
    await this.#server.settle()
    const now = this.#server.nowSeconds()
    const [derived, rows] = [await this.#rows(view, now), await this.#rows(base, now)]
    if (typeof derived === "string") return derived
    if (typeof rows === "string") return rows
    const wanted = rows.cells.filter((row) => !row.slice(0, keyCount).includes(null))
    const text = (row: readonly (Buffer | null)[]): string =>
      row
        .map((cell, index) => (cell === null ? null : (forms[index]?.(cell) ?? cell))?.toString("hex") ?? "null")
        .join(" | ")
    compare("a view differs from its table", wanted.map(text).toSorted(), derived.cells.map(text).toSorted())
    return null
  }

  async #index({ found, all, value, isOrdered }: Extract<Step, { kind: "index" }>): Promise<string | null> {
    const now = this.#server.nowSeconds()
    const [by, rows] = [await this.#rows(found, now), await this.#rows(all, now)]
    if (typeof by === "string") return by
    if (typeof rows === "string") return rows
    const wanted = value.bytes ?? Buffer.alloc(0)
    const order = compareValues(value.type)
    const isWanted = (cell: Buffer | null | undefined): boolean =>
      cell !== null && cell !== undefined && order(cell, 0, cell.length, wanted, 0, wanted.length) === 0
    const matching = rows.lines.filter((_line, index) => index === 0 || isWanted(rows.cells[index - 1]?.[0]))
    compare("an index query returns different rows from a full scan", matching.toSorted(), by.lines.toSorted())
    if (isOrdered === true) compare("an index finds the rows of a partition in another order", matching, by.lines)
    return null
  }

  /**
   * Returns all pages of the result, or the error message if the request was rejected. `nowSeconds` fixes the time for
   * expiry, so that two reads can be compared.
   */
  async #rows(request: Request, nowSeconds: number | null = null): Promise<Rows | string> {
    if (request.rewrite === undefined) return this.#pages(request, { nowSeconds, consistency: CONSISTENCY.quorum })
    await this.#server.converge()
    const now = nowSeconds ?? this.#server.nowSeconds()
    const reader: RewriteReader = {
      read: (each, consistency) => this.#pages(each, { nowSeconds: now, consistency }),
      readsOf: (views) => this.#server.readsOf(views),
      converge: () => this.#server.converge(),
    }
    return checkRewrite(request, request.rewrite, reader, this.#rewrites)
  }

  async #pages(request: Request, settings: ReadSettings): Promise<Rows | string> {
    const lines: string[] = []
    const cells: (readonly (Buffer | null)[])[] = []
    let pagingState: Buffer | null = null
    for (let page = 0; page < MAX_PAGES; page++) {
      const answer = await this.#send(request, pagingState, settings)
      if (answer.opcode === OPCODE.error) return this.#rejection(answer)
      const text = responseText(answer)
      // Find values that cannot be decoded as their type. Lists are exempt, because ttl() and writetime() return lists
      // that contain nulls.
      const odd = text.lines.find((line) => /(?:^|[ [({])0x[0-9a-f]* \((?!no list)/.test(line) && !line.includes("'"))
      // As in Cassandra, the timeuuid bound of an out-of-range time overflows into the version bits
      // (cql/far-times.txt).
      const isFarBound = odd !== undefined && /(?:(?:7f){8}|(?:80){8}) \(Invalid version/.test(odd)
      if (odd !== undefined && !isFarBound) throw new Wrong(`a value is invalid for its type: ${odd}`)
      const body = text.lines.filter((line) => !line.startsWith("warning: "))
      lines.push(...(page === 0 ? body : body.slice(1)))
      cells.push(...text.rows)
      pagingState = text.pagingState
      if (pagingState === null) return { lines, cells }
    }
    throw new Wrong(`more than ${MAX_PAGES} pages`)
  }

  #rejection(answer: ResponseFrame): string {
    const { code, message } = errorOf(answer)
    // Where Cassandra leaks a Java exception to the client, Belvedere imitates it, so such errors count as rejections
    // too.
    if (!REJECTION_CODES.has(code) && !(code === ERROR_CODE.server && message.startsWith("java.lang.")))
      throw new Wrong(`error 0x${code.toString(16)}: ${message}`)
    return message
  }

  async #send(
    request: Request,
    pagingState: Buffer | null,
    { nowSeconds, consistency }: ReadSettings,
  ): Promise<ResponseFrame> {
    const { text, values, names, isPrepared, pageSize } = request
    const parameters = {
      consistency,
      ...(values.length === 0 ? {} : { values }),
      ...(names === null || isPrepared ? {} : { names }),
      ...(pageSize === 0 ? {} : { pageSize }),
      ...(pagingState === null ? {} : { pagingState }),
      ...(nowSeconds === null ? {} : { nowSeconds }),
    }
    const client = await this.#server.client()
    if (!isPrepared) return this.#server.wait(client.query(text, parameters))
    for (let tries = 0; ; tries++) {
      const prepared = await this.#prepare(client, text)
      if ("opcode" in prepared) return prepared
      const answer = await this.#server.wait(client.execute(prepared.id, prepared.resultMetadataId, parameters))
      if (answer.opcode !== OPCODE.error || errorOf(answer).code !== ERROR_CODE.unprepared || tries > 1) return answer
      this.#prepared.delete(text)
    }
  }
}
