// Statements about roles and permissions: changes go through the cluster metadata, lists are answered from them.
import type { RolePlan } from "../../cql/plan.ts"
import type { Reply } from "../../cql/request.ts"
import { refuseRoleStatement } from "../../cql/roles/refuse-anonymous.ts"
import { type RoleContext, changeRoles } from "../../cql/roles/role-changes.ts"
import { listRoles } from "../../cql/roles/role-lists.ts"
import { rolesPatch } from "../../data/roles.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { StaleSchemaError } from "../cluster/cluster-metadata.ts"
import { FEATURE_LEVEL } from "../cluster/features.ts"
import type { Access } from "./access.ts"
import { asRequestError } from "./schema-execution.ts"

export interface RoleExecutionDeps {
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  /** Null: nobody logs in. */
  readonly access: Access | null
  /** CassandraAuthorizer. */
  readonly hasPermissions: boolean
  /** By bcrypt. */
  readonly hashPassword: (password: string) => Promise<string>
}

/** How long an answer waits for nodes that are up but behind: until then a password that was changed still opens them. */
const APPLY_TIMEOUT_MS = 10_000
const MAX_ATTEMPTS = 20
const RETRY_MS = 20

/** Answers the request. Rejects with RequestErrors. */
export async function executeRoleStatement(
  deps: RoleExecutionDeps,
  { statement, keyspace }: RolePlan,
  reply: Reply,
): Promise<void> {
  const { metadata, clock, access, hasPermissions } = deps
  if (access === null) refuseRoleStatement(statement)
  await metadata.reachedNewest()
  const contextWith = (saltedHash: string | null): RoleContext => {
    const { roles, rolesEpoch, schema, nodes } = metadata.current()
    const dataCenters = new Set([...nodes.values()].map(({ dataCenter }) => dataCenter))
    const user = access.roleOf(reply.client)
    const creation = metadata.outdatedMember(FEATURE_LEVEL.viewRules) === null ? { createdAfter: rolesEpoch } : {}
    return { user, roles, schema, keyspace, hasPermissions, dataCenters, saltedHash, warnings: [], ...creation }
  }
  if (statement.kind === "listRoles" || statement.kind === "listUsers" || statement.kind === "listPermissions") {
    const list = listRoles(statement, contextWith(null))
    if (list === null) reply.void()
    else reply.rows(list.metadata, false, false, null, list.count, list.rows)
    return
  }
  const password = statement.kind === "createRole" || statement.kind === "alterRole" ? statement.options.password : null
  // Whoever may not do it must not keep the machine busy with hashing.
  if (password !== null) changeRoles(statement, contextWith(""))
  const saltedHash = password === null ? null : await deps.hashPassword(password)
  for (let attempt = 1; ; attempt++) {
    const { roles, rolesEpoch } = metadata.current()
    const context = contextWith(saltedHash)
    const next = changeRoles(statement, context)
    if (context.warnings.length > 0) reply.warnings = context.warnings
    if (next === roles) break
    try {
      const epoch = await metadata.propose({ kind: "roles", expected: rolesEpoch, patch: rolesPatch(roles, next) })
      if (!(await metadata.waitForAll(epoch, clock.monotonicMs() + APPLY_TIMEOUT_MS))) {
        reply.warnings = [
          ...(reply.warnings ?? []),
          "The change of roles is made, but not every live node has applied it yet",
        ]
      }
      break
    } catch (error) {
      if (!(error instanceof StaleSchemaError) || attempt === MAX_ATTEMPTS) throw asRequestError(error)
      await clock.sleep(RETRY_MS * attempt)
    }
  }
  reply.void()
}
