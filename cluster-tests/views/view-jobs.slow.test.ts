// Tests view jobs through CQL and the admin port: what they find, what they leave alone, and how operators control
// them. See docs/views/monitoring.md.
import { expect, onTestFinished, test, vi } from "vitest"
import { AgreedRows, NotAgreedError } from "../../coordinator/views/scrub/agreed-row.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { securedNode } from "../simulated/secured-node.ts"
import { BY_A, NOTHING_FOUND, ViewSession, valuesOf } from "../simulated/view-session.ts"

const REPAIR = "REPAIR MATERIALIZED VIEW k.v"
const ONE = { consistency: CONSISTENCY.one }

/**
 * Creates a view that is wrong on each of its three replicas. It has ghost rows at (0, 0) and (1, 1) and a stale row at
 * (2, 2), and it lacks (9, 1).
 */
async function wrongView(): Promise<ViewSession> {
  const session = await ViewSession.start(20)
  await session.createView()
  await session.writeBypassingViews("DELETE FROM k.t WHERE p = 0")
  await session.writeBypassingViews("UPDATE k.t SET a = 9 WHERE p = 1")
  await session.writeBypassingViews("UPDATE k.t SET b = 99 WHERE p = 2")
  return session
}

test("verify reports each wrong row of each replica once; PRUNE removes the ghost rows, and REPAIR fixes the rest", async () => {
  const session = await wrongView()
  const { job } = await session.operate("verify", { view: "k.v" })
  await session.cluster.sleep(5000)
  const progress = await session.operate("progress", { job }, 2)
  expect(progress["job"]).toMatchObject({ ...NOTHING_FOUND, ghost: 6, stale: 3, missing: 3, progress_percent: 100 })
  const findings = (progress["lines"] as string[]).map((line) => JSON.parse(line))
  expect(new Set(findings.map(({ replica, key }) => `${replica} ${key.a} ${key.p}`)).size).toBe(12)
  for (const { writetimes } of findings) expect(writetimes.base).toBeGreaterThan(writetimes.view ?? 0)
  expect(findings.find(({ mismatch }) => mismatch === "stale")).toMatchObject({
    view: { b: { value: 2 } },
    base: { b: { value: 99 } },
  })
  expect((await session.operate("progress", { job, ...(progress["known"] as object) }))["lines"]).toEqual([])

  expect(await session.one("PRUNE MATERIALIZED VIEW k.v USING CONCURRENCY 2")).toMatchObject({
    ...NOTHING_FOUND,
    ghost: 6,
  })
  expect(await session.status()).toMatchObject({ last_full_scrub: null })
  expect(await session.one(REPAIR)).toMatchObject({ ...NOTHING_FOUND, stale: 3, missing: 3 })
  for (const node of [1, 2, 3]) expect(await session.shown("v", ONE, node)).toEqual(await session.shown("t"))
  expect(await session.status()).toMatchObject({
    mismatches_ghost: 6,
    mismatches_stale: 3,
    mismatches_missing: 3,
    last_full_scrub: expect.any(Number),
  })
  expect(session.metric(2, "mismatches_total"), "missing, ghost, stale, hiding").toEqual([1, 2, 1, 0])
})

test("verify shows a key column that can be null as the view's readers see it", async () => {
  const session = await ViewSession.start(2, { nodes: 1 }, 1)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t PRIMARY KEY (a, p)")
  await session.run("WAIT FOR VIEW k.v")
  await session.writeBypassingViews("UPDATE k.t SET a = null WHERE p = 1")
  const { job } = await session.operate("verify", { view: "k.v" })
  await session.cluster.sleep(5000)
  const { lines } = await session.operate("progress", { job })
  const findings = (lines as string[]).map((line) => JSON.parse(line))
  expect(findings.map(({ mismatch, key }) => `${mismatch} ${JSON.stringify(key)}`).sort()).toEqual([
    'ghost {"a":1,"p":1}',
    'missing {"a":null,"p":1}',
  ])
})

test("WHERE selects rows by the key of the view or of the base table", async () => {
  const session = await wrongView()
  const cases = {
    "a = 1": { ghost: 3 },
    "a = 1 AND p > 1": {},
    "a IN (2, 9) AND p <= 2": { stale: 3, missing: 3 },
    "p = 1": { ghost: 3, missing: 3 },
    "token(a) >= token(2) AND token(a) <= token(2)": { stale: 3 },
    "a IN ()": { checked: 0 },
  }
  for (const [where, found] of Object.entries(cases)) {
    expect(await session.one(`${REPAIR} WHERE ${where} DRY RUN`), where).toMatchObject({ ...NOTHING_FOUND, ...found })
  }
  await session.run(`${REPAIR} WHERE p = ?`, { values: [Buffer.from([0, 0, 0, 1])] })
  expect(await session.one(`${REPAIR} DRY RUN`)).toMatchObject({ ...NOTHING_FOUND, ghost: 3, stale: 3 })
})

