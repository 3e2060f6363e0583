// A coordinator's live queries with scripted reads: slow runs, shared runs and the memory limit.
import { expect, test } from "vitest"
import { LiveQueries } from "../../coordinator/subscriptions/live-queries.ts"
import { compileStatement } from "../../cql/compile.ts"
import type { ReadPlan } from "../../cql/plan.ts"
import { ViewSession } from "../simulated/view-session.ts"

interface Page {
  readonly count: number
  readonly state: string
}

const MAX_BYTES = 50_000

async function start() {
  const { cluster } = await ViewSession.start(0, { nodes: 1 }, 1)
  const { clock } = cluster.simulation
  const { metadata, coordinator } = cluster.node(1).parts
  const functions = { nowMicros: () => 0, randomBytes: (count: number) => Buffer.alloc(count) }
  const text = "SUBSCRIBE TO (SELECT int_as_blob(a) FROM k.t WHERE p = 1)"
  const subscription = (compileStatement(text, metadata.current().schema, null, functions).plan as ReadPlan)
    .subscription!
  const queries = new LiveQueries({ clock, watches: coordinator.watches }, { maxPerClient: 1, maxBytes: MAX_BYTES })
  const data = { value: 0, readMs: 1, reads: 0 }
  const page = (name: string, state: string | null = null): Promise<Page> =>
    new Promise((resolve, fail) =>
      queries.add(name, cluster.client(1).state, {
        subscription,
        state,
        async read() {
          const rows = Buffer.alloc(10_000, data.value)
          rows.writeInt32BE(rows.length - 4)
          data.reads++
          await clock.sleep(data.readMs)
          return { rows, warnings: [], fromSeconds: 0, untilSeconds: Infinity }
        },
        respond: ({ count }, next) => resolve({ count, state: next }),
        fail,
      }),
    )
  return { cluster, queries, data, page }
}

test("a slow run outlasts the heartbeat, is shared, and never replaces a newer copy", async () => {
  const { cluster, data, page } = await start()
  const older = await cluster.wait(page("another coordinator"))
  data.readMs = 4000
  const slow = Promise.all([page("q"), page("q")])
  await cluster.sleep(10)
  Object.assign(data, { value: 1, readMs: 1 })
  const { state } = await cluster.wait(page("another coordinator"))
  expect(await cluster.wait(page("q", state))).toEqual({ count: 1, state })
  expect(await slow).toEqual([older, older])
  expect(data.reads).toBe(4)
})

test("the cache stays within its limit, and stopping answers every page", async () => {
  const { cluster, queries, data, page } = await start()
  const { state } = await cluster.wait(page("q"))
  for (data.value = 1; data.value < 30; data.value++) {
    await cluster.wait(page(data.value % 2 === 0 ? "q" : `q${data.value}`))
    expect(queries.bytes).toBeLessThanOrEqual(MAX_BYTES)
  }
  expect(await cluster.wait(page("q", state)), "reset, upsert, progress").toMatchObject({ count: 3 })
  const many = Array.from({ length: 30 }, (_, index) => page(`many ${index}`).catch((error: Error) => error.message))
  queries.stop()
  expect(new Set(await Promise.all(many))).toEqual(
    new Set(["This node is shutting down", "This node has too many different subscriptions"]),
  )
  expect(queries).toMatchObject({ bytes: 0, pending: 0 })
})
