// Warns when a statement makes the reads of a view depend on other data centres. If the centres share the results of a stage,
// a current read waits for all of them, even at LOCAL_QUORUM.
import { findKeyspace } from "../../cql/catalog/edit.ts"
import type { SchemaOutcome } from "../../cql/plan.ts"
import { lookupOf } from "../../cql/views/stored/dependencies.ts"
import { ownerOf } from "../../data/schema/logical-schema.ts"
import type { SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { maintenanceOf } from "../../data/views/view-maintenance.ts"
import { parseReplication } from "../cluster/replication.ts"
import { derivedApartIn } from "../../data/views/derived-apart.ts"
import { upstreamOf } from "../../data/views/stages.ts"

export function dataCenterWarnings(before: SchemaDescriptor, { next, event }: SchemaOutcome): string[] {
  if (event === null) return []
  const known = new Set(spreadViews(before, event.keyspace).map(({ uuid }) => uuid))
  return spreadViews(next, event.keyspace)
    .filter(({ uuid }) => !known.has(uuid))
    .map(
      ({ keyspace, name }) =>
        `Materialized view ${keyspace}.${name} has REFRESH ON COMMIT and stages, so the reads that wait for those need a ` +
        "quorum in every data center, even at LOCAL_QUORUM, and fail while one is unreachable",
    )
}

/** A view also counts for its indexes and its next version. */
function spreadViews(schema: SchemaDescriptor, name: string): TableDescriptor[] {
  const keyspace = findKeyspace(schema, name)
  if (keyspace === null || parseReplication(keyspace.replication, 0).dataCenters.size < 2) return []
  const waiting = keyspace.tables.filter(
    (each) =>
      each.view?.isStaged === true &&
      upstreamOf(each, lookupOf(keyspace)).some(
        ({ id, stage }) => stage !== undefined && !derivedApartIn(keyspace).has(id),
      ) &&
      each.view.copy !== "predecessor" &&
      each.unstored === undefined &&
      maintenanceOf(each).isSynchronous,
  )
  return [...new Set(waiting.map((each) => ownerOf(each, lookupOf(keyspace))))]
}
