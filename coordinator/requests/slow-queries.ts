// Clients' requests that took long: for system_views.slow_queries. The last ones are kept, each text once for a table: how often it
// was slow, and how slow.
import type { TableId } from "../../data/schema.ts"
import { loggedText } from "./logged-text.ts"

export interface SlowQuery {
  readonly table: TableId
  readonly query: string
  /** When it was slow last. */
  atMicros: number
  times: number
  minMs: number
  maxMs: number
  sumMs: number
}

/** Cassandra's slow_query_log_timeout. */
export const DEFAULT_SLOW_QUERY_MS = 500
const MOST = 1000
const MAX_QUERY_BYTES = 2000

export class SlowQueries {
  /** Milliseconds from which on a request is slow; 0: none is. */
  thresholdMs = DEFAULT_SLOW_QUERY_MS
  /** The one that was slow last is the last. */
  readonly #queries = new Map<string, SlowQuery>()

  /** `statement`: as Reply.statement, which a batch has several of. */
  add(table: TableId, statement: string | readonly string[] | null, tookMs: number, nowMicros: number): void {
    const query = loggedText(typeof statement === "string" ? [statement] : (statement ?? []), MAX_QUERY_BYTES).text
    const key = `${table} ${query}`
    const known = this.#queries.get(key) ?? { table, query, atMicros: 0, times: 0, minMs: Infinity, maxMs: 0, sumMs: 0 }
    known.atMicros = nowMicros
    known.times++
    known.minMs = Math.min(known.minMs, tookMs)
    known.maxMs = Math.max(known.maxMs, tookMs)
    known.sumMs += tookMs
    this.#queries.delete(key)
    this.#queries.set(key, known)
    if (this.#queries.size <= MOST) return
    const [oldest] = this.#queries.keys()
    this.#queries.delete(oldest as string)
  }

  all(): Iterable<Readonly<SlowQuery>> {
    return this.#queries.values()
  }
}
