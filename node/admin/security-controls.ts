// Admin operations (control.ts) for this node's audit log, and for the cluster's logins and CIDR groups.
import {
  APPLY_TIMEOUT_MS,
  type Change,
  MetadataUnavailableError,
  type Snapshot,
  StaleSchemaError,
} from "../../coordinator/cluster/cluster-metadata.ts"
import { AUDIT_LISTS, type AuditFilter, chosenCategories, namesIn } from "../settings/audit-filter.ts"
import { type CidrGroup, canonicalCidr, groupsOfAddress } from "../../data/support/cidr.ts"
import type { RolesDescriptor } from "../../data/schema/roles.ts"
import { rolesPatch } from "../../data/schema/roles-patch.ts"
import { parseInet } from "../../data/types/inet.ts"
import { OperationError, UsageError } from "./member-operations.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { newPassword, withSuperuser } from "../security/logins.ts"
import { SUPERUSER } from "../settings/security-settings.ts"
import { type Controls, requiringAdminToken } from "./control.ts"
import { missedCentreWarnings } from "../../coordinator/cluster/centre-majorities.ts"
import { proposeDerived } from "../../coordinator/cluster/propose-derived.ts"

export const SECURITY_CONTROLS: Controls = {
  enableauditlog: (node, parameters) => setAuditFilter(node, requestedFilter(node, parameters)),
  disableauditlog: (node) => setAuditFilter(node, { ...node.ports.audit?.filter, categories: [] }),
  getauditlog: ({ ports }) => ({
    categories: ports.audit?.filter.categories ?? [],
    ...Object.fromEntries(AUDIT_LISTS.map(({ key }) => [key, ports.audit?.filter[key] ?? []])),
  }),
  ...requiringAdminToken({ disablelogins: disableLogins, resetsuperuser: resetSuperuser }),
  listcidrgroups: (node, parameters) => ({
    groups: parameters.has("group") ? [existingGroup(node, parameters)] : groupsOf(node),
  }),
  updatecidrgroup: (node, parameters) => {
    const name = parameters.get("group") ?? ""
    const cidrs = parameters.getAll("cidr").map((text) => {
      const cidr = canonicalCidr(text)
      if (cidr === null) throw new UsageError(`${text} is not a valid CIDR String`)
      return cidr
    })
    if (name === "" || cidrs.length === 0) throw new UsageError("updatecidrgroup takes a name and at least one CIDR")
    return replaceGroup(node, name, [{ name, cidrs: [...new Set(cidrs)] }])
  },
  dropcidrgroup: (node, parameters) => replaceGroup(node, existingGroup(node, parameters).name, []),
  getcidrgroupsofip: (node, parameters) => {
    const address = parameters.get("ip") ?? ""
    if (parseInet(address) === null) throw new UsageError(`'${address}' is not an IP string literal.`)
    return { groups: groupsOfAddress(groupsOf(node), address) }
  },
}

/** The lists of keyspaces and users that the request omits are those that the node started with. */
function requestedFilter({ config }: NodeParts, parameters: URLSearchParams): AuditFilter {
  const text = (name: string): string => parameters.get(name) ?? ""
  const lists = AUDIT_LISTS.filter(({ key }) => parameters.has(key)).map(({ key }) => [key, namesIn(text(key))])
  try {
    const categories = chosenCategories(text("includedCategories"), text("excludedCategories"))
    return { ...config.security?.audit, ...Object.fromEntries(lists), categories }
  } catch (error) {
    throw new UsageError((error as Error).message)
  }
}

function setAuditFilter({ ports: { audit } }: NodeParts, filter: AuditFilter): void {
  if (audit === undefined) return
  // Close the file so that it is reopened. An operator who has moved it away to rotate it then gets a new one.
  audit.close()
  audit.filter = filter
}

function groupsOf({ metadata }: NodeParts): readonly CidrGroup[] {
  return metadata.current().roles.cidrGroups ?? []
}

function existingGroup(node: NodeParts, parameters: URLSearchParams): CidrGroup {
  const found = groupsOf(node).find(({ name }) => name === parameters.get("group"))
  if (found === undefined) throw new OperationError(`CIDR group '${parameters.get("group")}' doesn't exist`)
  return found
}

/**
 * Replaces the CIDR group `name`, or drops it if `by` is empty. Roles keep referring to a dropped group, so they lose
 * access from its addresses instead of gaining access from everywhere.
 */
function replaceGroup(node: NodeParts, name: string, by: readonly CidrGroup[]): Promise<void> {
  return changeRoles(node, (roles) => ({
    ...roles,
    cidrGroups: [...groupsOf(node).filter((group) => group.name !== name), ...by],
  }))
}

async function disableLogins(node: NodeParts): Promise<void> {
  const { log } = node
  await commit(node, () => ({ kind: "disableLogins" }))
  log.warn("The cluster no longer requires logins: at its next start, each node follows its options")
}

async function resetSuperuser(node: NodeParts): Promise<{ role: string; password: string }> {
  const { logins, ports, log } = node
  if (logins === null) throw new OperationError("This node requires no login")
  const password = newPassword(ports.random)
  const saltedHash = await logins.hashPassword(password)
  await changeRoles(node, (roles) => withSuperuser(roles, saltedHash))
  log.warn(`An operator has reset the superuser '${SUPERUSER}'`)
  return { role: SUPERUSER, password }
}

function changeRoles(node: NodeParts, change: (roles: RolesDescriptor) => RolesDescriptor): Promise<void> {
  return commit(node, ({ roles, rolesEpoch }) => ({
    kind: "roles",
    expected: rolesEpoch,
    patch: rolesPatch(roles, change(roles)),
  }))
}

/** Resolves once the live nodes have applied the change. */
async function commit(node: NodeParts, derive: (snapshot: Snapshot) => Change): Promise<void> {
  const {
    metadata,
    ports: { clock },
  } = node
  await metadata.catchUpToLatest()
  try {
    const epoch = await proposeDerived({ metadata, clock }, derive)
    if (epoch === null) return
    await metadata.waitForAll(epoch, clock.monotonicMs() + APPLY_TIMEOUT_MS)
    for (const warning of missedCentreWarnings(metadata, epoch)) node.log.warn(warning)
  } catch (error) {
    throw error instanceof StaleSchemaError || error instanceof MetadataUnavailableError
      ? new OperationError(`Try again: ${error.message}`)
      : error
  }
}
