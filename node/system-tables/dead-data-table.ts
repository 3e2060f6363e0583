// system_views.dead_data: what keeps tombstones and expired cells on this node's disk (docs/operations/dead-data.md).
import type { SystemSource } from "./system-source.ts"
import type { SystemTableDefinition } from "./system-table.ts"
import { BIGINT, TEXT } from "./system-types.ts"
import type { SystemRow } from "./virtual-rows.ts"

export const DEAD_DATA_TABLE: SystemTableDefinition = {
  id: 474,
  name: "dead_data",
  options: { comment: "tombstones and expired cells on this node's disk, by what keeps them" },
  partitionKey: { keyspace_name: TEXT },
  clustering: { table_name: TEXT, cause: TEXT },
  regular: { bytes: BIGINT, message: TEXT },
}

export function deadDataRows(source: SystemSource): SystemRow[] {
  return (source.deadData?.() ?? []).map(({ keyspace, table, cause, bytes, explanation }) => ({
    keyspace_name: keyspace,
    table_name: table,
    cause,
    bytes,
    message: `Kept because ${explanation}`,
  }))
}
