import * as fc from "fast-check"
import { expect, test } from "vitest"
import { patchRoles, rolesPatch } from "./roles-patch.ts"
import {
  NO_ROLES,
  type RoleDescriptor,
  type RolesDescriptor,
  findRole,
  withGrant,
  withRole,
  withoutGrant,
  withoutResources,
} from "./roles.ts"

function newRole(name: string): RoleDescriptor {
  return { name, canLogin: false, isSuperuser: false, saltedHash: null, memberOf: [], grants: [], dataCenters: null }
}

const NAME = fc.constantFrom("a", "b", "c", "d", "e")
const STEPS = fc.array(fc.tuple(fc.constantFrom("grant", "revoke", "alter", "drop"), NAME, NAME))

function after(start: RolesDescriptor, steps: readonly (readonly [string, string, string])[]): RolesDescriptor {
  return steps.reduce((roles, [kind, name, resource]) => {
    const role = findRole(roles, name) ?? newRole(name)
    if (kind === "grant") return withRole(roles, withGrant(role, resource, ["SELECT"]))
    if (kind === "revoke") return withRole(roles, withoutGrant(role, resource, ["SELECT"]))
    if (kind === "alter") return withRole(roles, { ...role, canLogin: !role.canLogin })
    const others = roles.roles.filter((other) => other !== role)
    return withoutResources({ ...roles, roles: others }, (each) => each === name)
  }, start)
}

test("a patch turns the old roles into the new ones", () => {
  fc.assert(
    fc.property(STEPS, STEPS, (earlier, later) => {
      const before = after(NO_ROLES, earlier)
      const next = after(before, later)
      const patch = JSON.parse(JSON.stringify(rolesPatch(before, next)))
      expect(patchRoles(before, patch)).toEqual(next)
    }),
  )
})

test("a patch has only the grants that changed", () => {
  const before = withRole(NO_ROLES, withGrant(withGrant(newRole("a"), "kept", ["DROP"]), "old", ["DROP"]))
  const next = withRole(before, withGrant(withoutGrant(before.roles[0]!, "old", ["DROP"]), "new", ["ALTER"]))
  expect(JSON.stringify(rolesPatch(before, next))).toBe(
    '{"changed":[],"regranted":[{"name":"a","changed":[{"resource":"new","permissions":["ALTER"]}],"dropped":["old"]}],"dropped":[],"identities":[]}',
  )
})
