// Views whose rows change as time passes. The oracle is the same condition in JavaScript.
import { expect, test, vi } from "vitest"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import type { ClusterOptions } from "../../simulation/cluster/cluster.ts"
import { SubscriberCopy } from "../simulated/subscriber-copy.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

const HOUR = 3_600_000
const DAY = 24 * HOUR

interface Event {
  readonly page: number
  readonly id: number
  readonly at: number | null
}

class Events {
  readonly session: ViewSession
  readonly rows: Event[] = []

  constructor(session: ViewSession) {
    this.session = session
  }

  static async start(options: Partial<ClusterOptions> = {}): Promise<Events> {
    const warned = (_node: number, line: string): void => expect(line).toContain("Clock skew")
    const session = await ViewSession.start(0, { warned, ...options }, options.nodes ?? 3)
    await session.run("CREATE TABLE k.events (page int, id int, at timestamp, PRIMARY KEY (page, id))")
    return new Events(session)
  }

  get now(): number {
    return Math.floor(this.session.cluster.node(1).process.clock.nowMicros() / 1000)
  }

  async add(times: readonly (number | null)[]): Promise<void> {
    const added = times.map((at, index) => ({ page: (this.rows.length + index) % 3, id: this.rows.length + index, at }))
    this.rows.push(...added)
    const inserts = added.map(
      ({ page, id, at }) => `INSERT INTO k.events (page, id, at) VALUES (${page}, ${id}, ${at})`,
    )
    await this.session.cluster.wait(Promise.all(inserts.map((text) => this.session.send(text))))
  }

  /** Returns sorted lines. */
  async read(view: string, columns: string, isAwaited = true): Promise<string[]> {
    if (isAwaited) await this.session.run(`WAIT FOR VIEW k.${view}`)
    const rows = await this.session.rows(`SELECT ${columns} FROM k.${view}`)
    return rows.map((row) => Object.values(row).join(" ")).sort()
  }

  ids(matches: (at: number) => boolean): string[] {
    return this.rows.flatMap(({ id, at }) => (at !== null && matches(at) ? String(id) : [])).sort()
  }

  shift(ms: number, nodes = this.session.cluster.running.map(({ node }) => node)): void {
    for (const node of nodes) this.session.cluster.node(node).process.clock.skewMicros += 1000 * ms
  }
}

const midnight = (ms: number): number => ms - (ms % DAY)
const monthOf = (ms: number): number => new Date(ms).getUTCMonth()

const CONDITIONS: readonly [string, (at: number, now: number) => boolean][] = [
  ["at > now() - interval '24 hours'", (at, now) => at > now - DAY],
  ["at + interval '1 day' >= current_timestamp", (at, now) => at + DAY >= now],
  ["now() - at < interval '1 hour'", (at, now) => now - at < HOUR],
  ["at::date >= current_date - 1", (at, now) => at >= midnight(now) - DAY],
  ["extract(day FROM now() - at) >= 1", (at, now) => now - at >= DAY],
  ["extract(day FROM now() - at) IN (1, 2)", (at, now) => now - at >= DAY && now - at < 3 * DAY],
  ["at < now()", (at, now) => at < now],
  ["at BETWEEN now() - 1h AND now()", (at, now) => at >= now - HOUR && at <= now],
  ["NOT (at > now() - 1d) OR at > now() + 1h", (at, now) => at <= now - DAY || at > now + HOUR],
  ["at >= date_trunc('day', now())", (at, now) => at >= midnight(now)],
  ["at::date = current_date", (at, now) => midnight(at) === midnight(now)],
  ["date_trunc('hour', at) = date_trunc('hour', now())", (at, now) => at - (at % HOUR) === now - (now % HOUR)],
  ["extract(month FROM at) <> extract(month FROM now())", (at, now) => monthOf(at) !== monthOf(now)],
  ["extract(epoch FROM now()) - extract(epoch FROM at) < 3600", (at, now) => now - at < HOUR],
]

test("rows enter and leave without a write", async () => {
  const events = await Events.start({ nodes: 1 })
  events.shift(midnight(events.now) + DAY + 12.3 * HOUR - events.now)
  const start = events.now
  await events.add([null, ...[-50, -23.7, -11.7, -0.7, 0.2, 1.2, 12.2, 80, 900].map((hours) => start + hours * HOUR)])
  for (const [at, [condition]] of CONDITIONS.entries())
    await events.session.run(`CREATE MATERIALIZED VIEW k.v${at} AS SELECT id FROM k.events WHERE ${condition}`)
  for (const hours of [0, 0.4, 0.55, 11.5, 12, 56, -70, 900]) {
    events.shift(hours * HOUR)
    for (const [at, [condition, holds]] of CONDITIONS.entries())
      expect(await events.read(`v${at}`, "id"), `${condition} after ${hours}`).toEqual(
        events.ids((time) => holds(time, events.now)),
      )
  }
})

