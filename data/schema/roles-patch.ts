// A change of the roles, as an entry of the metadata log carries it. These types are serialized as JSON, so their
// property names are part of the format.
import type { CidrGroup } from "../support/cidr.ts"
import type { Grant, PagingKey, RoleDescriptor, RoleIdentity, RolesDescriptor } from "./roles.ts"

export interface RolesPatch {
  /** The roles that were added or modified, except those in `regranted`. */
  readonly changed: readonly RoleDescriptor[]
  /** The roles of which only the grants have changed. */
  readonly regranted?: readonly GrantsPatch[]
  readonly dropped: readonly string[]
  readonly identities: readonly RoleIdentity[]
  readonly cidrGroups?: readonly CidrGroup[]
  readonly pagingKey?: PagingKey
}

/** The creator of a role gets a grant on it, so one role may have as many grants as there are roles. */
interface GrantsPatch {
  readonly name: string
  readonly changed: readonly Grant[]
  /** The resources on which the role no longer has a grant. */
  readonly dropped: readonly string[]
}

/**
 * Computes the patch from `before` to `after`. An existing paging key is kept, even when roles are restored from a
 * backup.
 */
export function rolesPatch(before: RolesDescriptor, after: RolesDescriptor): RolesPatch {
  const pagingKey = before.pagingKey ?? after.pagingKey
  const { changed: pairs, dropped } = difference(before.roles, after.roles, nameOf)
  const changed: RoleDescriptor[] = []
  const regranted: GrantsPatch[] = []
  for (const [old, role] of pairs) {
    if (old !== undefined && areEqual({ ...old, grants: [] }, { ...role, grants: [] })) {
      const grants = difference(old.grants, role.grants, resourceOf)
      regranted.push({ name: role.name, changed: grants.changed.map(([, grant]) => grant), dropped: grants.dropped })
    } else changed.push(role)
  }
  return {
    changed,
    ...(regranted.length === 0 ? {} : { regranted }),
    dropped,
    identities: after.identities,
    ...(after.cidrGroups === undefined ? {} : { cidrGroups: after.cidrGroups }),
    ...(pagingKey === undefined ? {} : { pagingKey }),
  }
}

/** Applies a patch. REQUIRES: the patch was computed from `before`. */
export function patchRoles(
  before: RolesDescriptor,
  { changed, regranted = [], dropped, ...whole }: RolesPatch,
): RolesDescriptor {
  const patches = new Map(regranted.map((patch) => [patch.name, patch]))
  const roles = before.roles.map((role) => {
    const patch = patches.get(role.name)
    return patch === undefined ? role : { ...role, grants: patched(role.grants, patch, resourceOf) }
  })
  return { roles: patched(roles, { changed, dropped }, nameOf), ...whole }
}

function nameOf({ name }: RoleDescriptor): string {
  return name
}

function resourceOf({ resource }: Grant): string {
  return resource
}

function areEqual<Item>(a: Item | undefined, b: Item): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b)
}

/** Returns the new and modified items, each with its old version, and the keys of the dropped items. */
function difference<Item>(
  before: readonly Item[],
  after: readonly Item[],
  keyOf: (item: Item) => string,
): { changed: (readonly [old: Item | undefined, item: Item])[]; dropped: string[] } {
  // A statement changes few items, and keeps the others as the same objects.
  const shorter = Math.min(before.length, after.length)
  let [head, tail] = [0, 0]
  while (head < shorter && before[head] === after[head]) head++
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++
  const old = new Map(before.slice(head, before.length - tail).map((item) => [keyOf(item), item]))
  const changed: (readonly [Item | undefined, Item])[] = []
  for (const item of after.slice(head, after.length - tail)) {
    const earlier = old.get(keyOf(item))
    if (!areEqual(earlier, item)) changed.push([earlier, item])
    old.delete(keyOf(item))
  }
  return { changed, dropped: [...old.keys()] }
}

/** Returns the items after a patch, sorted by key. */
function patched<Item>(
  items: readonly Item[],
  { changed, dropped }: { readonly changed: readonly Item[]; readonly dropped: readonly string[] },
  keyOf: (item: Item) => string,
): Item[] {
  const gone = new Set([...dropped, ...changed.map(keyOf)])
  return [...items.filter((item) => !gone.has(keyOf(item))), ...changed].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
}
