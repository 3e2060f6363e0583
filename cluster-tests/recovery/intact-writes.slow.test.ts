// Writes that only a damaged replica has survive its recovery, if they are newer than everything that it has lost.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { operate, run } from "../simulated/members.ts"
import { flip, keys, newestFile, refill } from "./damaged-cluster.ts"
import { StreamSpaceError } from "../../coordinator/moves/stream-space.ts"

/** Node 4 is a data centre of its own. It has lost the deletion of row 1, and is alone in having row 3. */
async function startDamaged(isRepaired: boolean) {
  const { cluster } = await startOperated({ nodes: 4, configure: (node) => ({ dataCenter: node === 4 ? "b" : "a" }) })
  await run(cluster, 1, "CREATE KEYSPACE s WITH replication = {'class': 'NetworkTopologyStrategy', 'a': 3, 'b': 1}")
  await run(cluster, 1, "CREATE TABLE s.w (k int, c int, v int, PRIMARY KEY (k, c)) WITH default_time_to_live = 9000")
  const where = `WHERE k IN (${keys(0, 5).join()}) AND c`
  for (const text of [`UPDATE s.w SET v = 0 ${where} IN (1, 2)`, `DELETE FROM s.w ${where} = 1`]) {
    await run(cluster, 1, text, CONSISTENCY.all)
    await operate(cluster, 4, "flush")
  }
  const file = newestFile(cluster, 4, cluster.table("s", "w").id)
  if (isRepaired) await operate(cluster, 1, "repair", { keyspace: "s", full: "" })
  await cluster.sleep(3000)
  cluster.node(4).parts.hints.isEnabled = false
  cluster.partition([1, 2, 3], [4])
  await cluster.sleep(8000)
  await run(cluster, 4, `UPDATE s.w SET v = 0 ${where} = 3`, CONSISTENCY.localQuorum)
  await flip(cluster, 4, file, 1)
  cluster.heal()
  await cluster.sleep(10_000)
  return cluster
}

const READ = "SELECT k, c FROM s.w"
const ROWS = keys(0, 5).flatMap((k) => [`${k} 2`, `${k} 3`])

test.for([true, false])("a refill keeps them (repaired: %s)", async (isRepaired) => {
  const cluster = await startDamaged(isRepaired)
  expect(await refill(cluster, 4)).toMatchObject({ incomplete: [] })
  expect(await run(cluster, 4, READ, CONSISTENCY.localOne)).toEqual(ROWS)
})

test("an import of a damaged snapshot keeps them", async () => {
  const cluster = await startDamaged(false)
  for (const node of keys(1, 4)) await operate(cluster, node, "snapshot", { keyspace: "s", tag: "all" })
  await run(cluster, 1, "TRUNCATE s.w")
  for (const node of keys(1, 4)) await operate(cluster, node, "import", { keyspace: "s", table: "w", snapshot: "all" })
  expect(await run(cluster, 1, READ)).toEqual(ROWS)
})

test("without room for them, a refill needs --accept-loss", async () => {
  const cluster = await startDamaged(false)
  const { mover } = cluster.node(4).parts
  const stream = mover.stream.bind(mover)
  vi.spyOn(mover, "stream").mockImplementation((plan) =>
    plan.refill!.choices.some(({ suspects }) => suspects.length > 0)
      ? Promise.reject(new StreamSpaceError("full"))
      : stream(plan),
  )
  await expect(refill(cluster, 4)).rejects.toThrow("With --accept-loss it may need less room")
  expect(await refill(cluster, 4, "accept-loss")).toMatchObject({ incomplete: [] })
  expect(await run(cluster, 1, `${READ} WHERE k = 0 AND c < 3`, CONSISTENCY.all)).toEqual(["0 2"])
})
