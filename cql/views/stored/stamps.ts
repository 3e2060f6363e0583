import type { KeyspaceDescriptor, TableDescriptor, TableId } from "../../../data/schema/schema.ts"
import type { FunctionContext } from "../../functions/context.ts"
import { hasCurrentPlan } from "../../../data/views/view-semantics.ts"

/**
 * Records the compiler's release in the tables that it has added, whose ids begin at `firstId`. `origin` is the view
 * that they copy or index, whose rows they must keep.
 */
export function withStamps(
  keyspace: KeyspaceDescriptor,
  firstId: TableId,
  { featureLevel }: FunctionContext,
  origin?: TableDescriptor,
): KeyspaceDescriptor {
  if (featureLevel === undefined) return keyspace
  const plan = origin === undefined || hasCurrentPlan(origin) ? {} : { hasEarlierPlan: true as const }
  return {
    ...keyspace,
    tables: keyspace.tables.map((each) => (each.id < firstId ? each : { ...each, featureLevel, ...plan })),
  }
}
