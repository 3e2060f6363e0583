// A movement that waits for a node that is down names that node, at every step and on every node.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { firstRows, operate, rowsOf, startMembers, untilMembers } from "../simulated/members.ts"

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

test.for(["--replace", "removenode"])(
  "a replacement that waits for another dead node finishes after the %s that its warning advises",
  async (advice) => {
    const warnings: string[] = []
    const replaced: Record<number, string> = { 7: "10.0.0.3" }
    const cluster = await startMembers({
      seed: 1,
      nodes: 6,
      factor: 3,
      rows: 3,
      configure: (node) => ({ tokensPerNode: 2, rack: `r${node > 6 ? 0 : node % 3}`, replace: replaced[node] ?? "" }),
      warned: (_, line) => warnings.push(line),
    })
    for (const node of [3, 6]) cluster.kill(node)
    await cluster.sleep(5000)
    void cluster.startNode(7)
    await cluster.sleep(30_000)
    const hostId = new RegExp(`waiting for 10.0.0.6:7000.* ${advice} ([\\da-f-]{36})`).exec(warnings.join("\n"))?.[1]
    if (hostId === undefined) expect.unreachable(warnings.join("\n"))

    replaced[8] = hostId
    if (advice === "--replace") await cluster.wait(cluster.startNode(8))
    else await operate(cluster, 1, "removenode", { host: hostId })
    const members = advice === "--replace" ? [1, 2, 4, 5, 7, 8] : [1, 2, 4, 5, 7]
    await untilMembers(cluster, members.length)
    expect(cluster.state.nodes.map(({ node }) => node)).toEqual(members)
    expect(await rowsOf(cluster, 7, "t", CONSISTENCY.all)).toEqual(firstRows(3))
  },
)
