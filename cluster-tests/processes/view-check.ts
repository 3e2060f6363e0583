// Checks views against their base table through a client. Each view must equal the result of its query over the base
// table.
import { type Client, types } from "cassandra-driver"

export type Rows = Map<string, string>

/** Reads all rows of a query into a map from the `key` columns to the other columns. */
export async function readAll(
  client: Client,
  query: string,
  key: readonly string[],
  consistency = types.consistencies.all,
): Promise<Rows> {
  const rows: Rows = new Map()
  const stream = client.stream(query, [], { prepare: true, consistency, fetchSize: 5000, autoPage: true })
  for await (const record of stream as unknown as AsyncIterable<types.Row>) {
    const name = JSON.stringify(key.map((column) => String(record[column])))
    if (rows.has(name)) throw new Error(`${query}: ${name} came twice`)
    const others = record
      .keys()
      .filter((column) => !key.includes(column))
      .sort()
    rows.set(
      name,
      JSON.stringify(others.map((column) => [column, record[column] === null ? null : String(record[column])])),
    )
  }
  return rows
}

/** Describes up to ten differences between the two sets of rows. */
export function differences(expected: Rows, found: Rows): string[] {
  const texts: string[] = []
  for (const [key, value] of expected) {
    const other = found.get(key)
    if (other === undefined) texts.push(`missing in the view: ${key} ${value}`)
    else if (other !== value) texts.push(`wrong in the view: ${key} is ${other}, should be ${value}`)
    if (texts.length >= 10) return texts
  }
  for (const key of found.keys()) {
    if (!expected.has(key)) texts.push(`ghost in the view: ${key}`)
    if (texts.length >= 10) return texts
  }
  return texts
}

/** A view with primary key (column, id) of a table with primary key (id). `selected` lists its other columns. */
export interface ViewShape {
  readonly name: string
  readonly column: string
  readonly selected: readonly string[]
}

/**
 * Returns the differences between the views and their expected rows, which come from one scan of the base table at ALL.
 */
export async function checkViews(
  client: Client,
  table: string,
  views: readonly ViewShape[],
  viewLevel = types.consistencies.all,
): Promise<string[]> {
  const columns = [...new Set(["id", ...views.flatMap(({ column, selected }) => [column, ...selected])])]
  const expected = views.map((): Rows => new Map())
  const stream = client.stream(`SELECT ${columns.join(", ")} FROM ${table}`, [], {
    prepare: true,
    consistency: types.consistencies.all,
    fetchSize: 5000,
    autoPage: true,
  })
  for await (const record of stream as unknown as AsyncIterable<types.Row>) {
    views.forEach(({ column, selected }, index) => {
      if (record[column] === null) return
      const others = [...selected].sort()
      expected[index]?.set(
        JSON.stringify([String(record[column]), String(record["id"])]),
        JSON.stringify(others.map((name) => [name, record[name] === null ? null : String(record[name])])),
      )
    })
  }
  const texts: string[] = []
  for (const [index, { name, column }] of views.entries()) {
    const found = await readAll(client, `SELECT * FROM ${name}`, [column, "id"], viewLevel)
    texts.push(...differences(expected[index] as Rows, found).map((text) => `${name}: ${text}`))
  }
  return texts
}
