// Proves that the files have every replica of the imported tables, or names the gaps.
//
// One replica of each range would not be enough, because a write may have reached only the replica that is missing. The
// part of the ring that has no replica at all is reported too, so that the user can judge a gap.
import { type Site, replicasByToken } from "../../../coordinator/cluster/replica-walk.ts"
import { type Replication, parseReplication } from "../../../coordinator/cluster/replication.ts"
import type { TextMap } from "../../import/cql-text.ts"
import { type NodeRecord, isSameNode } from "./node-record.ts"

export interface Evidence {
  /** Every record of a node, with repetitions. */
  readonly listed: readonly NodeRecord[]
  /** What the fullest list includes. Medusa's token maps list only the nodes of their own data centres. */
  readonly listScope: "cluster" | "data centre" | "none"
  /** For each present data centre whose name is unknown, the keyspaces of which it has files. */
  readonly unnamed: readonly (readonly string[])[]
  readonly present: readonly PresentNode[]
  /** The present nodes that the others do not list. Their rows may have been deleted since they left. */
  readonly outsiders: readonly NodeRecord[]
}

export interface PresentNode extends NodeRecord {
  hasTable(name: string): boolean
}

export interface SourceKeyspace {
  readonly name: string
  /** Null if the source does not record it. Its tables are then known only by their folders. */
  readonly replication: TextMap | null
  /** As `displayName` returns them. */
  readonly tables: readonly string[]
}

export interface Coverage {
  /** The number of nodes that have replicas of the tables. */
  readonly nodes: number
  /** Empty if the files are proved complete. */
  readonly gaps: readonly string[]
}

interface Range {
  readonly fraction: number
  /** Indexes into the list of nodes. */
  readonly replicas: readonly number[]
}

type RecordedKeyspace = Pick<SourceKeyspace, "name" | "replication">

/** `schema` has all of the source's keyspaces, including those that are not imported. */
export function checkCoverage(
  evidence: Evidence,
  keyspaces: readonly SourceKeyspace[],
  schema: readonly RecordedKeyspace[],
): Coverage {
  const { listed, listScope, present, outsiders } = evidence
  const nodes: NodeRecord[] = []
  for (const record of [...present, ...listed])
    if (record.tokens.length > 0 && !nodes.some((node) => isSameNode(node, record))) nodes.push(record)
  if (listScope === "none" || nodes.length === 0)
    return { nodes: 0, gaps: ["the files do not list the source's nodes, for lack of system.local or system.peers"] }
  const copies = nodes.map((node) => present.filter((each) => isSameNode(each, node)))
  const replicas = new Set<number>()
  const lacking: { node: number; table: string }[] = []
  const uncovered: { percent: number; table: string }[] = []
  for (const keyspace of keyspaces) {
    const replication = replicationOf(keyspace)
    const lacksSites = replication?.kind === "networkTopology" && nodes.some(({ dataCenter }) => dataCenter === "")
    const ranges = replication === null || lacksSites ? null : rangesOf(nodes, replication)
    const holders = new Set(ranges?.flatMap((range) => range.replicas) ?? nodes.keys())
    for (const node of holders) replicas.add(node)
    for (const table of keyspace.tables) {
      const has = copies.map((own) => own.some((copy) => copy.hasTable(table)))
      for (const node of holders) if (has[node] !== true) lacking.push({ node, table })
      const lost = ranges?.filter((range) => !range.replicas.some((node) => has[node])) ?? []
      const percent = Math.round(100 * lost.reduce((sum, { fraction }) => sum + fraction, 0))
      if (lost.length > 0) uncovered.push({ percent: Math.max(1, percent), table })
    }
  }
  const namesOf = (entries: readonly { table: string }[]): string => entries.map(({ table }) => table).join(", ")
  const gaps = [
    ...keyspaces.flatMap((keyspace) => gapsInRecords(keyspace, schema, nodes, evidence)),
    ...outsiders.map((node) => `${nodeText(node)} has files here, but the other nodes do not list it as a member`),
    ...Array.from(
      Map.groupBy(lacking, ({ node }) => node),
      ([at, entries]) =>
        copies[at]?.length === 0
          ? `${nodeText(nodes[at] as NodeRecord)} has no files here, or they lack system.local`
          : `${nodeText(nodes[at] as NodeRecord)} has no folder that is known to be whole for ${namesOf(entries)}`,
    ),
    ...Array.from(
      Map.groupBy(uncovered, ({ percent }) => percent),
      ([percent, entries]) => `${percent} % of the ring has no proved replica of ${namesOf(entries)}`,
    ),
  ]
  return { nodes: replicas.size, gaps }
}

