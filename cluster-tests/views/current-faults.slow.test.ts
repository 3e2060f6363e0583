// Reads of REFRESH ON COMMIT views at QUORUM, compared with a model, while one node after another is away. Concurrent
// clients write single cells, and neither hints nor repairs bring those together. Backlogs overflow, and ranges move.
//
// Safety: every read equals the query on the acknowledged writes.
// Availability: once the cluster has settled with one node away, no read fails, even if no scrub ever ends.
// The same holds beside a fault that lasts.
import { expect, onTestFinished, vi } from "vitest"
import { DirtyScrubs } from "../../coordinator/views/scrub/dirty-scrubs.ts"
import { CONSISTENCY, RequestError } from "../../cql/errors.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { pick, shuffled } from "../../simulation/operator/draws.ts"
import { besideLastingFault } from "../simulated/lasting-phase.ts"
import { startOperation } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"

const QUORUM = { consistency: CONSISTENCY.quorum }
const SETTLING_MS = 12_000
const storage = { ...DEFAULT_STORAGE_SETTINGS, maxViewBacklogBytes: 128 << 10 }

const sums = (rows, keyOf) =>
  [...Map.groupBy(rows, keyOf)].map(([key, group]) => [key, group.reduce((sum, { x }) => sum + x, 0)])
const SUM = "coalesce(sum(x), 0)::int AS n"
const UNSTAGED = [
  [`SELECT a AS g, ${SUM} FROM r GROUP BY a`, (rows) => sums(rows, ({ a }) => a)],
  [
    `SELECT a AS g, ${SUM} FROM r WHERE b > 0 GROUP BY a`,
    (rows) =>
      sums(
        rows.filter(({ b }) => b > 0),
        ({ a }) => a,
      ),
  ],
  [
    `SELECT a + b AS g, ${SUM} FROM r GROUP BY 1`,
    (rows) => sums(rows, ({ a, b }) => (a === null || b === null ? null : a + b)),
  ],
]
const STAGED = [
  [`SELECT b AS g, ${SUM} FROM r GROUP BY b ORDER BY n DESC LIMIT 9`, (rows) => sums(rows, ({ b }) => b)],
  [
    `SELECT t.a AS g, ${SUM} FROM r JOIN t ON t.p = r.a WHERE r.b > 0 GROUP BY t.a`,
    (rows) =>
      sums(
        rows.filter(({ a, b }) => a !== null && b > 0),
        ({ a }) => a,
      ),
  ],
]

forSeeds(
  "current reads are right and available with one node away",
  { all: 40, regressions: [22, 7028, 7196] },
  check,
  {
    nodes: 4,
    copies: 3,
    dataCenters: 1,
    linkDelayMs: 3,
    repairEverySeconds: 0,
    unansweredBytes: 32 << 20,
    segmentBytes: 64 << 10,
  },
)

