// The checks of lifecycle.ts on how views describe themselves.
import { expect } from "vitest"
import type { TableDescriptor } from "../../../data/schema/schema.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { baseTables } from "./feature.ts"
import { ViewReader } from "./reads.ts"
import { type Row, expectRows } from "./rows.ts"
import type { Session } from "./session.ts"
import type { ViewSet } from "./view-set.ts"
import { exampleWrites } from "./writes.ts"

const valuesIn = (rows: readonly Row[], column: string): Set<unknown> => new Set(rows.map((row) => row[column]))

/** Drivers need each view's base table to exist and its key positions to have no gaps. Hidden tables must not show. */
export async function checkSystemSchema(session: Session, { views, readers }: ViewSet): Promise<void> {
  const read = (table: string): Promise<Row[]> =>
    session.rows(`SELECT * FROM system_schema.${table} WHERE keyspace_name = 'ks'`)
  const [tables, listed] = [await read("tables"), await read("views")]
  const [tableNames, viewNames] = [baseTables(views).map(({ name }) => name), views.map(({ name }) => name)]
  expect(valuesIn(tables, "table_name")).toEqual(new Set(tableNames))
  expect(valuesIn(listed, "view_name")).toEqual(new Set(viewNames))
  expect(valuesIn(await read("columns"), "table_name")).toEqual(new Set([...tableNames, ...viewNames]))
  for (const row of listed)
    expect(tables.map((table) => [table["table_name"], table["id"]])).toContainEqual([
      row["base_table_name"],
      row["base_table_id"],
    ])
  for (const { name, columns, selected, partitionKey, clustering } of readers) {
    expect(partitionKey, name).not.toEqual([])
    for (const key of [partitionKey, clustering])
      expect(
        key.map(({ position }) => position),
        name,
      ).toEqual([...key.keys()])
    const { metadata, rows } = await session.allPages(`SELECT * FROM ${name}`)
    const returned = metadata!.columns.map((column) => `${column.name} ${typeName(column.type)}`)
    expect(returned.toSorted(), name).toEqual(selected.map((column) => `${column.name} ${column.type}`).toSorted())
    expect(
      columns.filter((column) => column.kind === "regular" && !selected.includes(column)),
      name,
    ).toEqual([])
    const json = await session.rows(`SELECT JSON * FROM ${name}`, { pageSize: 3 })
    const fields = json.map((row) => Object.keys(JSON.parse(String(row["[json]"])) as object))
    expect(fields, name).toEqual(rows.map(() => metadata!.columns.map((column) => column.name)))
  }
}

/** The statement that DESCRIBE prints creates a view with the same description, columns and rows. */
export async function checkDescribe(session: Session, { views, readers }: ViewSet): Promise<void> {
  const describe = async (what: string): Promise<string[]> =>
    (await session.rows(`DESCRIBE ${what}`)).map((row) => String(row["create_statement"]))
  const keyspace = await describe("KEYSPACE ks")
  expect(keyspace).toHaveLength(1 + baseTables(views).length + views.length)
  for (const reader of readers) {
    const [text = ""] = await describe(`MATERIALIZED VIEW ${reader.name}`)
    expect(keyspace).toContain(text)
    const renamed = text.replace(`ks.${reader.name}`, "ks.twin")
    await session.run([renamed, "WAIT FOR VIEW twin"])
    expect(await describe("MATERIALIZED VIEW twin")).toEqual([renamed])
    const twin = await ViewReader.open(session, "twin")
    expect(twin.columns, text).toEqual(reader.columns)
    expectRows(text, await twin.scan(null, {}), await reader.scan(null, {}), true)
    await session.send("DROP MATERIALIZED VIEW twin")
  }
}

export async function checkExplain(session: Session, { views, readers }: ViewSet): Promise<void> {
  for (const [at, view] of views.entries()) {
    const byKey = readers[at]!.drawRead(session.cluster.simulation.random)
    for (const { cql, values = [] } of [byKey, { cql: `SELECT * FROM ${view.name}`, values: [] }]) {
      const plan = await session.rows(`EXPLAIN ${cql}`, { values })
      expect(plan, cql).toContainEqual(expect.objectContaining({ item: "access", target: `ks.${view.name}` }))
      expect(valuesIn(plan, "item"), cql).not.toContain("rejected")
    }
    for (const table of baseTables([view], views)) {
      // A join may read a table directly. A write to that table then updates nothing.
      const { id } = session.cluster.table("ks", table.name)
      const isJoined = views.some(({ cql }) => cql.includes(`JOIN ${table.name}`))
      if (isJoined && !partsOf(session, view.name).some((part) => part.view?.baseTable === id)) continue
      const plan = await session.rows(`EXPLAIN ${exampleWrites(0, [table])[0]}`)
      expect(valuesIn(plan, "target"), `the plan of a write to ${table.name}`).toContain(`ks.${view.name}`)
    }
  }
}

function partsOf({ cluster, stored }: Session, name: string): TableDescriptor[] {
  const { id } = cluster.table("ks", name)
  return stored.filter((table) => table.id === id || table.view?.partOf === id)
}
