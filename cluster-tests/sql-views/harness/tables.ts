// The base tables. Each column has few values, so that rows often join, tie and fall into the same group. Fractions are
// multiples of 1/4, so that their sums and products are exact in SQLite too.
import { assert } from "../../../runtime/pure.ts"

export interface BaseColumn {
  readonly name: string
  readonly type: string
  /** The literals that are written. Those of scalar types are valid in SQLite too. */
  readonly values: readonly string[]
}

export interface Table {
  readonly name: string
  /** The partition key, and at most one clustering column. */
  readonly key: readonly BaseColumn[]
  readonly regulars: readonly BaseColumn[]
  readonly options?: string
}

const IDS = ["0", "1", "2", "3", "4"]
export const INTS = ["-3", "0", "1", "2", "2", "7", "10"]
export const WORDS = ["'a'", "'b'", "'ab'", "'B'"]
export const TEXTS = ["''", "'a'", "'Ab'", "'ab'", "' a b '", "'a,b,c'", "'50%_'", "'it''s'", "'日本😀a'"]
export const DOUBLES = ["-1.5", "0.0", "0.25", "2.0", "2.5", "100.75"]
const DECIMALS = ["1.5", "1.50", "2.0", "2.00", "-0.25", "10.0"]
export const TIMESTAMPS = [
  "2023-12-31T23:59:59.500Z",
  "2024-01-01T00:00:00Z",
  "2024-01-01T00:00:03Z",
  "2024-01-01T00:00:10Z",
  "2024-01-01T13:45:00Z",
  "2024-02-29T06:30:15.250Z",
].map((text) => String(Date.parse(text)))
const SETS = ["{}", "{'a'}", "{'b'}", "{'a', 'b'}", "{'B', 'ab', 'b'}"]
const LISTS = ["[]", "[1]", "[2, 1]", "[2, 2]", "[7, 1, 7]"]
const MAPS = ["{}", "{'a': 1}", "{'a': 2, 'b': 2}", "{'B': 7, 'ab': 0, 'b': 1}"]

const column = (name: string, type: string, values: readonly string[]): BaseColumn => ({ name, type, values })

export const ORDERS: Table = {
  name: "orders",
  key: [column("shop", "int", IDS.slice(0, 3)), column("id", "int", [...IDS, "5", "6"])],
  regulars: [
    column("customer", "int", IDS),
    column("product", "int", IDS),
    column("quantity", "int", INTS),
    column("amount", "double", DOUBLES),
    column("price", "decimal", DECIMALS),
    column("status", "text", WORDS),
    column("note", "text", TEXTS),
    column("paid", "boolean", ["true", "false"]),
    column("at", "timestamp", TIMESTAMPS),
  ],
}
export const CUSTOMERS: Table = {
  name: "customers",
  key: [column("id", "int", IDS)],
  regulars: [column("country", "text", WORDS), column("name", "text", TEXTS), column("rate", "int", INTS)],
}
export const PRODUCTS: Table = {
  name: "products",
  key: [column("id", "int", IDS)],
  regulars: [column("category", "text", WORDS), column("stock", "bigint", INTS), column("cost", "decimal", DECIMALS)],
}
export const POSTS: Table = {
  name: "posts",
  key: [column("author", "int", IDS.slice(0, 3)), column("id", "int", IDS)],
  regulars: [
    column("title", "text", TEXTS),
    column("score", "int", INTS),
    column("at", "timestamp", TIMESTAMPS),
    column("tags", "set<text>", SETS),
    column("marks", "list<int>", LISTS),
    column("votes", "map<text, int>", MAPS),
    column("frozen_tags", "frozen<set<text>>", SETS),
    column("frozen_marks", "frozen<list<int>>", LISTS),
    column("frozen_votes", "frozen<map<text, int>>", MAPS),
  ],
  options: "WITH CLUSTERING ORDER BY (id DESC)",
}
export const TABLES: readonly Table[] = [ORDERS, CUSTOMERS, PRODUCTS, POSTS]

export function columnsOf({ key, regulars }: Table): BaseColumn[] {
  return [...key, ...regulars]
}

export function columnOf(table: Table, name: string): BaseColumn {
  const found = columnsOf(table).find((each) => each.name === name)
  assert(found !== undefined, `${table.name} has a column ${name}`)
  return found
}

export function namesOf(columns: readonly { readonly name: string }[]): string {
  return columns.map(({ name }) => name).join(", ")
}

export function createTable(table: Table): string {
  const columns = columnsOf(table).map(({ name, type }) => `${name} ${type}`)
  return `CREATE TABLE ${table.name} (${columns.join(", ")}, PRIMARY KEY (${namesOf(table.key)})) ${table.options ?? ""}`
}
