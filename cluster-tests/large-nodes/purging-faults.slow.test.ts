// A table with a short grace, a view and an index is compacted in many shards, through outages, wrong clocks and changes
// of strategy. No deleted or expired row may return, no live row may be lost, and in the end nothing dead may remain.
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/internal-sizes.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { run } from "../simulated/members.ts"
import { compact, pass, repair } from "../simulated/purging.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { startScaled } from "./scaled-cluster.ts"

const HOUR = 3600
const ROUNDS = 10
const STRATEGIES = [
  "'SizeTieredCompactionStrategy', 'min_threshold': 2",
  "'SizeTieredCompactionStrategy'",
  "'LeveledCompactionStrategy'",
  "'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS'",
  "'UnifiedCompactionStrategy', 'scaling_parameters': 'T3, N'",
]

forSeeds("purging in shards under faults", { all: 30, regressions: [24] }, async (seed) => {
  const random = new SimulatedRandom(`purging ${seed}`)
  const pick = (...choices) => choices[random.below(choices.length)]
  const sizes = { sstableTargetBytes: pick(1500, 3000, 30_000), purgedPartitions: pick(4, 1000), maxBlockBytes: 300 }
  const { cluster, cql, stats } = await startScaled(3, 0, {
    seed,
    sizes: { ...DEFAULT_SIZES, ...sizes, repairBaselineFromBytes: pick(1, 1, 1 << 20) },
    configure: () => ({ tokensPerNode: 1 }),
    onError: (line) => expect.fail(line),
  })
  const options = () => `gc_grace_seconds = ${HOUR}
    AND compaction = {'class': ${pick(...STRATEGIES)}, 'tombstone_compaction_interval': 600}`
  await cql(`CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c)) WITH ${options()}`)
  await cql(`CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t
    WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k, c) WITH ${options()}`)
  await cql("CREATE INDEX ON ks.t (v)")

  // Time passes in whole hours and TTLs end between them, so the seconds that statements take do not matter.
  let [hour, rows] = [0, []]
  const wait = async (hours) => {
    await pass(cluster, hours * HOUR)
    hour += hours
    rows = rows.filter(({ lastHour }) => lastHour >= hour)
  }
  const write = (node) => {
    const [k, c, v, ttlHours] = [random.below(16), random.below(4), random.below(5), pick(0, 3, 20, Infinity)]
    const ttl = ttlHours === Infinity ? 0 : (ttlHours + 0.9) * HOUR
    const deletion = pick(null, null, null, null, null, null, "", `AND c = ${c}`, `AND c >= ${c}`)
    rows = rows.filter((row) => row.k !== k || (deletion?.includes(">") ? row.c < c : deletion !== "" && row.c !== c))
    if (deletion !== null) return run(cluster, node, `DELETE FROM ks.t WHERE k = ${k} ${deletion}`)
    rows.push({ k, c, v, lastHour: hour + ttlHours })
    return run(cluster, node, `INSERT INTO ks.t (k, c, v) VALUES (${k}, ${c}, ${v}) USING TTL ${Math.round(ttl)}`)
  }
  const check = async (node, source, level, expected = rows) => {
    const found = await run(cluster, node, `SELECT k, c, v FROM ks.${source}`, level)
    expect(found.toSorted(), `${source} at hour ${hour}`).toEqual(
      expected.map(({ k, c, v }) => `${k} ${c} ${v}`).sort(),
    )
  }
  const flush = () => cluster.wait(Promise.all(cluster.running.map(({ store }) => store.flush())))

  for (let round = 0; round < ROUNDS; round++) {
    const victim = pick(1, 2, 3)
    const [coordinator, third] = [1, 2, 3].filter((node) => node !== victim)
    const fault = pick("none", "none", "down", "cut off", "clock", "strategy")
    if (fault === "down") cluster.kill(victim)
    if (fault === "cut off") cluster.partition([victim], [coordinator, third])
    if (fault === "strategy") await run(cluster, coordinator, `ALTER TABLE ks.t WITH ${options()}`)
    for (let count = 0; count < 16; count++) await write(coordinator)
    await flush()
    if (fault === "clock") cluster.node(victim).process.clock.skewMicros = pick(-48, 48) * HOUR * 1e6
    await wait(pick(1, 2, 5))
    if (random.below(3) === 0) await compact(cluster, [pick(...cluster.running).node])
    if (fault === "clock") cluster.node(victim).process.clock.skewMicros = 0
    if (fault === "down") await cluster.restart(victim)
    cluster.heal()
    await cluster.sleep(3000)
    // A read repairs the replicas, so most rounds have none.
    if (random.below(4) === 0) await check(coordinator, "t", CONSISTENCY.quorum)
  }

  for (let count = 0; count < 3; count++) {
    await wait(8)
    await repair(cluster)
    await flush()
  }
  await compact(cluster)
  for (const node of [1, 2, 3]) {
    await check(node, "t", CONSISTENCY.one)
    await check(node, "by_v", CONSISTENCY.one)
    await check(
      node,
      `t WHERE v = ${node}`,
      CONSISTENCY.one,
      rows.filter(({ v }) => v === node),
    )
  }
  await run(cluster, 1, "ALTER TABLE ks.t WITH compaction = {'class': 'SizeTieredCompactionStrategy'}")
  // A repair that conflicts with a compaction suspends purging for a minute.
  await pass(cluster, 120)
  await compact(cluster)
  expect([1, 2, 3].map((node) => stats("t", node).diskRows)).toEqual([1, 2, 3].map(() => rows.length))
})