/** Names what the records leave unknown about a keyspace. */
function gapsInRecords(
  keyspace: SourceKeyspace,
  schema: readonly RecordedKeyspace[],
  nodes: readonly NodeRecord[],
  { listScope, unnamed }: Evidence,
): string[] {
  const { name } = keyspace
  if (keyspace.replication === null) return [`the files do not list the tables of ${name}, for lack of system_schema`]
  if (listScope === "cluster") return []
  const replication = replicationOf(keyspace)
  if (replication?.kind !== "networkTopology")
    return [`the files do not list the data centres that have replicas of ${name}, for lack of system.peers`]
  const isAbsent = (dataCenter: string): boolean => !nodes.some((node) => node.dataCenter === dataCenter)
  const absent = dataCentersOf(keyspace).filter(isAbsent)
  if (unnamed.length === 0 || absent.length === 0)
    return absent.map((dataCenter) => `the data centre ${dataCenter} has replicas of ${name}, but no files here`)
  // Files do not identify a data centre, because they remain after their keyspace has moved. All data centres of the
  // schema must therefore be here. One without files of any keyspace that names data centres may be none of them.
  const needed = [...new Set(schema.flatMap(dataCentersOf))].filter(isAbsent).sort()
  const placed = schema.filter((other) => dataCentersOf(other).some(isAbsent))
  const found = unnamed.filter((held) => placed.some((other) => held.includes(other.name))).length
  if (found >= needed.length) return []
  return [
    `${name} may lack a data centre: the source has replicas in ${needed.join(", ")}, but files in ${found} of the data centres, which the token maps do not name`,
  ]
}

function dataCentersOf(keyspace: RecordedKeyspace): string[] {
  return [...(replicationOf(keyspace)?.dataCenters.keys() ?? [])]
}

function nodeText({ name, dataCenter }: NodeRecord): string {
  return dataCenter === "" ? `the node ${name}` : `the node ${name} in ${dataCenter}`
}

/** Returns null if the placement is unknown, so that every node may have replicas. */
function replicationOf({ replication }: RecordedKeyspace): Replication | null {
  if (replication === null) return null
  // A transient factor, such as 3/1, counts as its total.
  const totals = Object.entries(replication).map(([name, value]) => [name, value.replace(/\/\d+$/, "")] as const)
  const parsed = parseReplication(Object.fromEntries(totals), 0)
  return parsed.kind === "local" ? null : parsed
}

function rangesOf(nodes: readonly NodeRecord[], replication: Replication): Range[] {
  const ring = nodes
    .flatMap(({ tokens, dataCenter, rack }, node) => {
      const site: Site = { node, dataCenter, rack }
      return tokens.map((token) => ({ token: BigInt(token), site }))
    })
    .sort((a, b) => Number(a.token - b.token))
  const owners = ring.map(({ site }) => site)
  return replicasByToken(owners, replication).map((replicas, at) => {
    const width = (ring[at]?.token ?? 0n) - (ring.at(at - 1)?.token ?? 0n)
    return { fraction: Number(width) / 2 ** 64 + (at === 0 ? 1 : 0), replicas }
  })
}
