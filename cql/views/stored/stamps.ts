import type { KeyspaceDescriptor, TableId } from "../../../data/schema.ts"
import type { FunctionContext } from "../../functions/context.ts"

/** Records the compiler's feature level in the tables that it has added, whose ids begin at `firstId`. */
export function withStamps(
  keyspace: KeyspaceDescriptor,
  firstId: TableId,
  { featureLevel }: FunctionContext,
): KeyspaceDescriptor {
  if (featureLevel === undefined) return keyspace
  return { ...keyspace, tables: keyspace.tables.map((each) => (each.id < firstId ? each : { ...each, featureLevel })) }
}
