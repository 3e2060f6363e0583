// Long reads: how an operator finds and cancels them, and when a node ends them by itself.
import { afterEach, expect, test, vi } from "vitest"
import { MAX_OVERDUE_READS } from "../../coordinator/statements/running-statements.ts"
import { CONSISTENCY, ReadTimeoutError } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { copyReadCommand } from "../../data/store/read-command.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import { askParts } from "../simulated/commands.ts"
import { ViewSession } from "../simulated/view-session.ts"

const ROWS = 120
const STEP_MS = 200
const ONE = { consistency: CONSISTENCY.one }
const COUNT = "SELECT count(*) FROM k.t"
const KEYS = Array.from({ length: ROWS }, (_, p) => p).join()
/** One of each way in which the coordinator runs a long read. */
const LONG_READS = [
  "SELECT * FROM k.t",
  "SELECT * FROM k.t WHERE a = 77 ALLOW FILTERING",
  `SELECT * FROM k.t WHERE p IN (${KEYS})`,
  "PREVIEW SELECT a, sum(b) FROM k.t GROUP BY a",
]

afterEach(() => void vi.restoreAllMocks())

/** Each step of a read through node 2 takes STEP_MS and has a few rows. The timeouts are one second. */
async function start() {
  const sizes = { ...DEFAULT_SIZES, selectCommandRows: 4, scanStepRows: 2, rowsPerChunk: 2, stagePageRows: 4 }
  const session = await ViewSession.start(ROWS, { configure: () => ({ sizes, dialect: "scylla" }) })
  const { cluster } = session
  const { store, ports, timeouts, executor } = cluster.node(2).parts
  Object.assign(timeouts, { readMs: 1000, rangeMs: 1000 })
  const read = store.read.bind(store)
  const steps = { count: 0 }
  const step = (): Promise<void> => ports.clock.sleep(STEP_MS).then(() => void steps.count++)
  store.prefetch = ({ isClientRead }) => (isClientRead === true ? step() : undefined)
  store.read = (command, sink) => {
    if (command.table.keyspace !== "k") return read(command, sink)
    const copy = copyReadCommand(command)
    return step().then(() => read(copy, sink))
  }
  const client = cluster.client(2)
  Object.assign(client.state, { remote: "10.0.0.77:4321", applicationName: "billing\u001b" })
  /** Resolves with the number of rows, or with the error. */
  const send = (text: string, options: ClientOptions = {}): Promise<number | Error> =>
    client.query(text, { ...ONE, ...options }).then(
      ({ rows }) => rows?.length ?? 0,
      (error: Error) => error,
    )
  const many = (text: string, options?: ClientOptions) =>
    cluster.wait(Promise.all(Array.from({ length: 3 * MAX_OVERDUE_READS }, () => send(text, options))))
  return { session, cluster, client, executor, steps, send, many }
}

test.each(LONG_READS)("an operator finds and cancels read %#", async (text) => {
  const { session, cluster, executor, steps, send } = await start()
  const reads = async () =>
    (await session.rows("SELECT * FROM system_views.operations", ONE)).filter(({ kind }) => kind === "read")
  const outcome = send(text)
  await cluster.sleep(STEP_MS)
  expect(await session.rows("SELECT * FROM system_views.queries", ONE, 2)).toMatchObject([
    { task: `${text} at consistency ONE [client 10.0.0.77:4321, application billing\u001b]` },
  ])
  expect(await reads()).toEqual([])
  await cluster.sleep(1000)
  const [listed] = await reads()
  expect(listed).toMatchObject({ keyspace_name: "k", table_name: "t", node: expect.stringContaining("10.0.0.2") })
  expect(listed!["detail"]).toMatch(/client 10.0.0.77:4321, application billing : (PREVIEW )?SELECT \D+$/)
  await cluster.wait(
    askParts(cluster.node(1).parts, "canceloperation", new URLSearchParams({ id: `${listed!["id"]}` })),
  )
  expect(String(await cluster.wait(outcome))).toContain("cancelled by an operator")
  await cluster.sleep(2 * STEP_MS)
  const stepsAtEnd = steps.count
  await cluster.sleep(10 * STEP_MS)
  expect([steps.count, executor.running.all().length, await reads()]).toEqual([stepsAtEnd, 0, []])
})

test("the list keeps the order in which reads began, whichever of them end first", async () => {
  const { cluster, executor, send } = await start()
  const limits = [2, 40, 10, 80, 20, 60]
  const running = new Set(limits)
  const listed = () => executor.running.all().map(({ text }) => Number(/\d+$/.exec(text)))
  const ends = limits.map(async (limit) => {
    await send(`SELECT * FROM k.t LIMIT ${limit}`)
    running.delete(limit)
    return [listed(), [...running]]
  })
  const lists = await cluster.wait(Promise.all(ends))
  for (const [found, expected] of lists) expect(found).toEqual(expected)
  expect(lists.map(([found]) => found!.length)).toEqual([5, 2, 4, 0, 3, 1])
})

test.each(LONG_READS)("read %# ends when its connection closes", async (text) => {
  const { cluster, client, send } = await start()
  const outcome = send(text)
  await cluster.sleep(2.5 * STEP_MS)
  Object.assign(client.state, { isClosed: true })
  expect(String(await cluster.wait(outcome))).toContain("connection has closed")
})

test.each([
  [COUNT, "range_request_timeout"],
  ["SELECT * FROM k.t", "range_request_timeout"],
  [`SELECT * FROM k.t WHERE p IN (${KEYS})`, "read_request_timeout"],
])("only a few pages of read %# run past their timeout", async (text, setting) => {
  const { many } = await start()
  // The second round finds the places free again.
  for (let round = 0; round < 2; round++) {
    const errors = (await many(text)).filter((outcome) => outcome instanceof Error)
    expect(errors).toHaveLength(2 * MAX_OVERDUE_READS)
    for (const error of errors) {
      expect(error).toBeInstanceOf(ReadTimeoutError)
      expect(error.message).toContain(`raise ${setting}`)
    }
  }
})

test("USING TIMEOUT, short pages and subscriptions are not limited by overdue reads", async () => {
  const { cluster, executor, send, many } = await start()
  const overdue = Array.from({ length: MAX_OVERDUE_READS }, () => send("SELECT * FROM k.t"))
  await cluster.sleep(1000 + 2 * STEP_MS)
  expect(new Set(await many("SELECT * FROM k.t", { pageSize: 10 }))).toEqual(new Set([10]))
  expect(executor.running.overdue.size).toBe(MAX_OVERDUE_READS)
  const subscribed = send("SUBSCRIBE TO (SELECT * FROM k.t)", { pageSize: 1000 })
  expect(new Set(await many(`${COUNT} USING TIMEOUT 10m`))).toEqual(new Set([1]))
  expect(await cluster.wait(subscribed)).toBeTypeOf("number")
  expect(new Set(await cluster.wait(Promise.all(overdue)))).toEqual(new Set([ROWS]))
})
