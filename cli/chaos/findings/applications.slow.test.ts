// Wrong applications, and correct ones that resemble them, with different numbers of threads.
import { expect, test } from "vitest"
import type { FindingKind } from "./finding.ts"
import {
  ModelCluster,
  type Operation,
  type Result,
  type Row,
  type Thread,
  type Value,
} from "../testdata/model-cluster.ts"
import { seedBlock } from "../../../cluster-tests/tiers/sample.ts"

const SEEDS = seedBlock(1, 2, 0)

function* retry(attempt: () => Thread<Result>, { pauseMicros = 500, attempts = 100, only = "" } = {}): Thread<Result> {
  for (let count = 1; ; count++) {
    const result = yield* attempt()
    if (!result.hasFailed || count === attempts || !result.response.includes(only)) return result
    yield pauseMicros * count
  }
}

const count =
  (keys: number, style: Parameters<typeof retry>[1]): Operation =>
  (db) => {
    const key = db.random.below(keys)
    return retry(() => db.increment(key), style)
  }

/** Each operation has a step of its own, and then adds 1 to the counter that all threads share. */
const tally = (step: (db: ModelCluster, n: number) => Thread, style: Parameters<typeof retry>[1]): Operation =>
  function* (db, n) {
    yield* step(db, n)
    yield* retry(() => db.increment(0), style)
  }
const order = (db: ModelCluster, n: number): Thread => retry(() => db.write("t", `x${n}`, { v: "new" }))
const visit = (db: ModelCluster): Thread => db.read("t", db.random.below(5))

/** The clients' clocks have whole milliseconds, so different operations share timestamps. */
const stamped = (attempts: number): Operation =>
  function* (db) {
    yield db.random.below(100_000)
    const timestamp = db.nowMs * 1000
    yield* retry(() => db.increment(0, timestamp), { attempts })
  }

const rewrite = (compute: (old: Value | undefined, ...rest: Parameters<Operation>) => Value, keys = 1): Operation =>
  function* (db, n, thread) {
    const key = db.random.below(keys)
    const v = compute((yield* db.read("t", key)).row["v"], db, n, thread)
    yield* retry(() => db.write("t", key, { v }))
  }

/** Repeats a read and a conditional update until the update succeeds, or `change` finds it unnecessary. */
function* update(db: ModelCluster, key: Value, change: (row: Row) => Row | null): Thread<void> {
  for (;;) {
    const { row } = yield* db.read("t", key)
    const [set, version] = [change(row), Number(row["version"] ?? 0)]
    if (set === null) return
    if ((yield* db.write("t", key, { ...set, version: version + 1 }, { version })).response === "ok") return
  }
}

const claim = (compares: boolean, then: (db: ModelCluster, me: string, job: number) => Thread<Result>): Operation =>
  function* (db, n, thread) {
    const [me, job] = [`worker ${thread}`, n]
    const { response, row } = yield* retry(() => db.write("jobs", job, { v: me }, {}))
    if (response === "ok" || (compares && row["v"] === me)) yield* retry(() => then(db, me, job))
  }

const timedClaim = (compares: boolean): Operation =>
  function* (db, n, thread) {
    const v = `worker ${thread}`
    const { response, row } = yield* retry(() => db.write("jobs", n, { v, at: db.nowMs }, {}))
    if (response === "ok" || (compares && row["v"] === v)) yield* retry(() => db.write("done", n, { v }))
  }

const offsets = new WeakMap<ModelCluster, number>()

function nextOffset(db: ModelCluster): number {
  const offset = (offsets.get(db) ?? 0) + 1 + db.random.below(500)
  offsets.set(db, offset)
  return offset
}

const pair = (onFailure: Operation | null): Operation =>
  function* (db, n, thread) {
    const isDone =
      !(yield* db.write("a", n, { v: `x${n}` })).hasFailed && !(yield* db.write("b", `x${n}`, { v: n })).hasFailed
    if (!isDone && onFailure !== null) yield* onFailure(db, n, thread)
  }

