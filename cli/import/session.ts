// The connections of an import. The source gets a Reader, which refuses every statement that is not a read, and the
// target gets a Writer. Both reconnect when their connection is lost.
import { setTimeout as sleep } from "node:timers/promises"
import { CONSISTENCY, ERROR_CODE } from "../../cql/errors.ts"
import { timeUuidMs } from "../../cql/functions/time-functions.ts"
import { jsonText } from "../../cql/values/value-text.ts"
import { ThrottledRetries } from "../../node/support/throttled-retries.ts"
import {
  BATCH_TYPE,
  type BoundStatement,
  Connection,
  type ConnectionOptions,
  type RequestOptions,
  isTransient,
} from "../client/connection.ts"
import { ClientTimeoutError, ConnectionError } from "../client/frame-socket.ts"
import { type Prepared, type Result, ServerError } from "../client/response.ts"
import { COPIES_MASKS, INERT_MASKS } from "../../cql/request.ts"
import { ServerWarnings } from "../client/server-warnings.ts"

export type Side = "source" | "target"

/** A statement with its values. An undefined value is unset. */
export interface Statement {
  readonly text: string
  readonly values: BoundStatement["values"]
}

/** Without progress, the pauses between these attempts add up to about a minute. */
const MAX_ATTEMPTS = 12
const FIRST_PAUSE_MS = 100
const MAX_TTL_SECONDS = 20 * 365 * 86_400
const UNAVAILABLE_ADVICE = {
  source: "--from-consistency ONE needs fewer replicas; --correct needs all",
  target: "counters and lists need every replica, and other rows need a quorum; --correct needs all",
} as const

/** A request kept failing with errors that are usually temporary. */
export class RetriesExhaustedError extends Error {}

/** Returns null for a statement that the server rejects. Use it as the `catch` handler of a probe. */
export function nullIfRejected(error: unknown): null {
  if (error instanceof ServerError) return null
  throw error
}

