// The storage options that a view takes from its tables, so that it frees expired rows when they do.
import { expect, test } from "vitest"
import { operate } from "../simulated/members.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { FillSession } from "./fill-session.ts"

const WINDOWS =
  "{'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS', 'compaction_window_size': 6}"
const ROLLUP = "SELECT dev, date_trunc('hour', at) AS h, max(x) AS x FROM k.r GROUP BY 1, 2"

async function start(grace = 10_800): Promise<FillSession> {
  const configure = () => ({ autoRepair: true })
  const session = new FillSession((await ViewSession.start(0, { nodes: 1, configure, warned() {} }, 1)).cluster)
  await session.run(
    `CREATE TABLE k.r (dev int, at timestamp, x int, PRIMARY KEY (dev, at)) WITH default_time_to_live = 86400
       AND gc_grace_seconds = ${grace} AND compaction = ${WINDOWS} AND compression = {'class': 'ZstdCompressor'}`,
  )
  return session
}

/** Returns the distinct "grace compressor strategy" of all tables that serve views. */
function lifetimes({ cluster }: ViewSession): string[] {
  const { tables } = cluster.state.schema.keyspaces.find(({ name }) => name === "k")!
  const short = (name: unknown) => /(\w+?)(Compressor|CompactionStrategy)$/.exec(String(name))![1]
  const lines = tables
    .filter(({ view, stage }) => (stage ?? view) !== null)
    .map(
      ({ options }) =>
        `${options.gcGraceSeconds} ${short(options.compression["class"])} ${short(options.compaction["class"])}`,
    )
  return [...new Set(lines)].toSorted()
}

test.each([
  ["an aggregate", ROLLUP, ["10800 Zstd TimeWindow"]],
  [
    "its own options",
    `${ROLLUP} WITH gc_grace_seconds = 7200 AND compression = {'class': 'LZ4Compressor'}`,
    ["7200 LZ4 TimeWindow"],
  ],
  [
    "a join with a table that does not expire",
    "SELECT dev, at, a FROM k.r JOIN k.t ON p = dev",
    ["864000 Zstd SizeTiered"],
  ],
  [
    "a view that Cassandra accepts",
    "SELECT * FROM k.r WHERE x IS NOT NULL AND dev IS NOT NULL AND at IS NOT NULL PRIMARY KEY (x, dev, at)",
    ["864000 LZ4 SizeTiered"],
  ],
])("the options of %s", async (_, definition, expected) => {
  const session = await start()
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${definition}`)
  expect(lifetimes(session)).toEqual(expected)
})

test("the grace is at least an hour, stages follow ALTER, and a replacement keeps the options", async () => {
  const session = await start(60)
  const staged = `MATERIALIZED VIEW k.v AS SELECT x, count(*) AS n FROM (${ROLLUP}) q GROUP BY x`
  const graces = () => [...new Set(lifetimes(session).map((line) => line.split(" ", 2).join(" ")))]
  await session.run(`CREATE ${staged}`)
  expect(graces()).toEqual(["3600 Zstd"])
  await session.run(
    "ALTER MATERIALIZED VIEW k.v WITH gc_grace_seconds = 7200 AND compression = {'class': 'LZ4Compressor'}",
  )
  expect(graces()).toEqual(["7200 LZ4"])
  await session.run(`CREATE OR REPLACE ${staged.replace("count(*)", "count(h)")}`)
  await session.run("WAIT FOR VIEW k.v")
  expect(graces()).toEqual(["7200 LZ4"])
})

test.each([
  ["a rollup", ROLLUP],
  ["a view of the last hour", "SELECT dev, max(x) AS x FROM k.r WHERE at > now() - interval '1 hour' GROUP BY 1"],
])("%s frees its expired rows about when the table does", async (_, query) => {
  const session = await start()
  const { cluster } = session
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  for (let hours = 6; hours <= 6 * 24; hours += 6) {
    await session.passTo(hours, 2)
    const nowMs = Math.floor(cluster.simulation.clock.nowMicros() / 1000)
    for (let x = 0; x < 10; x++) await session.run(`INSERT INTO k.r (dev, at, x) VALUES (1, ${nowMs - 1000 * x}, ${x})`)
    await cluster.sleep(500)
    await operate(cluster, 1, "flush", { keyspace: "k" })
  }
  const { store } = cluster.node(1).parts
  const { tables } = cluster.state.schema.keyspaces.find(({ name }) => name === "k")!
  const most = Math.max(...tables.map(({ id }) => store.stats(id).diskRows))
  expect(most).toBeLessThanOrEqual(2 * store.stats(cluster.table("k", "r").id).diskRows)
})
