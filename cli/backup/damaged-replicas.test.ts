import { expect, test } from "vitest"
import type { BackupManifest } from "../../node/admin/backup-manifest.ts"
import { withoutReplicas } from "./damaged-replicas.ts"

function backupOf(factors: readonly number[], nodes: number, down = 0): BackupManifest {
  const replication = { class: "NetworkTopologyStrategy", ...factors.map(String) }
  const tables = ["t", "u"].map((name) => ({ table: { keyspace: "ks", name }, sstables: [{ number: 1 }] }))
  return {
    format: 1,
    schema: { keyspaces: [{ name: "ks", replication }] },
    nodes: Array.from({ length: nodes }, (_, node) => ({ hostId: String(node), tables })),
    ...(down > 0 && { gaps: { missingNodes: Array(down).fill({}), incompleteRanges: [] } }),
  } as unknown as BackupManifest
}

/** "t0" is the table t on node 0. */
const damage = (text: string) =>
  text.split(" ").map(([table, hostId]) => ({ hostId: hostId!, keyspace: "ks", table: table!, reason: "a bad block" }))

test.each([
  [[3], 3, "t0", "u tu tu"],
  [[3], 3, "t0 t0 u1", "u t tu"],
  [[2], 3, "u2", "tu tu t"],
  [[5], 5, "t0 t1", "u u tu tu tu"],
])("with factors %j on %i nodes, damage to %s leaves %s", (factors, count, damaged, left) => {
  const { nodes } = withoutReplicas(backupOf(factors, count), damage(damaged))
  expect(nodes.map(({ tables }) => tables.map(({ table }) => table.name).join("")).join(" ")).toBe(left)
})

test.each([
  ["the only replica", backupOf([1], 3), "t0"],
  ["two of three replicas", backupOf([3], 3), "t0 t1"],
  ["one replica while another was down", backupOf([3], 2, 1), "t0"],
  ["one replica after another was left out", withoutReplicas(backupOf([3], 3), damage("t1")), "t0"],
  ["what may be the only replica of a data centre", backupOf([3, 1], 4), "t0"],
  ["the only node, despite a higher factor", backupOf([3], 1), "t0"],
])("damage to %s is an error", (_, manifest, damaged) => {
  expect(() => withoutReplicas(manifest, damage(damaged))).toThrow(
    "Too few intact replicas of ks.t are left: a bad block",
  )
})
