// What a node reports about its machine, at /machine.
import { nodesOnMachine } from "../../coordinator/cluster/machines.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { type NodeWatch, watchNode } from "./node-watch.ts"
import { leftSiblings } from "../members/left-nodes.ts"

/** Serialized as JSON; property names are part of the format. */
export interface MachineReport {
  readonly hostId: string
  /** The node's internode address and port. */
  readonly endpoint: string
  /** The admin ports of the nodes that were started together, whether or not they are members. */
  readonly adminPorts: readonly number[]
  /** This node's index in `adminPorts`. */
  readonly index: number
  /** The indexes of the other nodes that have left the cluster, and so need not be running. */
  readonly left: readonly number[]
  /** The endpoints of the members that the cluster has on this machine, whether or not they are running. */
  readonly members: readonly string[]
  /** The number of this node's cancelled operations, by kind. The kind of a nodetool command is its name. */
  readonly cancelled: Readonly<Record<string, number>>
  readonly watch?: NodeWatch & { readonly isServing: boolean }
}

export function machineReport(parts: NodeParts, isWatched = false): MachineReport {
  const {
    machine: { index, nodes: length } = { index: 0, nodes: 1 },
    adminPort,
    broadcastAddress,
    listenPort,
  } = parts.config
  const { nodes } = parts.metadata.current()
  const self = nodes.get(parts.self)
  const members = self === undefined ? [] : nodesOnMachine(nodes.values(), self)
  return {
    hostId: parts.identity.hostId,
    endpoint: formatEndpoint(self?.listenAddress ?? broadcastAddress, self?.listenPort ?? listenPort),
    adminPorts: Array.from({ length }, (_, each) => adminPort - index + each),
    index,
    left: leftSiblings(parts.ports.disk, parts.config),
    members: [...new Set(members.map((member) => formatEndpoint(member.listenAddress, member.listenPort)))],
    cancelled: parts.operationList.local.cancelled,
    ...(isWatched && { watch: { ...watchNode(parts), isServing: parts.isReady && parts.isBinaryOpen } }),
  }
}
