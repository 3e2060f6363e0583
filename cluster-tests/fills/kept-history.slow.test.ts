// Changes of the schema, and writes of users, that must not erase the rows of a filled table or leave a gap unlisted.
import { expect, test } from "vitest"
import { restoreBackup } from "../../cli/backup/restore-backup.ts"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { inSite } from "../recovery/generated/run.ts"
import { FillSession, HOURLY, HOURS, READINGS, at } from "./fill-session.ts"

const FILLS = "WITH fills = {'table': 'hours'"

/** Writes one reading in each of the first hours, and returns the totals that they give. */
async function writeHours(session: FillSession, count: number, using = "", table = ""): Promise<string[]> {
  for (let hour = 0; hour < count; hour++) {
    await session.passTo(hour + 0.2)
    await session.write("a", hour + 0.1, 1, using)
    if (table !== "") await session.run(`INSERT INTO k.${table} (device, ts, value) VALUES ('a', ${at(hour + 0.1)}, 1)`)
  }
  return Array.from({ length: count }, (_, hour) => `a ${hour} 1`)
}

test("a replacement on a source with a shorter TTL closes the buckets that have expired there", async () => {
  const session = await FillSession.open()
  await session.run(READINGS.replace("readings", "brief").replace("172800", "14400"))
  await session.run(`CREATE MATERIALIZED VIEW k.open_hours AS ${HOURLY} ${FILLS}}`)
  const totals = await writeHours(session, 8, "", "brief")
  await session.passTo(8.5)
  await session.run(
    `CREATE OR REPLACE MATERIALIZED VIEW k.open_hours AS ${HOURLY.replace("readings", "brief")} ${FILLS}, 'until': '3h'}`,
  )
  await session.wait()
  expect(await session.totals()).toEqual(totals)
})

test("a longer 'until' does not apply to the buckets whose rows have the earlier TTL", async () => {
  const session = await FillSession.open()
  await session.run("ALTER TABLE k.readings WITH default_time_to_live = 28800")
  await session.fillHours()
  const totals = await writeHours(session, 4)
  await session.run("ALTER TABLE k.readings WITH default_time_to_live = 172800")
  await session.run("ALTER MATERIALIZED VIEW k.open_hours WITH fills = {'table': 'hours', 'until': '12h'}")
  await session.passTo(15.5)
  expect((await session.write("a", 4.1, 5)).warnings).toEqual([])
  await session.wait()
  expect([await session.totals(), await session.listed()]).toEqual([[...totals, "a 4 5"], ["-7 0 unverified"]])
})

test("later buckets close on time while a failing group holds up the first build", async () => {
  const session = await FillSession.open()
  await session.run("ALTER TABLE k.readings WITH default_time_to_live = 0")
  await session.write("bad", -2, 0)
  await session.run(
    `CREATE MATERIALIZED VIEW k.open_hours AS ${HOURLY.replace("sum", "1 / sum")} ${FILLS}, 'until': '2h'}`,
  )
  const totals = await writeHours(session, 2, "USING TTL 18000")
  await session.passTo(7.5)
  expect((await session.listed()).at(-1)).toBe("0 6 behind")
  expect(session.metric(1, "listed_behind_seconds")).toEqual([6 * 3600])
  await session.write("bad", -2, 1)
  await session.wait()
  expect(await session.totals()).toEqual([...totals, "bad -2 1"])
})

test("the view deletes neither the user's own columns nor a row that is imported again", async () => {
  const session = await FillSession.open()
  const imported = `INSERT INTO k.hours (device, hour, total) VALUES ('old', ${at(-2)}, 7)`
  await session.run("ALTER TABLE k.hours ADD note text")
  await session.run(imported)
  await session.fillHours()
  await session.run(imported)
  await writeHours(session, 1)
  await session.passTo(2.5)
  for (const hour of [0, 1])
    await session.run(`UPDATE k.hours SET note = 'seen' WHERE device = 'a' AND hour = ${at(hour)}`)
  await session.run("DELETE FROM k.readings WHERE device = 'a'")
  await session.wait()
  expect(await session.totals()).toEqual(["a 0 null", "a 1 null", "old -2 7"])
  expect(await session.rows("SELECT note FROM k.hours WHERE device = 'a'")).toEqual([
    { note: "seen" },
    { note: "seen" },
  ])
  await session.run(`DELETE note FROM k.hours WHERE device = 'a' AND hour IN (${at(0)}, ${at(1)})`)
  await session.wait()
  expect(await session.totals()).toEqual(["old -2 7"])
})

test("hours that close without a view are listed, and so are their days", async () => {
  const session = await FillSession.open()
  await session.fillHours()
  await session.run("CREATE TABLE k.days (device text, day timestamp, total bigint, PRIMARY KEY (device, day))")
  await session.run(
    `CREATE MATERIALIZED VIEW k.open_days AS SELECT device, date_trunc('day', hour) AS day, max(total) AS total
       FROM k.hours GROUP BY 1, 2 WITH fills = {'table': 'days', 'until': '36h'}`,
  )
  await session.passTo(10.5, 5)
  await session.run("DROP MATERIALIZED VIEW k.open_hours")
  await session.passTo(37, 12)
  await session.run("DROP MATERIALIZED VIEW k.open_days")
  expect((await session.listed()).at(-1)).toMatch(/^5 31\.\d+ behind$/)
  expect((await session.listed("days")).at(-1)).toBe("0 48 behind")
})

test("a restored copy of the source does not fill the live table", () =>
  inSite(1, async (site) => {
    const targets = site.fleet.machines.map((machine) => site.targetOf(machine))
    const keyspace = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
    for (const text of [
      keyspace,
      READINGS,
      HOURS,
      `CREATE MATERIALIZED VIEW k.v AS ${HOURLY} ${FILLS}}`,
      "WAIT FOR VIEW k.v",
    ])
      await site.cql(text)
    await takeBackup(targets, "backup", site.ports)
    await site.cql("DROP MATERIALIZED VIEW k.v")
    const part = { keyspace: "k", table: "readings", toKeyspace: "k", toTable: "copy", isMerge: false }
    await restoreBackup(targets[0]!, "backup", null, targets, part, { ports: site.ports, acceptsLoss: false })
    expect(site.fleet.snapshot.schema.table("k", "v")).toBeNull()
    expect(site.history.join()).toContain("these views are not restored")
  }))
