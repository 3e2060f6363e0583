// A stage that cannot store one group, because every write of its result row fails.
import { expect, test, vi } from "vitest"
import { InvalidRequestError } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { mutationSizeAt } from "../../coordinator/requests/mutation-tables.ts"
import { ALL_BUCKETS } from "../../coordinator/cluster/ring-buckets.ts"

const ERROR = "the write was refused"
const BAD_NOTE = "unwritable"
const CREATE = "CREATE MATERIALIZED VIEW k.v AS SELECT n, a, b FROM k.notes PRIMARY KEY (n, a, b)"

/** The rest of the buffer is not initialized, and can hold the bytes of an earlier test. */
function withoutTrailingBytes(mutations: Buffer, count: number): Buffer {
  let end = 0
  for (let left = count; left > 0; left--) end += mutationSizeAt(mutations, end)
  return mutations.subarray(0, end)
}

async function start(warnings: string[]): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes: 1, warned: (_node, line) => warnings.push(line) }, 1)
  await session.run("ALTER TABLE k.t ADD note text")
  await session.run(
    `CREATE MATERIALIZED VIEW k.notes AS SELECT a, b, count(*) AS n, upper(max(note)) AS last FROM k.t GROUP BY a, b`,
  )
  const { coordinator } = session.cluster.node(1).parts
  const write = coordinator.write.bind(coordinator)
  coordinator.write = (keyspace, bytes, count, level, type, completion, epoch) =>
    withoutTrailingBytes(bytes, count).includes(BAD_NOTE.toUpperCase())
      ? completion.done(new InvalidRequestError(ERROR))
      : write(keyspace, bytes, count, level, type, completion, epoch)
  return session
}

/** Writes the failing group 0, and the group 1 in the same partition. */
async function writeGroups(session: ViewSession): Promise<void> {
  await session.run(`INSERT INTO k.t (p, a, b, note) VALUES (0, 0, 0, '${BAD_NOTE}')`)
  await session.run("INSERT INTO k.t (p, a, b) VALUES (1, 0, 1)")
}

async function expectStuck(session: ViewSession, warnings: readonly string[]): Promise<void> {
  const { cluster } = session
  const { pages } = cluster.node(1).parts.stages.of(cluster.table("k", "v").view!.baseTable)!
  using failed = vi.spyOn(pages, "failed")
  await cluster.sleep(5000)
  expect(warnings).toEqual([])
  await cluster.sleep(55_000)
  expect(failed.mock.calls.length).toSatisfy((count: number) => count >= 8 && count <= 12)
  expect(warnings).toEqual([expect.stringMatching(/The stage of k.notes has been failing.*refused$/)])
  expect(await session.status()).toMatchObject({
    stage_error: expect.stringMatching(/^The stage of notes on 10.0.0.1 has been failing for \d\d s: .*refused$/),
    staleness_bound_ms: null,
  })
  expect(session.metric(1, "stage_failing_seconds")?.map((seconds) => seconds > 50)).toEqual([true, false])
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 100ms")).rejects.toThrow(ERROR)
  await expect(session.run("SELECT b FROM k.v")).rejects.toThrow(/k.v (differs from its query|cannot be read).*refused/)
}

/** Reads a view whose stage is stuck, which clients cannot. */
async function storedRows(session: ViewSession, query: string): Promise<unknown[]> {
  using _unreported = vi.spyOn(session.cluster.node(1).parts.viewStalls, "of").mockReturnValue(null)
  return await session.rows(query)
}

async function expectRecovery(session: ViewSession, timeout: string): Promise<void> {
  await session.run("DELETE note FROM k.t WHERE p = 0")
  await session.run(`WAIT FOR VIEW k.v USING TIMEOUT ${timeout}`)
  expect(await session.rows("SELECT b FROM k.v")).toEqual([{ b: 0 }, { b: 1 }])
  expect(await session.status()).toMatchObject({ state: "built", stage_error: null })
  expect(session.metric(1, "stage_failing_seconds")).toEqual([0, 0])
}

test("a failing group backs off, is reported, and lets its neighbour pass", async () => {
  const warnings: string[] = []
  const session = await start(warnings)
  await session.run(CREATE)
  await session.run("WAIT FOR VIEW k.v")
  await session.cluster.sleep(2000)
  await writeGroups(session)
  await expectStuck(session, warnings)
  expect((await session.status())["oldest_obligation_age_ms"]).toBeGreaterThan(50_000)
  expect(session.metric(1, "oldest_obligation_age_seconds")?.[0]).toBeGreaterThan(50)
  expect(await storedRows(session, "SELECT b FROM k.v")).toEqual([{ b: 1 }])
  await expectRecovery(session, "2s")
})

test("a failing page of a build backs off and is reported", async () => {
  const warnings: string[] = []
  const session = await start(warnings)
  await writeGroups(session)
  await session.run(CREATE)
  await expectStuck(session, warnings)
  await expectRecovery(session, "15s")
})

test("a failing page holds back neither the rest of its scan nor later scans", async () => {
  const session = await start([])
  const { cluster } = session
  const groups = Array.from({ length: 40 }, (_, at) => at + 2)
  for (const a of groups) await session.run(`INSERT INTO k.t (p, a, b) VALUES (${a}, ${a}, 0)`)
  await session.run(CREATE)
  await session.run("WAIT FOR VIEW k.v")
  await writeGroups(session)
  const result = cluster.table("k", "v").view!.baseTable
  for (const b of [5, 6]) {
    const { marks } = cluster.node(1).parts.stages.of(result)!
    // As after a crash, only a scan can find these changes.
    using _unmarked = vi.spyOn(marks, "inputWritten").mockReturnValue()
    await session.run(`UPDATE k.t SET b = ${b} WHERE p IN (${groups.join()})`)
    marks.markBuckets(ALL_BUCKETS)
    await cluster.sleep(30_000)
    expect(await storedRows(session, `SELECT a FROM k.v WHERE b = ${b} ALLOW FILTERING`)).toHaveLength(groups.length)
    expect(await session.status()).toMatchObject({ dirty_ranges: 1 })
  }
  await session.run(`DELETE FROM k.t WHERE p IN (${groups.join()})`)
  await expectRecovery(session, "2s")
})

test("a failure of every page does not multiply the attempts", async () => {
  const session = await start([])
  await session.run(CREATE)
  await session.run("WAIT FOR VIEW k.v")
  const stage = session.cluster.node(1).parts.stages.of(session.cluster.table("k", "v").view!.baseTable)!
  const compare = vi.spyOn(stage.pages, "compare").mockRejectedValue(new InvalidRequestError(ERROR))
  stage.marks.markBuckets(ALL_BUCKETS)
  await session.cluster.sleep(30_000)
  expect(compare.mock.calls.length).toBeLessThan(200)
  compare.mockRestore()
  await session.run("WAIT FOR VIEW k.v")
  expect(stage.failure).toBeNull()
})
