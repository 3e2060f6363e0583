// Tests the clock skew warnings of `nodetool status`.
import { expect, test } from "vitest"
import { membersOf } from "../../node/admin/member-operations.ts"
import { statusText } from "../../cli/nodetool/member-commands.ts"
import { operationParts } from "../../node/admin/operation-parts.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

test("status warns about the live nodes whose clocks are off, and about no others", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 4, warned: () => undefined })
  const {
    parts,
    process: { clock },
  } = cluster.node(1)
  const members = { ...operationParts(parts).members, clockSkew: parts.clockSkew }
  const warnings = (): string[] | null => statusText(membersOf(members, null)).match(/^Warning.*/gm)
  for (const [node, seconds] of [
    [2, 0],
    [3, 90],
    [4, -30],
  ] as const) {
    cluster.node(node).process.clock.skewMicros = clock.skewMicros + seconds * 1e6
  }
  await cluster.sleep(5000)
  const ahead = "Warning: the clock of 10.0.0.3 is 90.0 s ahead of this node's"
  expect(warnings()).toEqual([ahead, "Warning: the clock of 10.0.0.4 is 30.0 s behind this node's"])
  cluster.kill(4)
  await cluster.sleep(5000)
  expect(warnings()).toEqual([ahead])
  expect(membersOf(members, null)[3]).toMatchObject({ clockSkewMs: null, isClockSkewed: false })
})
