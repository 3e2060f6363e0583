// A request for a range movement can arrive more than once. The extra requests must not undo an abort.
import { expect, test } from "vitest"
import { askToJoin } from "../../node/members/join.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { hold } from "../simulated/hold-moves.ts"
import { operate, startMembers, startOperation, untilMembers } from "../simulated/members.ts"

function start(factor: number, joinRing = true): Promise<SimulatedCluster> {
  return startMembers({
    seed: 1,
    nodes: 3,
    factor,
    configure: (node) => ({ tokensPerNode: 1, joinRing: node !== 3 || joinRing }),
  })
}

test.each<[string, Record<string, string>, Record<string, string>]>([
  ["decommission", {}, {}],
  ["decommission", {}, { force: "true" }],
  ["move", { token: "7" }, { token: "7" }],
  ["join", {}, {}],
])("%s with %j and again with %j stays aborted", async (verb, first, second) => {
  const cluster = await start(2, verb !== "join")
  const ring = (): unknown => cluster.state.nodes.map(({ state, tokens }) => [state, tokens])
  const before = ring()
  const release = hold(cluster)
  const commands = Promise.all([first, second].map((parameters) => startOperation(cluster, 3, verb, parameters)))
  await cluster.sleep(1000)
  await operate(cluster, 1, "abortmovement")
  release()
  await cluster.wait(commands)
  await cluster.sleep(10_000)
  expect([cluster.state.move, ring()]).toEqual([null, before])
  // A command that follows the abort is a new request.
  await operate(cluster, 3, verb, first)
  await untilMembers(cluster, verb === "decommission" ? 2 : 3)
  expect(ring()).not.toEqual(before)
})

test("a forced decommission proceeds when a concurrent unforced one is rejected", async () => {
  const cluster = await start(3)
  const unforced = startOperation(cluster, 3, "decommission").catch(String)
  await operate(cluster, 3, "decommission", { force: "true" })
  expect(await unforced).toContain("Not enough live nodes")
  await untilMembers(cluster, 2)
})

test.each(["the same", "a new"])(
  "a late join request to %s leader does not restart an aborted bootstrap",
  async (leader) => {
    const cluster = await start(2)
    hold(cluster)
    const joining = cluster.startNode(4).catch(String)
    await cluster.simulation.run(() => cluster.state.move?.done.includes(4) === true, { maxMs: 30_000 })
    const { hostId, listenAddress } = cluster.state.nodes[3]!
    await operate(cluster, 1, "abortmovement")
    await cluster.wait(joining)
    await untilMembers(cluster, 3)
    if (leader === "a new") cluster.kill(cluster.node(1).parts.metadata.leader)
    await cluster.sleep(5000)
    const { config, network } = cluster.running.find(({ parts }) => !parts.metadata.isLeader)!.parts
    const requester = { config: { ...config, broadcastAddress: listenAddress }, hostId, network }
    const target = cluster.running.find(({ parts }) => parts.metadata.isLeader)!.parts.config.broadcastAddress
    expect(await cluster.wait(askToJoin(requester, target))).toEqual({
      kind: "refused",
      reason: expect.stringContaining("The bootstrap of this node was aborted"),
    })
    expect([cluster.state.move, cluster.state.nodes.length]).toEqual([null, 3])
    const emptied = { ...requester, hostId: cluster.simulation.random.uuid() }
    expect(await cluster.wait(askToJoin(emptied, target))).toMatchObject({
      reason: expect.stringContaining("gathering"),
    })
    await cluster.sleep(1000)
    expect((await cluster.wait(askToJoin(emptied, target))).kind).toBe("welcome")
  },
)