async function check(seed, environment) {
  const configure = () => ({ hasViewExtensions: true, tokensPerNode: 1, autoRepair: false, storage })
  let isFaulty = false
  const onError = (line) => (isFaulty && /ENOSPC/.test(line)) || expect.fail(line)
  const cluster = await environment.start({ warned() {}, onError, configure })
  const [session, random] = [new ViewSession(cluster), cluster.simulation.random.child("current")]
  const views = [pick(random, UNSTAGED), pick(random, STAGED)]
  await session.run(`CREATE KEYSPACE k WITH replication = ${environment.replicationText}`)
  await session.run("CREATE TABLE k.t (p int PRIMARY KEY, a int)")
  await session.run("CREATE TABLE k.r (p int PRIMARY KEY, a int, b int, x int)")
  await session.run("CREATE TABLE k.filler (p int PRIMARY KEY, pad text)")
  for (const p of [0, 1, 2]) await session.run(`INSERT INTO k.t (p, a) VALUES (${p}, ${p})`)
  for (const [at, [query]] of views.entries())
    await session.run(`CREATE MATERIALIZED VIEW k.v${at} REFRESH ON COMMIT AS ${query}`)
  await session.run("WAIT FOR ALL VIEWS IN k")
  const scrubs = vi.spyOn(DirtyScrubs.prototype, "scrub").mockResolvedValue(false)
  onTestFinished(() => scrubs.mockRestore())

  const rows = new Map()
  let [coordinators, timestamp] = [[1, 2, 3], 2e15]
  const write = () => {
    const [p, column, value] = [random.below(4), pick(random, ["a", "b", "x"]), pick(random, [null, 0, 1, 2])]
    const using = `USING TIMESTAMP ${++timestamp}`
    const isDeleted = random.below(10) === 0
    if (isDeleted) rows.delete(p)
    else rows.set(p, { a: null, b: null, x: null, ...rows.get(p), [column]: value })
    const text = isDeleted
      ? `DELETE FROM k.r ${using} WHERE p = ${p}`
      : `INSERT INTO k.r (p, ${column}) VALUES (${p}, ${value}) ${using} AND TTL ${pick(random, [0, 86_400])}`
    return session.send(text, QUORUM, pick(random, coordinators))
  }
  const attempt = (log, text) =>
    log.timed(text, session.send(text, QUORUM, pick(random, coordinators))).catch((error) => {
      if (!(error instanceof RequestError)) throw error
      return cluster.simulation.clock.sleep(500).then(() => null)
    })
  const writeSome = () => cluster.wait(Promise.all(Array.from({ length: 5 }, write)))
  const expectRows = ([query, expected], found) =>
    expect(found.map(({ g, n }) => [g, n]).sort(), query).toEqual(expected([...rows.values()]).sort())
  const read = async () => {
    for (const [at, view] of views.entries())
      expectRows(view, await session.rows(`SELECT g, n FROM k.v${at}`, QUORUM, pick(random, coordinators)))
  }

  await writeSome()
  const members = await move(seed, cluster, () => cluster.wait(write()).then(read))
  const victims = shuffled(random, members).slice(0, 3)
  for (const victim of victims) {
    for (const { parts } of cluster.running) parts.hints.isEnabled = false
    cluster.laggingViews = victim === victims[1] ? ["*"] : []
    coordinators = members.filter((node) => node !== victim)
    if (random.below(2) === 0) cluster.kill(victim)
    else cluster.partition([victim], coordinators)
    await cluster.sleep(SETTLING_MS)
    await read()
    await writeSome()
    await read()
    if (victim === victims.at(-1)) break
    cluster.heal()
    if (!cluster.isRunning(victim)) await cluster.restart(victim)
    await cluster.sleep(SETTLING_MS)
  }
  for (let p = 0; p < 24; p++) {
    if (p % 3 === 0) await cluster.wait(write())
    await session.run(`INSERT INTO k.filler (p, pad) VALUES (${p}, '${"x".repeat(20_000)}')`, QUORUM, coordinators[0])
  }
  await cluster.sleep(2000)
  await read()

  scrubs.mockRestore()
  cluster.heal()
  for (const victim of victims) if (!cluster.isRunning(victim)) await cluster.restart(victim)
  await cluster.sleep(SETTLING_MS)
  isFaulty = true
  const lasting = besideLastingFault(cluster, "k", (healthy) => {
    coordinators = healthy
    const step = async (log) => {
      // A write of single cells can leave a row at an old key if a replica responds late (docs/views/guarantees.md).
      const [p, a, b, x] = [random.below(4), ...[0, 0, 0].map(() => pick(random, [null, 0, 1, 2]))]
      const text = `INSERT INTO k.r (p, a, b, x) VALUES (${p}, ${a}, ${b}, ${x}) USING TIMESTAMP ${++timestamp}`
      rows.set(p, { a, b, x })
      for (let left = 20; !(await attempt(log, text)); left--) expect(left, text).toBeGreaterThan(0)
      for (const [at, view] of views.entries()) {
        const result = await attempt(log, `SELECT g, n FROM k.v${at}`)
        if (result !== null) expectRows(view, valuesOf(result))
      }
    }
    const converge = async () => {
      for (const [at, view] of views.entries())
        for (const node of healthy)
          expectRows(view, valuesOf(await session.send(`SELECT * FROM k.v${at}`, QUORUM, node)))
    }
    return { clients: [step], converge }
  })
  await cluster.wait(lasting)
}

/** Adds or decommissions a node in two seeds of three, and returns the members. */
async function move(seed, cluster, meanwhile) {
  const count = 3 + (seed % 3)
  if (count === 3) void startOperation(cluster, 4, "decommission", {})
  if (count === 5) void cluster.startNode(5)
  for (let left = 100; cluster.state.nodes.length !== count || cluster.state.move !== null; left--) {
    expect(left).toBeGreaterThan(0)
    await cluster.sleep(500)
    await meanwhile()
  }
  return Array.from({ length: count }, (_, at) => at + 1)
}
