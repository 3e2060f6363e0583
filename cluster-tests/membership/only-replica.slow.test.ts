// The removal and the replacement of a dead node that has the only replica of some rows.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { runControl } from "../../node/admin/controls.ts"
import { Machines } from "../simulated/machines.ts"
import { createTables, firstRows, operate, rowsOf, run, untilMembers } from "../simulated/members.ts"

const ROWS = 40
const SINGLE = { machine: undefined, tokensPerNode: 4 }

/** Starts the nodes with ks.t, its view and an index. */
async function start(count: number, factor: number) {
  const machines = new Machines({ seed: 1 })
  const { cluster } = machines
  for (let node = 1; node <= count; node++) await machines.start(machines.add(1, SINGLE))
  await createTables(cluster, factor, ROWS)
  await run(cluster, 1, "CREATE INDEX ON ks.t (v)")
  await cluster.sleep(5000)
  const kill = async (...nodes: number[]): Promise<void> => {
    machines.kill(nodes)
    await cluster.sleep(15_000)
  }
  const replace = (...nodes: number[]): Promise<void> =>
    machines.start(...nodes.map((node) => machines.add(1, { ...SINGLE, replace: `10.0.0.${node}` })))
  const control = (node: number, verb: string, query = "") =>
    cluster.wait(Promise.resolve(runControl(cluster.node(node).parts, verb, new URLSearchParams(query))))
  /** The rows that can be read by their keys. */
  const readable = async (): Promise<string[]> => {
    const rows: string[] = []
    for (let k = 0; k < ROWS; k++)
      rows.push(...(await run(cluster, 1, `SELECT k, v FROM ks.t WHERE k = ${k}`, CONSISTENCY.one).catch(() => [])))
    return rows.sort()
  }
  return { machines, cluster, kill, replace, control, readable }
}

test("removenode refuses a node with the only replica, which can then return", async () => {
  const { machines, cluster, kill } = await start(3, 1)
  await kill(3)
  await expect(operate(cluster, 1, "removenode", { host: "10.0.0.3" })).rejects.toThrow(
    /only replica of [\d.]+% of keyspace ks\..* with --accept-loss$/,
  )
  await machines.start([3])
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
})

test.for([
  { verb: "removenode", parameters: { host: "10.0.0.5", "accept-loss": "" } },
  { verb: "assassinate", parameters: { address: "10.0.0.5" } },
])("removenode refuses the last of several replicas, and $verb can give up its rows", async ({ verb, parameters }) => {
  const { cluster, kill, readable } = await start(5, 2)
  await kill(4, 5)
  const left = await readable()
  expect(left.length).toBeLessThan(ROWS)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4" })
  await expect(operate(cluster, 1, "removenode", { host: "10.0.0.5" })).rejects.toThrow("only replica")
  await operate(cluster, 1, verb, parameters)
  await untilMembers(cluster, 3)
  await cluster.sleep(30_000)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(left)
})

test.each([
  { count: 3, factor: 1, dead: [3] },
  { count: 5, factor: 2, dead: [4, 5] },
])("a replacement of $dead at factor $factor is marked as lost until the loss is accepted", async (each) => {
  const { machines, cluster, kill, replace, control, readable } = await start(each.count, each.factor)
  await kill(...each.dead)
  const left = await readable()
  await replace(...each.dead)
  const replacements = each.dead.map((node) => node + each.dead.length)
  machines.kill(replacements)
  await machines.start(replacements)
  await cluster.sleep(60_000)
  for (const text of ["SELECT k FROM ks.t", "SELECT k FROM ks.t WHERE v = 1"])
    await expect(run(cluster, 1, text, CONSISTENCY.one)).rejects.toThrow("incomplete")
  expect(await readable()).toEqual(left)
  const { incomplete } = await operate(cluster, 1, "status")
  expect(incomplete).toContainEqual(expect.objectContaining({ table: "t", cause: "lost" }))

  await expect(control(replacements[0]!, "refill")).rejects.toThrow("With --accept-loss")
  for (const node of replacements) await control(node, "refill", "accept-loss")
  await cluster.sleep(120_000)
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 1, table, CONSISTENCY.all)).toEqual(left)
  expect((await operate(cluster, 1, "status"))["incomplete"]).toEqual([])
})

test("consent covers no node that is declared lost later", async () => {
  const { machines, cluster, kill, control } = await start(5, 2)
  await kill(4, 5)
  await operate(cluster, 1, "removenode", { host: "10.0.0.4", "accept-loss": "" })
  // The replacement may need to stream from a node whose ranges are marked, and then waits for the consent.
  const replacing = machines.launch(machines.add(1, { ...SINGLE, replace: "10.0.0.5" }))
  await cluster.sleep(60_000)
  const { incomplete } = await operate(cluster, 1, "status")
  expect(incomplete).toContainEqual(expect.objectContaining({ table: "t", cause: "lost" }))
  for (const node of [1, 2, 3]) await control(node, "refill", "accept-loss")
  await cluster.wait(replacing)
  await machines.until(() => cluster.state.move === null && cluster.isStable)
  await control(6, "refill", "accept-loss")
  await cluster.sleep(120_000)
  expect((await operate(cluster, 1, "status"))["incomplete"]).toEqual([])
})

test("a replacement with one replica left needs no consent", async () => {
  const { cluster, kill, replace } = await start(3, 2)
  await kill(3)
  await replace(3)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(firstRows(ROWS))
})

test("a replacement with --accept-loss serves the lost ranges as empty", async () => {
  const { machines, cluster, kill, readable } = await start(3, 1)
  await kill(3)
  const left = await readable()
  await machines.start(machines.add(1, { ...SINGLE, replace: "10.0.0.3", acceptsLoss: true }))
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(left)
})

test("the loss that forcerecovery has reported needs no second consent", async () => {
  const { cluster, kill, replace, control, readable } = await start(3, 1)
  await kill(2, 3)
  const left = await readable()
  await control(1, "forcerecovery", "lost=10.0.0.2&lost=10.0.0.3")
  await replace(2)
  await operate(cluster, 1, "removenode", { host: "10.0.0.3" })
  await untilMembers(cluster, 2)
  expect(await rowsOf(cluster, 1, "t", CONSISTENCY.all)).toEqual(left)
})
