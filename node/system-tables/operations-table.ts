// The definition of system_views.operations. ../operations/operation.ts describes its rows.
import type { SystemTableDefinition } from "./system-table.ts"
import { BIGINT, BOOLEAN, DOUBLE, TEXT, TIMESTAMP } from "./system-types.ts"

export const OPERATIONS_TABLE: SystemTableDefinition = {
  id: 472,
  name: "operations",
  options: { comment: "the long operations that are running, on all nodes" },
  partitionKey: { id: TEXT },
  regular: {
    cancellable: BOOLEAN,
    detail: TEXT,
    keyspace_name: TEXT,
    kind: TEXT,
    node: TEXT,
    on_cancel: TEXT,
    progress_percent: DOUBLE,
    remaining_seconds: BIGINT,
    started_at: TIMESTAMP,
    state: TEXT,
    table_name: TEXT,
    waits_for: TEXT,
  },
}
