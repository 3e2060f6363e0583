// The definition of system_views.operations. ../operations/operation.ts describes its rows.
import type { SystemTableDefinition } from "./system-table.ts"
import { BIGINT, BOOLEAN, DOUBLE, TEXT, TIMESTAMP } from "./system-types.ts"

export const OPERATIONS_TABLE: SystemTableDefinition = {
  id: 472,
  name: "operations",
  description: "The [long operations](../operations/monitoring.md#running-operations) of the whole cluster.",
  options: { comment: "the long operations that are running, on all nodes" },
  partitionKey: { id: [TEXT, "The id that `nodetool canceloperation` takes."] },
  regular: {
    cancellable: [BOOLEAN, "Whether it can be cancelled now."],
    detail: [TEXT, "More about it, such as the index or the view job."],
    keyspace_name: [TEXT, "The keyspace that it is working on, or null."],
    kind: [
      TEXT,
      "What it is, such as `repair`, `compaction`, `hints` or `view_build`. A node that does not respond has a row of kind `unknown`.",
    ],
    node: [
      TEXT,
      "The internode address of the node that runs it or is its subject. Null for work of the whole cluster.",
    ],
    on_cancel: [TEXT, "The effect of cancelling it, or else what to do instead."],
    progress_percent: [DOUBLE, "How much is done, or null if that is unknown."],
    remaining_seconds: [BIGINT, "A rough estimate. Null unless it is running."],
    started_at: [TIMESTAMP, "When it started, if that is known."],
    state: [TEXT, "`running`, `waiting`, `paused`, `cancelling` or `unknown`."],
    table_name: [TEXT, "The table or view that it is working on, or null."],
    waits_for: [TEXT, "What it is waiting for, such as a node that is down."],
  },
}
