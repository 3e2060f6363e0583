import type { Permission } from "../../data/roles.ts"
import type { Resource } from "./ast-roles.ts"

const OF_DATA: readonly Permission[] = ["ALTER", "DROP", "SELECT", "MODIFY", "AUTHORIZE", "UNMASK", "SELECT_MASKED"]
const OF_JMX: readonly Permission[] = ["AUTHORIZE", "DESCRIBE", "EXECUTE", "MODIFY", "SELECT"]

/** For each kind of resource: the name of Cassandra's resource class, and the permissions that can be granted on it. */
export const APPLICABLE_PERMISSIONS: Readonly<
  Record<Resource["kind"], readonly [type: string, permissions: readonly Permission[]]>
> = {
  allKeyspaces: ["DataResource", ["CREATE", ...OF_DATA]],
  keyspace: ["DataResource", ["CREATE", ...OF_DATA]],
  allTables: ["DataResource", ["CREATE", ...OF_DATA]],
  table: ["DataResource", OF_DATA],
  allRoles: ["RoleResource", ["CREATE", "ALTER", "DROP", "AUTHORIZE", "DESCRIBE"]],
  role: ["RoleResource", ["ALTER", "DROP", "AUTHORIZE", "DESCRIBE"]],
  allFunctions: ["FunctionResource", ["CREATE", "ALTER", "DROP", "AUTHORIZE", "EXECUTE"]],
  function: ["FunctionResource", ["ALTER", "DROP", "AUTHORIZE", "EXECUTE"]],
  allMbeans: ["JMXResource", OF_JMX],
  mbean: ["JMXResource", OF_JMX],
}
