// Compares reads of one view with SQLite. The view's key comes from system_schema, as it does for a driver.
import { isAddedKey } from "../../../data/schema/logical-columns.ts"
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import type { ColumnDescriptor, TableDescriptor } from "../../../data/schema/schema.ts"
import { shownTable } from "../../../data/schema/shown-table.ts"
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import type { Column, Read } from "./feature.ts"
import { type Row, expectRows, literalOf, rowText, rowsOf } from "./rows.ts"
import type { SendOptions, Session } from "./session.ts"
import type { Sqlite } from "./sqlite.ts"

export interface SchemaColumn extends Column {
  readonly kind: string
  readonly position: number
  readonly direction: string
}

/** A row that a scan has returned, with each column's serialized value. */
interface Sample {
  readonly row: Row
  readonly bytes: ReadonlyMap<string, Buffer | null>
}

type BoundRead = Read & Pick<SendOptions, "values">

/** The types that SQLite orders as CQL does. */
const ORDERED = /^(\w*int|double|decimal|text|ascii|boolean|timestamp|date)$/

const quoted = ({ name }: Column): string => `"${name}"`

export class ViewReader {
  readonly name: string
  readonly columns: readonly SchemaColumn[]
  readonly partitionKey: readonly SchemaColumn[]
  readonly clustering: readonly SchemaColumn[]
  readonly #session: Session
  /** The columns of `SELECT *`, which omits the key columns that the view added. */
  readonly selected: readonly SchemaColumn[]
  readonly #hasHiddenKey: boolean
  /** Whether a scan returns every key column, apart from the constant of a view with one partition. */
  readonly #showsKey: boolean
  /** Rows stay here after they have left the view, so that reads also ask for keys that must be absent. */
  readonly #samples = new Map<string, Sample>()

  private constructor(
    session: Session,
    stored: TableDescriptor,
    columns: readonly SchemaColumn[],
    hasHiddenKey: boolean,
  ) {
    const { listed, wrappedColumns = [] } = stored.view!
    this.#hasHiddenKey = hasHiddenKey
    this.#session = session
    this.name = stored.name
    this.columns = columns.toSorted((a, b) => a.position - b.position)
    this.selected = this.columns.filter((column) => listed?.includes(column.name) !== false)
    this.partitionKey = this.columns.filter(({ kind }) => kind === "partition_key")
    this.clustering = this.columns.filter(({ kind }) => kind === "clustering")
    // system_schema omits the wrapper of a term that the view does not select.
    const isOmitted = (column: ColumnDescriptor): boolean =>
      column.kind === "clustering" && isAddedKey(column) && !wrappedColumns.some(({ key }) => key === column.name)
    this.#showsKey =
      !shownTable(resolveTable(stored)).clustering.some(isOmitted) &&
      this.#key.every((column) => this.selected.includes(column) || column.name === "scope")
  }

  static async open(session: Session, name: string, hasHiddenKey = false): Promise<ViewReader> {
    const columns = await session.rows(
      "SELECT column_name AS name, type, kind, position, clustering_order AS direction FROM system_schema.columns " +
        `WHERE keyspace_name = 'ks' AND table_name = '${name}'`,
    )
    const stored = session.stored.find((table) => table.name === name)!
    return new ViewReader(session, stored, columns as unknown as SchemaColumn[], hasHiddenKey)
  }

