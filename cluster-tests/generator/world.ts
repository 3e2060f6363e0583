// A keyspace and what is asked of it, one step after the other. Steps are plain data: a run of them can be repeated, and
// cut down, without the generator.
//
//   ask      one request: any answer but one that means a bug
//   same     two ways to ask for the same rows: written out and in one piece, bound and in pages
//   batch    a BATCH message of statements, prepared and not
//   flush    what is in memory goes to files
//   sleep    some of what was written for a time expires
//   row      an INSERT of a whole row, and the row read back
//   view     a view beside its table
//   index    what an index finds beside what is there
//
// Every SELECT on a table that has views with query rewrite is also run with rewrite on and off (rewrite-check.ts).
import { isMultiCell } from "../../data/cql-type.ts"
import { type KeyForm, keyFormOf } from "../../data/types/key-form.ts"
import type { Random } from "../../runtime/random.ts"
import { Choices, EVERYTHING } from "./choices.ts"
import { type Fragment, LITERAL, type Value, cql, join, mustBind, write } from "./fragment.ts"
import { KEYSPACE, Model, type Table, columnsOf, isMultiCellCollection, keyColumns, nameOf } from "./model.ts"
import { RewriteViews } from "./rewrite-views.ts"
import { type SchemaChange, SchemaChanges } from "./schema-changes.ts"
import { type Select, Selects } from "./selects.ts"
import { createWideTable, fillPartition } from "./wide-partitions.ts"
import { Writes } from "./writes.ts"

/** Every node's own. */
const SYSTEM_TABLES = [
  "system.local",
  "system.peers_v2",
  "system.built_views",
  '"system"."IndexInfo"',
  "system_views.settings",
  "system_views.clients",
  "system_views.caches",
  "system_virtual_schema.columns",
]

export interface Request {
  readonly text: string
  readonly values: readonly (Buffer | null | undefined)[]
  readonly names: readonly string[] | null
  readonly isPrepared: boolean
  /** 0: all at once. */
  readonly pageSize: number
  /** Set for a SELECT on a table whose views may answer it. */
  readonly rewrite?: RewriteCheck
}

/** How the answers with query rewrite on and off are compared. */
export interface RewriteCheck extends Pick<Select, "isOrdered" | "isRepeatable"> {
  readonly views: readonly string[]
  /** How many leading result columns are the partition key; 0: they do not show it. */
  readonly partitionColumns: number
  /** Whether rewrite is switched off by ALTER MATERIALIZED VIEW as well. */
  readonly altersViews: boolean
}

export type Step =
  | {
      readonly kind: "ask"
      readonly request: Request
      /** The same without bound values; null: there is none. */ readonly literal: Request | null
    }
  | { readonly kind: "batch"; readonly type: number; readonly requests: readonly Request[] }
  | { readonly kind: "flush" }
  | { readonly kind: "sleep"; readonly ms: number }
  | { readonly kind: "same"; readonly requests: readonly [Request, Request] }
  | {
      readonly kind: "row"
      readonly write: Request
      readonly read: Request
      readonly expected: readonly (Buffer | null)[]
    }
  | {
      readonly kind: "view"
      readonly view: Request
      readonly base: Request
      readonly keyCount: number
      /** Of columns whose equal values may have other bytes in the view. */ readonly forms: readonly (KeyForm | null)[]
    }
  | {
      readonly kind: "index"
      readonly found: Request
      readonly all: Request
      readonly value: Value
      /** Both name one partition, so both have its order. Absent: no. */
      readonly isOrdered?: boolean
    }

export interface NextStep {
  readonly step: Step
  /** What a refusal is counted under; null: it may be refused, such as a statement that was made for an older schema. */
  readonly production: string | null
  /** To be called when it was not refused. */
  readonly accepted: () => void
}

const PAGE_SIZES = [1, 2, 3, 7, 100]
const REMEMBERED = 30

export class World {
  readonly #choices: Choices
  readonly #model = new Model()
  readonly #changes: SchemaChanges
  readonly #writes: Writes
  readonly #selects: Selects
  readonly #rewriteViews: RewriteViews
  readonly #first: Iterator<SchemaChange>
  /** Prepared earlier, perhaps for another schema. */
  readonly #prepared: Request[] = []

