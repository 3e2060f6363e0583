// Compares reads that filter, sort and skip with the same reads in SQLite, which holds a copy of the view's rows.
import { expect, test } from "vitest"
import { decodeSortedPagingState, encodeSortedPagingState } from "../../cql/select/run/paging-state.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { type SizesMode, drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { type Row, expectRows, rowText, rowsOf } from "./harness/rows.ts"
import { Session } from "./harness/session.ts"
import { Sqlite, readBase } from "./harness/sqlite.ts"
import { CUSTOMERS, ORDERS, type Table, createTable } from "./harness/tables.ts"
import { exampleWrites } from "./harness/writes.ts"
import { VIEWS, drawRead } from "./sorted-read-cases.ts"
import { sampled } from "../tiers/sample.ts"

const READS = sampled(10, 60)
const TABLES = [ORDERS, CUSTOMERS]
const NULLS = [
  "UPDATE customers SET rate = null, country = null WHERE id = 1",
  "UPDATE orders SET quantity = null, status = null, customer = 2 WHERE shop IN (1, 2) AND id = 6",
  "UPDATE orders SET quantity = 1, customer = null WHERE shop IN (1, 2) AND id = 5",
]
const COPY: Table = {
  name: "v",
  key: [],
  regulars: ["a", "b", "c", "t"].map((name) => ({ name, type: name === "t" ? "text" : "int", values: [] })),
}

async function withView(
  view: string,
  seed: number,
  mode: SizesMode,
  run: (session: Session) => Promise<void>,
): Promise<void> {
  const sizes = drawSizes(seed, mode)
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: 1,
    configure: () => ({ hasViewExtensions: true, sizes }),
  })
  const session = new Session(cluster)
  await cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(createTable), ...exampleWrites(0, TABLES), ...NULLS]))
  await cluster.wait(session.run([`CREATE MATERIALIZED VIEW v AS ${view}`, "WAIT FOR VIEW v"]))
  await cluster.wait(run(session))
}

const CASES = Object.keys(VIEWS)
  .flatMap((kind) => [{ kind }, { kind }])
  .flatMap((each) => (["production", "small"] as const).map((mode) => ({ ...each, mode })))
  .map((each, seed) => ({ ...each, seed }))

test.for(CASES)("reads of a $kind view agree with SQLite: $mode sizes, seed $seed", ({ kind, mode, seed }) =>
  withView(VIEWS[kind]!, seed, mode, async (session) => {
    const random = session.cluster.simulation.random.child("reads")
    using sqlite = new Sqlite(await readBase([COPY], (text) => session.rows(text)), [])
    const read = (text: string): Promise<Row[]> =>
      session.rows(text, { pageSize: [0, 1, 2, 3, 100][random.below(5)]!, isPrepared: random.below(2) === 0 })
    for (let count = 0; count < READS; count++) {
      const { cql, sql, ordered, limits, from, to } = drawRead(random)
      const [rows, expected] = [await read(cql), sqlite.rows(sql)]
      const keysOf = (all: readonly Row[]): string[] => all.map((row) => rowText(row, ordered))
      expectRows(cql, rows, expected)
      expect(keysOf(rows), cql).toEqual(keysOf(expected))
      expectRows(`${cql} ${limits}`, await read(`${cql} ${limits}`), rows.slice(from, to), true)
    }
  }),
)

test("a page resumes among equal rows after the earlier ones are deleted", () =>
  withView(VIEWS["plain"]!, 1, "production", async (session) => {
    const query = "SELECT a, b FROM v ORDER BY b % 2"
    const all = await session.rows(query)
    const { pagingState } = await session.send(query, { pageSize: 2 })
    for (const { a, b } of all.slice(0, 2)) await session.send(`DELETE FROM orders WHERE shop = ${a} AND id = ${b}`)
    await session.send("WAIT FOR VIEW v")
    expect(rowsOf(await session.send(query, { pagingState }))).toEqual(all.slice(2))
  }))

test("a sorted paging state has a fixed format, and other states are rejected", () =>
  withView(VIEWS["plain"]!, 1, "production", async (session) => {
    const [sorted, unsorted] = ["SELECT a FROM v WHERE a = 1 ORDER BY -b LIMIT 9", "SELECT a FROM v"]
    const stateOf = async (text: string): Promise<Buffer> => (await session.send(text, { pageSize: 1 })).pagingState!
    const state = await stateOf(sorted)
    const fields = {
      limit: "00000008",
      key: "00000004fffffffa",
      partition: "0000000c800000000000000000000001",
      clustering: "000000080000000400000006",
    }
    expect([state[0], state.toString("hex", 9)]).toEqual([2, Object.values(fields).join("")])
    const { id } = session.stored.find(({ name }) => name === "v")!
    const { limit, cursor } = decodeSortedPagingState(id, state)
    const truncated = [...cursor.keys()].map((size) =>
      encodeSortedPagingState(id, { limit, cursor: cursor.subarray(0, size) }),
    )
    for (const pagingState of [await stateOf(unsorted), ...truncated])
      await expect(session.send(sorted, { pagingState })).rejects.toThrow("Invalid value for the paging state")
    await expect(session.send(unsorted, { pagingState: state })).rejects.toThrow("Invalid value for the paging state")
  }))

test("a subscription follows a change before its OFFSET", () =>
  withView(VIEWS["plain"]!, 1, "small", async (session) => {
    const [first, second] = await session.rows("SELECT a, b FROM v ORDER BY b DESC, a")
    const text = "SUBSCRIBE TO (SELECT a, b FROM v ORDER BY b DESC, a LIMIT 1 OFFSET 1)"
    const page = await session.send(text, { pageSize: 100 })
    expect(rowsOf(page)).toContainEqual(expect.objectContaining(second))
    await session.run(["INSERT INTO orders (shop, id) VALUES (9, 99)", "WAIT FOR VIEW v"])
    const changes = await session.send(text, { pageSize: 100, pagingState: page.pagingState })
    expect(rowsOf(changes)).toContainEqual(expect.objectContaining(first))
  }))
