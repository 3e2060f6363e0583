// What the control server does to nodes: report, add, and the verbs of `belvedere cluster`.
import { type Target, askNode } from "../../../node/admin/admin-client.ts"
import { nodesNamed } from "../../../node/faults/node-names.ts"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import type { LocalNode, LocalNodeState } from "../../../node/local/local-node.ts"
import { joinedText } from "../command-text.ts"
import { failureOf } from "../cluster-watch.ts"
import { ControlError, type RouteContext } from "./route.ts"

const MEMBER_POLL_MS = 200

/** One node in the response to GET /v1/nodes. Serialized as JSON; property names are part of the format. */
export interface NodeReport {
  readonly name: string
  readonly address: string
  readonly nativePort: number
  readonly dataCenter: string
  readonly state: LocalNodeState
  readonly isPaused: boolean
  readonly pid: number | null
  /** Why the node rejects clients although its process is running (a disk failure, for example), or null. */
  readonly stoppedBy: string | null
  /** How the node's previous process ended. `wasAsked` is false if it exited unexpectedly. */
  readonly lastEnd: {
    readonly code: number | null
    readonly signal: string | null
    readonly atMs: number
    readonly wasAsked: boolean
  } | null
}

export const NODE_VERBS = ["start", "stop", "kill", "restart", "replace", "pause", "resume", "remove"] as const
export type NodeVerb = (typeof NODE_VERBS)[number]

/**
 * Performs one verb on a node and resolves with a result message. `args` are extra options for a node that it starts.
 */
type NodeAction = (node: LocalNode, cluster: LocalCluster, args: readonly string[]) => Promise<string>

export const NODE_ACTIONS: Readonly<Record<NodeVerb, NodeAction>> = {
  async start(node, cluster, args) {
    if (node.state === "running" && (await failureOf(node)) !== null) return NODE_ACTIONS.restart(node, cluster, args)
    if (node.state === "running" && args.length > 0) {
      throw new Error(`${node.name} is already running: \`cluster restart\` also accepts ${args.join(" ")}`)
    }
    if (node.state === "running") return `${node.name} is already running (process ${node.process?.pid})`
    await node.start(args)
    return `${node.name} is running (process ${node.process?.pid})`
  },
  async stop(node) {
    if (node.state === "stopped") return `${node.name} is already stopped`
    await node.stop()
    return `${node.name} is stopped`
  },
  async kill(node) {
    // Stopping is idempotent, but a kill is an event: without a process to kill, report an error.
    if (node.state === "stopped") throw new Error(`${node.name} is not running`)
    await node.kill()
    return `${node.name} was killed`
  },
  async restart(node, _, args) {
    await node.stop()
    await node.start(args)
    return `${node.name} was restarted (process ${node.process?.pid})`
  },
  async replace(node, cluster) {
    const others = otherActiveNodes(cluster, node)
    if (others.length === 0) throw new Error(`no other node is running to stream the data of ${node.name} from`)
    const voters = await fetchVoters(others)
    // A majority of the voters must keep its data. Do not await between this count and the replacement, or concurrent
    // replace commands could all pass the check.
    const left = cluster.nodes.filter(
      (each) => each !== node && cluster.isIntact(each) && voters.includes(`${each.address}:${each.listenPort}`),
    )
    if (left.length * 2 <= voters.length) {
      throw new Error(
        `${node.name} was not replaced: a majority of the metadata voters must keep their data. Replace one node at a time, in a cluster of three or more`,
      )
    }
    await cluster.replace(node)
    return `${node.name} was replaced and has streamed its data from the other nodes (process ${node.process?.pid})`
  },
  async pause(node) {
    node.pause()
    return `${node.name} is paused`
  },
  async resume(node, cluster) {
    if (!node.isPaused) throw new Error(`${node.name} is not paused`)
    node.resume()
    await cluster.faults.sendTo(node)
    return `${node.name} was resumed`
  },
  async remove(node, cluster) {
    if (node.isPaused) throw new Error(`${node.name} is paused: resume it or kill it first`)
    await leave(cluster, node)
    await cluster.remove(node)
    return `${node.name} has left the ring and was removed`
  },
}

/** The verbs that fail for a node in the wrong state, with the test for the right one. */
const APPLIES_TO: Partial<Record<NodeVerb, (node: LocalNode) => boolean>> = {
  kill: ({ state }) => state !== "stopped",
  pause: ({ state }) => state !== "stopped",
  resume: ({ isPaused }) => isPaused,
}

/** Performs `verb` on the node or data centre that the path names, and resolves with a result message for each node. */
export async function commandNode({ cluster, parameters, url }: RouteContext, verb: string): Promise<string> {
  const name = parameters["node"] as string
  const nodes = nodesNamed(cluster.nodes, name, (message) => new ControlError(404, message))
  const nodeVerb = NODE_VERBS.find((each) => each === verb)
  if (nodeVerb === undefined) throw new ControlError(404, `known verbs (use POST): ${NODE_VERBS.join(", ")}`)
  const action = url.searchParams.get("on-stale-data")
  if (action !== null && (!["start", "restart"].includes(nodeVerb) || !["replace", "keep"].includes(action)))
    throw new ControlError(400, "on-stale-data must be replace or keep, and applies only to start and restart")
  if (["replace", "remove"].includes(nodeVerb) && nodes.some((node) => node.name !== name))
    throw new ControlError(400, `${nodeVerb} deletes data, so it takes a node and not the data centre ${name}`)
  const args = action === null ? [] : ["--on-stale-data", action]
  // Nodes in the wrong state are skipped. If all of them are, the verb reports that.
  const fitting = nodes.filter((node) => APPLIES_TO[nodeVerb]?.(node) ?? true)
  const results = (fitting.length > 0 ? fitting : nodes).map((node) => NODE_ACTIONS[nodeVerb](node, cluster, args))
  await Promise.allSettled(results)
  return (await Promise.all(results)).join("; ")
}

