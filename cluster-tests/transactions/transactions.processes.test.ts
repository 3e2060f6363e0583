// Runs the transactions workload on real processes under kill -9, and restores a backup that was taken meanwhile.
import { type Client, errors, types } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { restoreBackup } from "../../cli/backup/restore-backup.ts"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { Transactions } from "../../simulation/workloads/transactions.ts"
import type { Session } from "../../simulation/workloads/workload.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { temporaryDirectory } from "../processes/launcher.ts"
import { sampled } from "../tiers/sample.ts"

const NODES = [1, 2, 3]
const { invalid, syntaxError, serverError } = types.responseErrorCodes
const RETRIED = { timeout: 120_000, interval: 500 }

function sessionOf(client: Client): Session {
  return {
    async ask(text, consistency = types.consistencies.quorum) {
      try {
        const { rows = [] } = await client.execute(text, [], { consistency, prepare: text.startsWith("BEGIN") })
        return { kind: "done", rows: rows.map((row) => row.values().map(String)) }
      } catch (error) {
        if (error instanceof errors.ResponseError && [invalid, syntaxError, serverError].includes(error.code))
          throw error
        return { kind: "unknown", rows: [] }
      }
    },
  }
}

test("transactions under kill -9, and a backup of them", async () => {
  const { path, remove } = temporaryDirectory()
  let cluster = await startCluster({ nodes: 3, hasDefaultTimeouts: true })
  let isLoading = true
  onTestFinished(() => {
    isLoading = false
    return cluster.stop().finally(remove)
  })
  const workload = new Transactions()
  const first = await cluster.client(1)
  await first.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  for (const text of workload.schema) await first.execute(text)
  const sessions = await Promise.all(NODES.map(async (node) => sessionOf(await cluster.client(node))))
  const load = Promise.all(
    NODES.map(async (node) => {
      const random = new SimulatedRandom(node)
      while (isLoading) {
        await workload.step(node, sessions[node - 1]!, random)
        await new Promise((resolve) => setTimeout(resolve, random.below(2) * 100))
      }
    }),
  )
  const progress = async (): Promise<void> => {
    const done = (): number => workload.steps - workload.unknown
    await expect.poll(done, RETRIED).toBeGreaterThan(done() + 30)
  }
  for (const node of sampled([1], NODES)) {
    await progress()
    await cluster.kill(node)
    await progress()
    await cluster.restart(node)
    sessions[node - 1] = sessionOf(await cluster.client(node))
    for (const other of NODES)
      if (other !== node) await Promise.all([cluster.seen(other, node, true), cluster.seen(node, other, true)])
  }
  const targets = NODES.map((node) => ({ host: cluster.local.node(node).address, port: "7199" }))
  expect((await takeBackup(targets, `${path}/backup`)).gaps).toBeNull()
  await progress()
  isLoading = false
  await load
  await expect.poll(() => workload.check(sessions[0]!), RETRIED).toBeUndefined()

  await cluster.stop()
  cluster = await startCluster({ nodes: 2, hasDefaultTimeouts: true })
  await restoreBackup({ host: FIRST_ADDRESS, port: "7199" }, `${path}/backup`, "2")
  const client = await cluster.client(1)
  for (const text of workload.schema) if (text.startsWith("WAIT")) await client.execute(text)
  const answers = await Promise.all(workload.reads().map(async (text) => (await sessionOf(client).ask(text)).rows))
  expect(workload.judge(answers)).toEqual({ wrong: [], unfinished: [] })
  const total = "BEGIN TRANSACTION SELECT total FROM ks.branch_totals WHERE branch IN (?, ?); COMMIT TRANSACTION"
  const { rows } = await client.execute(total, [0, 1], { prepare: true })
  expect(rows.reduce((sum, row) => sum + Number(row["total"]), 0)).toBe(400)
})
