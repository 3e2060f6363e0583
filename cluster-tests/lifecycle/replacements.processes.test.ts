// The workload of replacements.slow.test.ts on real processes, with the driver's prepared statements.
import { setTimeout as sleep } from "node:timers/promises"
import { type QueryOptions, errors, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { startCluster } from "../processes/cluster.ts"
import * as workload from "./workload.ts"
import { sampled } from "../tiers/sample.ts"

const { readTimeout, writeTimeout, readFailure, writeFailure, unavailableException } = types.responseErrorCodes
const FAULT_CODES: number[] = [readTimeout, writeTimeout, readFailure, writeFailure, unavailableException]

test("a view is replaced again and again while nodes crash", async () => {
  const cluster = await startCluster({ nodes: 3 })
  onTestFinished(() => cluster.stop())
  const client = await cluster.client(3)
  const run = (text: string, options: QueryOptions = {}) =>
    client.execute(text, [], { consistency: types.consistencies.quorum, readTimeout: 0, ...options })
  for (const text of [workload.KEYSPACE, "USE ks", ...workload.SETUP]) await run(text)
  const state = { isRunning: true, reads: 0, copy: [] as types.Row[], page: {} }
  const repeat = async (request: (count: number) => Promise<unknown>): Promise<void> => {
    for (let count = 0; state.isRunning; await sleep(sampled(100, 20)))
      await request(count++).catch(
        (error: unknown) =>
          (error instanceof errors.ResponseError && FAULT_CODES.includes(error.code)) || Promise.reject(error),
      )
  }
  const follow = async (): Promise<string[]> => {
    const { rows, pageState } = await run(workload.SUBSCRIBE, state.page)
    for (const row of rows) {
      if (row["op"] === "reset") state.copy = []
      if (row["op_from"] !== null) state.copy.splice(row["op_from"], 1)
      if (row["op_to"] !== null) state.copy.splice(row["op_to"], 0, row)
    }
    state.page = { pageState }
    workload.expectWhole(state.copy, "the subscriber")
    return workload.groupsOf(state.copy)
  }
  const read = async (): Promise<void> => {
    for (const query of workload.READS) workload.expectWhole((await run(query, { prepare: true })).rows, query)
    state.reads++
  }
  const replace = async (): Promise<void> => {
    // Version 2 is refreshed on demand, so it must not be the last.
    for (const version of sampled([2, 3], [1, 2, 3, 4])) {
      await run(workload.definition(version, version, version === 2))
      await cluster.kill(1 + (version % 2))
      await cluster.restart(1 + (version % 2))
      await run("WAIT FOR VIEW v USING TIMEOUT 5m")
      expect((await run("SELECT version FROM d")).first()["version"]).toBe(version)
    }
  }
  const replaced = replace().finally(() => (state.isRunning = false))
  await Promise.all([replaced, repeat(read), repeat(follow), repeat((count) => run(workload.write(count)))])
  const expected = workload.expectedGroups(
    (await run("SELECT * FROM t", { consistency: types.consistencies.all })).rows,
  )
  for (const name of ["v", "d"]) {
    await run(`WAIT FOR VIEW ${name} USING TIMEOUT 5m`)
    expect(workload.groupsOf((await run(`SELECT * FROM ${name}`)).rows)).toEqual(expected)
  }
  await cluster.until("the subscriber has caught up", follow, (groups) => groups.join() === expected.join())
  expect(state.reads).toBeGreaterThan(0)
})
