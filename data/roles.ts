// Roles and what they may, as plain data: part of the cluster metadata, JSON, no maps.
import type { CidrGroup } from "./cidr.ts"

export type Permission =
  | "CREATE"
  | "ALTER"
  | "DROP"
  | "SELECT"
  | "MODIFY"
  | "AUTHORIZE"
  | "DESCRIBE"
  | "EXECUTE"
  | "UNMASK"
  | "SELECT_MASKED"

/** In the order in which Cassandra lists them. */
export const PERMISSIONS: readonly Permission[] = [
  "CREATE",
  "ALTER",
  "DROP",
  "SELECT",
  "MODIFY",
  "AUTHORIZE",
  "DESCRIBE",
  "EXECUTE",
  "UNMASK",
  "SELECT_MASKED",
]

/** On one resource, by its name: `data/ks/t`, `roles/r`, ... (cql/permissions/resources.ts). */
export interface Grant {
  readonly resource: string
  /** Never empty; in the order of PERMISSIONS. */
  readonly permissions: readonly Permission[]
}

export interface RoleDescriptor {
  readonly name: string
  readonly canLogin: boolean
  readonly isSuperuser: boolean
  /** bcrypt's text; null: the role has no password, and nobody logs in with one. */
  readonly saltedHash: string | null
  /** The roles granted to it. */
  readonly memberOf: readonly string[]
  readonly grants: readonly Grant[]
  /** ACCESS TO DATACENTERS; null: all. */
  readonly dataCenters: readonly string[] | null
  /** ACCESS FROM CIDRS; absent or null: from everywhere. */
  readonly cidrGroups?: readonly string[] | null
  /** The roles epoch before its creation: tells roles of one name apart. Absent for the first role and older ones. */
  readonly createdAfter?: number
}

/** Seals the paging states of clients that may not see masked columns. Never shown to clients. */
export interface PagingKey {
  readonly secret: string
  /** Until then plain states are accepted too, for queries that began before the key existed. */
  readonly plainUntilMicros: number
}

/** ADD IDENTITY: who comes with a certificate of this name is this role. */
export interface RoleIdentity {
  readonly identity: string
  readonly role: string
}

export interface RolesDescriptor {
  /** By name. */
  readonly roles: readonly RoleDescriptor[]
  readonly identities: readonly RoleIdentity[]
  /** Absent: none. */
  readonly cidrGroups?: readonly CidrGroup[]
  /** Absent: paging states are not sealed yet. */
  readonly pagingKey?: PagingKey
}

export const NO_ROLES: RolesDescriptor = { roles: [], identities: [] }

export function findRole({ roles }: RolesDescriptor, name: string): RoleDescriptor | null {
  return roles.find((role) => role.name === name) ?? null
}

/** In place of the one of that name, or added. */
export function withRole(descriptor: RolesDescriptor, role: RoleDescriptor): RolesDescriptor {
  const others = descriptor.roles.filter(({ name }) => name !== role.name)
  return { ...descriptor, roles: [...others, role].sort((a, b) => (a.name < b.name ? -1 : 1)) }
}

export function withGrant(role: RoleDescriptor, resource: string, added: readonly Permission[]): RoleDescriptor {
  return changed(role, resource, (permission, had) => had || added.includes(permission))
}
export function withoutGrant(role: RoleDescriptor, resource: string, removed: readonly Permission[]): RoleDescriptor {
  return changed(role, resource, (permission, had) => had && !removed.includes(permission))
}

function changed(
  role: RoleDescriptor,
  resource: string,
  isGranted: (permission: Permission, had: boolean) => boolean,
): RoleDescriptor {
  const old = role.grants.find((grant) => grant.resource === resource)?.permissions ?? []
  const permissions = PERMISSIONS.filter((permission) => isGranted(permission, old.includes(permission)))
  const others = role.grants.filter((grant) => grant.resource !== resource)
  return {
    ...role,
    grants:
      permissions.length === 0
        ? others
        : [...others, { resource, permissions }].sort((a, b) => (a.resource < b.resource ? -1 : 1)),
  }
}

/** Nobody has any permission on these any more: whatever gets their names next is another thing. */
export function withoutResources(descriptor: RolesDescriptor, isGone: (resource: string) => boolean): RolesDescriptor {
  if (!descriptor.roles.some(({ grants }) => grants.some(({ resource }) => isGone(resource)))) return descriptor
  return {
    ...descriptor,
    roles: descriptor.roles.map((role) => ({
      ...role,
      grants: role.grants.filter(({ resource }) => !isGone(resource)),
    })),
  }
}

/** The role, those granted to it, those granted to these, ... */
export function rolesOf(descriptor: RolesDescriptor, name: string): RoleDescriptor[] {
  const found = new Map<string, RoleDescriptor>()
  // Depth first, without recursion: a chain of grants has no limit.
  const pending = [name]
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const role = found.has(next) ? null : findRole(descriptor, next)
    if (role === null) continue
    found.set(next, role)
    for (const granted of role.memberOf.toReversed()) pending.push(granted)
  }
  return [...found.values()]
}

/** What differs between two sets of roles: what an entry of the metadata log carries. */
export interface RolesPatch {
  /** New ones and those that are not as before. */
  readonly changed: readonly RoleDescriptor[]
  readonly dropped: readonly string[]
  readonly identities: readonly RoleIdentity[]
  readonly cidrGroups?: readonly CidrGroup[]
  readonly pagingKey?: PagingKey
}

/** An existing paging key is kept, also when roles are restored from a backup. */
export function rolesPatch(before: RolesDescriptor, after: RolesDescriptor): RolesPatch {
  const pagingKey = before.pagingKey ?? after.pagingKey
  return {
    changed: after.roles.filter((role) => JSON.stringify(findRole(before, role.name)) !== JSON.stringify(role)),
    dropped: before.roles.filter(({ name }) => findRole(after, name) === null).map(({ name }) => name),
    identities: after.identities,
    ...(after.cidrGroups === undefined ? {} : { cidrGroups: after.cidrGroups }),
    ...(pagingKey === undefined ? {} : { pagingKey }),
  }
}

/** REQUIRES: `before` is what the patch was made from. */
export function patchRoles(
  before: RolesDescriptor,
  { changed: roles, dropped, ...whole }: RolesPatch,
): RolesDescriptor {
  const kept = { roles: before.roles.filter(({ name }) => !dropped.includes(name)), ...whole }
  return roles.reduce(withRole, kept)
}