const WRONG: [FindingKind, string, number[], Operation][] = [
  ["applied-twice", "two hot counters", [1, 2], count(2, {})],
  ["applied-twice", "hot counters, one retry", [1, 4], count(5, { attempts: 2 })],
  ["applied-twice", "a shared counter of orders", [1, 8, 32], tally(order, {})],
  [
    "applied-twice",
    "a shared counter, with a response that is lost on its way",
    [1, 16],
    function* (db, n, thread) {
      yield* tally(order, {})(db, n, thread)
      if (n === 50) yield* retry(() => db.increment(0))
    },
  ],
  ["applied-twice", "a shared counter of visits, four attempts", [1, 8, 32], tally(visit, { attempts: 4 })],
  ["applied-twice", "a shared counter, retried by drivers with coarse clocks", [8, 32], stamped(100)],
  ["applied-twice", "counters with backoff", [1, 4], count(50, { pauseMicros: 5000 })],
  [
    "applied-twice",
    "a list append with a new time",
    [1, 4],
    (db, n) => retry(() => db.append("t", n % 9, { v: `x${n}`, at: db.nowMs })),
  ],
  [
    "new-id-on-retry",
    "with a new time",
    [1, 8],
    (db, n) => retry(() => db.write("t", db.newId(), { v: n, at: db.nowMs })),
  ],
  [
    "new-id-on-retry",
    "numeric ids",
    [1, 8],
    (db, n) => retry(() => db.write("t", db.random.below(1e9), { v: `x${n}` })),
  ],
  ["new-id-on-retry", "the time as id", [1, 4], (db, n) => retry(() => db.write("t", db.nowMs, { v: n }))],
  [
    "new-id-on-retry",
    "few different contents",
    [1, 3],
    (db) => {
      const v = db.random.below(4)
      return retry(() => db.write("t", db.newId(), { v }))
    },
  ],
  ["lost-update", "a fixed step", [2, 6], rewrite((v = 0) => Number(v) + 1)],
  ["lost-update", "varying amounts", [2, 4], rewrite((v = 0, db) => Number(v) + db.random.below(900) / 100, 3)],
  ["lost-update", "producer and consumer", [2], rewrite((v = 0, _db, _n, thread) => Number(v) + (thread ? 5 : -3))],
  ["lost-update", "appended text", [2, 4], rewrite((v = "", _, n) => `${v} x${n}`, 5)],
  ["lost-update", "a JSON document", [2, 4], rewrite((v = '{"n":0}') => `{"n":${JSON.parse(String(v)).n + 1}}`)],
  [
    "change-repeated",
    "hot accounts",
    [1, 3],
    (db) => {
      const amount = 1 + db.random.below(30)
      return update(db, db.random.below(3), ({ v = 0 }) => ({ v: Number(v) - amount }))
    },
  ],
  [
    "change-repeated",
    "a new id each time",
    [1, 3],
    (db, n) => update(db, Math.floor(n / 4), ({ v = 0 }) => ({ v: Number(v) - n, op: db.newId() })),
  ],
  ["change-repeated", "appended text", [1], (db, n) => update(db, n % 50, ({ v = "" }) => ({ v: `${v} x${n}` }))],
  ["conditional-retried", "a claimed job", [1, 4], claim(false, (db, me, job) => db.write("done", job, { v: me }))],
  [
    "conditional-retried",
    "only the worker is passed on",
    [1, 4],
    claim(false, (db, me) => db.write("busy", me, { v: "yes" })),
  ],
  ["conditional-retried", "a new time for each attempt", [1, 4], timedClaim(false)],
  [
    "conditional-retried",
    "equal rows that only their creator updates",
    [1, 4],
    function* (db, n) {
      const { response } = yield* retry(() => db.write("t", n, { v: "pending" }, {}))
      if (response === "ok") yield* retry(() => db.write("t", n, { v: "paid" }))
    },
  ],
  ["partial-write", "giving up", [1, 8], pair(null)],
  [
    "partial-write",
    "only the first is retried",
    [1, 8],
    function* (db, n) {
      yield* retry(() => db.write("a", n, { v: "x" }))
      yield* db.write("b", "all", { v: n })
    },
  ],
  [
    "partial-write",
    "deletions that ignore errors",
    [1, 8],
    function* (db, n) {
      for (const table of ["a", "b", "c"]) yield* db.delete(table, `x${n}`)
    },
  ],
]

