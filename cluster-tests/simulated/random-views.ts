// Generates random tables of ints and random views of them. Each comes with a model that computes its expected rows
// from the rows of the tables.
import type { Random } from "../../runtime/random.ts"

export type ModelRow = Readonly<Record<string, number | null>>
export type TableRows = ReadonlyMap<string, readonly ModelRow[]>

/** A table or a view, with its definition and its model. */
export interface Modelled {
  readonly name: string
  readonly create: string
  readonly columns: readonly string[]
  readonly partitionKey: readonly string[]
  readonly clustering: readonly string[]
  /** The PRIMARY KEY clause. `orderText` is the matching WITH CLUSTERING ORDER BY clause, or empty. */
  readonly keyText: string
  readonly orderText: string
  /** The columns that hold the base table's primary key. */
  readonly rowKey: readonly string[]
  rows(tables: TableRows): readonly ModelRow[]
}

interface Expression {
  readonly text: string
  of(row: ModelRow): number | null
}

/** Every table column takes values from 0 to VALUE_COUNT - 1. */
export const VALUE_COUNT = 3

export const COMPARISONS: Readonly<Record<string, (a: number, b: number) => boolean>> = {
  "=": (a, b) => a === b,
  "<": (a, b) => a < b,
  "<=": (a, b) => a <= b,
  ">": (a, b) => a > b,
  ">=": (a, b) => a >= b,
}
const OPERATIONS: Readonly<Record<string, (a: number, b: number) => number>> = {
  "+": (a, b) => a + b,
  "-": (a, b) => a - b,
  "*": (a, b) => a * b,
  "/": (a, b) => a / b,
  "%": (a, b) => a % b,
}

export function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)]!
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const left = [...items]
  return items.map(() => left.splice(random.below(left.length), 1)[0]!)
}

export function randomTable(random: Random, name: string): Modelled {
  const columns = ["p", "q", "a", "b", "c"]
  const rowKey = columns.slice(0, pick(random, [1, 2, 2, 2, 3]))
  const key = keyOf(random, rowKey, Math.min(pick(random, [1, 1, 2]), rowKey.length))
  return {
    name,
    columns,
    rowKey,
    ...key,
    create: tableText(name, { columns, ...key }),
    rows: (tables) => tables.get(name)!,
  }
}

export function tableText(
  name: string,
  { columns, keyText, orderText }: Pick<Modelled, "columns" | "keyText" | "orderText">,
): string {
  return `CREATE TABLE k.${name} (${columns.map((each) => `${each} int`).join(", ")}, ${keyText})${orderText}`
}

/** Returns a random view of a table or of another view. */
export function randomView(random: Random, name: string, from: Modelled): Modelled {
  const some = (count: number): Expression[] => Array.from({ length: count }, () => expression(random, from.columns))
  const rowKey = from.rowKey.map(column)
  const key = shuffled(random, [...some(random.below(3)), ...rowKey])
  // If two key columns select the same base key column, the first of them counts as holding it.
  const names = rowKey.map(({ text }) => `x${key.findIndex((each) => each.text === text)}`)
  const source = { text: `k.${from.name}`, filtered: from.columns, rows: from.rows }
  return {
    ...viewOf(random, name, source, key, Math.min(pick(random, [1, 1, 2]), key.length), some(1 + random.below(4))),
    rowKey: names,
  }
}

