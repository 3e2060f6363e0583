// What a filled table lists and reports when it or its readings are restored.
import { expect, test } from "vitest"
import { restoreBackup } from "../../cli/backup/restore-backup.ts"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { replaceCluster } from "../recovery/generated/processes.ts"
import { inSite } from "../recovery/generated/run.ts"
import type { Site } from "../recovery/generated/site.ts"
import { type Values, valuesOf } from "../simulated/view-session.ts"
import { DAILY, DAYS, HOURLY, HOURS, READINGS, at, hoursOf } from "./fill-session.ts"

const READINGS_ONLY = { keyspace: "k", table: "readings", toKeyspace: "k", toTable: "readings", isMerge: true }

class Sensors {
  readonly #site: Site

  constructor(site: Site) {
    this.#site = site
  }

  get targets(): ReturnType<Site["targetOf"]>[] {
    return this.#site.fleet.machines.map((machine) => this.#site.targetOf(machine))
  }

  cql(text: string): Promise<unknown[][]> {
    return this.#site.persist(text, () => this.#site.cql(text)) as Promise<unknown[][]>
  }

  async createSchema(): Promise<void> {
    await this.createReadings()
    for (const text of [HOURS, DAYS]) await this.cql(text)
    await this.fill("hours", HOURLY)
    await this.fill("days", DAILY)
  }

  async createReadings(): Promise<void> {
    await this.cql("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    await this.cql(READINGS)
  }

  async fill(table: string, query: string): Promise<void> {
    await this.cql(`CREATE MATERIALIZED VIEW k.open_${table} AS ${query} WITH fills = {'table': '${table}'}`)
    await this.cql(`WAIT FOR VIEW k.open_${table}`)
  }

  /** Reports for 30 hours, of which the last 25 are open, and takes a backup. */
  async begin(): Promise<void> {
    await this.createSchema()
    for (let hour = 0; hour < 30; hour += 6) await this.report(hour, hour + 6)
    await this.cql("WAIT FOR VIEW k.open_days")
    await takeBackup(this.targets, "backup", this.#site.ports)
  }

  /** Writes one reading for each hour, and lets those hours pass. */
  async report(from: number, to: number): Promise<void> {
    const { fleet, clock } = this.#site
    for (let hour = from; hour < to; hour++)
      await this.cql(`INSERT INTO k.readings (device, ts, value) VALUES ('a', ${at(hour + 0.5)}, 1)`)
    fleet.cluster.simulation.scheduler.jump(1000 * at(to + 0.1) - clock.nowMicros())
    await clock.sleep(3000)
  }

  restore(part: typeof READINGS_ONLY | null, targets = this.targets): Promise<unknown> {
    return restoreBackup(targets[0]!, "backup", null, targets, part, { ports: this.#site.ports, acceptsLoss: false })
  }

  /** Leaves out what the first build has listed. */
  async listed(table: string): Promise<string[]> {
    const rows = await this.system("listed_intervals", `table_name = '${table}'`)
    return rows.flatMap(({ starts_at, ends_at, cause }) =>
      cause === "unverified" ? [] : `${hoursOf(starts_at)} ${hoursOf(ends_at)} ${cause}`,
    )
  }

  async system(table: string, condition: string): Promise<Values[]> {
    const { cluster, serving } = this.#site.fleet
    const query = `SELECT * FROM system_views.${table} WHERE keyspace_name = 'k' AND ${condition}`
    return valuesOf(await cluster.client(serving[0]!.id).query(query))
  }

  async total(table: string): Promise<number> {
    return (await this.cql(`SELECT total FROM k.${table}`)).reduce((sum, [total]) => sum + Number(total), 0)
  }
}

test("a restore into a new cluster lists the hours since the backup, and not those that have closed since", () =>
  inSite(1, async (site) => {
    const sensors = new Sensors(site)
    await sensors.begin()
    await sensors.report(30, 36)
    await replaceCluster(site)
    await sensors.report(37, 37)
    await sensors.restore(null)
    await sensors.cql("WAIT FOR VIEW k.open_days")
    await sensors.report(37, 48)
    await sensors.cql("WAIT FOR VIEW k.open_days")
    expect([await sensors.listed("hours"), await sensors.listed("days")]).toEqual([["30 38 lost"], ["24 48 lost"]])
    expect(await sensors.total("hours")).toBe(30 + 11)
  }))

test("a restore into a new cluster that has the schema lists the hours since the backup for good", () =>
  inSite(1, async (site) => {
    const sensors = new Sensors(site)
    await sensors.begin()
    await sensors.report(30, 36)
    await replaceCluster(site)
    await sensors.report(37, 37)
    await sensors.createSchema()
    for (const table of ["readings", "hours"]) await sensors.restore({ ...READINGS_ONLY, table, toTable: table })
    await sensors.report(37, 66)
    await sensors.cql(`REFRESH MATERIALIZED VIEW k.open_hours WHERE hour >= ${at(0)}`)
    expect(await sensors.listed("hours")).toContain("30 38 lost")
  }))

test("history that is restored without its readings is kept", () =>
  inSite(1, async (site) => {
    const sensors = new Sensors(site)
    await sensors.begin()
    await replaceCluster(site)
    await sensors.createReadings()
    await sensors.restore({ ...READINGS_ONLY, table: "hours", toTable: "hours" })
    await sensors.fill("hours", HOURLY)
    await sensors.cql(`INSERT INTO k.readings (device, ts, value) VALUES ('a', ${at(2.7)}, 100)`)
    await sensors.cql(`REFRESH MATERIALIZED VIEW k.open_hours WHERE hour >= ${at(0)}`)
    expect([await sensors.total("hours"), await sensors.listed("hours")]).toEqual([30, ["6 31 lost"]])
  }))

test("history outlasts a TRUNCATE of the readings, and their restore", () =>
  inSite(1, async (site) => {
    const sensors = new Sensors(site)
    await sensors.begin()
    await sensors.cql("TRUNCATE k.readings")
    await sensors.report(31, 34)
    await sensors.restore(READINGS_ONLY)
    await sensors.cql("WAIT FOR VIEW k.open_days")
    expect([await sensors.total("hours"), await sensors.listed("hours")]).toEqual([30 + 3, ["6 31 lost"]])
  }))

test("an interrupted restore is an error of the view until its load is ended", () =>
  inSite(1, async (site) => {
    const { fleet } = site
    const sensors = new Sensors(site)
    const status = async (): Promise<unknown> => (await sensors.system("view_status", "view_name = 'open_hours'"))[0]
    await sensors.begin()
    const hasBegun = (): boolean => fleet.snapshot.schema.table("k", "readings")?.descriptor.load !== undefined
    const failing = sensors.targets.map((target): typeof target => ({
      ...target,
      send: (...request) => (hasBegun() ? Promise.reject(new Error("lost")) : target.send!(...request)),
    }))
    await site.refusal(sensors.restore(READINGS_ONLY, failing))
    await sensors.report(30, 36)
    expect(await status()).toMatchObject({
      stage_error: expect.stringContaining("run nodetool endload k readings"),
      staleness_bound_ms: null,
    })
    expect(await sensors.total("hours")).toBe(30)

    await site.nodetool(fleet.serving[0]!, "endload", { keyspace: "k", table: "readings" })
    await sensors.cql("WAIT FOR VIEW k.open_days")
    expect(await status()).toMatchObject({ stage_error: null })
    expect([await sensors.total("hours"), await sensors.listed("hours")]).toEqual([36, []])
  }))
