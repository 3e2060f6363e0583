// Collects what the files say about the source's nodes, and checks them against it.
import { displayName } from "../../import/cql-text.ts"
import { FileError } from "../files/file-tree.ts"
import { listsIndexInstead } from "../files/manifests.ts"
import { type Selection, placeOf } from "../files/snapshots.ts"
import type { TableFolder } from "../files/table-folders.ts"
import type { SSTable } from "../format/header.ts"
import type { Definitions } from "../schema/definitions.ts"
import { type Coverage, type Evidence, type SourceKeyspace, checkCoverage } from "./coverage.ts"
import { type NodeRecord, isSameNode } from "./node-record.ts"
import { type NodeTable, readSourceNodes } from "./source-nodes.ts"
import { unnamedDataCenters, withSite } from "./token-maps.ts"

type Table = Definitions["tables"][number]

export interface CoverageInput {
  readonly selection: Selection
  readonly folders: readonly TableFolder[]
  /** The tables to prove complete, with repetitions. The first id of each counts. */
  readonly tables: readonly Table[]
  /** The schema that the source recorded, the most reliable first. A script for --schema describes the target instead. */
  readonly recorded: readonly Definitions[]
  nodeTable(name: NodeTable): readonly SSTable[]
}

const PEER_TABLES = ["system.peers", "system.peers_v2"]

export function coverageOf(input: CoverageInput): Coverage {
  const keyspaces = [...Map.groupBy(input.tables, ({ keyspace }) => keyspace)].map(
    ([name, tables]): SourceKeyspace => ({
      name,
      replication: input.recorded.find((source) => source.replication.has(name))?.replication.get(name) ?? null,
      tables: [...new Set(tables.map(nameOf))],
    }),
  )
  const schema = input.recorded.flatMap((source) =>
    Array.from(source.replication, ([name, replication]) => ({ name, replication })),
  )
  try {
    return checkCoverage(evidenceOf(input), keyspaces, schema)
  } catch (error) {
    // The rows can be loaded without these files.
    if (!(error instanceof FileError)) throw error
    return { nodes: 0, gaps: [`the list of the source's nodes is unreadable: ${error.message}`] }
  }
}

function evidenceOf({ selection, folders, tables, nodeTable }: CoverageInput): Evidence {
  const { identified, peers, ownerOf } = readSourceNodes(nodeTable)
  const { medusa, tableFolders } = selection
  if (medusa !== undefined) {
    const records = [...identified, ...peers, ...medusa.listed].filter(({ dataCenter }) => dataCenter !== "")
    return {
      listed: [...peers, ...medusa.listed],
      unnamed: unnamedDataCenters(medusa.parts, records),
      // A backup that has system.local has system.peers too, unless that is empty.
      listScope: identified.length > 0 ? "cluster" : "data centre",
      present: medusa.finished.map((node) => ({ ...withSite(node, records), hasTable: () => true })),
      outsiders: outsidersAmong(identified, identified, peers),
    }
  }
  const ids = new Map(tables.toReversed().flatMap((table) => (table.id === null ? [] : [[nameOf(table), table.id]])))
  const byPath = new Map(folders.map((folder) => [folder.path, folder]))
  const held = new Set(
    tableFolders.flatMap((path) => {
      const folder = byPath.get(path)
      if (folder !== undefined && listsIndexInstead(folder)) return []
      const table = folder ?? placeOf(path)
      const isCurrent = table.id === null || table.id === (ids.get(nameOf(table)) ?? table.id)
      return isCurrent ? [`${ownerOf(path)} ${nameOf(table)}`] : []
    }),
  )
  const present = identified.map((node) => ({
    ...node,
    hasTable: (name: string) => held.has(`${node.hostId} ${name}`),
  }))
  // A single node's list is an empty table, which only its folder shows.
  const withLists = present.filter(({ hasTable }) => PEER_TABLES.some(hasTable))
  const listScope = withLists.length > 0 || peers.length > 0 ? "cluster" : "none"
  return { listed: peers, unnamed: [], listScope, present, outsiders: outsidersAmong(identified, withLists, peers) }
}

function outsidersAmong(
  identified: readonly NodeRecord[],
  withLists: readonly NodeRecord[],
  peers: readonly NodeRecord[],
): NodeRecord[] {
  return identified.filter(
    (node) => withLists.some((other) => !isSameNode(other, node)) && !peers.some((peer) => isSameNode(peer, node)),
  )
}

function nameOf({ keyspace, table }: Table): string {
  return displayName(keyspace, table)
}
