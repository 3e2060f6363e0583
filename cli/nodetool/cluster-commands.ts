// The nodetool commands that show the cluster as one node sees it: ring, describering, describecluster, getendpoints,
// getsstables, gossipinfo and failuredetector. The interfaces below describe the JSON responses of
// node/admin/cluster-reports.ts; their property names are part of the format.
import type { ListedMember } from "../client/listed-member.ts"
import type { Command } from "commander"
import { type Requester, UsageError } from "../../node/admin/admin-client.ts"
import { KEYSPACE, OWNERSHIP_KEYSPACE } from "./common-arguments.ts"
import { addReport } from "./report.ts"
import { loadText, ownsText } from "./member-commands.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"

interface Endpoint {
  readonly address: string
  readonly nativeAddress: string
  readonly dataCenter: string
  readonly rack: string
}

interface Cluster {
  readonly name: string
  /** Absent in the default dialect, whose output is Cassandra's. */
  readonly dialect?: string
  readonly snitch: string
  readonly partitioner: string
  readonly schemaVersions: readonly Version[]
  readonly live: number
  readonly joining: number
  readonly moving: number
  readonly leaving: number
  readonly unreachable: readonly string[]
  readonly dataCenters: readonly { readonly name: string; readonly nodes: number; readonly down: number }[]
  readonly releaseVersions: readonly Version[]
  readonly keyspaces: readonly { readonly name: string; readonly replication: Readonly<Record<string, string>> }[]
}
interface Version {
  readonly version: string
  readonly addresses: readonly string[]
}

interface Gossip {
  readonly address: string
  readonly generation: number | null
  readonly status: string
  readonly schema: string
  readonly dataCenter: string
  readonly rack: string
  readonly releaseVersion: string
  readonly nativeAddress: string
  readonly nativePort: number
  readonly hostId: string
}

export function addClusterCommands(tool: Command, ask: Requester): void {
  addReport<{ members: readonly ListedMember[]; tokens: readonly { hostId: string; token: string }[] }>(
    tool,
    ask,
    {
      name: "ring",
      arguments: [OWNERSHIP_KEYSPACE],
      description: "list every token of the ring, with its node",
      parameters: ([keyspace]) => (keyspace === undefined ? [] : [["keyspace", keyspace]]),
    },
    ({ members, tokens }) => ringText(members, tokens),
  )
  addReport<{
    schemaVersion: string
    ranges: readonly { startToken: string; endToken: string; endpoints: readonly Endpoint[] }[]
  }>(
    tool,
    ask,
    {
      name: "describering",
      arguments: [KEYSPACE],
      description: "list the ranges of a keyspace with their replicas",
      parameters: ([keyspace = ""]) => [["keyspace", keyspace]],
    },
    ({ schemaVersion, ranges }) => `Schema Version:${schemaVersion}\nTokenRange: \n${ranges.map(rangeText).join("")}`,
  )
  addReport<Cluster>(
    tool,
    ask,
    { name: "describecluster", description: "print the cluster's name, versions and keyspaces" },
    clusterText,
  )
  addKeyCommands(tool, ask)
  addReport<{ nodes: readonly Gossip[] }>(
    tool,
    ask,
    { name: "gossipinfo", description: "print the state of every node, as this node sees it" },
    ({ nodes }) => `${nodes.map(gossipText).join("")}\n`,
  )
  addReport<{ nodes: readonly { address: string; port: number; phi: number | null }[] }>(
    tool,
    ask,
    { name: "failuredetector", description: "print the failure detector's suspicion level (phi) for each peer" },
    ({ nodes }) =>
      `  Endpoint,             Phi\n${nodes.map(({ address, port, phi }) => `${`/${formatEndpoint(address, port)}`.padStart(20)},${String(phi ?? "Infinity").padStart(16)}\n`).join("")}`,
  )
}

function addKeyCommands(tool: Command, ask: Requester): void {
  for (const [verb, description] of [
    ["getendpoints", "list the replicas of a partition key"],
    ["getsstables", "list this node's SSTables that may hold a partition key"],
  ] as const) {
    addReport<{ endpoints?: readonly string[]; sstables?: readonly string[] }>(
      tool,
      ask,
      {
        name: verb,
        arguments: [
          ["[args...]", "the keyspace, the table and the key; separate the values of a composite key with colons"],
        ],
        description,
        parameters: (args) => {
          const [keyspace, table, key] = args
          if (keyspace === undefined || table === undefined || key === undefined || args.length > 3)
            throw new UsageError(`${verb} requires keyspace, table and partition key arguments`)
          return [
            ["keyspace", keyspace],
            ["table", table],
            ["key", key],
          ]
        },
      },
      ({ endpoints, sstables }) => (endpoints ?? sstables ?? []).map((line) => `${line}\n`).join(""),
    )
  }
}

const RING_WIDTHS = [16, 12, 7, 8, 16, 20, 44] as const

