// Older releases of Medusa record neither `dc` nor `rack` in a token map. The system tables supply them if the backup has
// those. Otherwise each token map stands for one data centre whose name is unknown.
import { type NodeRecord, isSameNode } from "./node-record.ts"

/** One node's part of a Medusa backup. */
export interface MedusaPart {
  /** The nodes of its data centre. */
  readonly tokenMap: readonly NodeRecord[]
  /** The keyspaces of which it has files. */
  readonly keyspaces: readonly string[]
}

/** Takes a missing data centre and rack from another record of the node. */
export function withSite(node: NodeRecord, records: readonly NodeRecord[]): NodeRecord {
  const { dataCenter, rack } =
    [node, ...records].find((each) => each.dataCenter !== "" && isSameNode(each, node)) ?? node
  return { ...node, dataCenter, rack }
}

/** For each data centre without a node among `named`, returns the keyspaces of which it has files. */
export function unnamedDataCenters(parts: readonly MedusaPart[], named: readonly NodeRecord[]): string[][] {
  const unnamed = parts.filter(({ tokenMap }) => !overlap(tokenMap, named))
  const groups = Map.groupBy(unnamed, ({ tokenMap }) => unnamed.find((other) => overlap(tokenMap, other.tokenMap)))
  return Array.from(groups.values(), (group) => group.flatMap(({ keyspaces }) => keyspaces))
}

function overlap(a: readonly NodeRecord[], b: readonly NodeRecord[]): boolean {
  return a.some((node) => b.some((other) => isSameNode(node, other)))
}
