// `import { subscribe } from "belvedere"`: a live query as an async iterator. It uses the application's own copy of
// cassandra-driver.
//
// A page is requested only when the consumer asks for an update, so nothing is buffered, and a slow consumer skips
// states. The paging state describes the rows that were last yielded, so a failed request can be repeated on any node.
import { setTimeout as sleep } from "node:timers/promises"
import { ERROR_CODE, TRANSIENT_CODES } from "../../cql/errors.ts"
import { isSubscription, maxPageWaitMs, selectedPart, subscriptionTo } from "../../cql/language/subscription-text.ts"

/** The part of cassandra-driver's `Client` that `subscribe` uses. */
interface DriverClient {
  readonly hosts: { get(address: string): unknown }
  connect(): Promise<void>
  execute(query: string, params: object, options: object): Promise<unknown>
}

export interface SubscribeOptions {
  /** One of the driver's `types.consistencies`. Defaults to the client's level. */
  readonly consistency?: number
  /** Ends the iteration without an error, even while it is waiting for a change. */
  readonly signal?: AbortSignal
  /** Called before each retry. The rows may be stale until the next update. Throw to end the iteration. */
  readonly onRetry?: (error: Error) => void
}

export interface LiveUpdate<Row> {
  /** The whole result, in the query's order. Each update has a new array. */
  readonly rows: Row[]
  /** What turns the previous update's rows into these. */
  readonly changes: LiveChange<Row>[]
}

/** "reset" discards all rows. It starts the first update, and may start any other. `previous` is null for a new row. */
export type LiveChange<Row> =
  | { readonly op: "reset" }
  | { readonly op: "upsert"; readonly row: Row; readonly previous: Row | null }
  | { readonly op: "delete"; readonly row: Row }

interface Page {
  readonly info: { readonly queriedHost: string }
  readonly columns: readonly { readonly name: string }[]
  readonly rows: readonly (Record<string, unknown> & { op: string; op_from: number | null; op_to: number | null })[]
  readonly pageState: string
}

interface DriverError extends Error {
  readonly code?: number
  /** The error of each host that was tried. */
  readonly innerErrors?: Readonly<Record<string, DriverError | null>> | null
  readonly isSocketError?: boolean
}

/** The driver's default. */
const READ_TIMEOUT_MS = 12_000
const FIRST_RETRY_MS = 100
const MAX_RETRY_MS = 2000

/**
 * Yields the result of a SELECT or SUBSCRIBE statement at once, then whenever it changes or an outage ends. Timeouts,
 * unavailable replicas and lost connections are retried without limit. Other errors are thrown, as is a failure of the
 * client's first connection.
 */
export async function* subscribe<Row = Record<string, unknown>>(
  client: DriverClient,
  query: string,
  params: readonly unknown[] | Readonly<Record<string, unknown>> = [],
  { consistency, signal, onRetry, ...others }: SubscribeOptions = {},
): AsyncGenerator<LiveUpdate<Row>, void, undefined> {
  if (Object.keys(others).length > 0) throw new TypeError(`unknown option: ${Object.keys(others).join(", ")}`)
  if (typeof query !== "string") throw new TypeError("query: expected a SELECT or SUBSCRIBE statement")
  let statement = isSubscription(query) ? query : subscriptionTo(query)
  const readTimeout = READ_TIMEOUT_MS + maxPageWaitMs(statement)
  // Any page size turns paging on. An idempotent request would start speculative executions while it waits.
  const options = { consistency, readTimeout, prepare: true, fetchSize: 5000, isIdempotent: false }
  const rows: Row[] = []
  let pageState: string | undefined
  let host: unknown
  await unlessAborted(signal, () => client.connect())
  for (let failures = 0; ;) {
    let page: Page | null
    try {
      const request = { ...options, pageState, host }
      page = await unlessAborted(signal, () => client.execute(statement, params, request) as Promise<Page>)
    } catch (error) {
      if (!isTransient(error as Error, pageState === undefined)) throw error
      // The driver hides why it could not prepare a statement again, but reports the error for a text that is new to it.
      if (isUnprepared(error as Error)) statement += " "
      onRetry?.(error as Error)
      host = undefined
      const delayMs = Math.min(FIRST_RETRY_MS * 2 ** failures++, MAX_RETRY_MS)
      await unlessAborted(signal, () => sleep(delayMs, undefined, { signal }))
      continue
    }
    if (page === null) return
    pageState = page.pageState
    // Stay with this coordinator: it has the previous result, so it can send differences instead of resets.
    host = client.hosts.get(page.info.queriedHost)
    const changes = applyPage(rows, page)
    if (changes.length > 0 || failures > 0) yield { rows: rows.slice(), changes }
    failures = 0
  }
}

function applyPage<Row>(rows: Row[], page: Page): LiveChange<Row>[] {
  const columns = selectedPart(page.columns)
  const changes: LiveChange<Row>[] = []
  for (const change of page.rows) {
    const { op, op_from: from, op_to: to } = change
    const previous = from === null ? null : (rows.splice(from, 1)[0] as Row)
    if (op === "reset") {
      rows.length = 0
      changes.push({ op })
    } else if (op === "delete") changes.push({ op, row: previous as Row })
    else if (op === "upsert") {
      const row = Object.fromEntries(columns.map(({ name }) => [name, change[name]])) as Row
      rows.splice(to as number, 0, row)
      changes.push({ op, row, previous })
    }
  }
  return changes
}

/** Errors are recognized by name, because the application's driver may be another copy than this package's. */
function isTransient(error: DriverError, isFirstPage: boolean): boolean {
  // A query that has never succeeded may be at fault itself, for example by reading too many tombstones.
  if (isFirstPage && error.code === ERROR_CODE.readFailure) return false
  if (error.name === "ResponseError") return TRANSIENT_CODES.has(error.code as number)
  // The inner errors are null once the client has been shut down.
  if (error.name === "NoHostAvailableError") return error.innerErrors !== null
  return error.isSocketError === true || ["OperationTimedOutError", "BusyConnectionError"].includes(error.name)
}

function isUnprepared({ innerErrors }: DriverError): boolean {
  return Object.values(innerErrors ?? {}).some((inner) => inner?.code === ERROR_CODE.unprepared)
}

/** Resolves with null as soon as `signal` is aborted. */
function unlessAborted<T>(signal: AbortSignal | undefined, start: () => Promise<T>): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const abort = (): void => resolve(null)
    if (signal?.aborted) return abort()
    signal?.addEventListener("abort", abort)
    start()
      .finally(() => signal?.removeEventListener("abort", abort))
      .then(resolve, reject)
  })
}
