// Idle subscriptions let the cluster quiesce, and still learn of changes and failures. Times are simulated.
import { expect, test } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"

const SUBSCRIBERS = 30

/** Starts a subscriber for each row. Each fetches its pages from `nodes` in turn, until it gets an error. */
async function startIdle(nodes: readonly number[], factor: number, heartbeatMs = 1500) {
  const session = await ViewSession.start(SUBSCRIBERS, {}, factor)
  const { cluster } = session
  const { clock } = cluster.simulation
  const values: unknown[] = []
  const errors: unknown[] = []
  const pages: { waitedMs: number }[] = []
  const follow = async (p: number): Promise<void> => {
    const text = `SUBSCRIBE TO (SELECT b FROM k.t WHERE p = ${p}) WITH heartbeat = ${heartbeatMs}ms`
    let pagingState: Buffer | null = null
    for (let turn = p; ; turn++) {
      const begunMs = clock.monotonicMs()
      const page = await session.send(text, { pageSize: 1, pagingState }, nodes[turn % nodes.length])
      pagingState = page.pagingState
      pages.push({ waitedMs: clock.monotonicMs() - begunMs })
      for (const { op, b } of valuesOf(page)) if (op === "upsert") values[p] = b
    }
  }
  for (let p = 0; p < SUBSCRIBERS; p++) {
    follow(p).catch((error: unknown) => errors.push(error))
    await cluster.sleep(53)
  }
  await cluster.sleep(15_000)
  pages.length = 0
  const traffic = { verbs: [] as number[], losesNotices: false }
  for (const { network } of cluster.running.map(({ parts }) => parts)) {
    const send = network.send.bind(network)
    network.send = (to, lane, bytes) => {
      traffic.verbs.push(bytes[0]!)
      return (traffic.losesNotices && bytes[0] === VERB.watchNotice) || send(to, lane, bytes)
    }
  }
  const writeAll = (using = ""): Promise<unknown> =>
    cluster.wait(Promise.all(values.map((_, p) => session.send(`UPDATE k.t ${using} SET b = -1 WHERE p = ${p}`))))
  const untilAll = (value: unknown, maxMs: number): Promise<unknown> =>
    cluster.simulation.run(() => values.every((each) => each === value), { maxMs })
  return { cluster, clock, errors, pages, traffic, writeAll, untilAll }
}

test("each link carries a heartbeat and a renewal per second, and a node sets three timers", async () => {
  const { cluster, errors, pages, traffic } = await startIdle([1, 2, 3], 3)
  const { clock } = cluster.node(1).process
  const after = clock.after.bind(clock)
  let timers = 0
  clock.after = (delayMs, fn) => {
    timers++
    return after(delayMs, fn)
  }
  await cluster.sleep(30_000)
  const perLinkAndSecond = (verb: number): number => traffic.verbs.filter((each) => each === verb).length / 6 / 30
  expect([VERB.heartbeat, VERB.watch, VERB.watchNotice, VERB.read].map(perLinkAndSecond)).toEqual([1, 1, 1, 0])
  expect(Math.round(timers / 30)).toBe(3)
  expect(pages).toHaveLength(20 * SUBSCRIBERS)
  expect(errors).toEqual([])
})

test.each([
  [100, 50],
  [730, 680],
  [1500, 1000],
  [1900, 1400],
])("a heartbeat of %i ms is not late, and takes at least %i ms", async (heartbeatMs, minMs) => {
  const { cluster, pages } = await startIdle([1, 2, 3], 3, heartbeatMs)
  await cluster.sleep(4000)
  expect(pages.length).toBeGreaterThan(SUBSCRIBERS)
  expect(pages.filter(({ waitedMs }) => waitedMs < minMs || waitedMs > heartbeatMs + 51)).toEqual([])
})

test("a write and its expiry each arrive within 100 ms", async () => {
  const { clock, writeAll, untilAll } = await startIdle([1, 2, 3], 3)
  const expiryMs = (Math.floor(clock.nowMicros() / 1e6) + 20) * 1000
  await writeAll("USING TTL 20")
  await untilAll(-1, 100)
  await untilAll(null, expiryMs + 100 - clock.nowMicros() / 1000)
})

test("the next renewal reveals a lost notice", async () => {
  const { cluster, traffic, writeAll, untilAll } = await startIdle([1], 1)
  traffic.losesNotices = true
  await writeAll()
  await cluster.sleep(50)
  expect(traffic.verbs).toContain(VERB.watchNotice)
  traffic.losesNotices = false
  await untilAll(-1, 1100)
})

test("subscribers of a coordinator that is cut off get an error", async () => {
  const { cluster, errors } = await startIdle([1], 3)
  cluster.partition([1], [2, 3])
  await cluster.simulation.run(() => errors.length === SUBSCRIBERS, { maxMs: 8000 })
  for (const error of errors) expect(String(error)).toMatch(/consistency level|timed out/)
})
