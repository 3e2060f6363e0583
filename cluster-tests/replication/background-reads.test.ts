// An update of a stage takes many reads, and must get through although a link loses some of them.
import { expect, test } from "vitest"
import { liveRows } from "../../coordinator/views/aggregates/aggregate-messages.ts"
import { wholeTable } from "../../simulation/cluster/cluster.ts"
import { setLinks } from "../simulated/lasting-faults.ts"
import { ViewSession } from "../simulated/view-session.ts"

test("a lost message does not fail a background read", async () => {
  const session = await ViewSession.start(5)
  const { cluster } = session
  const { coordinator } = cluster.node(1).parts
  const command = { ...wholeTable(cluster.table("k", "t")), isBackground: true }
  const read = async (): Promise<number> => {
    let rows = 0
    await coordinator.readFrom(
      command,
      [1, 2, 3],
      liveRows(() => void rows++),
    )
    return rows
  }
  setLinks(cluster, [1], [3], { dropRate: 1 })
  const reading = read()
  await cluster.sleep(10)
  setLinks(cluster, [1], [3], { dropRate: 0 })
  expect(await cluster.wait(reading)).toBe(5)
})
