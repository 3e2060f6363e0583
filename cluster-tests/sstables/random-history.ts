// A random schema and its writes, in rounds that each end with a flush.
import type { Random } from "../../runtime/random.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { type Column, keyColumn, plainColumn, valueColumn, withEmptyValue } from "./random-values.ts"

export interface History {
  /** The statements of each round, for the session's keyspace. Only the first and the last change the schema. */
  readonly rounds: readonly (readonly string[])[]
  readonly queries: readonly string[]
}

interface Table {
  readonly name: string
  readonly partitionKey: readonly Column[]
  readonly clustering: readonly Column[]
  readonly statics: readonly Column[]
  readonly regulars: readonly Column[]
  readonly isCompact: boolean
}

const SHAPES = ["plain", "wide", "counter", "dense", "sparse", "keys", "plain", "plain"] as const
const VIEWED = [
  "CREATE TABLE people (id int PRIMARY KEY, city text, age int)",
  "CREATE INDEX by_age ON people (age)",
  "CREATE MATERIALIZED VIEW by_city AS SELECT * FROM people WHERE city IS NOT NULL AND id IS NOT NULL PRIMARY KEY (city, id)",
  ...[1, 2, 3, 4].map((id) => `INSERT INTO people (id, city, age) VALUES (${id}, 'c${id % 2}', ${id % 3})`),
  "CREATE TYPE address (street int)",
  "CREATE TABLE altered (k int PRIMARY KEY, again int, gone set<int>, place frozen<point>, kept frozen<address>)",
  "INSERT INTO altered (k, again, gone, place, kept) VALUES (1, 1, {1}, {x: 1}, {street: 7})",
  "UPDATE altered SET gone = {2} WHERE k = 2",
]
const ALTERATIONS = [
  ...["DROP again", "DROP gone", "DROP place", "ADD again int"].map((change) => `ALTER TABLE altered ${change}`),
  "INSERT INTO altered (k, again) VALUES (3, 3)",
  "ALTER TYPE address ADD zip int",
]

export function randomHistory(random: Random, major: number, tableCount: number, writes: number): History {
  const tables = Array.from({ length: tableCount }, (_, at) => randomTable(random, major, at))
  const round = (): string[] => tables.flatMap((table) => Array.from({ length: writes }, () => write(random, table)))
  const creations = tables.map((table, at) => creation(random, major, table, compression(major, at)))
  const others = ["people", "people WHERE age = 1", "by_city", "altered"].map((from) => `SELECT * FROM ${from}`)
  return {
    rounds: [
      ["CREATE TYPE point (x int, label text)", ...creations, ...VIEWED, ...round()],
      round(),
      [...round(), ...ALTERATIONS],
    ],
    queries: [...tables.map((table) => query(table, major)), ...others],
  }
}

function randomTable(random: Random, major: number, number: number): Table {
  const shape = SHAPES[number % SHAPES.length] as (typeof SHAPES)[number]
  const columns = (prefix: string, count: number, column: (name: string) => Column): Column[] =>
    Array.from({ length: count }, (_, at) => column(`${prefix}${at}`))
  const key = (name: string): Column => keyColumn(random, name)
  const isThrift = shape === "dense" || shape === "sparse" || shape === "keys"
  const value = (name: string): Column => {
    if (shape === "counter") return plainColumn(name, "counter")
    return isThrift ? key(name) : valueColumn(random, name, major)
  }
  const depth = shape === "sparse" ? 0 : pick(random, isThrift ? [1, 2] : [0, 1, 2, 2, 3])
  return {
    name: `${shape}${number}`,
    partitionKey: columns("p", pick(random, [1, 2, 2]), key),
    clustering: columns("c", depth, (name) => (isThrift ? key(name) : withEmptyValue(key(name)))),
    statics: columns("s", depth === 0 || isThrift ? 0 : pick(random, [0, 1, 2]), value),
    regulars: columns(
      "v",
      { plain: 6, wide: pick(random, [63, 64, 70, 70]), counter: 2, dense: 1, sparse: 3, keys: 0 }[shape],
      value,
    ),
    isCompact: isThrift && major < 5,
  }
}

function compression(major: number, number: number): string {
  const of = (codec: string, more = ""): string => `{'class': '${codec}Compressor', 'chunk_length_in_kb': 1${more}}`
  const newer = major < 4 ? [] : [of("Zstd"), of("Noop"), of("LZ4", ", 'min_compress_ratio': 2.5")]
  const all = ["{'enabled': false}", of("LZ4"), of("Snappy"), of("Deflate"), ...newer]
  return all[number % all.length] as string
}

