// A data centre fills a table on its own. Only the closing of buckets needs the others.
import { describe, expect, test } from "vitest"
import { type FillSession, HOUR_MS, at, hoursOf } from "../fills/fill-session.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { EAST, LOCALLY, WEST, eastAndWest } from "./east-and-west.ts"

async function write(session: FillSession, node: number, hours: number, value: number): Promise<void> {
  const text = `INSERT INTO k.readings (device, ts, value) VALUES ('a', ${at(hours)}, ${value})`
  await session.run(text, LOCALLY, node)
}

async function totalsAt(session: FillSession, node: number): Promise<string[]> {
  const rows = await session.rows("SELECT hour, total FROM k.hours WHERE device = 'a'", LOCALLY, node)
  return rows.map(({ hour, total }) => `${hoursOf(hour)} ${total}`)
}

function floorAt({ cluster }: FillSession, node: number): number {
  return hoursOf(cluster.node(node).metadata.current().fills[cluster.table("k", "hours").id]?.floorMs)
}

test.each([0, -24, 24])(
  "east fills after restarts while west is dead, with a clock wrong by %d hours",
  async (hours) => {
    const session = await eastAndWest(["east", "west"])
    const { cluster } = session
    await session.fillHours()
    await session.passTo(1.5)
    for (const node of WEST) cluster.kill(node)
    await cluster.sleep(15_000)
    for (const node of EAST) {
      cluster.kill(node)
      await cluster.restart(node)
      await cluster.sleep(5000)
    }
    const floor = floorAt(session, 2)
    cluster.node(1).process.clock.skewMicros = 1000 * hours * HOUR_MS
    await cluster.sleep(5000)
    await write(session, 2, 0.5, 1)
    // The clock closes the bucket of the hour -4 at 2, and the floor cannot follow.
    await session.passTo(2.5)
    await write(session, 2, -3.5, 1)
    await write(session, 2, -2.5, 1)
    await cluster.sleep(10_000)
    expect([await totalsAt(session, 2), floorAt(session, 2)]).toEqual([["-3 1", "0 1"], floor])
  },
)

describe.each(["", "AND aggregation = 'entries'"])(
  "two cut-off centres fill one row, with the options '%s'",
  (options) => {
    async function healedAt(hours: number, seed: number): Promise<FillSession> {
      const session = await eastAndWest(["east", "west"], seed)
      const { cluster } = session
      await session.fillHours(options)
      await session.passTo(1.5)
      cluster.partition(EAST, WEST)
      await cluster.sleep(15_000)
      await write(session, 1, 0.1, 1)
      await write(session, 4, 0.2, 10)
      await session.passTo(2.5)
      expect([await totalsAt(session, 1), await totalsAt(session, 4)]).toEqual([["0 1"], ["0 10"]])
      await session.passTo(hours, 2)
      // Hints can take hours after a long cut, and a closing does not wait for them.
      for (const node of [...EAST, ...WEST]) cluster.node(node).parts.hints.isPaused = true
      cluster.heal()
      await cluster.sleep(60_000)
      await session.passTo(7.5, 2)
      await cluster.sleep(10_000)
      expect(floorAt(session, 1)).toBeGreaterThan(0)
      return session
    }
    const isListed = async (session: FillSession): Promise<boolean> =>
      (await session.listed()).map((line) => line.split(" ").map(Number)).some(([from, to]) => from! <= 0 && 0 < to!)

    forSeeds("they agree if the link heals while the bucket is open", 3, async (seed) => {
      const session = await healedAt(3, seed)
      const found = [await totalsAt(session, 1), await totalsAt(session, 4), await isListed(session)]
      expect(found).toEqual([["0 11"], ["0 11"], false])
    })

    forSeeds("the bucket is listed if it has closed meanwhile", 3, async (seed) => {
      expect(await isListed(await healedAt(6.5, seed))).toBe(true)
    })
  },
)
