import { expect, test } from "vitest"
import { withDefaultReplication } from "./replication.ts"

const CLUSTER = { dataCenters: new Map(Object.entries({ a: { nodes: 6, racks: 3 }, b: { nodes: 2, racks: 1 } })) }

test.each([
  [{}, { class: "NetworkTopologyStrategy", a: "3", b: "1" }],
  [{ class: "NetworkTopologyStrategy" }, { class: "NetworkTopologyStrategy", a: "3", b: "1" }],
  [{ a: "2" }, { class: "NetworkTopologyStrategy", a: "2" }],
  [{ class: "SimpleStrategy" }, { class: "SimpleStrategy" }],
])("ScyllaDB's defaults turn the replication %j into %j", (given, expected) => {
  expect(Object.fromEntries(withDefaultReplication(new Map(Object.entries(given)), CLUSTER))).toEqual(expected)
})
