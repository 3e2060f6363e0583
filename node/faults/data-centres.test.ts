// Tests which nodes and links a fault covers if it names a data centre.
import { expect, test } from "vitest"
import { namedNodes } from "../members/local-layout.ts"
import { ClusterFaults, type FaultyNode } from "./cluster-faults.ts"
import type { NodeFaults } from "./node-faults.ts"

/**
 * Injects the fault into four nodes, of which the odd ones are in datacenter1, and then adds more nodes. Resolves with
 * the faults that each node was last sent.
 */
async function inject(command: string, joining = 0): Promise<NodeFaults[]> {
  const sent: NodeFaults[] = []
  const all = namedNodes({ dataCenters: 2, racks: 1 }, 4 + joining).map((node, index): FaultyNode => ({
    ...node,
    address: `10.0.0.${index + 1}`,
    listenPort: 7000,
    adminPort: 7199,
    takesFaults: true,
    isPaused: false,
    resume: () => undefined,
    applyFaults: (faults) => void (sent[index] = faults),
  }))
  const nodes = all.slice(0, 4)
  const faults = new ClusterFaults(nodes)
  await faults.add(command.split(" "))
  nodes.push(...all.slice(4))
  await faults.noteNewNode()
  return sent
}

/** Returns for each node the numbers of the peers to which its messages are lost or delayed. */
function peersOf(sent: readonly NodeFaults[]): string[] {
  return sent.map(({ links }) =>
    Object.entries(links)
      .filter(([, { losesSent, delayMs }]) => losesSent || delayMs > 0)
      .map(([peer]) => /(\d):/.exec(peer)![1])
      .join(""),
  )
}

test.each([
  ["partition datacenter1 datacenter2", ["24", "13", "24", "13"]],
  ["partition datacenter2 --one-way", ["", "13", "", "13"]],
  ["partition datacenter1,node2", ["4", "4", "4", "123"]],
  ["delay 1s datacenter1-datacenter2", ["24", "13", "24", "13"]],
  ["delay 1s datacenter1-datacenter1", ["3", "", "1", ""]],
  ["delay 1s node1-datacenter2", ["24", "1", "", "1"]],
])("%s covers the links %j", async (command, peers) => {
  expect(peersOf(await inject(command))).toEqual(peers)
})

test.each([
  ["partition datacenter2", ["246", "135", "246", "135", "246", "135"]],
  ["delay 1s datacenter1-datacenter2", ["246", "135", "246", "135", "246", "135"]],
  ["partition node2,node4", ["24", "13", "24", "13", "", ""]],
])("after a node has joined each data centre, %s covers the links %j", async (command, peers) => {
  expect(peersOf(await inject(command, 2))).toEqual(peers)
})

test.each(["clock datacenter2 +1s", "disk-full datacenter2", "reply --applied --node datacenter2"])(
  "%s covers the nodes of the data centre, including a new one",
  async (command) => {
    const sent = await inject(command, 2)
    const covered = sent.map(({ clock, disk, replies }) => clock.wallMs + disk.length + replies.length > 0)
    expect(covered).toEqual([false, true, false, true, false, true])
  },
)