export function randomJoin(random: Random, name: string, left: Modelled, right: Modelled): Modelled {
  const isOuter = random.below(3) === 0
  const anyColumns = shuffled(random, right.columns).slice(0, pick(random, [1, 1, 2]))
  const ofLeft = (names: readonly string[]): string[] => names.map((each) => `l.${each}`)
  const ofRight = (names: readonly string[]): string[] => names.map((each) => `r.${each}`)
  const rightOn = ofRight(isOuter ? shuffled(random, right.rowKey) : pick(random, [right.partitionKey, anyColumns]))
  const leftOn = shuffled(random, ofLeft(left.columns)).slice(0, rightOn.length)
  const clustering = (rowKey: string[], columns: string[], on: string[]): Expression[] => {
    const added = random.below(3) === 0 ? [expression(random, columns)] : []
    return shuffled(random, [...rowKey.map(column), ...added.filter(({ text }) => !rowKey.includes(text))]).filter(
      ({ text }) => !on.includes(text),
    )
  }
  const key = [
    ...leftOn.map(column),
    ...clustering(ofLeft(left.rowKey), ofLeft(left.columns), leftOn),
    ...(isOuter ? [] : clustering(ofRight(right.rowKey), ofRight(right.columns), rightOn)),
  ]
  const qualified = (rows: readonly ModelRow[], alias: string): ModelRow[] =>
    rows.map((row) => Object.fromEntries(Object.entries(row).map(([each, value]) => [`${alias}.${each}`, value])))
  const all = [...ofLeft(left.columns), ...ofRight(right.columns)]
  const source: Source = {
    text: `k.${left.name} l ${isOuter ? "LEFT " : ""}JOIN k.${right.name} r ON ${leftOn.map((each, at) => `${each} = ${rightOn[at]}`).join(" AND ")}`,
    filtered: isOuter ? ofLeft(left.columns) : all,
    rows: (tables) =>
      qualified(left.rows(tables), "l").flatMap((row) => {
        const partners = qualified(right.rows(tables), "r").filter((other) =>
          leftOn.every((each, at) => row[each] === other[rightOn[at]!]),
        )
        return isOuter && partners.length === 0 ? [row] : partners.map((other) => ({ ...row, ...other }))
      }),
  }
  return viewOf(
    random,
    name,
    source,
    key,
    leftOn.length,
    [0, 1, 2].map(() => expression(random, all)),
  )
}

interface Source {
  readonly text: string
  /** The columns that the view's WHERE clause may restrict. */
  readonly filtered: readonly string[]
  readonly rows: Modelled["rows"]
}

function viewOf(
  random: Random,
  name: string,
  source: Source,
  key: Expression[],
  partitionColumns: number,
  values: Expression[],
): Modelled {
  const selected = [...key, ...values]
  const columns = selected.map((_, index) => `x${index}`)
  const keyNames = columns.slice(0, key.length)
  const primaryKey = keyOf(random, keyNames, partitionColumns)
  const filter = random.below(3) === 0 ? condition(random, pick(random, source.filtered)) : null
  const conditions = [...key.map(({ text }) => `${text} IS NOT NULL`), ...(filter === null ? [] : [filter.text])]
  const selection = selected.map(({ text }, index) => `${text} AS x${index}`).join(", ")
  const query = `SELECT ${selection} FROM ${source.text} WHERE ${conditions.join(" AND ")}`
  return {
    name,
    columns,
    rowKey: [],
    ...primaryKey,
    create: `CREATE MATERIALIZED VIEW IF NOT EXISTS k.${name} AS ${query} ${primaryKey.keyText}${primaryKey.orderText}`,
    rows: (tables) =>
      source
        .rows(tables)
        .filter((row) => filter?.holds(row) ?? true)
        .map((row): ModelRow => Object.fromEntries(selected.map((each, index) => [`x${index}`, each.of(row)])))
        .filter((row) => keyNames.every((each) => row[each] !== null)),
  }
}

function keyOf(random: Random, key: readonly string[], partitionColumns: number) {
  const [partitionKey, clustering] = [key.slice(0, partitionColumns), key.slice(partitionColumns)]
  const order = clustering.map((name) => `${name} ${pick(random, ["ASC", "ASC", "DESC"])}`).join(", ")
  const keyText = `PRIMARY KEY (${[`(${partitionKey.join(", ")})`, ...clustering].join(", ")})`
  return { partitionKey, clustering, keyText, orderText: order === "" ? "" : ` WITH CLUSTERING ORDER BY (${order})` }
}

function column(name: string): Expression {
  return { text: name, of: (row) => row[name] ?? null }
}

function expression(random: Random, columns: readonly string[]): Expression {
  const left = column(pick(random, columns))
  if (random.below(3) === 0) return left
  const right = random.below(2) === 0 ? column(pick(random, columns)) : { text: "2", of: () => 2 }
  const [symbol, operate] = pick(random, Object.entries(OPERATIONS))
  const canBeZero = "/%".includes(symbol) && right.text !== "2"
  return {
    text: `${left.text} ${symbol} ${canBeZero ? `nullif(${right.text}, 0)` : right.text}`,
    of: (row) => {
      const value = operate(left.of(row) ?? Number.NaN, right.of(row) ?? Number.NaN)
      return Number.isFinite(value) ? value | 0 : null
    },
  }
}

