import { expect, test } from "vitest"
import { gapsOf, gapsWarning } from "./backup-gaps.ts"
import type { BackupRing } from "./backup-ring.ts"

/**
 * Builds a ring. `dataCenters` has one letter per node, naming its data centre. `replicas` lists the replicas of the
 * ranges (0, 1], (1, 2] and so on.
 */
function ringOf(dataCenters: string, replicas: readonly (readonly number[])[]): BackupRing {
  const members = [...dataCenters].map((dataCenter, node) => ({
    node,
    hostId: `${node}`,
    address: `n${node}`,
    dataCenter,
  }))
  const ranges = replicas.map((read, index) => ({ start: `${index}`, end: `${index + 1}`, read, write: read }))
  return { members, isMoving: false, keyspaces: [{ name: "ks", isPerDataCenter: true, ranges }] }
}

function subsetsOf(nodes: readonly number[]): number[][] {
  return nodes.reduce<number[][]>((all, node) => all.flatMap((set) => [set, [...set, node]]), [[]])
}

test.each(["a", "aa", "aaa", "aaaa", "aaaaa", "aaab", "aaabbb", "aabbcc"])(
  "with replicas in %s, a range is incomplete exactly when some quorum avoids all nodes that were reached",
  (dataCenters) => {
    const all = [...dataCenters].map((_, node) => node)
    for (const reached of subsetsOf(all)) {
      const isAvoided = (group: readonly number[]): boolean =>
        subsetsOf(group).some(
          (set) => set.length === Math.floor(group.length / 2) + 1 && !set.some((node) => reached.includes(node)),
        )
      const isLocal = [...dataCenters].some((name) => isAvoided(all.filter((node) => dataCenters[node] === name)))
      const wanted = reached.length === 0 ? "noReplica" : isAvoided(all) ? "quorum" : isLocal ? "localQuorum" : null
      const [range] = gapsOf(ringOf(dataCenters, [all]), reached.map(String)).incompleteRanges
      expect(range?.kind ?? null, reached.join()).toBe(wanted)
    }
  },
)

test("adjacent ranges are joined, and the warning names them", () => {
  const gaps = gapsOf(ringOf("aaa", [[1], [2], [0], [1], [0, 1, 2], []]), ["0"])
  expect(gapsWarning(gaps).replaceAll(/in \S+%/g, "in N%")).toBe(`warning: the backup lacks the files of n1, n2
warning: keyspace ks is incomplete in N% of the ring: no replica was reached, so rows are missing
  (0, 2]
  (3, 4]
warning: keyspace ks is incomplete in N% of the ring: too few replicas were reached, so writes and deletions at QUORUM \
may be missing
  (4, 5]
warning: in all other ranges it has every write at QUORUM or LOCAL_QUORUM; writes at lower levels may be missing
`)
})
