// Scans and index queries that yield often, while rows are written, flushed, compacted and truncated.
import { expect, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import type { Store } from "../../storage/store.ts"
import { built, everyPage } from "../simulated/index-cluster.ts"
import { forSeeds } from "../simulated/seeds.ts"

const QUERIES = ["", "WHERE v = 1", "WHERE w > 0", "WHERE p = 1 AND v = 1", "WHERE p = 1 ORDER BY c ASC", "WHERE s = 1"]

forSeeds("rows that exist throughout a read are returned once, whole and in order", 1, async (seed) => {
  const nodes = seed % 3 === 0 ? 3 : 1
  const drawn = drawSizes(seed, seed % 2 === 0 ? "mixed" : "small")
  const sizes = { ...drawn, rowsPerChunk: Math.min(drawn.rowsPerChunk, 32) }
  const cluster = await SimulatedCluster.start({ seed, nodes, sizes })
  const random = cluster.simulation.random.child("reads")
  const send = (text: string): Promise<unknown> => cluster.client(1).query(text, { consistency: CONSISTENCY.all })
  for (const text of [
    `CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${Math.min(nodes, 2)}}`,
    `CREATE TABLE app.t (p int, c int, s int STATIC, v int, w int, a int, b int, pad text, PRIMARY KEY (p, c))
      WITH CLUSTERING ORDER BY (c DESC)`,
    "CREATE INDEX ON app.t (v)",
    "CREATE INDEX ON app.t (w) USING 'sai'",
    "CREATE INDEX ON app.t (s)",
  ])
    await cluster.wait(send(text))
  await built(cluster, 3)
  const insert = (p: number, c: number, version: number): string => `INSERT INTO app.t (p, c, s, v, w, a, b, pad)
    VALUES (${p}, ${c}, 1, 1, ${1 + random.below(3)}, ${version}, ${version}, '${"x".repeat(random.below(3000))}')`
  // Rows with an even c stay; the others come and go.
  for (let row = 0; row < 80; row++) await cluster.wait(send(insert(row % 4, 2 * (row >> 2) - 20, 0)))
  const table = cluster.table("app", "t")!.id
  const read = async (query: string, pageSize: number): Promise<string[]> =>
    everyPage(cluster, 1, `SELECT p, c, a, b FROM app.t ${query}`, CONSISTENCY.quorum, pageSize)
  const staying = (rows: string[]): string[] =>
    rows.map((row) => row.slice(0, 17)).filter((key) => /[02468ace]$/.test(key))
  const expected: string[][] = []
  for (const query of QUERIES) expected.push(staying(await read(query, 5000)))
  expect(expected.map(({ length }) => length)).toEqual([80, 80, 80, 20, 20, 80])

  // A local read and its pauses normally take no simulated time, and so would overlap no write.
  for (const {
    process: { clock },
  } of cluster.running) {
    vi.spyOn(clock, "isSliceOver").mockReturnValue(true)
    vi.spyOn(clock, "nextSlice").mockImplementation(() => clock.sleep(0.3))
  }
  let isReading = true
  let changes = 0
  const disturb = async (): Promise<void> => {
    while (isReading) {
      await cluster.simulation.clock.sleep(0.5)
      const [p, c] = [random.below(4), random.below(40) - 20]
      const { store } = cluster.node(1 + random.below(nodes))
      const kind = random.below(20)
      if (kind === 0) await store.flush(table)
      else if (kind === 1) await (store as Store).compact(table)
      else if (kind < 6) await send(`DELETE FROM app.t WHERE p = ${p} AND c > ${c & ~1} AND c < ${(c & ~1) + 2}`)
      else await send(insert(p, c, changes))
      changes++
    }
  }
  const disturbing = Promise.all([disturb(), disturb()])
  // One round of reads can end while both writers wait for a flush or a compaction.
  for (let round = 0; round < 100 && changes <= QUERIES.length; round++)
    for (const [index, query] of QUERIES.entries()) {
      for (const pageSize of [7, 5000]) {
        const rows = await read(query, pageSize)
        expect(staying(rows), query).toEqual(expected[index])
        expect(new Set(rows.map((row) => row.slice(0, 17))).size, query).toBe(rows.length)
        expect(
          rows.filter((row) => row.slice(18, 26) !== row.slice(27)),
          query,
        ).toEqual([])
      }
    }
  isReading = false
  await cluster.wait(disturbing)
  expect(changes).toBeGreaterThan(QUERIES.length)

  // A truncation ends a read early. What came before it is still in order.
  const truncating = send("TRUNCATE app.t")
  const index = seed % QUERIES.length
  const rows = staying(await read(QUERIES[index]!, 5000))
  await cluster.wait(truncating)
  expect(rows).toEqual(expected[index]!.filter((key) => rows.includes(key)))
})