/**
 * Returns a random condition on a column, as CQL text and as a predicate. `operators` may include comparisons, IN and
 * IS NOT NULL.
 */
export function condition(
  random: Random,
  name: string,
  operators = [...Object.keys(COMPARISONS), "IN", "IS NOT NULL"],
) {
  const operator = pick(random, operators)
  const [first, second] = [random.below(VALUE_COUNT), random.below(VALUE_COUNT)]
  const compare = COMPARISONS[operator]
  const accepts = (value: number): boolean =>
    compare?.(value, first) ?? (operator !== "IN" || value === first || value === second)
  return {
    text: `${name} ${operator}${compare !== undefined ? ` ${first}` : operator === "IN" ? ` (${first}, ${second})` : ""}`,
    holds: (row: ModelRow): boolean => typeof row[name] === "number" && accepts(row[name]),
  }
}

/** Returns a random write. Timestamps often collide or go backwards, and some cells expire after `ttlSeconds`. */
export function randomWrite(random: Random, table: Modelled, clock: number, ttlSeconds: number): string {
  const using = `USING TIMESTAMP ${1000 + clock - random.below(12)}`
  const ttl = random.below(5) === 0 ? ` AND TTL ${ttlSeconds}` : ""
  const valueOf = (name: string): string =>
    !table.rowKey.includes(name) && random.below(8) === 0 ? "null" : String(random.below(VALUE_COUNT))
  const equal = (names: readonly string[]): string[] => names.map((name) => `${name} = ${valueOf(name)}`)
  const kind = random.below(16)
  if (kind === 0) {
    const prefix = table.rowKey.slice(0, table.partitionKey.length + random.below(table.clustering.length + 2))
    return `DELETE FROM k.${table.name} ${using} WHERE ${equal(prefix).join(" AND ")}`
  }
  if (kind < 8)
    return `INSERT INTO k.${table.name} (${table.columns.join(", ")}) VALUES (${table.columns.map(valueOf).join(", ")}) ${using}${ttl}`
  const changed = shuffled(random, table.columns.slice(table.rowKey.length)).slice(0, 1 + random.below(2))
  return `UPDATE k.${table.name} ${using}${ttl} SET ${equal(changed).join(", ")} WHERE ${equal(table.rowKey).join(" AND ")}`
}

/** Returns a random SELECT based on the values of `row`. The caller replaces the `$` after FROM with a table name. */
export function randomRead(random: Random, { partitionKey, clustering, columns }: Modelled, row: ModelRow): string {
  const kind = random.below(10)
  if (kind === 0) return `SELECT DISTINCT ${partitionKey.join(", ")} FROM $`
  if (kind === 1)
    return `SELECT count(*), count(${columns.at(-1)}) AS n, sum(${columns.at(-1)}) AS total FROM $ GROUP BY ${[...partitionKey, ...clustering.slice(0, random.below(2))].join(", ")}`
  const valueOf = (name: string): number => row[name] ?? 0
  const near = (name: string): string =>
    random.below(2) === 0 ? `${name} = ${valueOf(name)}` : `${name} IN (${valueOf(name)}, 0, 2)`
  const isOrdered = kind < 5 && clustering.length > 0
  const where = kind < 8 ? partitionKey.map((name) => `${name} = ${valueOf(name)}`) : []
  const fixed = random.below(2) * random.below(clustering.length + 1)
  where.push(...clustering.slice(0, fixed).map(near))
  for (const operators of [
    ["<", "<="],
    [">", ">="],
  ]) {
    const sliced = clustering.slice(fixed, fixed + 1 + random.below(4))
    if (sliced.length > 0 && random.below(3) === 0)
      where.push(`(${sliced.join(", ")}) ${pick(random, operators)} (${sliced.map(valueOf).join(", ")})`)
  }
  if (random.below(5) === 0) where.push(`${columns.at(-1)} > 0`)
  return [
    "SELECT * FROM $",
    where.length === 0 ? "" : `WHERE ${where.join(" AND ")}`,
    isOrdered ? `ORDER BY ${clustering[0]} ${pick(random, ["ASC", "DESC"])}` : "",
    random.below(4) === 0 ? `PER PARTITION LIMIT ${1 + random.below(4)}` : "",
    random.below(4) === 0 ? `LIMIT ${1 + random.below(8)}` : "",
    "ALLOW FILTERING",
  ].join(" ")
}