test("WITH CHECK returns the base table's values, and ghost rows do not count against limits", async () => {
  const session = await wrongView()
  const checked = await session.run("SELECT p, a, b FROM k.v WITH CHECK", ONE)
  expect(checked.warnings).toEqual(["Rows of the view differed from k.t: 2 left out, 1 corrected"])
  const expected = (await session.shown("t")).filter((row) => row !== "1 9 1")
  expect(
    valuesOf(checked)
      .map(({ p, a, b }) => `${p} ${a} ${b}`)
      .toSorted(),
  ).toEqual(expected)
  const keys = async (rest: string): Promise<unknown[]> =>
    (await session.rows(`SELECT p FROM k.v ${rest} WITH CHECK`, ONE)).map(({ p }) => p)
  expect(await keys("WHERE a = 0 LIMIT 2")).toEqual([5, 10])
  expect(await keys("WHERE a = 1 ORDER BY p DESC")).toEqual([16, 11, 6])
  expect((await keys("PER PARTITION LIMIT 1")).toSorted()).toEqual([2, 3, 4, 5, 6])
  const paged = []
  for (let pagingState: Buffer | null = null; paged.length === 0 || (pagingState !== null && paged.length < 100);) {
    const page = await session.run("SELECT p, a, b FROM k.v WITH CHECK", { pageSize: 3, pagingState })
    paged.push(...page.rows)
    pagingState = page.pagingState
  }
  expect(paged).toEqual(checked.rows)
})

test("a job obeys its rate limit, pauses, resumes from its checkpoint after a power loss, and can be cancelled", async () => {
  const session = await ViewSession.start(180, { configure: () => ({ tokensPerNode: 16 }) })
  const { cluster } = session
  await session.createView()
  await session.loseView(2)
  const { job_id: job } = await session.one(`${REPAIR} USING RATE 2 AND TIMEOUT 20s`)
  expect(await session.job(job)).toMatchObject({
    state: "running",
    rows_per_second: 2,
    remaining_seconds: expect.any(Number),
  })
  await session.operate("pause", { job }, 3)
  await cluster.sleep(1000)
  const paused = await session.job(job)
  await cluster.sleep(10_000)
  expect(await session.job(job)).toEqual({ ...paused, state: "paused" })
  for (const node of [1, 2, 3]) cluster.powerLoss(node)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  await cluster.sleep(3000)
  expect((await session.job(job))["checked"]).toBeGreaterThan(Number(paused["checked"]) * 0.7)
  await session.operate("rate", { job, rate: 0 })
  await session.operate("resume", { job })
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.job(job)).toMatchObject({ state: "done", progress_percent: 100 })
  expect(await session.shown("v", ONE, 2)).toHaveLength(180)

  await session.loseView(2)
  const { job_id: second } = await session.one(`${REPAIR} USING RATE 1 AND TIMEOUT 0s`)
  await session.operate("cancel", { job: second })
  await cluster.sleep(10_000)
  expect((await session.shown("v", ONE, 2)).length).toBeLessThan(20)
  await expect(session.operate("resume", { job: second })).rejects.toThrow("is cancelled")
})

test("a job waits for a node that is down, and finishes even if another node has joined", async () => {
  const session = await wrongView()
  const { job_id: job } = await session.one(`${REPAIR} USING RATE 1 AND TIMEOUT 1s`)
  session.cluster.kill(3)
  await session.cluster.sleep(5000)
  expect((await session.job(job))["waits_for"]).toMatch(/is down/)
  await expect(session.run(REPAIR)).rejects.toThrow("Cannot achieve consistency level ALL")
  await session.cluster.restart(3)
  await session.cluster.restart(4)
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 5m")
  expect(await session.job(job)).toMatchObject({ state: "done" })
  expect(await session.one(`${REPAIR} DRY RUN`)).toMatchObject(NOTHING_FOUND)
})

