// system_views.dead_data: what keeps tombstones and expired cells on this node's disk (docs/operations/dead-data.md).
import type { SystemSource } from "./system-source.ts"
import type { SystemTableDefinition } from "./system-table.ts"
import { BIGINT, TEXT } from "./system-types.ts"
import type { SystemRow } from "./virtual-rows.ts"

export const DEAD_DATA_TABLE: SystemTableDefinition = {
  id: 474,
  name: "dead_data",
  description:
    "The [tombstones and expired cells](../operations/dead-data.md) on this node's disk, by what keeps them.",
  options: { comment: "tombstones and expired cells on this node's disk, by what keeps them" },
  partitionKey: { keyspace_name: [TEXT, "The keyspace."] },
  clustering: {
    table_name: [TEXT, "The table with its indexes, or the view with its hidden tables."],
    cause: [TEXT, "[What keeps the data](../operations/dead-data.md#causes)."],
  },
  regular: {
    bytes: [BIGINT, "An estimate from the statistics of SSTables."],
    message: [TEXT, "The cause in words, with its remedy."],
  },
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
