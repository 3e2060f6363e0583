// system_views.incomplete_ranges: the replicas that lack data (docs/operations/damage.md).
import { formatEndpoint } from "../../runtime/endpoint.ts"
import type { SystemSource } from "./system-source.ts"
import type { SystemTableDefinition } from "./system-table.ts"
import { DOUBLE, TEXT } from "./system-types.ts"
import type { SystemRow } from "./virtual-rows.ts"

export const DAMAGE_TABLE: SystemTableDefinition = {
  id: 473,
  name: "incomplete_ranges",
  options: { comment: "the replicas that lack data, on all nodes" },
  partitionKey: { keyspace_name: TEXT },
  clustering: { table_name: TEXT, node: TEXT, cause: TEXT },
  regular: { message: TEXT, ring_percent: DOUBLE },
}

export function damageRows(source: SystemSource): SystemRow[] {
  const members = new Map([...source.snapshot().nodes.values()].map((node) => [node.hostId, node]))
  // A node's own report can repeat a gap that the metadata records. The larger one is kept.
  const marks = (source.damage?.() ?? []).toSorted((a, b) => a.fraction - b.fraction)
  const rows = marks.map(({ hostId, keyspace, table, cause, fraction, message }): [string, SystemRow] => {
    const member = members.get(hostId)
    const node = member === undefined ? hostId : formatEndpoint(member.listenAddress, member.listenPort)
    const key = { keyspace_name: keyspace, table_name: table, node, cause }
    return [JSON.stringify(key), { ...key, message, ring_percent: 100 * fraction }]
  })
  return [...new Map(rows).values()]
}
