// Who may run what, asked with every request where clients log in. Roles are part of the cluster metadata: there is nothing to wait for, no
// copy that grows old, and what is granted or revoked counts for the next request, of connections and prepared statements alike.
import { type KnownRole, KnownRoles } from "../../cql/permissions/known-roles.ts"
import { unauthorized } from "../../cql/roles/role-changes.ts"
import type { SchemaPlan } from "../../cql/plan.ts"
import type { ClientState } from "../../cql/request.ts"
import type { Needs } from "../../cql/permissions/need.ts"
import { resourceText, tableResource } from "../../cql/permissions/resources.ts"
import { addressOf, groupsOfAddress } from "../../data/cidr.ts"
import { type Permission, type RolesDescriptor, rolesOf } from "../../data/roles.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { RoleLifetimes, type RoleSource } from "./role-lifetimes.ts"

/** From where roles may come. */
export interface NetworkRules {
  /** CassandraNetworkAuthorizer: ACCESS TO DATACENTERS counts. */
  readonly checksDataCenters: boolean
  /** Of CassandraCIDRAuthorizer. With MONITOR logins from elsewhere are only logged. */
  readonly cidrMode: "OFF" | "MONITOR" | "ENFORCE"
  readonly checksSuperuserCidrs: boolean
}

export interface AccessDeps {
  readonly network: NetworkRules
  readonly metadata: RoleSource
  /** Of this node. */
  readonly dataCenter: string
  /** CassandraAuthorizer: a role may do what it was granted. */
  readonly hasPermissions: boolean
}

export class Access {
  readonly #deps: AccessDeps
  readonly #lifetimes: RoleLifetimes
  #roles: KnownRoles

  constructor(deps: AccessDeps) {
    this.#deps = deps
    this.#lifetimes = new RoleLifetimes(deps.metadata)
    this.#roles = new KnownRoles(deps.metadata.current().roles)
  }

  /** The role of a client that has logged in. Throws when it was dropped, or may not be here any more. */
  roleOf(client: ClientState): KnownRole {
    const { metadata, dataCenter, network } = this.#deps
    const { roles, epoch } = metadata.current()
    const known = client.knownRole ?? null
    if (known !== null && known.roles === roles) return known
    if (roles !== this.#roles.descriptor) this.#roles = new KnownRoles(roles)
    const role = client.role === null ? null : this.#roles.get(client.role)
    if (
      role === null ||
      !role.own.canLogin ||
      (network.checksDataCenters && role.own.dataCenters?.includes(dataCenter) === false)
    ) {
      throw unauthorized(`You do not have access to this datacenter (${dataCenter})`)
    }
    client.loginEpoch ??= epoch
    if (this.#lifetimes.isNewerThan(role.own.name, client.loginEpoch)) {
      throw unauthorized(`Role ${role.own.name} was dropped after this connection logged in: log in again`)
    }
    const outside =
      network.cidrMode === "ENFORCE"
        ? cidrRefusal(roles, role.own.name, client.remote, network.checksSuperuserCidrs)
        : null
    if (outside !== null) throw outside
    client.knownRole = role
    return role
  }

  /** Throws for the first thing that the client may not do. */
  check(client: ClientState, needs: Needs): void {
    const role = this.roleOf(client)
    if (needs.metBy === role || !this.#deps.hasPermissions || role.isSuper) return
    const { tables, functions } = needs
    for (const { permission, table } of tables)
      if (!role.mayOnTable(permission, table))
        throw missing(role, permission, tableResource(table.keyspace, table.name))
    for (const resource of functions) if (!role.may("EXECUTE", resource)) throw missing(role, "EXECUTE", resource)
    needs.metBy = role
  }

  /** Whether the client gets masked columns as their masks show them. Throws when it may not look for values in them. `masked`: of a plan's needs. */
  isMasked(client: ClientState, table: TableSchema, masked: readonly string[]): boolean {
    const role = this.roleOf(client)
    if (!this.#deps.hasPermissions || role.mayOnTable("UNMASK", table)) return false
    if (masked.length > 0 && !role.mayOnTable("SELECT_MASKED", table)) {
      throw unauthorized(
        `User ${role.own.name} has no UNMASK nor SELECT_MASKED permission on table ${table.keyspace}.${table.name}, cannot query masked columns [${masked.join(", ")}]`,
      )
    }
    return true
  }

  /** As `check`. */
  checkSchema(client: ClientState, plan: SchemaPlan, { schema, schemaDescriptor }: Snapshot): void {
    const role = this.roleOf(client)
    if (role.isSuper) return
    for (const need of plan.needs(schema, schemaDescriptor)) {
      if ("superuserFor" in need) throw unauthorized(need.superuserFor)
      if (this.#deps.hasPermissions && !role.may(need.permission, need.resource))
        throw missing(role, need.permission, need.resource)
    }
  }

  /** Who owns what the client makes; null: nobody has to. */
  ownerFor(client: ClientState): string | null {
    return this.#deps.hasPermissions ? client.role : null
  }
}

function missing(role: KnownRole, permission: Permission, resource: string): Error {
  return unauthorized(
    `User ${role.own.name} has no ${permission} permission on ${resourceText(resource)} or any of its parents`,
  )
}

/** Null: the role may come from `remote` ("address:port"). */
export function cidrRefusal(
  roles: RolesDescriptor,
  name: string,
  remote: string,
  checksSuperusers: boolean,
): Error | null {
  const all = rolesOf(roles, name)
  const allowed = all[0]?.cidrGroups ?? null
  if (allowed === null || (!checksSuperusers && all.some(({ isSuperuser }) => isSuperuser))) return null
  const address = addressOf(remote)
  if (groupsOfAddress(roles.cidrGroups ?? [], address).some((group) => allowed.includes(group))) return null
  return unauthorized(`You do not have access from this IP ${address}`)
}
