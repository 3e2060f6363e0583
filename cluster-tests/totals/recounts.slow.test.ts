// Wrong totals are planted in the memory of node 2, as a bug or a flipped bit would leave them. The rows are intact.
import { expect, test } from "vitest"
import type { GroupTotals } from "../../coordinator/views/totals/group-totals.ts"
import type { ViewRanges } from "../../coordinator/views/totals/view-ranges.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { pass } from "../simulated/purging.ts"
import { NOTHING_FOUND, valuesOf } from "../simulated/view-session.ts"
import { QUORUM, Sales } from "./sales.ts"

const REPAIR = "REPAIR MATERIALIZED VIEW k.v"
const ALL = { consistency: CONSISTENCY.all }

async function start(): Promise<{ sales: Sales; log: string[]; ranges: ViewRanges; totals: GroupTotals }> {
  const log: string[] = []
  const sales = await Sales.start(40, { warned: (_, line) => log.push(line), onError: (line) => log.push(line) })
  await sales.create()
  const { ranges } = sales.cluster.node(2).parts.totals.of(sales.cluster.table("k", "v").id)!
  return { sales, log, ranges, totals: [...ranges.all].find((each) => each.totals.groups.size > 1)!.totals }
}

function raiseSum({ groups }: GroupTotals): void {
  const [total] = groups.values()
  total!.states[1]!.add([Buffer.of(0, 0, 0, 7)])
}

test.each(["REPAIR", "REFRESH"])("a dry run reports wrong totals, and %s corrects them durably", async (action) => {
  const { sales, log, totals } = await start()
  const { session, cluster } = sales
  const [name, total] = [...totals.groups][1]!
  totals.groups.delete(name)
  totals.groups.set(`${name.slice(0, -1)}x`, total)
  raiseSum(totals)
  await sales.write(40, 41)
  await sales.flush()
  const found = { state: "done", checked: 123, missing: 1, ghost: 1, stale: 1 }
  const dryRun = await session.one(`${REPAIR} DRY RUN`)
  expect(dryRun).toMatchObject(found)
  const { lines } = await cluster.wait(cluster.node(1).parts.viewJobs.findings(String(dryRun["job_id"]), {}))
  expect(lines.map((line) => JSON.parse(line) as unknown)).toContainEqual(
    expect.objectContaining({ mismatch: "ghost", key: { status: 120 } }),
  )
  expect(await session.one(`${action} MATERIALIZED VIEW k.v`)).toMatchObject(found)
  expect(await session.status()).toMatchObject({ mismatches_missing: 1, mismatches_ghost: 1, mismatches_stale: 1 })
  expect(session.metric(2, "mismatches_total")).toEqual([1, 1, 1, 0])
  expect(log.join()).toContain("corrected 3 of the totals of k.v")
  cluster.kill(2)
  await cluster.restart(2)
  await sales.check(2)
})

test("a repair finds a wrong sum of right ranges, and wrong hashes", async () => {
  const { sales, ranges, totals } = await start()
  await sales.check(2)
  raiseSum(totals.sums[0]!)
  const { hashes } = [...ranges.all].find((each) => each.totals === totals)!
  hashes.addEncoded(hashes.encoded(), 1)
  for (const clause of ["DRY RUN", ""])
    expect(await sales.session.one(`${REPAIR} ${clause}`)).toMatchObject({ stale: 2 })
  await sales.check(2)
})

test("a read at ALL returns no wrong total, and has it corrected", async () => {
  const { sales, totals } = await start()
  raiseSum(totals)
  await sales.check(2, ALL)
  await sales.cluster.sleep(2000)
  expect(await sales.session.status()).toMatchObject({ mismatches_stale: 1 })
  expect(await sales.examined(() => sales.check(2, ALL))).toEqual([0, 0, 0])
})

test("the daily recount reports what it corrects", async () => {
  const { sales, totals } = await start()
  raiseSum(totals)
  await pass(sales.cluster, 86_400)
  await sales.cluster.sleep(3000)
  expect(await sales.session.status()).toMatchObject({ mismatches_stale: 1 })
})

test("recounts beside writes, deletions, expiry and reads find nothing", async () => {
  const sales = await Sales.start(100, { sizes: { ...DEFAULT_SIZES, totalsStepRows: 3 } }, 20)
  const { session, cluster } = sales
  await sales.create(
    "SELECT status, sum(10 / (amount % 7)) AS parts, stddev(amount / 3.0) AS spread FROM sales GROUP BY status",
  )
  const jobs = ["DRY RUN", ""].map((clause) => session.send(`${REPAIR} ${clause} USING RATE 30`))
  for (let id = 0; id < 100; id++, await cluster.sleep(30)) {
    await session.run(id % 3 === 0 ? sales.delete(id) : `${sales.insert(id)} USING TTL ${id % 2}`, QUORUM)
    if (id % 5 === 0) expect((await session.run("SELECT spread FROM k.v")).warnings).toEqual([])
  }
  for (const job of jobs) expect(valuesOf(await cluster.wait(job))).toMatchObject([NOTHING_FOUND])
})

test("a write that breaks an invariant succeeds, and the totals are counted again", async () => {
  const { sales, log, totals } = await start()
  totals.groups.clear()
  await sales.write(0, 40)
  expect(log.join()).toContain("a row is subtracted only from a group that it was added to")
  await sales.check(2)
})