const CORRECT: [string, Operation][] = [
  ["hot counters without retries", count(2, { attempts: 1 })],
  ["rarely repeated counters without retries", count(30_000, { attempts: 1 })],
  ["counters retried only after Unavailable", count(3, { only: "Unavailable" })],
  [
    "bursts of increments with a pause after errors",
    function* (db, n) {
      if ((yield* db.increment(Math.floor(n / 7))).hasFailed) yield 20_000
    },
  ],
  [
    "a counter for each thread, with more work after a success",
    function* (db, _, thread) {
      if (!(yield* db.increment(thread)).hasFailed) yield 5000
    },
  ],
  ["equal events without retries", (db) => db.write("t", db.newId(), { v: db.random.below(3) })],
  [
    "one id, but a new time for each attempt",
    (db, n) => {
      const id = db.newId()
      return retry(() => db.write("t", id, { v: n % 3, at: db.nowMs }))
    },
  ],
  [
    "a new id after deleting the failed attempt",
    (db, n) =>
      retry(function* () {
        const id = db.newId()
        const result = yield* db.write("t", id, { v: n })
        if (result.hasFailed) yield* retry(() => db.delete("t", id))
        return result
      }),
  ],
  ["measurements written after a read", rewrite((_, db) => 1000 + db.random.below(10))],
  ["a sequence written after a read", rewrite((_, _db, n) => n)],
  ["an offset written after a read", rewrite((_, db) => nextOffset(db), 2)],
  ["an uptime written after a read", rewrite((_, db) => db.nowMs % 1e6)],
  ["heartbeats written after a read", rewrite((_, db) => db.nowMs)],
  ["the thread's number written after a read", rewrite((_, _db, _n, thread) => thread)],
  ["a status written after a read", rewrite((_, db) => ["on", "away", "offline"][db.random.below(3)]!)],
  [
    "one writer among readers",
    (db, n, thread) => (thread === 0 ? rewrite((v = 0) => Number(v) + 1)(db, n, thread) : db.read("t", 0)),
  ],
  [
    "equal charges with ids",
    function* (db, n) {
      for (const op of [db.newId(), db.newId(), db.newId()])
        yield* update(db, n, (row) => (row["op"] === op ? null : { v: Number(row["v"] ?? 0) - 5, op }))
    },
  ],
  ["a versioned assignment that starts again", (db, n) => update(db, n % 40, () => ({ v: `title ${n}` }))],
  [
    "a versioned assignment of an id that starts again",
    (db, n) => {
      const v = db.newId()
      return update(db, n % 40, () => ({ v }))
    },
  ],
  ["a claim that compares the row", claim(true, (db, me, job) => db.write("done", job, { v: me }))],
  ["a compared claim with a new time for each attempt", timedClaim(true)],
  [
    "rows created with defaults before they are updated",
    function* (db, n) {
      if (n < 30) return yield* retry(() => db.write("t", `k${n}`, { v: 100 }, {}))
      // The updates come much later, and are too far away to be learned as follow-ups.
      yield 50_000
      return yield* update(db, `k${n < 170 ? 0 : n - 170}`, () => ({ op: `title ${n}` }))
    },
  ],
  ["a compared claim with an unrelated follow-up", claim(true, (db) => db.write("state", "last", { v: "won" }))],
  [
    "two tables, undone after an error",
    pair(function* (db, n) {
      yield* retry(() => db.delete("a", n))
      yield* retry(() => db.delete("b", `x${n}`))
    }),
  ],
  [
    "two tables, completed by other statements",
    pair(function* (db, n) {
      yield 100_000
      yield* retry(() => db.write("b", `x${n}`, { op: "repair", v: n }))
      yield* retry(() => db.write("a", n, { op: "repair", v: `x${n}` }))
    }),
  ],
  [
    "two unrelated logs with sequence numbers",
    function* (db, n) {
      for (const table of ["a", "b"]) yield* db.write(table, n, { v: `${table}${db.random.below(1e6)}` })
    },
  ],
]

async function expectKinds(operation: Operation, threadCounts: number[], kinds: FindingKind[]): Promise<void> {
  for (const threads of threadCounts) {
    for (const seed of SEEDS) {
      const { findings } = await new ModelCluster(seed).run(operation, threads, 200)
      expect.soft([...new Set(findings.map(({ kind }) => kind))], `${threads} threads, seed ${seed}`).toEqual(kinds)
    }
  }
}

test.each(WRONG)("%s: %s", (kind, _, threads, operation) => expectKinds(operation, threads, [kind]))

test.each<[string, Operation]>([
  ["orders", tally(order, { attempts: 1 })],
  ["orders that are not retried either", tally((db, n) => db.write("t", `x${n}`, { v: "new" }), { attempts: 1 })],
  ["visits, retried only after Unavailable", tally(visit, { only: "Unavailable" })],
  ["coarse clocks", stamped(1)],
  [
    "an order after each successful increment",
    function* (db, n) {
      if (!(yield* db.increment(0)).hasFailed) yield* order(db, n)
    },
  ],
])("no finding for a shared counter without retries: %s", (_, operation) => expectKinds(operation, [1, 8, 32], []))

test("a shared counter is listed as undecided if nothing tells retries from new increments", async () => {
  const undecided = async (operation: Operation): Promise<unknown> =>
    (await new ModelCluster(0).run(operation, 16, 200)).undecided
  expect(await undecided(count(1, {}))).toMatchObject([{ statement: "ADD counts n (?,?)" }])
  expect(await undecided(tally(order, {}))).toEqual([])
  expect(await undecided((db, n) => db.increment(n))).toEqual([])
})

test("lost-update: widely varying amounts in a short run", async () => {
  const deposit = rewrite((v = 0, db) => Number(v) + 1 + db.random.below(5000), 4)
  // With this seed, no more steps resemble a usual step from the read than one from the replaced value.
  const { findings } = await new ModelCluster(10).run(deposit, 2, 90)
  expect(findings).toMatchObject([{ kind: "lost-update" }])
})

test("no finding: a worker stops after a compared claim", async () => {
  const work: Operation = function* (db, n, thread) {
    yield* retry(() => db.write("polls", `worker ${thread}`, { op: "poll" }))
    yield* claim(true, (_, me, job) => db.write("done", job, { v: me }))(db, n, thread)
  }
  for (let seed = 0; seed < 10; seed++) expect((await new ModelCluster(seed).run(work, 2, 16)).findings).toEqual([])
})

test.each(CORRECT)("no finding: %s", (_, operation) => expectKinds(operation, [1, 2, 5], []))
