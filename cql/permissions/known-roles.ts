// Roles as requests ask them: with what they have from the roles granted to them. Made again when anything about roles has changed.
import type { Permission, RoleDescriptor, RolesDescriptor } from "../../data/roles.ts"
import { rolesOf } from "../../data/roles.ts"
import type { TableSchema } from "../../data/schema.ts"
import { parentOf, tableResource } from "./resources.ts"

export class KnownRoles {
  readonly descriptor: RolesDescriptor
  readonly #roles = new Map<string, KnownRole>()

  constructor(descriptor: RolesDescriptor) {
    this.descriptor = descriptor
  }

  /** Null: there is no such role. */
  get(name: string): KnownRole | null {
    const known = this.#roles.get(name)
    if (known !== undefined) return known
    const [own, ...granted] = rolesOf(this.descriptor, name)
    if (own === undefined) return null
    const role = new KnownRole(this.descriptor, own, granted)
    this.#roles.set(name, role)
    return role
  }
}

export class KnownRole {
  /** It counts as long as these are the roles. */
  readonly roles: RolesDescriptor
  readonly own: RoleDescriptor
  /** It, or a role granted to it, is a superuser. */
  readonly isSuper: boolean
  /** Itself and all it has been granted. */
  readonly names: ReadonlySet<string>
  readonly #grants = new Map<string, Set<Permission>>()

  constructor(roles: RolesDescriptor, own: RoleDescriptor, granted: readonly RoleDescriptor[]) {
    const all = [own, ...granted]
    this.roles = roles
    this.own = own
    this.isSuper = all.some(({ isSuperuser }) => isSuperuser)
    this.names = new Set(all.map(({ name }) => name))
    for (const { resource, permissions } of all.flatMap(({ grants }) => grants)) {
      const known = this.#grants.get(resource) ?? new Set()
      for (const permission of permissions) known.add(permission)
      this.#grants.set(resource, known)
    }
  }

  /** On the resource, or on anything above it. */
  may(permission: Permission, resource: string): boolean {
    if (this.isSuper) return true
    for (let at: string | null = resource; at !== null; at = parentOf(at)) {
      if (this.#grants.get(at)?.has(permission) === true) return true
    }
    return false
  }

  mayOnTable(permission: Permission, table: TableSchema): boolean {
    return this.isSuper || this.may(permission, tableResource(table.keyspace, table.name))
  }
}