function ringText(members: readonly ListedMember[], tokens: readonly { hostId: string; token: string }[]): string {
  const line = (cells: readonly string[]): string =>
    `${cells.map((cell, index) => cell.padEnd(RING_WIDTHS[index] ?? 0)).join("")}\n`
  const centers = [...new Set(members.map(({ dataCenter }) => dataCenter))].sort()
  const texts = centers.map((center) => {
    const byId = new Map(
      members.filter(({ dataCenter }) => dataCenter === center).map((member) => [member.hostId, member]),
    )
    const centerTokens = tokens.filter(({ hostId }) => byId.has(hostId))
    const rows = centerTokens.map(({ hostId, token }) => {
      const member = byId.get(hostId) as ListedMember
      return line([
        member.address,
        member.rack,
        member.isUp ? "Up" : "Down",
        `${member.state.slice(0, 1).toUpperCase()}${member.state.slice(1)}`,
        loadText(member),
        ownsText(member, 2),
        token,
      ])
    })
    // The ring wraps around, so the first line shows the last token, where the first token's range begins.
    const first = line(["", "", "", "", "", "", centerTokens.at(-1)?.token ?? ""])
    return `\nDatacenter: ${center}\n==========\n${line(["Address", "Rack", "Status", "State", "Load", "Owns", "Token"])}${first}${rows.join("")}`
  })
  return `${texts.join("")}\n  Warning: "nodetool ring" is used to output all the tokens of a node.\n  To view status related info of a node use "nodetool status" instead.\n\n\n  `
}

function rangeText({
  startToken,
  endToken,
  endpoints,
}: {
  readonly startToken: string
  readonly endToken: string
  readonly endpoints: readonly Endpoint[]
}): string {
  const list = (values: readonly string[]): string => `[${values.join(", ")}]`
  const details = endpoints.map(
    ({ address, dataCenter, rack }) => `EndpointDetails(host:${address}, datacenter:${dataCenter}, rack:${rack})`,
  )
  return (
    `\tTokenRange(start_token:${startToken}, end_token:${endToken}, endpoints:${list(endpoints.map(({ address }) => address))}, ` +
    `rpc_endpoints:${list(endpoints.map(({ nativeAddress }) => nativeAddress))}, endpoint_details:${list(details)})\n`
  )
}

function clusterText(cluster: Cluster): string {
  const { unreachable, schemaVersions, releaseVersions, dataCenters, keyspaces } = cluster
  const versions = schemaVersions.map(({ version, addresses }) => `\t\t${version}: [${addresses.join(", ")}]\n\n`)
  const dialect = cluster.dialect === undefined ? "" : `\tDialect: ${cluster.dialect}\n`
  if (unreachable.length > 0) versions.push(`\t\tUNREACHABLE: [${unreachable.join(", ")}]\n\n`)
  return [
    `Cluster Information:\n\tName: ${cluster.name}\n${dialect}\tSnitch: ${cluster.snitch}\n\tDynamicEndPointSnitch: enabled\n\tPartitioner: ${cluster.partitioner}\n\tSchema versions:\n${versions.join("")}`,
    `Stats for all nodes:\n\tLive: ${cluster.live}\n\tJoining: ${cluster.joining}\n\tMoving: ${cluster.moving}\n\tLeaving: ${cluster.leaving}\n\tUnreachable: ${unreachable.length}\n\n`,
    `Data Centers: \n${dataCenters.map(({ name, nodes, down }) => `\t${name} #Nodes: ${nodes} #Down: ${down}\n`).join("")}\n`,
    `Database versions:\n${releaseVersions.map(({ version, addresses }) => `\t${version}: [${addresses.join(", ")}]\n`).join("")}\n`,
    `Keyspaces:\n${keyspaces.map(({ name, replication }) => `\t${name} -> ${replicationText(replication)}\n`).join("")}`,
  ].join("")
}

function replicationText({ class: strategy = "", ...options }: Readonly<Record<string, string>>): string {
  const entries = Object.entries(options).map(([name, value]) => `${name}=${value}`)
  return `Replication class: ${strategy.slice(strategy.lastIndexOf(".") + 1)} {${entries.join(", ")}}`
}

/**
 * Formats one node's gossip state. Cassandra prints a version number between each name and value. Belvedere only
 * reports the latest values, so it always prints 0.
 */
function gossipText(node: Gossip): string {
  const states = {
    STATUS: node.status,
    SCHEMA: node.schema,
    DC: node.dataCenter,
    RACK: node.rack,
    RELEASE_VERSION: node.releaseVersion,
    RPC_ADDRESS: node.nativeAddress,
    HOST_ID: node.hostId,
    NATIVE_ADDRESS_AND_PORT: formatEndpoint(node.nativeAddress, node.nativePort),
    TOKENS: "<hidden>",
  }
  const lines = Object.entries(states).map(([name, value]) => `  ${name}:0:${value}\n`)
  return `/${node.address}\n  generation:${node.generation ?? 0}\n  heartbeat:0\n${lines.join("")}`
}
