// The operator sees which data centre holds most voters of the metadata log, and can choose it.
import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { operate } from "../simulated/members.ts"
import { downgradeAll } from "../simulated/previous-release.ts"
import { EAST, WEST, eastAndWest } from "./east-and-west.ts"

function choose(cluster: SimulatedCluster, parameters: Record<string, string>): Promise<unknown> {
  return operate(cluster, 2, "setvoterdatacenter", parameters)
}

test("the chosen centre gets most voters, and changes the schema while the other is dead", async () => {
  const session = await eastAndWest(["east", "west"])
  const { cluster } = session
  const report = (node: number): Promise<unknown> => operate(cluster, node, "voters")
  await cluster.sleep(3000)
  expect(await report(5)).toMatchObject({ majorityDataCenter: "east", chosenDataCenter: null })
  await choose(cluster, { datacenter: "west" })
  await cluster.sleep(3000)
  for (const node of [...EAST, ...WEST]) cluster.kill(node)
  await cluster.wait(Promise.all(WEST.map((node) => cluster.startNode(node))))
  await cluster.sleep(10_000)
  await session.run("CREATE TABLE k.t (p int PRIMARY KEY)", {}, 5)
  expect(await report(5)).toMatchObject({
    majorityDataCenter: "west",
    chosenDataCenter: "west",
    members: [false, false, true, true, true].map((isUp) => ({ isUp, dataCenter: isUp ? "west" : "east" })),
  })
  await operate(cluster, 5, "setvoterdatacenter", { clear: "" })
  expect(await report(5)).toMatchObject({ majorityDataCenter: "west", chosenDataCenter: null })
})

test("a choice that cannot be met is refused", async () => {
  const configure = (node: number): { dataCenter: string } => ({ dataCenter: node < 3 ? "east" : "west" })
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 3, warned: () => undefined, configure })
  await expect(choose(cluster, { datacenter: "East" })).rejects.toThrow(
    "Unknown data centre 'East'. The cluster has east, west",
  )
  await expect(choose(cluster, { datacenter: "west" })).rejects.toThrow("needs at least 2 nodes with tokens")
  for (const parameters of [{}, { datacenter: "east", clear: "" }])
    await expect(choose(cluster, parameters)).rejects.toThrow("name either a data centre or --clear")
  await downgradeAll(cluster)
  await expect(choose(cluster, { datacenter: "east" })).rejects.toThrow("requires every node to be upgraded")
})