  constructor(random: Random, profile = EVERYTHING) {
    this.#choices = new Choices(random, profile)
    this.#changes = new SchemaChanges(this.#choices, this.#model)
    this.#writes = new Writes(this.#choices, this.#model)
    this.#selects = new Selects(this.#choices, this.#model)
    this.#rewriteViews = new RewriteViews(this.#choices, this.#model)
    this.#first = this.#firstChanges()
  }

  *#firstChanges(): Generator<SchemaChange> {
    yield* this.#changes.first()
    if (this.#choices.profile.hasExtensions !== true) return
    yield* createWideTable(this.#choices, this.#model)
    const wide = this.#model.tables.at(-1) as Table
    // Rows that the views are built from.
    for (let count = 0; count < 3; count++) {
      yield { text: literally(fillPartition(this.#choices, wide)).text, accepted: () => undefined }
    }
    for (const [index, table] of [wide, wide, wide, this.#model.tables[0] as Table].entries()) {
      const change = this.#rewriteViews.create(table, index === 0)
      if (change !== null) yield change
    }
  }

  next(): NextStep {
    const choices = this.#choices
    const first = this.#first.next()
    if (first.done !== true) return this.#change(first.value)
    if (this.#model.tables.length === 0) return this.#change(this.#changes.next())
    const { hasExtensions = false } = choices.profile
    return choices.weighted([
      [this.#model.rewriteViews.length > 0 ? 20 : 0, () => this.#select(this.#rewriteViews.select())],
      [hasExtensions ? 3 : 0, () => this.#fill()],
      [hasExtensions ? 1 : 0, () => this.#createRewriteView()],
      [50, () => this.#ask(this.#writes.next())],
      [35, () => this.#select(this.#selects.next())],
      [10, () => this.#same()],
      [3, () => this.#batch()],
      [
        1,
        () => ({
          step: choices.one([{ kind: "flush" as const }, { kind: "sleep" as const, ms: 2500 }]),
          production: null,
          accepted: () => undefined,
        }),
      ],
      [1, () => this.#ask([this.#question()])],
      [3, () => this.#row()],
      [2, () => this.#view()],
      [hasExtensions ? 6 : 2, () => this.#index()],
      // One takes Cassandra as long as fifty other statements.
      [choices.profile.isComparable ? 1 : 3, () => this.#change(this.#changes.next())],
      [
        this.#prepared.length > 0 ? 3 : 0,
        () => ({
          step: { kind: "ask" as const, request: choices.one(this.#prepared), literal: null },
          production: null,
          accepted: () => undefined,
        }),
      ],
    ])()
  }

  #change({ text, accepted }: SchemaChange): NextStep {
    const request = literally([text])
    return { step: { kind: "ask", request, literal: request }, production: productionOf(text), accepted }
  }

  #createRewriteView(): NextStep {
    const change = this.#rewriteViews.create(this.#choices.one(this.#model.tables.filter(({ base }) => base === null)))
    return this.#change(change ?? this.#changes.next())
  }

  #fill(): NextStep {
    const isSearched = (table: Table): boolean => table.indexes.length > 0 || this.#model.hasViews(table)
    const tables = this.#model.tables.filter((table) => isSearched(table) && columnsOf(table, "clustering").length > 0)
    const table = this.#choices.maybe(tables)
    return this.#ask(table === null ? this.#writes.next() : fillPartition(this.#choices, table))
  }

  #select(select: Select): NextStep {
    return this.#ask(select.fragment, this.#rewriteOf(select))
  }

  /** What a request needs in order to be run with rewrite on and off; nothing when its table has no such view. */
  #rewriteOf(select: Omit<Select, "fragment" | "isUnpaged">): Pick<Request, "rewrite"> {
    const { table, isOrdered, isRepeatable, showsPartitionKey = false } = select
    const views = this.#model.rewriteViewsOf(table).map(({ name }) => name)
    if (views.length === 0) return {}
    const partitionColumns = showsPartitionKey ? columnsOf(table, "partition_key").length : 0
    return { rewrite: { views, isOrdered, isRepeatable, partitionColumns, altersViews: this.#choices.chance(5) } }
  }

  /** A SELECT of plain columns, to be run with rewrite on and off. */
  #checked(request: Request, table: Table, isOrdered: boolean): Request {
    return { ...request, ...this.#rewriteOf({ table, isOrdered, isRepeatable: true }) }
  }

  #ask(fragment: Fragment, rewrite: Pick<Request, "rewrite"> = {}): NextStep {
    const pageSize = this.#choices.chance(70) ? 0 : this.#choices.one(PAGE_SIZES)
    const request = { ...this.#written(fragment, pageSize), ...rewrite }
    const accepted = (): void => {
      if (request.isPrepared) this.#prepared.push(request)
      if (this.#prepared.length > REMEMBERED) this.#prepared.shift()
    }
    const literal = mustBind(fragment) ? null : { ...literally(fragment), ...rewrite }
    return { step: { kind: "ask", request, literal }, production: productionOf(request.text), accepted }
  }

  /** Each value written or bound, in the usual form or in another. */
  #written(fragment: Fragment, pageSize: number): Request {
    const choices = this.#choices
    const percent = choices.one([0, 50, 100])
    const written = write(fragment, {
      binds: () => choices.chance(percent),
      named: choices.chance(20),
      unusual: () => !choices.profile.isComparable && choices.chance(30),
    })
    return { ...written, isPrepared: choices.chance(40), pageSize }
  }

  #same(): NextStep {
    const select = this.#selects.next()
    const { fragment, isRepeatable, isUnpaged } = select
    if (!isRepeatable || mustBind(fragment)) return this.#select(select)
    const written = this.#written(fragment, isUnpaged ? 0 : this.#choices.one(PAGE_SIZES))
    const other = { ...written, ...this.#rewriteOf(select) }
    return {
      step: { kind: "same", requests: [literally(fragment), other] },
      production: productionOf(other.text),
      accepted: () => undefined,
    }
  }

  #batch(): NextStep {
    const choices = this.#choices
    const { kind, statements } = this.#writes.batch(choices.one(this.#model.tables.filter(({ base }) => base === null)))
    const requests = statements
      .map((statement) => this.#written(statement, 0))
      .map((request) =>
        request.names === null ? request : { ...request, text: request.text.replaceAll(/:b\d+\b/g, "?"), names: null },
      )
    return {
      step: { kind: "batch", type: ["LOGGED", "UNLOGGED", "COUNTER"].indexOf(kind), requests },
      production: `${kind} batch message`,
      accepted: () => undefined,
    }
  }

  /** Of the schema, which must be told whatever is in it. */
  #question(): string {
    const choices = this.#choices
    const table = choices.one(this.#model.tables)
    const type = choices.maybe(this.#model.types)
    const { isComparable } = choices.profile
    return choices.one([
      `DESCRIBE ${table.base === null ? "TABLE" : "MATERIALIZED VIEW"} ${table.name}`,
      "DESCRIBE KEYSPACE",
      type === null ? "DESCRIBE TYPES" : `DESCRIBE TYPE ${type.name}`,
      ...(isComparable ? [] : [`SELECT * FROM ${choices.one(SYSTEM_TABLES)}`]),
      // The others have ids and times in them.
      ...[
        "columns",
        "types",
        "indexes",
        "functions",
        "aggregates",
        ...(isComparable ? [] : ["tables", "views", "dropped_columns"]),
      ].map((name) => `SELECT * FROM system_schema.${name} WHERE keyspace_name = '${KEYSPACE}'`),
    ])
  }

  #row(): NextStep {
    const table = this.#choices.maybe(this.#model.tables.filter(({ base, isCounter }) => base === null && !isCounter))
    if (table === null) return this.#ask(this.#writes.next())
    const { fragment, row } = this.#writes.whole(table)
    const where = join(
      keyColumns(table).map((column) => cql`${nameOf(column)} = ${row.get(column) as Value}`),
      " AND ",
    )
    const read = cql`SELECT ${table.columns.map(nameOf).join(", ")} FROM ${table.name} WHERE ${where}`
    const expected = [...row].map(([{ type }, { bytes }]) => {
      // What has no element is not there.
      if (isMultiCellCollection(type) && bytes?.readInt32BE(0) === 0) return null
      return isMultiCell(type) && type.kind === "udt" && /^(ffffffff)*$/.test(bytes?.toString("hex") ?? "")
        ? null
        : (bytes ?? null)
    })
    const requests = { write: this.#written(fragment, 0), read: this.#checked(this.#written(read, 0), table, true) }
    const step: Step = { kind: "row", ...requests, expected }
    return { step, production: "INSERT of a whole row", accepted: () => undefined }
  }

  #view(): NextStep {
    const view = this.#choices.maybe(this.#model.tables.filter(({ base }) => base !== null))
    if (view === null) return this.#select(this.#selects.next())
    const columns = view.columns.map(nameOf).join(", ")
    const all = (table: Table): Request =>
      this.#checked(literally([`SELECT ${columns} FROM ${table.name}`]), table, false)
    const clusterings = columnsOf(view.base as Table, "clustering").map(({ name }) => name)
    const forms = view.columns.map(({ name, type }) => (clusterings.includes(name) ? keyFormOf(type) : null))
    return {
      step: { kind: "view", view: all(view), base: all(view.base as Table), keyCount: keyColumns(view).length, forms },
      production: "SELECT of a view",
      accepted: () => undefined,
    }
  }

  /** Finds a value by its index; the column is the first of both. */
  #index(): NextStep {
    const indexes = this.#model.tables.flatMap((table) => table.indexes.map((index) => ({ table, ...index })))
    const index = this.#choices.maybe(
      indexes.filter(({ part, column }) => (part === "simple" || part === "full") && column.type.kind !== "vector"),
    )
    if (index === null) return this.#select(this.#selects.next())
    const { table, column } = index
    const value = this.#choices.one(column.pool)
    const all = cql`SELECT ${[column, ...table.columns.filter((each) => each !== column)].map(nameOf).join(", ")} FROM ${table.name}`
    const { hasExtensions = false } = this.#choices.profile
    const isOrdered = hasExtensions && column.kind === "regular" && this.#choices.chance(40)
    const named = isOrdered ? columnsOf(table, "partition_key") : []
    const partition = named.map((each) => cql`${nameOf(each)} = ${this.#choices.one(each.pool)}`)
    const found = cql`${all} WHERE ${join([...partition, cql`${nameOf(column)} = ${value}`], " AND ")}`
    const requests = {
      found: this.#checked(this.#written(found, this.#choices.one([0, ...PAGE_SIZES])), table, isOrdered),
      all: this.#checked(literally(isOrdered ? cql`${all} WHERE ${join(partition, " AND ")}` : all), table, isOrdered),
    }
    const step: Step = { kind: "index", ...requests, value, isOrdered }
    return { step, production: "SELECT by index", accepted: () => undefined }
  }
}

/** What every world begins with; USE is for each connection. */
export function createKeyspace(replicationFactor: number): Request {
  return literally([
    `CREATE KEYSPACE ${KEYSPACE} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${replicationFactor}}`,
  ])
}
export const USE_KEYSPACE: Request = literally([`USE ${KEYSPACE}`])

export function literally(fragment: Fragment): Request {
  return { ...write(fragment, LITERAL), isPrepared: false, pageSize: 0 }
}

/** The words that say what kind of statement it is. */
function productionOf(text: string): string {
  const batch = /^BEGIN (?:\w+ )?BATCH/.exec(text)
  if (batch !== null) return "BATCH"
  const words =
    /^(?:INSERT INTO \S+ JSON|INSERT|UPDATE|DELETE|SELECT(?: JSON| DISTINCT)*|TRUNCATE|\w+ (?:MATERIALIZED )?\w+)/.exec(
      text,
    )?.[0] ?? text.slice(0, 10)
  const clauses = ["GROUP BY", "ANN OF", "ALLOW FILTERING", " IF "].filter((clause) => text.includes(clause))
  return [words.replace(/INTO \S+ /, ""), ...clauses.map((clause) => clause.trim())].join(" ")
}