test("the clock applies to groups, joins, rankings, subqueries and unions", async () => {
  const events = await Events.start({ nodes: 1 })
  const { session } = events
  await session.run("CREATE TABLE k.pages (id int PRIMARY KEY, since timestamp)")
  for (const id of [0, 1, 2, 3]) await session.run(`INSERT INTO k.pages (id, since) VALUES (${id}, ${events.now})`)
  // The pages 0, 1, 2, 0 and 1. The first three rows leave after an hour.
  await events.add([-23, -23, -23, -1, -30].map((hours) => events.now + hours * HOUR))
  const recent = "at > now() - interval '1 day'"
  const views: readonly [query: string, columns: string, before: string, after: string][] = [
    [`SELECT page, count(*) AS n FROM k.events WHERE ${recent} GROUP BY page`, "page, n", "0 2,1 1,2 1", "0 1"],
    [`SELECT count(*) AS n FROM k.events WHERE ${recent}`, "n", "4", "1"],
    [
      `SELECT page, count(*) FILTER (WHERE ${recent}) AS n, sum(CASE WHEN ${recent} THEN 0 ELSE 1 END) AS m FROM k.events GROUP BY page`,
      "page, n, m",
      "0 2 0,1 1 1,2 1 0",
      "0 1 1,1 0 2,2 0 1",
    ],
    ["SELECT page, count(*) AS n FROM k.events GROUP BY page HAVING max(at) < now() - 1d", "page, n", "", "1 2,2 1"],
    [
      "SELECT page, max(at) > now() - 1d AS live FROM k.events WHERE at > now() - 28h GROUP BY page ORDER BY count(*) DESC, page LIMIT 2",
      "page, live",
      "0 true,1 true",
      "0 true,1 false",
    ],
    [
      `SELECT ${recent} AS age, count(*) AS n FROM k.events WHERE at IS NOT NULL GROUP BY 1`,
      "age, n",
      "false 1,true 4",
      "false 4,true 1",
    ],
    [
      `SELECT p.id, count(e.id) AS n FROM k.pages p LEFT JOIN k.events e ON e.page = p.id AND e.${recent} GROUP BY p.id`,
      "id, n",
      "0 2,1 1,2 1,3 0",
      "0 1,1 0,2 0,3 0",
    ],
    [
      `SELECT p.id, e.id AS event FROM k.pages p LEFT JOIN k.events e ON e.page = p.id WHERE ${recent} OR e.id IS NULL`,
      "id, event",
      "0 0,0 3,1 1,2 2,3 ",
      "0 3,3 ",
    ],
    [
      "SELECT e.id FROM k.events e JOIN k.pages p ON e.page = p.id AND least(e.at, p.since) > now() - 1d",
      "id",
      "0,1,2,3",
      "3",
    ],
    [
      `SELECT e.id, ${recent} AS a, greatest(e.at, p.since) > now() - 1h AS b FROM k.events e JOIN k.pages p ON e.page = p.id WHERE e.id > 2`,
      "id, a, b",
      "3 true true,4 false true",
      "3 true false,4 false false",
    ],
    [`SELECT id FROM k.events WHERE ${recent} ORDER BY id LIMIT 2`, "id", "0,1", "3"],
    [`WITH e AS (SELECT id, at FROM k.events WHERE id > 0) SELECT id FROM e WHERE ${recent}`, "id", "1,2,3", "3"],
    [`SELECT page FROM (SELECT page, min(at) AS at FROM k.events GROUP BY page) s WHERE ${recent}`, "page", "0,2", ""],
    [
      `SELECT id FROM k.events WHERE ${recent} UNION ALL SELECT id FROM k.pages WHERE since < now() - 1h AND id < 2`,
      "id",
      "0,1,2,3",
      "0,1,3",
    ],
    [
      `SELECT id FROM (SELECT id, at FROM k.events UNION ALL SELECT id, since FROM k.pages WHERE id = 0) u WHERE ${recent}`,
      "id",
      "0,0,1,2,3",
      "0,3",
    ],
  ]
  for (const [at, [query]] of views.entries()) await session.run(`CREATE MATERIALIZED VIEW k.v${at} AS ${query}`)
  for (const [at, [query, columns, before]] of views.entries())
    expect((await events.read(`v${at}`, columns)).join(), query).toBe(before)
  events.shift(2 * HOUR)
  for (const [at, [query, columns, , after]] of views.entries())
    expect((await events.read(`v${at}`, columns)).join(), query).toBe(after)
})