export class Reader {
  readonly side: Side
  readonly options: ConnectionOptions
  /** The consistency level for the rows of users' tables. */
  readonly consistency: number
  readonly #prepared = new Map<string, Prepared>()
  readonly #retries = new ThrottledRetries({
    maxAttempts: MAX_ATTEMPTS,
    firstPauseMs: FIRST_PAUSE_MS,
    sleep,
    isClientTimeout: (error) => error instanceof ClientTimeoutError,
  })
  #connection: Connection | null = null
  #opening: Promise<Connection> | null = null
  #clockOffsetMs = 0
  #majorVersion = 0
  #isClosed = false

  constructor(side: Side, options: ConnectionOptions, consistency: number) {
    this.side = side
    this.options = options
    this.consistency = consistency
  }

  /** Connects without retrying, and measures the offset of the server's clock. */
  async open(): Promise<void> {
    const connection = await this.connection()
    let shortestMs = Infinity
    for (let sample = 0; sample < 3; sample++) {
      const sentMs = Date.now()
      const { rows } = await connection.query("SELECT now(), release_version FROM system.local")
      const elapsedMs = Date.now() - sentMs
      this.#majorVersion = Number.parseInt(String(rows[0]?.[1]))
      if (elapsedMs >= shortestMs) continue
      shortestMs = elapsedMs
      this.#clockOffsetMs = timeUuidMs(rows[0]?.[0] as Buffer) - (sentMs + elapsedMs / 2)
    }
  }

  /** The time on the server's clock, which is the clock that its TTLs count by. */
  nowSeconds(): number {
    return Math.floor((Date.now() + this.#clockOffsetMs) / 1000)
  }

  /** A time by which everything that has a TTL now has expired. Before Cassandra 5, time ends in 2038. */
  lastExpirySeconds(): number {
    return this.#majorVersion < 5 ? 2 ** 31 - 2 : this.nowSeconds() + MAX_TTL_SECONDS + 60
  }

  nowMicros(): bigint {
    return BigInt(Math.floor(1000 * (Date.now() + this.#clockOffsetMs)))
  }

  get protocolVersion(): number {
    return this.#connection?.protocolVersion ?? 0
  }

  /**
   * Repeats `attempt` while it fails with temporary errors (throttled-retries.ts). REQUIRES: `attempt` is idempotent, and does
   * not call `retry` itself.
   */
  async retry<T>(attempt: (failures: number) => Promise<T>): Promise<T> {
    const mayRepeat = (error: unknown): boolean => isTransient(error) && !this.#isClosed
    try {
      return await this.#retries.run((failures) => attempt(Math.min(failures, MAX_ATTEMPTS)), mayRepeat)
    } catch (error) {
      if (!mayRepeat(error)) throw error
      const isUnavailable = error instanceof ServerError && error.code === ERROR_CODE.unavailable
      const advice = isUnavailable ? ` (${UNAVAILABLE_ADVICE[this.side]})` : ""
      throw new RetriesExhaustedError(`The ${this.side} keeps failing: ${(error as Error).message}${advice}`)
    }
  }

  /** Prepares a SELECT. */
  async prepare(text: string): Promise<Prepared> {
    checkIsRead(text)
    return this.retry(() => this.prepared(text))
  }

  /** Makes one attempt to run a SELECT as a prepared statement. */
  async select(text: string, options: RequestOptions): Promise<Result> {
    checkIsRead(text)
    const prepared = await this.prepared(text)
    return (await this.connection()).execute(prepared, { consistency: this.consistency, ...options })
  }

  /** Reads all pages of a small result, such as a system table. Rows are objects, with values as SELECT JSON has them. */
  async objects<T>(text: string): Promise<T[]> {
    checkIsRead(text)
    const objects: T[] = []
    for (let paging = {}; ;) {
      const options = { consistency: CONSISTENCY.one, pageSize: 1000, ...paging }
      const { columns, rows, pagingState } = await this.retry(async () =>
        (await this.connection()).query(text, options),
      )
      for (const row of rows) {
        const entries = columns.map(({ name, type }, at) => [name, JSON.parse(jsonText(type, row[at] ?? null))])
        objects.push(Object.fromEntries(entries) as T)
      }
      if (pagingState === null) return objects
      paging = { pagingState }
    }
  }

  close(): void {
    this.#isClosed = true
    this.#connection?.close()
  }

  protected async prepared(text: string): Promise<Prepared> {
    const prepared = this.#prepared.get(text) ?? (await (await this.connection()).prepare(text))
    this.#prepared.set(text, prepared)
    return prepared
  }

  protected async connection(): Promise<Connection> {
    if (this.#connection?.isClosed === false) return this.#connection
    if (this.#isClosed) throw new ConnectionError("the connection was closed")
    // Concurrent requests wait for the same attempt.
    this.#opening ??= Connection.open({ ...this.options, startup: { [COPIES_MASKS]: "true" } }).finally(
      () => (this.#opening = null),
    )
    this.#connection = await this.#opening
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
    if (this.#isClosed) this.#connection.close()
    return this.#connection
  }
}

export class Writer extends Reader {
  /** Those of `write`, and those about masks. The other warnings of schema statements are advice for their authors. */
  readonly warnings = new ServerWarnings()

  /** Makes one attempt to run a statement that has no values. */
  async attempt(text: string): Promise<Result> {
    const result = await (await this.connection()).query(text)
    this.warnings.add(result.warnings.filter((warning) => warning.includes(INERT_MASKS)))
    return result
  }

  /** Makes one attempt to apply statements on one partition, atomically. */
  async write(statements: readonly Statement[], options: RequestOptions): Promise<void> {
    const bound: BoundStatement[] = []
    for (const { text, values } of statements) bound.push({ prepared: await this.prepared(text), values })
    const connection = await this.connection()
    const [only] = bound
    const { warnings } = await (only !== undefined && bound.length === 1
      ? connection.execute(only.prepared, { ...options, values: only.values })
      : connection.batch(BATCH_TYPE.unlogged, bound, options))
    this.warnings.add(warnings)
  }
}

function checkIsRead(text: string): void {
  if (!/^(SELECT|DESCRIBE|LIST) /.test(text))
    throw new Error(`Refusing to send a statement that is not a read: ${text}`)
}
