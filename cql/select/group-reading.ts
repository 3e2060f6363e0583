// Support for row sources (row-source.ts) that read the groups of an aggregate view.
import type { ReadCommand } from "../../data/read-command.ts"
import { clusteringEnd, clusteringStart } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { compareTokens } from "../../data/token.ts"
import type { Reads } from "./row-source.ts"
import { prefixOf } from "./select-groups.ts"
import type { SourceRow } from "./source-pages.ts"
import type { AggregatesSink, Group, GroupAggregates } from "./view-aggregates.ts"

const NO_ROWS = { partition() {}, row: () => true, rangeTombstone() {}, partitionEnd() {} }

/** Runs a request for one group's aggregates. Returns null if they are unavailable. */
export function* readAggregates(command: ReadCommand): Reads<GroupAggregates | null> {
  let result: GroupAggregates | null = null
  const sink = { ...NO_ROWS, aggregates: (aggregates: GroupAggregates | null) => void (result = aggregates) }
  yield { command, sink }
  return result
}

/** Runs a scan of groups. Returns true if `group` has taken all of them. */
export function* scanGroups(command: ReadCommand, group: AggregatesSink["group"]): Reads<boolean> {
  let result = false
  const sink = { ...NO_ROWS, group, scanEnded: (isComplete: boolean) => void (result = isComplete) }
  yield { command, sink }
  return result
}

export function groupOf({ partition: { token, key }, bytes }: SourceRow, depth: number): Group {
  return { token, key, prefix: prefixOf(bytes, clusteringStart(0), depth) }
}

export function compareGroups(view: TableSchema, a: Group, b: Group): number {
  const order = compareTokens(a.token, b.token) || a.key.compare(b.key)
  if (order !== 0 || a.prefix.length === 0) return order
  return view.compareClustering(a.prefix, 0, a.prefix.length, b.prefix, 0, b.prefix.length)
}

export function afterGroup({ token, key, prefix }: Group): ReadCommand["after"] {
  return { token, key, clustering: prefix.length === 0 ? null : prefix }
}

export function afterRow({ partition, bytes }: SourceRow): ReadCommand["after"] {
  return afterGroup({ ...partition, prefix: bytes.subarray(clusteringStart(0), clusteringEnd(bytes, 0)) })
}
