// A movement that waits for a node that is down names that node, at every step and on every node.
import { expect, test } from "vitest"
import { operate, startMembers } from "../simulated/members.ts"

test("a join that has streamed its data and waits for a stopped node says so in netstats and when it is aborted", async () => {
  const cluster = await startMembers({ seed: 1, nodes: 3, factor: 3, rows: 3, configure: () => ({ tokensPerNode: 2 }) })
  await cluster.wait(
    cluster
      .client(1)
      .query("CREATE KEYSPACE two WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}"),
  )
  cluster.kill(3)
  await cluster.sleep(5000)
  void cluster.startNode(4)
  await cluster.sleep(20_000)
  expect(cluster.state.move?.step).toBe("switch")
  expect(await operate(cluster, 2, "netstats")).toMatchObject({ blockers: ["10.0.0.3"] })
  await expect(operate(cluster, 2, "abortmovement")).rejects.toThrow("It waits for nodes that are down: 10.0.0.3")
})
