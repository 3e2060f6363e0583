// A refresh of a time range as a job: under faults, operators' commands and changes of its tables.
import { expect, test } from "vitest"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import type { Values } from "../simulated/view-session.ts"
import { FillSession, at } from "./fill-session.ts"

const DEVICES = [..."abcdefghijklmnopqrst"]
const RANGE = `hour >= ${at(-48)}`
const FILLED = DEVICES.map((device) => `${device} -30 2`)
const UNVERIFIED = ["-43 0 unverified"]

/** Each device has one late reading, and pages are small. */
async function withLateReadings(options = ""): Promise<FillSession> {
  const session = await FillSession.open({ configure: () => ({ sizes: { ...DEFAULT_SIZES, stagePageRows: 1 } }) })
  await session.fillHours(options)
  await session.fillDays(options)
  for (const device of DEVICES) await session.write(device, -30, 2)
  return session
}

/** Starts a job that takes a second for each row, and lets it do about half of the hours. */
async function begin(session: FillSession): Promise<string> {
  const [job] = await session.rows(`REFRESH MATERIALIZED VIEW k.open_hours WHERE ${RANGE} USING RATE 1 AND TIMEOUT 12s`)
  expect(job).toMatchObject({ state: "running" })
  expect(job?.["added"]).toBeGreaterThan(5)
  return String(job?.["job_id"])
}

async function statusOf(session: FillSession, id: string): Promise<Values> {
  const query = `SELECT * FROM system_views.view_jobs WHERE keyspace_name = 'k' AND view_name = 'open_hours' AND job_id = '${id}'`
  return (await session.rows(query, {}, session.cluster.running[0]!.node))[0] ?? {}
}

const leaderOf = ({ cluster }: FillSession): number =>
  cluster.running.find(({ parts }) => parts.metadata.isLeader)!.node

test.each(["", "AND aggregation = 'entries'"])(
  "it ends although its node dies and stays down ('%s')",
  async (options) => {
    const session = await withLateReadings(options)
    const id = await begin(session)
    session.cluster.kill(leaderOf(session))
    await session.cluster.sleep(90_000)
    const status = await statusOf(session, id)
    expect(status).toMatchObject({ state: "done", kind: "refresh", progress_percent: 100, left_alone: 0 })
    // The rows since the last checkpoint are compared again, and those before it are not.
    expect(status["checked"]).toBeLessThan(2 * DEVICES.length + 3)
    expect(await session.totals()).toEqual(FILLED)
    expect(await session.totals("days", "day")).toEqual(DEVICES.map((device) => `${device} -48 2`))
    expect(await session.listed()).toEqual(["-5 0 unverified"])
  },
)

test("it waits without a quorum, and continues after a crash of all nodes", async () => {
  const session = await withLateReadings()
  const { cluster } = session
  const id = await begin(session)
  for (const node of [2, 3]) cluster.kill(node)
  await cluster.sleep(30_000)
  expect(await statusOf(session, id)).toMatchObject({ state: "running", waits_for: expect.any(String) })
  expect(await session.refusal(`REFRESH MATERIALIZED VIEW k.open_hours WHERE ${RANGE}`)).toContain("QUORUM")
  cluster.kill(1)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  await cluster.sleep(90_000)
  expect([(await statusOf(session, id))["state"], await session.totals()]).toEqual(["done", FILLED])
})

test("it can be paused and cancelled, and then ends no listing", async () => {
  const session = await withLateReadings()
  const id = await begin(session)
  await session.operate("pause", { job: id })
  await session.cluster.sleep(2000)
  const totals = await session.totals()
  await session.cluster.sleep(20_000)
  expect(await statusOf(session, id)).toMatchObject({ state: "paused", added: totals.length })
  await session.operate("cancel", { job: id })
  await session.cluster.sleep(60_000)
  expect(await statusOf(session, id)).toMatchObject({ state: "cancelled", added: totals.length })
  expect([await session.totals(), await session.listed()]).toEqual([totals, UNVERIFIED])
})

test("a TRUNCATE of the readings ends its corrections", async () => {
  const session = await withLateReadings()
  await session.refresh(RANGE)
  for (const device of DEVICES) await session.write(device, -29.5, 1)
  await session.run(`REFRESH MATERIALIZED VIEW k.open_hours WHERE ${RANGE} USING RATE 1 AND TIMEOUT 8s`)
  await session.run("TRUNCATE k.readings")
  for (const device of DEVICES) await session.write(device, -29.6, 100)
  await session.cluster.sleep(90_000)
  expect(new Set((await session.totals()).map((line) => line.slice(2)))).toEqual(new Set(["-30 2", "-30 3"]))
  expect(session.cluster.state.viewJobs?.jobs.map(({ state }) => state)).toEqual(["done", "done"])
})

test("a TRUNCATE of the table makes it start over", async () => {
  const session = await withLateReadings()
  const id = await begin(session)
  await session.run("TRUNCATE k.hours")
  await session.cluster.sleep(90_000)
  expect([(await statusOf(session, id))["state"], await session.totals()]).toEqual(["done", FILLED])
})

test.each(["DROP MATERIALIZED VIEW k.open_hours", "ALTER MATERIALIZED VIEW k.open_hours WITH fills = {}"])(
  "%s ends it",
  async (text) => {
    const session = await withLateReadings("AND aggregation = 'entries'")
    await begin(session)
    await session.run(text)
    await session.cluster.sleep(60_000)
    expect(session.cluster.state.viewJobs?.jobs.filter(({ state }) => state !== "cancelled")).toEqual([])
    expect((await session.listed())[0]).toBe(UNVERIFIED[0])
  },
)
