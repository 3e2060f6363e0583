import { expect, test } from "vitest"
import { chooseLeavers, decideLostVolume } from "./decisions.ts"
import type { Member } from "./pods.ts"

const up = (hostId: string, state: Member["state"] = "normal"): Member => ({ hostId, address: "", isUp: true, state })
const down = (hostId: string, state?: Member["state"]): Member => ({ ...up(hostId, state), isUp: false })

test.each([
  ["no member responds", [], "a", { kind: "awaitCluster" }],
  ["nothing is approved", [up("x"), down("a")], undefined, { kind: "awaitApproval", hostId: "a" }],
  ["another pod's node is approved", [up("x"), down("y"), down("a")], "y", { kind: "awaitApproval", hostId: "a" }],
  ["the approval is for an earlier loss", [up("x"), down("b")], "a", { kind: "awaitApproval", hostId: "b" }],
  ["its node is approved", [up("x"), down("a")], "a", { kind: "replace", hostId: "a" }],
  ["the replacement is lost too", [down("b", "joining"), down("a")], "a", { kind: "awaitRemoval", hostId: "b" }],
  ["its nodes were removed", [up("x")], undefined, { kind: "join" }],
])("a pod has lost its volume, and %s", (_case, members, approved, expected) => {
  expect(decideLostVolume(["a", "b"], members, approved)).toEqual(expected)
})

const HISTORY = new Map(Object.entries({ "db-7-0": ["a"], "db-7-2": ["old", "b"], "db-7-10": ["c"] }))

test("the members of the highest pods leave, unless they have left already", () => {
  expect(chooseLeavers(HISTORY, [up("a"), up("b"), up("c")], 2)).toEqual([up("b"), up("c")])
  expect(chooseLeavers(HISTORY, [up("a"), up("b"), up("c", "leaving")], 3)).toEqual([up("c", "leaving")])
  expect(chooseLeavers(HISTORY, [up("a"), down("b")], 3)).toEqual([])
})

test.each([
  ["none of the remaining pods responds", []],
  ["b of db-7-2 is down", [up("a"), down("b"), up("c")]],
  ["c of db-7-10 is still joining", [up("a"), up("c", "joining")]],
  ["no pod has recorded the host id x", [up("a"), up("x")]],
])("scaling down is refused: %s", (reason, members) => {
  expect(() => chooseLeavers(HISTORY, members, 3)).toThrow(reason)
})

test("scaling down is refused if a volume has been in both a remaining and a surplus pod", () => {
  const swapped = new Map(Object.entries({ "db-0": ["a", "b"], "db-3": ["b", "a"] }))
  expect(() => chooseLeavers(swapped, [up("a"), up("b")], 3)).toThrow("db-0 and db-3")
})
