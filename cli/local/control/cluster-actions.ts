// What the control server does to the cluster as a whole: describe, heal, reset and snapshot.
import { setTimeout as sleep } from "node:timers/promises"
import { askNode } from "../../../node/admin/admin-client.ts"
import { isNamed } from "../../../node/faults/node-names.ts"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import type { LocalNode } from "../../../node/local/local-node.ts"
import { ownVersion } from "../../../node/support/own-version.ts"
import { failureOf } from "../cluster-watch.ts"
import { NODE_ACTIONS, targetOf } from "./node-actions.ts"
import type { ControlParts } from "./route.ts"

const NODE_TIMEOUT_MS = 10_000
const REJOIN_TIMEOUT_MS = 60_000
const REJOIN_POLL_MS = 50

/** A member of the cluster, as one node sees it. */
interface Peer {
  readonly address: string
  readonly port: number
  readonly isAlive: boolean
  readonly dataCenter: string
}

export async function describeCluster({ cluster: { nodes }, directory }: ControlParts): Promise<object> {
  const peers = await Promise.any(nodes.filter(isActive).map(fetchPeers)).catch(() => [])
  return {
    version: ownVersion(),
    dataDirectory: directory,
    contactPoints: nodes.map(({ address, nativePort }) => `${address}:${nativePort}`),
    localDataCenter: findPeer(peers, nodes[0] as LocalNode)?.dataCenter ?? null,
  }
}

/**
 * Ends the faults with these ids, and makes the named nodes and data centres, and those with one of the disk faults,
 * serve again. Faults and nodes that no longer exist are skipped: a `--once` rule ends by itself.
 */
export async function healCluster(
  cluster: LocalCluster,
  ids: readonly number[],
  names: readonly string[],
): Promise<string> {
  const ending = cluster.faults.list.filter(({ number }) => ids.includes(number))
  const withDiskFault = ending.flatMap(({ fault }) => (fault.kind === "disk" ? [fault.node] : []))
  const nodes = cluster.nodes.filter((node) => [...names, ...withDiskFault].some((name) => isNamed(node, name)))
  // An empty list would end every fault.
  if (ending.length > 0) await cluster.faults.heal(ids)
  await Promise.all(
    nodes.map(async (node) => {
      if (node.isPaused) await NODE_ACTIONS.resume(node, cluster, [])
      await NODE_ACTIONS.start(node, cluster, [])
    }),
  )
  await waitUntilRejoined(cluster)
  const healed = [...ending.map(({ number }) => `fault ${number}`), ...nodes.map(({ name }) => name)]
  return healed.length === 0 ? "there was nothing to heal" : `healed ${healed.join(", ")}`
}

export async function resetCluster(cluster: LocalCluster): Promise<string> {
  await cluster.reset()
  return `all data was deleted, and ${cluster.nodes.length} nodes are running`
}

export async function snapshotCluster({ cluster, directory }: ControlParts, name: string): Promise<string> {
  // Import lazily: this module pulls in all the metadata code, which would slow down every start.
  await (await import("../cluster-copies.ts")).takeSnapshot(cluster.nodes, directory, name)
  return `snapshot ${name} was taken`
}

/**
 * Waits until the active nodes have marked each other as up, so that the caller's next request does not fail with
 * Unavailable. Returns at once while a fault that can prevent this is in effect.
 */
async function waitUntilRejoined({ faults, nodes }: LocalCluster): Promise<void> {
  const deadlineMs = performance.now() + REJOIN_TIMEOUT_MS
  while (faults.list.every(({ fault }) => ["reply", "clock", "advance", "view-lag"].includes(fault.kind))) {
    const failures = await Promise.all(nodes.map(failureOf))
    const active = nodes.filter((node, index) => isActive(node) && failures[index] === null)
    const views = await Promise.all(active.map((node) => fetchPeers(node).catch(() => [])))
    if (views.every((peers) => active.every((node) => findPeer(peers, node)?.isAlive === true))) return
    if (performance.now() > deadlineMs)
      throw new Error(`the nodes have not marked each other as up ${REJOIN_TIMEOUT_MS / 1000} s after healing`)
    await sleep(REJOIN_POLL_MS)
  }
}

function isActive({ state, isPaused }: LocalNode): boolean {
  return state === "running" && !isPaused
}

async function fetchPeers(node: LocalNode): Promise<readonly Peer[]> {
  const { nodes } = await askNode(targetOf(node), "gossipinfo", [], undefined, AbortSignal.timeout(NODE_TIMEOUT_MS))
  return nodes as readonly Peer[]
}

function findPeer(peers: readonly Peer[], node: LocalNode): Peer | undefined {
  return peers.find(({ address, port }) => address === node.address && port === node.listenPort)
}