  /** Reads the whole view. Each key must be unique, and each partition contiguous and in clustering order. */
  async scan(expected: Sqlite | null, options: SendOptions): Promise<Row[]> {
    const text = `SELECT * FROM ${this.name}`
    const result = await this.#session.allPages(text, options)
    const rows = rowsOf(result)
    rows.forEach((row, at) => {
      const bytes = new Map(result.metadata!.columns.map(({ name }, index) => [name, result.rows[at]![index] ?? null]))
      this.#samples.set(keyText(row, this.#key), { row, bytes })
    })
    if (expected === null) return rows
    const what = `${text} ${JSON.stringify(options)}`
    const order = rows.map((row) => keyText(row, this.partitionKey))
    const place = (row: Row): number => order.indexOf(keyText(row, this.partitionKey))
    const wanted = expected
      .rows(this.#isOrdered ? text + this.#sqlOrderBy(false) : text)
      .toSorted((a, b) => place(a) - place(b))
    expectRows(what, rows, wanted, this.#isOrdered)
    if (!this.#hasHiddenKey && this.#showsKey && new Set(rows.map((row) => keyText(row, this.#key))).size < rows.length)
      throw new Error(`${what} repeats a key`)
    return rows
  }

  /** Compares a scan that has a limit with `all`, the result of a full scan. */
  async limitedScan(random: Random, all: readonly Row[], options: SendOptions): Promise<void> {
    const limit = 1 + random.below(all.length + 1)
    const each = this.clustering.length > 0 && this.#showsKey && oneIn(random, 2) ? 1 + random.below(2) : undefined
    const text = `SELECT * FROM ${this.name} ${each === undefined ? "" : `PER PARTITION LIMIT ${each} `}LIMIT ${limit}`
    const partitions =
      each === undefined ? [all] : [...Map.groupBy(all, (row) => keyText(row, this.partitionKey)).values()]
    const wanted = partitions.flatMap((rows) => rows.slice(0, each)).slice(0, limit)
    expectRows(`${text} ${JSON.stringify(options)}`, await this.#session.rows(text, options), wanted, true)
  }

  async compare(
    { cql, sql, isOrdered, values = [] }: BoundRead,
    expected: Sqlite,
    options: SendOptions,
  ): Promise<void> {
    const rows = await this.#session.rows(cql, { ...options, values })
    expectRows(`${cql} ${JSON.stringify(options)}\n  SQLite: ${sql}`, rows, expected.rows(sql), isOrdered)
  }

  /** Draws a read by a prefix of the key, possibly with a slice, IN, reversed order and a limit. */
  drawRead(random: Random): BoundRead {
    const count = `SELECT count(*) AS n FROM ${this.name}`
    const samples = [...this.#samples.values()].filter(({ row }) => this.#hasReadableKey(row))
    if (samples.length === 0 || !this.#isOrdered || oneIn(random, 12)) return { cql: count, sql: count }
    const sample = pick(random, samples)
    const values: (Buffer | null)[] = []
    const literals: string[] = []
    const marker = ({ name, type }: Column, { row, bytes } = pick(random, samples)): string => {
      values.push(bytes.get(name) ?? null)
      literals.push(literalOf(row[name] ?? null, type))
      return "?"
    }
    const prefix = this.partitionKey.length + random.below(2) * random.below(this.clustering.length + 1)
    const listed = oneIn(random, 4) ? random.below(prefix) : Infinity
    const conditions = this.#key.slice(0, prefix).map((column, at) => {
      const first = marker(column, sample)
      return `${quoted(column)} ${at === listed ? `IN (${first}, ${marker(column)})` : `= ${first}`}`
    })
    const sliced = this.#key[prefix]
    for (const operator of [">", "<"]) {
      if (sliced === undefined || !oneIn(random, 3)) continue
      conditions.push(`${quoted(sliced)} ${operator}${pick(random, ["", "="])} ${marker(sliced)}`)
    }
    const some = shuffled(random, this.selected.map(quoted)).slice(0, 2).join(", ")
    const isCount = oneIn(random, 8)
    const select = isCount ? count : `SELECT ${pick(random, ["*", "*", some])} FROM ${this.name}`
    const marked = `${select} WHERE ${conditions.join(" AND ")}`
    const literal = marked.replaceAll("?", () => literals.shift()!)
    const isOrdered = !isCount && listed >= this.partitionKey.length
    const isReversed = isOrdered && oneIn(random, 2)
    const limit = isOrdered && oneIn(random, 2) ? ` LIMIT ${1 + random.below(3)}` : ""
    const tail = (isReversed ? this.#orderBy(true) : "") + limit
    const sql = literal + this.#sqlOrderBy(isReversed) + limit
    return { sql, isOrdered, ...(oneIn(random, 2) ? { cql: marked + tail, values } : { cql: literal + tail }) }
  }

  /** As in Cassandra, WHERE rejects an empty partition key, so only scans return such a row. */
  #hasReadableKey(row: Row): boolean {
    const isEmpty = this.partitionKey.length === 1 && row[this.partitionKey[0]!.name] === ""
    return !isEmpty && this.#key.every(({ name }) => (row[name] ?? null) !== null)
  }

  get #key(): SchemaColumn[] {
    return [...this.partitionKey, ...this.clustering]
  }

  get #isOrdered(): boolean {
    return this.#showsKey && this.#key.every(({ type }) => ORDERED.test(type))
  }

  #orderBy(isReversed: boolean): string {
    const terms = this.clustering.map(
      (column) => `${quoted(column)} ${(column.direction === "desc") === isReversed ? "ASC" : "DESC"}`,
    )
    return terms.length === 0 ? "" : ` ORDER BY ${terms.join(", ")}`
  }

  /** Rows with the same visible key must be in the order in which the view's SQLite query returns them. */
  #sqlOrderBy(isReversed: boolean): string {
    const visible = this.#orderBy(isReversed)
      .replaceAll(" ASC", " ASC NULLS LAST")
      .replaceAll(" DESC", " DESC NULLS FIRST")
    return this.#hasHiddenKey && visible !== "" ? `${visible}, rowid ${isReversed ? "DESC" : "ASC"}` : visible
  }
}

function keyText(row: Row, columns: readonly Column[]): string {
  const names = columns.map(({ name }) => name)
  return rowText(row, names)
}