test("a build fails its readers, resumes after a kill, and leaves a deferred view when it is cancelled", async () => {
  const session = await ViewSession.start(200, { nodes: 1, configure: () => ({ tokensPerNode: 16 }) }, 1)
  const { cluster } = session
  await session.run(`${BY_A} WITH build = 'deferred'`)
  const job = `build-${cluster.table("k", "v").id}`
  const begin = async (ms: number): Promise<void> => {
    await session.operate("rate", { job, rate: 5 })
    const { job_id: refresh } = await session.one(`REFRESH MATERIALIZED VIEW k.v USING TIMEOUT ${ms}ms`)
    // Cancel the refresh, so that the build alone must fill the view.
    await session.operate("cancel", { job: refresh })
  }
  await begin(1000)
  await expect(session.run("SELECT * FROM k.v")).rejects.toThrow(`built: job ${job} is running at`)
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 1s")).rejects.toThrow("it is being built")
  await session.operate("pause", { job })
  await expect(session.run("WAIT FOR VIEW k.v USING TIMEOUT 1s")).rejects.toThrow(`built, and job ${job} is paused`)
  await session.operate("resume", { job })
  await session.operate("cancel", { job })
  await cluster.sleep(2000)
  expect(await session.status()).toMatchObject({ state: "deferred", staleness_bound_ms: null })
  await begin(25_000)
  cluster.kill(1)
  await cluster.restart(1)
  await cluster.sleep(1000)
  expect(await session.job(job)).toMatchObject({
    state: "running",
    progress_percent: expect.toSatisfy((percent) => percent > 40),
  })
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toEqual(await session.shown("t"))
})

test("the background scrub can be paused and sped up", async () => {
  const session = await ViewSession.start(5, { nodes: 1 }, 1)
  await session.createView()
  const job = `scrub-${session.cluster.table("k", "t").id}`
  expect(await session.job(job)).toMatchObject({ rows_per_second: 50 })
  await session.operate("pause", { job })
  await session.operate("rate", { job, rate: 0 })
  await session.loseView(1)
  await session.cluster.sleep(80_000)
  expect(await session.shown("v")).toEqual([])
  await session.operate("resume", { job })
  await session.cluster.sleep(11_000)
  expect(await session.status()).toMatchObject({ mismatches_missing: 5, last_full_scrub: expect.any(Number) })
})

test("checking a view requires SELECT on the base table, and repairing it also requires MODIFY", async () => {
  const { ask, prepareWith } = await securedNode({}, { hasViewExtensions: true })
  await prepareWith("CREATE TABLE ks.t (p int PRIMARY KEY, a int)", BY_A.replaceAll("k.", "ks."))
  const readOnly = ["WAIT FOR VIEW ks.v", "REPAIR MATERIALIZED VIEW ks.v DRY RUN"]
  const modifying = ["REPAIR", "PRUNE", "REFRESH"].map((verb) => `${verb} MATERIALIZED VIEW ks.v`)
  for (const [permission, statements] of [
    ["SELECT", readOnly],
    ["MODIFY", modifying],
  ] as const) {
    for (const statement of statements) await expect(ask("u", statement)).rejects.toThrow(`no ${permission} permission`)
    await prepareWith(`GRANT ${permission} ON ks.t TO u`)
    for (const statement of statements) await ask("u", statement)
  }
})

test("a view that is switched to immediate refresh does not count as caught up while a row could not be compared", async () => {
  const session = await ViewSession.start(5)
  await session.createView("WITH refresh = 'on_demand'")
  await session.run("DELETE FROM k.t WHERE p = 0")
  const changing = vi
    .spyOn(AgreedRows.prototype, "agreed")
    .mockRejectedValue(new NotAgreedError("the base row changes"))
  onTestFinished(() => changing.mockRestore())
  await session.run("ALTER MATERIALIZED VIEW k.v WITH refresh = 'immediate'")
  await session.cluster.sleep(30_000)
  await expect(session.run("WAIT FOR VIEW k.v")).rejects.toThrow("has not finished")
  changing.mockRestore()
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toEqual(await session.shown("t"))
})

test("a job does not wait for a dead node in a data centre without replicas of the keyspace", async () => {
  const session = await ViewSession.start(0, { configure: (node) => ({ dataCenter: node === 3 ? "far" : "near" }) })
  await session.run("CREATE KEYSPACE n WITH replication = {'class': 'NetworkTopologyStrategy', 'near': 2}")
  await session.run("CREATE TABLE n.t (p int PRIMARY KEY, a int)")
  await session.run(BY_A.replaceAll("k.", "n."))
  await session.run("WAIT FOR VIEW n.v")
  session.cluster.kill(3)
  expect(await session.one("REPAIR MATERIALIZED VIEW n.v")).toMatchObject(NOTHING_FOUND)
})