export function findNode({ nodes }: LocalCluster, name: string): LocalNode {
  const node = nodes.find((each) => each.name === name)
  if (node === undefined)
    throw new ControlError(404, `there is no ${name}; the nodes are ${nodes.map((each) => each.name).join(", ")}`)
  return node
}

export async function addNode(cluster: LocalCluster): Promise<string> {
  return bootstrapNode(cluster.add())
}

export async function bootstrapNode(node: LocalNode): Promise<string> {
  await node.start()
  return joinedText(await reportNode(node))
}

export async function reportNode(node: LocalNode): Promise<NodeReport> {
  const stoppedBy = await failureOf(node)
  const { name, address, nativePort, dataCenter, state, isPaused, lastEnd } = node
  const end =
    lastEnd === null
      ? null
      : { code: lastEnd.code, signal: lastEnd.signal, atMs: lastEnd.atMs, wasAsked: lastEnd.wasAsked }
  return {
    name,
    address,
    nativePort,
    dataCenter,
    state,
    isPaused,
    stoppedBy,
    pid: node.process?.pid ?? null,
    lastEnd: end,
  }
}

function otherActiveNodes({ nodes }: LocalCluster, node: LocalNode): LocalNode[] {
  return nodes.filter((each) => each !== node && each.state === "running" && !each.isPaused)
}

export function targetOf({ address, adminPort }: LocalNode): Target {
  return { host: address, port: String(adminPort) }
}

/**
 * Fetches the "address:port" of the metadata voters, the nodes that vote in the Raft log of schema and membership
 * changes. It takes the first response, since another command may be stopping some nodes.
 */
async function fetchVoters(nodes: readonly LocalNode[]): Promise<readonly (string | null)[]> {
  const { voters } = await Promise.any(nodes.map((node) => askNode(targetOf(node), "voters", []))).catch(
    ({ errors }: AggregateError) => Promise.reject(errors[0] as Error),
  )
  return voters as readonly (string | null)[]
}

/**
 * Removes the node from the ring and resolves when the other nodes own its ranges. A running node is decommissioned;
 * otherwise another runs removenode for it. Calling this again after an interruption continues the removal.
 */
async function leave(cluster: LocalCluster, node: LocalNode): Promise<void> {
  // A node that is cut off may not know that this one has joined, so ask the one with the newest metadata.
  const others = await newestFirst(otherActiveNodes(cluster, node))
  const [other] = others
  if (other === undefined) throw new Error(`no other node is running to take over the data of ${node.name}`)
  const [leavingTarget, otherTarget] = [targetOf(node), targetOf(other.node)]
  const isMember = async (): Promise<boolean> => {
    const { members } = (await askNode(otherTarget, "status", [])) as {
      members: readonly { readonly address: string; readonly port: number }[]
    }
    return members.some(({ address, port }) => address === node.address && port === node.listenPort)
  }
  if (!(await isMember())) {
    const [own] = node.state === "running" ? await newestFirst([node]) : []
    if (others.length * 2 > cluster.nodes.length - 1 && (own?.epoch ?? 0) <= other.epoch) return
    throw new Error(`${node.name} was not removed: it may still own data. Start the other nodes and heal the faults`)
  }
  if (node.state === "running") await askNode(leavingTarget, "decommission", [])
  else await askNode(otherTarget, "removenode", [["host", `${node.address}:${node.listenPort}`]])
  while (await isMember()) await new Promise((resolve) => setTimeout(resolve, MEMBER_POLL_MS))
}

/** Resolves with the reason why the cluster would refuse to remove the node, or null if none is known. */
export async function removalObstacleOf(cluster: LocalCluster, node: LocalNode): Promise<string | null> {
  const [other] = await newestFirst(otherActiveNodes(cluster, node))
  if (other === undefined) return "No other node is running to take over its data."
  const endpoint = `${node.address}:${node.listenPort}`
  return other.node.request("removalObstacle", { endpoint, isRunning: node.state === "running" })
}

/** Returns the nodes that respond, in descending order of their metadata epochs. */
async function newestFirst(nodes: readonly LocalNode[]): Promise<{ node: LocalNode; epoch: number }[]> {
  const results = await Promise.allSettled(
    nodes.map(async (node) => ({
      node,
      epoch: Number((await askNode(targetOf(node), "describecluster", []))["epoch"]),
    })),
  )
  return results
    .flatMap((result) => (result.status === "fulfilled" ? [result.value] : []))
    .sort((a, b) => b.epoch - a.epoch)
}
