// The consistency, paging and limits of PREVIEW.
import { afterEach, expect, test, vi } from "vitest"
import { MemoryTable } from "../../coordinator/views/computed/memory-table.ts"
import { CONSISTENCY, ERROR_CODE } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "../sql-views/harness/session.ts"

const ROWS = 200
const RANKED = "PREVIEW SELECT DISTINCT rank() OVER (ORDER BY n) AS r FROM t"

afterEach(() => void vi.restoreAllMocks())

async function start(): Promise<{ cluster: SimulatedCluster; session: Session }> {
  const sizes = { ...DEFAULT_SIZES, stagePageRows: 5 }
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 2,
    sizes,
    configure: () => ({ hasViewExtensions: true }),
  })
  const session = new Session(cluster)
  await cluster.wait(
    session.run([
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
      "CREATE TABLE t (id int PRIMARY KEY, n int)",
      ...Array.from({ length: ROWS }, (_, id) => `INSERT INTO t (id, n) VALUES (${id}, ${id})`),
    ]),
  )
  return { cluster, session }
}

test("tables are read at the request's consistency level, and only in the partitions that WHERE names", async () => {
  const { cluster, session } = await start()
  const reads = vi.spyOn(cluster.node(1).coordinator, "read")
  const found = session.rows("PREVIEW SELECT sum(n) AS total FROM t WHERE id = 1", { consistency: CONSISTENCY.two })
  expect(await cluster.wait(found)).toMatchObject([{ total: 1 }])
  expect(reads.mock.calls.map(([{ target }, level]) => [target.kind, level])).toEqual([["partition", CONSISTENCY.two]])
  await expect(cluster.wait(session.send(RANKED, { consistency: CONSISTENCY.three }))).rejects.toMatchObject({
    code: ERROR_CODE.unavailable,
  })
  await expect(cluster.wait(session.send(RANKED, { consistency: CONSISTENCY.serial }))).rejects.toThrow("by PREVIEW")
})

test("any node continues a preview, and runs its query once", async () => {
  const { cluster, session } = await start()
  const added = vi.spyOn(MemoryTable.prototype, "add")
  const whole = await cluster.wait(session.send(RANKED))
  const perRun = added.mock.calls.length
  expect(perRun).toBeGreaterThan(ROWS)
  const rows: unknown[] = []
  let pagingState: Buffer | null = null
  for (const node of [1, 2, 1, 2]) {
    const page: typeof whole = await cluster.wait(
      session.send(RANKED, { node, pageSize: 60, pagingState, isPrepared: true }),
    )
    rows.push(...page.rows)
    pagingState = page.pagingState
  }
  expect([rows, pagingState, added.mock.calls.length]).toEqual([whole.rows, null, 3 * perRun])
  for (const size of [3, 40])
    await expect(cluster.wait(session.send(RANKED, { pagingState: Buffer.alloc(size, 7) }))).rejects.toMatchObject({
      code: ERROR_CODE.invalid,
    })
})

test("memory is bounded, and failed or abandoned previews give it back", async () => {
  const { cluster, session } = await start()
  const large = "PREVIEW SELECT DISTINCT repeat('x', 60000) || n || g FROM t, generate_series(1, 9) g"
  for (let round = 0; round < 3; round++)
    await expect(cluster.wait(session.send(large))).rejects.toThrow(/64 MiB.*restrict id of ks.t with/)
  const { prepared } = await cluster.wait(cluster.client(1).prepare("PREVIEW SELECT n FROM ks.t WHERE id IN (1, 2)"))
  for (let round = 0; round < 2; round++) {
    const all = Array.from({ length: 520 }, () =>
      cluster
        .client(1)
        .execute(prepared.id, { pageSize: 1 })
        .then(() => "ok", String),
    )
    const outcomes = await cluster.wait(Promise.all(all))
    expect(outcomes).toContain("ok")
    expect(outcomes.at(-1)).toContain("Other requests are using this node's memory")
  }
})

test("a preview ends at its time limit, and when its client goes away", async () => {
  const { cluster, session } = await start()
  const late = session.send(RANKED).catch(String)
  await cluster.wait(session.sleep(2))
  cluster.simulation.scheduler.jump(9e6)
  expect(await cluster.wait(late)).toContain("more than 8 seconds")
  const client = cluster.client(1)
  const abandoned = client.query("PREVIEW SELECT n FROM ks.t").catch(String)
  Object.assign(client.state, { acceptsResponses: false })
  expect(await cluster.wait(abandoned)).toContain("cancelled")
})
