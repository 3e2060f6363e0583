// The oracle: an SQLite database that holds a copy of the base rows, and each view's query result as a table.
import { DatabaseSync } from "node:sqlite"
import type { Row } from "./rows.ts"
import { type Table, columnsOf } from "./tables.ts"

export type BaseRows = ReadonlyMap<Table, readonly Row[]>

export async function readBase(tables: readonly Table[], read: (query: string) => Promise<Row[]>): Promise<BaseRows> {
  const base = new Map<Table, Row[]>()
  for (const table of tables) base.set(table, await read(`SELECT * FROM ${table.name}`))
  return base
}

export class Sqlite {
  readonly #database = new DatabaseSync(":memory:")

  constructor(base: BaseRows, views: readonly { readonly name: string; readonly sql: string }[]) {
    this.rows("PRAGMA case_sensitive_like = ON")
    for (const [table, rows] of base) {
      const columns = columnsOf(table)
      this.rows(`CREATE TABLE ${table.name} (${columns.map(({ name, type }) => `${name} ${affinityOf(type)}`).join()})`)
      const insert = this.#database.prepare(`INSERT INTO ${table.name} VALUES (${columns.map(() => "?").join()})`)
      for (const row of rows) insert.run(...columns.map(({ name }) => row[name] ?? null))
    }
    for (const { name, sql } of views) this.rows(`CREATE TABLE ${name} AS ${sql}`)
  }

  rows(sql: string): Row[] {
    try {
      return this.#database.prepare(sql).all() as Row[]
    } catch (error) {
      throw new Error(`SQLite rejects ${sql}: ${String(error)}`, { cause: error })
    }
  }

  [Symbol.dispose](): void {
    this.#database.close()
  }
}

function affinityOf(type: string): string {
  if (type === "double" || type === "decimal") return "REAL"
  return type === "text" || type.includes("<") ? "TEXT" : "INTEGER"
}
