// The upgrade gate (coordinator/cluster/release.ts), and the admission of nodes by their release.
import { expect, test, vi } from "vitest"
import { PREVIOUS_RELEASE, RELEASE } from "../../coordinator/cluster/release.ts"
import { applyChange } from "../../coordinator/cluster/snapshot.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { runControl } from "../../node/admin/controls.ts"
import { askByAddress } from "../../node/members/ask-by-address.ts"
import { encodeControl } from "../../node/metadata/control-message.ts"
import { ROLLING_FORMAT, UPGRADED_FORMAT, readIdentity } from "../../node/support/identity.ts"
import { DiskError } from "../../runtime/disk.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { operate, run, untilMembers } from "../simulated/members.ts"
import { downgradeAll } from "../simulated/previous-release.ts"

const EXTENDED = "CREATE MATERIALIZED VIEW ks.n AS SELECT v, count(*) FROM ks.t GROUP BY v"
const configure = () => ({ hasViewExtensions: true })

/** Starts three nodes on the previous release. `roll` restarts one on another release. */
async function startBeforeUpgrade() {
  const operated = await startOperated({ configure })
  const releases = await downgradeAll(operated.cluster)
  const roll = async (node: number, release = RELEASE): Promise<void> => {
    operated.cluster.kill(node)
    if (release === RELEASE) releases.delete(node)
    else releases.set(node, release)
    await operated.cluster.wait(operated.start(node))
  }
  return { ...operated, releases, roll }
}

function formats(cluster: SimulatedCluster, nodes = [1, 2, 3]): number[] {
  return nodes.map((node) => readIdentity(cluster.simulation.disk(node), `node${node}`)!.formatVersion)
}

async function joinAs(cluster: SimulatedCluster, featureLevel: number): Promise<unknown> {
  const leader = cluster.running.find(({ metadata }) => metadata.isLeader)!.parts.config
  const { network } = cluster.running.find(({ metadata }) => !metadata.isLeader)!.parts
  const addresses = { listenAddress: "10.0.0.9", nativeAddress: "10.0.0.9" }
  const joiner = { ...cluster.state.nodes[0]!, ...addresses, node: 0, hostId: "old", tokens: [], featureLevel }
  const question = encodeControl(["join", JSON.stringify(joiner), 2, false, "", false])
  return cluster.wait(askByAddress(network, leader.broadcastAddress, leader.listenPort, question))
}

test("a new cluster is upgraded from the start, and the previous release cannot join it", async () => {
  const { cluster } = await startOperated({ configure })
  expect(formats(cluster)).toEqual([UPGRADED_FORMAT, UPGRADED_FORMAT, UPGRADED_FORMAT])
  await run(cluster, 2, EXTENDED)
  await run(cluster, 2, "WAIT FOR VIEW ks.n")
  await cluster.sleep(1000)
  expect(await joinAs(cluster, PREVIOUS_RELEASE)).toEqual(["refused", expect.stringContaining("cluster is upgraded")])
})