function names(columns: readonly Column[]): string[] {
  return columns.map(({ name }) => name)
}

function creation(random: Random, major: number, table: Table, codec: string): string {
  const { partitionKey, clustering, statics, regulars } = table
  const definitions = [
    ...[...partitionKey, ...clustering, ...regulars].map(({ name, type }) => `${name} ${type}`),
    ...statics.map(({ name, type }) => `${name} ${type} STATIC`),
    `PRIMARY KEY (${[`(${names(partitionKey).join()})`, ...names(clustering)].join()})`,
  ]
  // Cassandra 3 rejects the literals of a user type for a descending column.
  const directions = (type: string): string[] => (major < 4 && type === "frozen<point>" ? ["ASC"] : ["ASC", "DESC"])
  const order = clustering.map(({ name, type }) => `${name} ${pick(random, directions(type))}`)
  const options = [
    ...(table.isCompact ? ["COMPACT STORAGE"] : []),
    ...(order.length > 0 ? [`CLUSTERING ORDER BY (${order.join()})`] : []),
    `compression = ${codec}`,
  ]
  return `CREATE TABLE ${table.name} (${definitions.join()}) WITH ${options.join(" AND ")}`
}

function write(random: Random, { name: table, partitionKey, clustering, statics, regulars }: Table): string {
  const value = ({ values }: Column): string => pick(random, values)
  const key = [...partitionKey, ...clustering]
  const where = (columns: readonly Column[]): string =>
    `WHERE ${columns.map((column) => `${column.name} = ${value(column)}`).join(" AND ")}`
  const isCounter = regulars[0]?.type === "counter"
  // Timestamps do not tie, because the releases of Cassandra break some ties differently.
  const timestamp = pick(random, [5n, 1_700_000_000_000_000n, 2n ** 62n]) + BigInt(random.uint32())
  const using = isCounter ? "" : `USING TIMESTAMP ${timestamp}`
  if (random.float() < 0.2) {
    const depth = random.below(clustering.length + 1)
    const next = clustering[depth]
    const operators = [pick(random, [">", ">="]), pick(random, ["<", "<="])].filter(() => random.float() < 0.7)
    const range = next === undefined ? [] : operators.map((operator) => ` AND ${next.name} ${operator} ${value(next)}`)
    return `DELETE FROM ${table} ${using} ${where(key.slice(0, partitionKey.length + depth))}${range.join("")}`
  }
  const isStatic = statics.length > 0 && random.float() < 0.2
  const [all, identity] = isStatic ? [statics, partitionKey] : [regulars, key]
  const fraction = pick(random, [0.1, 0.3, 0.8, 1])
  const some = all.filter(() => random.float() < fraction)
  const chosen = some.length > 0 ? some : all.slice(0, 1)
  if (chosen.length > 0 && random.float() < 0.1)
    return `DELETE ${names(chosen).join()} FROM ${table} ${using} ${where(identity)}`
  const expiring = isCounter ? "" : `${using} AND TTL ${pick(random, [0, 0, 0, 1, 200_000_000])}`
  if (chosen.length === 0 || (!isCounter && random.float() < 0.5)) {
    const columns = [...identity, ...chosen]
    return `INSERT INTO ${table} (${names(columns).join()}) VALUES (${columns.map(value).join()}) ${expiring}`
  }
  const assignments = chosen.map((column) => {
    if (isCounter) return `${column.name} = ${column.name} + ${pick(random, [-3, 1, 5_000_000_000])}`
    return column.edits.length > 0 ? pick(random, column.edits) : `${column.name} = ${value(column)}`
  })
  return `UPDATE ${table} ${expiring} SET ${assignments.join()} ${where(identity)}`
}

function query({ name, partitionKey, clustering, statics, regulars }: Table, major: number): string {
  const values = [...statics, ...regulars]
  const timed = names(values.filter(({ edits }) => edits.length === 0 || major >= 5))
  const single = names(values.filter(({ edits }) => edits.length === 0))
  // Older releases have these functions for no collection or user type.
  const isAllowed = (column: string): boolean =>
    major >= 5 || values.some((each) => each.name === column && !each.type.startsWith("frozen"))
  const selectors = [
    ...names([...partitionKey, ...clustering, ...values]),
    ...timed.filter(isAllowed).map((column) => `writetime(${column})`),
    ...single.filter(isAllowed).map((column) => `ttl(${column})`),
  ]
  return `SELECT ${selectors.join()} FROM ${name}`
}
