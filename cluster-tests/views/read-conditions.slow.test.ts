// Reads views with a read condition while their replicas differ and cells expire. The expected rows are computed from a
// view without the condition, which has received the same writes.
import { expect } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { type Values, ViewSession, valuesOf } from "../simulated/view-session.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { declineGroupScans } from "./declined-scans.ts"

const CONDITIONS: readonly (readonly [string, (row: Values) => boolean])[] = [
  ["a IS NULL AND b IS NULL", ({ a, b }) => a === null && b === null],
  ["a = 1 OR b = 1", ({ a, b }) => a === 1 || b === 1],
  ["coalesce(a, 0) + coalesce(b, 0) = 2", ({ a, b }) => a === 1 && b === 1],
]

forSeeds("read conditions apply to merged rows", { all: 3, sample: [1, 2, 3] }, async (seed) => {
  const random = new SimulatedRandom(`conditions ${seed}`)
  const [condition, holds] = CONDITIONS[seed % CONDITIONS.length]!
  // Only the sizes of reads are drawn. A tiny outbox could start a scrub, which would make the replicas agree.
  const drawn = Object.entries(drawSizes(seed, "mixed")).filter(([name]) => /^(group|select|hidden)/.test(name))
  const session = await ViewSession.start(0, { seed, sizes: { ...DEFAULT_SIZES, ...Object.fromEntries(drawn) } })
  await session.run("CREATE TABLE k.s (p int, g int, c int, a int, b int, PRIMARY KEY (p, g, c))")
  const views = {
    every: "SELECT * FROM k.s",
    passing: `SELECT p, g, c FROM k.s WHERE ${condition}`,
    sums: `SELECT p, g, sum(c) AS total FROM k.s WHERE ${condition} GROUP BY p, g`,
  }
  for (const [name, query] of Object.entries(views)) {
    // IS NULL is a read condition only in a view that was created as a synchronous one, or by an earlier release.
    await session.run(`CREATE MATERIALIZED VIEW k.${name} AS ${query} WITH synchronous_updates = true`)
    await session.run(`ALTER MATERIALIZED VIEW k.${name} WITH synchronous_updates = false`)
    await session.run(`WAIT FOR VIEW k.${name}`)
  }
  for (const node of [1, 2, 3]) {
    session.starve(node)
    session.cluster.node(node).parts.hints.isPaused = true
  }
  await writeApart(session, random)
  // This mixes pages that are scanned with pages that read rows.
  using _ = declineGroupScans(() => random.below(3) === 0)
  const nowSeconds = Math.floor(session.cluster.simulation.clock.nowMicros() / 1e6)
  for (const laterSeconds of [0, 1500, 2500]) await checkReads(session, random, holds, nowSeconds + laterSeconds)
  const ofOneReplica = await session.rows("SELECT * FROM k.every", { consistency: CONSISTENCY.one })
  expect(ofOneReplica).not.toEqual(await session.rows("SELECT * FROM k.every"))
})

/** Makes writes of which each reaches one replica. */
async function writeApart(session: ViewSession, random: SimulatedRandom): Promise<void> {
  session.cluster.partition([1], [2], [3])
  await session.cluster.sleep(15_000)
  for (let count = 0; count < 400; count++) {
    const values = `${random.below(3)}, ${random.below(16)}, ${1 + random.below(3)}, ${["null", "0", "1", "1"][random.below(4)]}`
    const ttl = 1000 * random.below(3)
    const text = `INSERT INTO k.s (p, g, c, ${random.below(2) === 0 ? "a" : "b"}) VALUES (${values}) USING TTL ${ttl}`
    await session.run(text, { consistency: CONSISTENCY.one }, 1 + random.below(3))
  }
  session.cluster.heal()
  await session.cluster.sleep(5000)
}

async function checkReads(
  session: ViewSession,
  random: SimulatedRandom,
  holds: (row: Values) => boolean,
  nowSeconds: number,
): Promise<void> {
  const check = async (text: string, expected: readonly Values[]): Promise<void> => {
    const pageSize = 1 + random.below(random.below(2) === 0 ? 3 : 20)
    let page = await session.run(text, { pageSize, nowSeconds })
    let found = valuesOf(page)
    while (page.pagingState !== null && found.length <= expected.length) {
      page = await session.run(text, { pageSize, nowSeconds, pagingState: page.pagingState })
      found = found.concat(valuesOf(page))
    }
    expect(found, text).toEqual(expected)
  }
  const rows = (await session.rows("SELECT * FROM k.every", { nowSeconds }))
    .filter(holds)
    .map(({ p, g, c }) => ({ p, g, c }))
  const sums = [...Map.groupBy(rows, ({ p, g }) => `${p} ${g}`).values()].map((group) => ({
    p: group[0]!.p,
    g: group[0]!.g,
    total: group.reduce((sum, { c }) => sum + Number(c), 0),
  }))
  for (const [view, all] of Object.entries<Values[]>({ passing: rows, sums })) {
    const partitions = Map.groupBy(all, ({ p }) => p)
    const first = partitions.get(0) ?? []
    await check(`SELECT * FROM k.${view}`, all)
    await check(`SELECT * FROM k.${view} LIMIT 3`, all.slice(0, 3))
    await check(
      `SELECT * FROM k.${view} PER PARTITION LIMIT 2`,
      [...partitions.values()].flatMap((each) => each.slice(0, 2)),
    )
    await check(
      `SELECT DISTINCT p FROM k.${view}`,
      [...partitions.keys()].map((p) => ({ p })),
    )
    await check(`SELECT * FROM k.${view} WHERE p = 0 ORDER BY g DESC`, first.toReversed())
    await check(
      `SELECT * FROM k.${view} WHERE p = 0 AND g = 1`,
      first.filter(({ g }) => g === 1),
    )
  }
}
