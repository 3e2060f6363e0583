// Tests that aggregate views group decimals by value, so that 1.5 and 1.50 are one group. The groups are written at
// random, are large enough to be read from partial aggregates, and are compared with a model.
import { expect, test } from "vitest"
import { NOTHING_FOUND, ViewSession, type Values, valuesOf } from "../simulated/view-session.ts"

const FORMS = ["1.5", "1.50", "1.500", "2", "2.0", "0", "0.00"]

test("every way of reading shows the groups of the model, for a regular column and for a partition key", async () => {
  const session = await ViewSession.start(0)
  const { random } = session.cluster.node(1).process
  const form = (): string => FORMS[random.below(FORMS.length)] as string
  await session.run("CREATE TABLE k.sale (lot decimal, id int, price decimal, PRIMARY KEY (lot, id))")
  const model = new Map<string, { readonly lot: string; readonly price: string }>()
  const write = async (count: number): Promise<void> => {
    for (let step = 0; step < count; step++) {
      const [lot, id, price] = [form(), random.below(20), form()]
      const where = `WHERE lot = ${lot} AND id = ${id}`
      const isDeleted = random.below(5) === 0
      await session.run(isDeleted ? `DELETE FROM k.sale ${where}` : `UPDATE k.sale SET price = ${price} ${where}`)
      if (isDeleted) model.delete(where)
      else model.set(where, { lot, price })
    }
  }
  const paged = async (query: string): Promise<Values[]> => {
    const rows: Values[] = []
    for (let pagingState: Buffer | null = null, isFirst = true; isFirst || pagingState !== null; isFirst = false) {
      const page = await session.run(query, { pageSize: 1, pagingState })
      for (const row of valuesOf(page)) rows.push(row)
      pagingState = page.pagingState
    }
    return rows
  }
  await write(100)
  for (const column of ["lot", "price"] as const) {
    await session.run(`CREATE MATERIALIZED VIEW k.by_${column} AS
      SELECT count(*), sum(${column}) AS total, max(cast(${column} AS text)) AS longest FROM k.sale GROUP BY ${column}`)
  }
  for (const column of ["lot", "price", "lot", "price"] as const) {
    await write(40)
    await session.run(`WAIT FOR VIEW k.by_${column}`)
    const select = `SELECT ${column}, cast(${column} AS double) AS value, count, total, longest FROM k.by_${column}`
    const scanned = await session.rows(select)
    const groups = Map.groupBy(model.values(), (row) => Number(row[column]))
    const longestOf = (rows: readonly Record<typeof column, string>[]): unknown =>
      rows
        .map((row) => row[column])
        .sort()
        .at(-1)
    expect(scanned.map(({ value, count, longest }) => `${value} ${count} ${longest}`).sort()).toEqual(
      [...groups].map(([value, rows]) => `${value} ${rows.length} ${longestOf(rows)}`).sort(),
    )
    expect(await paged(select)).toEqual(scanned)
    for (const written of FORMS) {
      expect(await session.rows(`${select} WHERE ${column} = ${written}`)).toEqual(
        scanned.filter(({ value }) => value === Number(written)),
      )
    }
    expect(await session.one(`REPAIR MATERIALIZED VIEW k.by_${column} DRY RUN`)).toMatchObject(NOTHING_FOUND)
  }
})

test.each([3, 60])(
  "a group of %i rows shows the same form of its key in ascending and descending order",
  async (rows) => {
    const session = await ViewSession.start(0)
    await session.run("CREATE TABLE k.sale (id int PRIMARY KEY, price decimal, size decimal)")
    await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT count(*) FROM k.sale GROUP BY price, size")
    for (let id = 0; id < 2 * rows; id++) {
      const zeros = "0".repeat(id)
      await session.run(`INSERT INTO k.sale (id, price, size) VALUES (${id}, 1.5${zeros}, ${id % 2}.5${zeros})`)
    }
    await session.run("WAIT FOR VIEW k.v")
    const select = "SELECT cast(price AS text) AS p, cast(size AS text) AS s, count FROM k.v"
    const scanned = await session.rows(select)
    expect(scanned).toEqual([
      { p: "1.5", s: "0.5", count: rows },
      { p: "1.50", s: "1.50", count: rows },
    ])
    const backwards = `${select} WHERE price = 1.500 ORDER BY size DESC`
    expect(await session.rows(backwards)).toEqual(scanned.toReversed())
    const { pagingState } = await session.run(backwards, { pageSize: 1 })
    expect(await session.rows(backwards, { pageSize: 1, pagingState })).toEqual([scanned[0]])
    expect(await session.rows(`${select} WHERE price = 1.5 AND size = 1.5 ORDER BY size DESC`)).toEqual([scanned[1]])
  },
)
