// Makes a simulated cluster behave as it does during a rolling upgrade.
import { type MockInstance, onTestFinished, vi } from "vitest"
import { PREVIOUS_RELEASE } from "../../coordinator/cluster/release.ts"
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { ENVELOPE_SIZE, VERB } from "../../coordinator/requests/messages.ts"
import { ViewRebuilds } from "../../coordinator/views/jobs/view-rebuilds.ts"
import { RELEASE_OFFSET } from "../../node/members/heartbeats.ts"
import { readMembership, writeMembership } from "../../node/members/membership.ts"
import { ROLLING_FORMAT, readIdentity } from "../../node/support/identity.ts"
import { writeStateFile } from "../../node/support/state-file.ts"
import { SimulatedNetwork } from "../../runtime/simulated/simulated-network.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

const { send } = SimulatedNetwork.prototype

/**
 * Restarts a cluster that has been upgraded from the start, as one whose nodes all run the previous release. Returns the
 * release that each node names from then on. A node without an entry runs this release.
 */
export async function downgradeAll(
  cluster: SimulatedCluster,
  edit = (state: MetadataState): MetadataState => ({ ...state, release: PREVIOUS_RELEASE }),
): Promise<Map<number, number>> {
  const nodes = cluster.running.map(({ node }) => node)
  const releases = pretendReleases()
  for (const node of nodes) {
    releases.set(node, PREVIOUS_RELEASE)
    cluster.kill(node)
  }
  for (const node of nodes) {
    const [disk, directory] = [cluster.simulation.disk(node), `node${node}`]
    const { self, state } = readMembership(disk, directory)!
    await cluster.wait(writeMembership(disk, directory, { self, state: edit(state) }))
    const identity = { ...readIdentity(disk, directory), formatVersion: ROLLING_FORMAT }
    await cluster.wait(writeStateFile(disk, directory, "identity", identity))
  }
  cluster.forgetMetadata()
  await cluster.wait(Promise.all(nodes.map((node) => cluster.startNode(node))))
  await cluster.simulation.run(() => cluster.isStable)
  return releases
}

/** The metadata as the releases up to 0.8.0 stored it, which know neither the upgrade gate nor placement on machines. */
export function withoutAnyUpgrade({ release: _, spreadKeyspaces: _spread, ...state }: MetadataState): MetadataState {
  return { ...state, nodes: state.nodes.map(({ placedOn: _placed, ...member }) => member) }
}

/** Keeps every view on its stored plan, as before the gate opens. Returns a function that lets the recompilation begin. */
export function holdRecompilation(): () => void {
  const held = vi.spyOn(ViewRebuilds.prototype, "follow").mockReturnValue()
  const pending = vi.spyOn(ViewRebuilds.prototype, "isPending").mockReturnValue(false)
  onTestFinished(() => [held, pending].forEach((spy) => spy.mockRestore()))
  return () => {
    const latest = new Map(held.mock.calls.map(([snapshot], at) => [held.mock.contexts[at] as ViewRebuilds, snapshot]))
    for (const spy of [held, pending]) spy.mockRestore()
    for (const [rebuilds, snapshot] of latest) rebuilds.follow(snapshot)
  }
}

/** Makes node 1 compile views without a stamp, as the releases up to 0.5.0 did. */
export function omitStamps(cluster: SimulatedCluster): MockInstance {
  return vi.spyOn(cluster.node(1).parts.functions, "featureLevel", "get").mockReturnValue(undefined)
}

/**
 * A node in the returned map names that release in its heartbeats and hellos. It sees its peers in the same way,
 * as nodes of the previous release, so it never opens the gate.
 */
function pretendReleases(): Map<number, number> {
  const releases = new Map<number, number>()
  const spy = vi.spyOn(SimulatedNetwork.prototype, "send").mockImplementation(function (to, lane, bytes) {
    const release = releases.get(this.machine) ?? (releases.has(to) ? PREVIOUS_RELEASE : null)
    return send.call(this, to, lane, release === null ? bytes : asSentBy(release, Buffer.from(bytes)))
  })
  onTestFinished(() => spy.mockRestore())
  return releases
}

function asSentBy(release: number, message: Buffer): Buffer {
  if (message[0] === VERB.heartbeat) message[ENVELOPE_SIZE + RELEASE_OFFSET] = release
  if (message[0] !== VERB.hello) return message
  const hello = { ...JSON.parse(message.toString("utf8", ENVELOPE_SIZE)), release }
  return Buffer.concat([message.subarray(0, ENVELOPE_SIZE), Buffer.from(JSON.stringify(hello))])
}