test("a window survives restarts and wrong clocks, and a wait covers the current millisecond", async () => {
  const events = await Events.start()
  const { session } = events
  const { cluster } = session
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT id FROM k.events WHERE at BETWEEN now() - 1m AND now()")
  await session.run("WAIT FOR VIEW k.v")
  await events.add([events.now])
  expect(await events.read("v", "id")).toEqual(["0"])
  await events.add([events.now - 45_000])
  for (const node of [1, 2, 3]) cluster.kill(node)
  for (const node of [1, 2, 3]) await cluster.restart(node)
  await cluster.sleep(17_000)
  expect(await events.read("v", "id", false)).toEqual(["0"])
  const writes = (): number => cluster.node(1).store.scrub!.changes(cluster.table("k", "v").view!.baseTable)
  const before = writes()
  events.shift(100_000, [1])
  events.shift(-100_000, [3])
  await cluster.sleep(15_000)
  expect([await events.read("v", "id"), writes()]).toEqual([["0"], before])
  events.shift(100_000, [2])
  await cluster.sleep(3000)
  expect(await events.read("v", "id", false)).toEqual([])
  events.shift(-100_000, [1, 2])
  events.shift(100_000, [3])
  await cluster.sleep(3000)
  expect(await events.read("v", "id", false)).toEqual(["0"])
  expect(await scrub(cluster, "v", false)).toMatchObject(NOTHING_FOUND)
})

test("groups that are compared with the clock include the null group", async () => {
  const events = await Events.start({ nodes: 1 })
  await events.add([null, 0])
  await events.session.run(`CREATE MATERIALIZED VIEW k.v AS SELECT at, max(id) AS id FROM k.events GROUP BY at
    HAVING coalesce(max(at), '2000-01-01') < now()`)
  expect(await events.read("v", "id")).toEqual(["0", "1"])
})

test("a subscriber sees a row leave", async () => {
  const events = await Events.start()
  const { session } = events
  await events.add([events.now - DAY + 5000, events.now])
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT page, count(*) FROM k.events WHERE at > now() - 1d GROUP BY 1",
  )
  await session.run("WAIT FOR VIEW k.v")
  const copy = new SubscriberCopy()
  const next = async (): Promise<string[]> =>
    copy.apply(await session.run("SUBSCRIBE TO (SELECT * FROM k.v)", { pageSize: 10, pagingState: copy.pagingState }))
  expect(await next()).toEqual(["reset", "upsert", "upsert"])
  const changes: string[] = []
  for (let pages = 0; pages < 20 && changes.length === 0; pages++) changes.push(...(await next()))
  expect([changes, copy.rows.map(({ page }) => Number(page))]).toEqual([["delete"], [1]])
})

test("time costs the rows that change, although few timers fit in memory", async () => {
  const events = await Events.start({ nodes: 1, sizes: { ...DEFAULT_SIZES, stageMarkBytes: 2000 } })
  const { session } = events
  const { cluster } = session
  const start = events.now
  await events.add(Array.from({ length: 600 }, (_, at) => start + 20_000 + ((at * 7) % 600) * 200))
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT id FROM k.events WHERE at > now()")
  await session.run("WAIT FOR VIEW k.v")
  await cluster.sleep(start + 20_000 - events.now)
  const { pages } = cluster.node(1).parts.stages.of(cluster.table("k", "v").view!.baseTable)!
  using compare = vi.spyOn(pages, "compare")
  await cluster.sleep(20_000)
  const asked = events.now
  const shown = await events.read("v", "id")
  expect(events.ids((at) => at > asked)).toEqual(expect.arrayContaining(shown))
  expect(shown).toEqual(expect.arrayContaining(events.ids((at) => at > events.now)))
  const read = compare.mock.settledResults.reduce((sum, { value }) => sum + (value?.inputRows ?? 0), 0)
  expect(read / (600 - shown.length)).toBeLessThan(5)
})