test("the gate opens with the last node, and only then closes the directories to the previous release", async () => {
  const { cluster, roll, log } = await startBeforeUpgrade()
  for (const node of [1, 2]) await roll(node)
  await cluster.sleep(30_000)
  await run(cluster, 3, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  await expect(run(cluster, 1, EXTENDED)).rejects.toThrow(
    "The materialized view ks.n requires every node to be upgraded: 10.0.0.3:7000 last ran an older release",
  )
  expect([cluster.state.release, ...formats(cluster)]).toEqual([PREVIOUS_RELEASE, ...Array(3).fill(ROLLING_FORMAT)])
  await roll(3)
  await run(cluster, 3, EXTENDED)
  expect([cluster.state.release, ...formats(cluster)]).toEqual([RELEASE, ...Array(3).fill(UPGRADED_FORMAT)])
  expect(log).toEqual([])
})

test("a node that was upgraded and is down keeps the gate closed, because it may have gone back", async () => {
  const { cluster, roll } = await startBeforeUpgrade()
  for (const node of [1, 2]) await roll(node)
  await cluster.sleep(15_000)
  cluster.kill(2)
  await roll(3)
  await cluster.sleep(30_000)
  await expect(run(cluster, 1, EXTENDED)).rejects.toThrow("10.0.0.2:7000 is down")
  await roll(2, PREVIOUS_RELEASE)
  await cluster.sleep(30_000)
  await run(cluster, 2, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  expect(cluster.state.release).toBe(PREVIOUS_RELEASE)
})

test.for(["replaced", "removed"])("the gate opens once a member that never returns is %s", async (fate) => {
  const { cluster, roll, start } = await startBeforeUpgrade()
  await run(cluster, 1, "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
  await untilMembers(cluster, 3)
  for (const node of [1, 2]) await roll(node)
  const { hostId } = cluster.state.nodes[2]!
  cluster.kill(3)
  await cluster.sleep(30_000)
  expect(cluster.state.release).toBe(PREVIOUS_RELEASE)
  if (fate === "replaced") await cluster.wait(start(4, { replace: hostId }))
  else await operate(cluster, 1, "removenode", { host: hostId })
  await cluster.sleep(15_000)
  expect(formats(cluster, [1, 2])).toEqual([UPGRADED_FORMAT, UPGRADED_FORMAT])
})

test("a node applies the upgrade only once its directory is closed to the previous release", async () => {
  const { cluster, roll } = await startBeforeUpgrade()
  for (const node of [1, 2]) await roll(node)
  const { disk } = cluster.node(2).parts.ports
  const rename = disk.rename.bind(disk)
  const failing = vi.spyOn(disk, "rename").mockImplementation((from, to) => {
    if (to === "node2/identity") throw new DiskError("ENOSPC", to, "rename")
    rename(from, to)
  })
  await roll(3)
  await cluster.sleep(10_000)
  expect([1, 2].map((node) => cluster.node(node).metadata.current().isUpgraded)).toEqual([true, false])
  failing.mockRestore()
  // The entry is committed in the node's log, so the restart applies it.
  await roll(2)
  expect([cluster.node(2).metadata.current().isUpgraded, ...formats(cluster, [2])]).toEqual([true, UPGRADED_FORMAT])
})

test("a member on the previous release is shut out of an upgraded cluster until it is upgraded", async () => {
  const { cluster, roll, log } = await startBeforeUpgrade()
  for (const node of [1, 2, 3]) await roll(node)
  cluster.kill(3)
  await cluster.sleep(10_000)
  const delivered = vi.spyOn(cluster.node(1).parts.metadata, "heartbeat")
  await roll(3, PREVIOUS_RELEASE)
  // The real release would not reject its peers.
  vi.spyOn(cluster.node(3).parts.peerChecks, "isTooOld").mockReturnValue(false)
  await cluster.sleep(15_000)
  expect(delivered.mock.calls.filter(([node]) => node === 3)).toEqual([])
  expect([cluster.node(1).liveness.isAlive(3), cluster.node(3).liveness.isAlive(1)]).toEqual([false, false])
  expect(log.filter((line) => line.startsWith("1: 10.0.0.3:7000 is rejected"))).toEqual([
    expect.stringContaining("Upgrade the node"),
  ])
  await roll(3)
  await run(cluster, 3, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
})

test("a backup with a view of this release is not restored until the cluster is upgraded", async () => {
  const source = await startOperated({ configure })
  await run(source.cluster, 1, EXTENDED)
  const { schemaDescriptor: schema, roles } = source.cluster.node(1).metadata.current()
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 2 })
  await downgradeAll(cluster)
  const body = Buffer.from(JSON.stringify({ schema, roles, takenAt: "2027-01-01", nodes: [] }))
  await expect(
    cluster.wait(runControl(cluster.node(1).parts, "restoretables", new URLSearchParams(), body)),
  ).rejects.toThrow("The materialized view ks.n requires every node to be upgraded")
  expect(cluster.state.schema.keyspaces).toEqual([])
})

test("a node does not apply the upgrade to a later release", async () => {
  const { state } = await SimulatedCluster.start({ seed: 1, nodes: 1 })
  expect(() => applyChange(state, { kind: "upgrade", release: RELEASE + 1 })).toThrow("upgrade this node")
})
