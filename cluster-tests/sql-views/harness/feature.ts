// What a kind of view supplies to be tested against SQLite. Each file in ../features exports one Feature as FEATURE, and
// a test file passes it to `testFeature` (suite.ts).
import type { Random } from "../../../runtime/random.ts"
import type { Session } from "./session.ts"
import type { BaseRows, Sqlite } from "./sqlite.ts"
import { TABLES, type Table } from "./tables.ts"

/** The same thing in both languages. */
export interface Query {
  readonly cql: string
  readonly sql: string
}

/**
 * `cql` is what follows AS in CREATE MATERIALIZED VIEW. `sql` returns the same column names, in any order of rows and
 * columns. Both may name the tables of tables.ts and the views that precede this one in its list.
 */
export interface View extends Query {
  readonly name: string
  /** Clauses between the view's name and AS. */
  readonly clauses?: string
  /** Set if the key ends in a hidden column, so that the visible key may repeat. */
  readonly hasHiddenKey?: boolean
}

export interface Column {
  readonly name: string
  /** The CQL type. */
  readonly type: string
}

export interface Read extends Query {
  readonly isOrdered?: boolean
}

/** A client that runs beside the writes and faults. Simulated time may jump by a day while it waits. */
export interface ConcurrentClient {
  /** Called each time that the views have been found equal to `expected`. No write is sent until it resolves. */
  check(expected: Sqlite): Promise<void>
  stop(): void
}

export interface Feature {
  /** The name of its test file, without ".test.ts". */
  readonly name: string
  /** Draws a view, preceded by any views that it is defined on. All their names start with `name`. */
  draw(random: Random, name: string): readonly View[]
  /** The views for lifecycle.ts and features.processes.test.ts. Each must have rows after `exampleWrites`. */
  readonly examples: readonly View[]
  /** Draws a read of a view, in addition to the reads by key that every view gets. */
  drawRead?(random: Random, view: string, columns: readonly Column[]): Read
  /** Replaces SQLite as the oracle. The views are then only scanned, because `*` need not return their keys. */
  compare?(session: Session, base: BaseRows, views: readonly View[]): Promise<void>
  /** Called before the first write, with the views that exist by then. */
  startClient?(session: Session, random: Random, views: readonly View[]): ConcurrentClient
}

/** A view whose query is the same in both languages. `key` is appended to the CQL. */
export function sameView(name: string, query: string, key = ""): View {
  return { name, cql: `${query} ${key}`, sql: query }
}

export function createStatement({ name, clauses = "", cql }: View): string {
  return `CREATE MATERIALIZED VIEW IF NOT EXISTS ${name} ${clauses} AS ${cql}`
}

export function mentions({ cql }: View, name: string): boolean {
  return new RegExp(`(FROM(\\s+\\w+\\s+\\w+,)*|JOIN|hop\\(|tumble\\()\\s*(ks\\.)?${name}\\b`, "i").test(cql)
}

/** The tables that `views` depend on, directly or through others among `all`. */
export function baseTables(views: readonly View[], all: readonly View[] = views): Table[] {
  const needed = [...views]
  for (const source of all.toReversed()) if (needed.some((view) => mentions(view, source.name))) needed.push(source)
  return TABLES.filter(({ name }) => needed.some((view) => mentions(view, name)))
}
