// The convergence check of `belvedere chaos` must be able to fail.
import { expect, onTestFinished, test, vi } from "vitest"
import { checkConvergence } from "../../cli/chaos/run/convergence.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { startCluster } from "../processes/cluster.ts"

test("replicas that keep differing and a wrong view are reported, and a failed check is not a success", async () => {
  const cluster = await startCluster({
    nodes: 2,
    hasDefaultTimeouts: true,
    nodeArguments: ["--tokens=1", "--no-auto-repair"],
  })
  onTestFinished(() => cluster.stop())
  const client = await cluster.client(1)
  for (const statement of [
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
    "CREATE TABLE ks.t (p int PRIMARY KEY, a text)",
    "CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t PRIMARY KEY (a, p) WITH refresh = 'on_demand'",
    "WAIT FOR VIEW ks.v",
    "INSERT INTO ks.t (p, a) VALUES (1, 'x')",
  ])
    await client.execute(statement)
  const send = vi.fn(askNode)
  const check = () => checkConvergence(cluster.local, new AbortController().signal, send)
  expect(await check()).toMatchObject({ state: "converged", verifiedViews: 0, skippedViews: 1 })

  // Present the unrefreshed view as an immediate one, and write to one replica before each repair.
  send.mockImplementation(async (target, verb, ...rest) => {
    if (verb === "viewstatus") return { rows: [{ keyspace_name: "ks", view_name: "v", refresh: "immediate" }] }
    if (verb === "repair") {
      await cluster.fault("reply --applied-on 1 --once")
      await client.execute("INSERT INTO ks.t (p, a) VALUES (1, 'x')").catch(() => undefined)
    }
    return askNode(target, verb, ...rest)
  })
  expect(await check()).toMatchObject({
    state: "diverged",
    problems: ["the replicas of ks differed in each of 4 repairs", "the view ks.v differs from its table in 2 rows"],
  })

  send.mockRejectedValue(new Error("no response"))
  expect(await check()).toMatchObject({ state: "unknown", problems: ["no response"] })
})
