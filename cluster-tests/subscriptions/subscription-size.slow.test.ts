// A result that is too large for a subscription is refused before it has been built.
import { afterEach, expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"

const COLUMNS = Array.from({ length: 400 }, (_, index) => index)
const COPIES = COLUMNS.map((index) => `b AS b${index}`).join(", ")
const put = (p: number): string => `INSERT INTO k.w (p, c, b, e) VALUES (${p}, 0, '${"x".repeat(500_000)}', [1, ${p}])`

afterEach(() => void vi.restoreAllMocks())

async function start(): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes: 2 }, 2)
  await session.run("CREATE TABLE k.w (p int, c int, b text, e vector<float, 2>, PRIMARY KEY (p, c))")
  await session.run("CREATE INDEX ON k.w (e) USING 'sai'")
  await session.cluster.sleep(5000)
  return session
}

/** Expects the error, and returns the size of the largest buffer that was allocated before it. */
async function largestMiB(request: () => Promise<unknown>, message: string): Promise<number> {
  const allocate = vi.spyOn(Buffer, "allocUnsafe")
  await expect(request()).rejects.toThrow(message)
  return allocate.mock.calls.reduce((largest, [size]) => Math.max(largest, size), 0) / 2 ** 20
}

test.for([
  ["WHERE p = 0", 8],
  ["WHERE p = 0 GROUP BY c", 8],
  ["WHERE p IN (0, 1) ORDER BY c LIMIT 1", 64],
  ["ORDER BY e ANN OF [1, 0] LIMIT 1", 64],
] as const)("the first result and a later one: %s", async ([rest, maxMiB]) => {
  const session = await start()
  const page = (pagingState: Buffer | null): Promise<{ pagingState: Buffer | null }> =>
    session.run(`SUBSCRIBE TO (SELECT p, c, ${COPIES} FROM k.w ${rest}) WITH heartbeat = 1m`, {
      consistency: rest.includes("ANN") ? CONSISTENCY.one : CONSISTENCY.all,
      pageSize: 1,
      pagingState,
    })
  const { pagingState } = await page(null)
  await session.run(put(0))
  await session.cluster.sleep(100)
  for (const state of [pagingState, null]) expect(await largestMiB(() => page(state), "4 MiB")).toBeLessThan(maxMiB)
})

test("rows that a sort discards do not count towards the result", async () => {
  const session = await start()
  const keys = COLUMNS.slice(0, 20)
  for (const p of keys) await session.run(put(p))
  const query = `SELECT p, c, b FROM k.w WHERE p IN (${keys.join(", ")}) ORDER BY c LIMIT 1`
  expect(await session.rows(`SUBSCRIBE TO (${query})`, { pageSize: 1 })).toHaveLength(3)
})

test("a small result whose names make its JSON huge is refused too", async () => {
  const session = await ViewSession.start(1000, { nodes: 1 }, 1)
  const names = COLUMNS.map((index) => `a AS ${"a".repeat(500)}${index}`).join(", ")
  const subscribe = (): Promise<unknown> =>
    session.run(`SUBSCRIBE TO (SELECT JSON p, ${names} FROM k.t)`, { pageSize: 1 })
  expect(await largestMiB(subscribe, "A response is limited")).toBeLessThanOrEqual(64)
})
