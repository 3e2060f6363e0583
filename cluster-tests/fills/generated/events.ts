// The faults and operations of the time series workload (run.ts). Each ends with a healthy cluster. Only those that call
// `excuse` may cause a listing: the loss of one node, one wrong clock, a range movement or a replacement must not.
import { restoreBackup } from "../../../cli/backup/restore-backup.ts"
import { takeBackup } from "../../../cli/backup/take-backup.ts"
import { replaceCluster, resize, restart, start, stop } from "../../recovery/generated/processes.ts"
import { changeDevice } from "./devices.ts"
import { DAY_MS, HOUR_MS, startOf, timeIn } from "./model.ts"
import { JOB_FAULTS, recompute } from "./recompute.ts"
import type { Series } from "./series.ts"

export const EVENTS: Readonly<Record<string, (series: Series) => Promise<void>>> = {
  "a node is down": (series) =>
    restart(series.site, series.site.anyNode(), series.site.pick(["kill", "stop"] as const), () => traffic(series)),
  "a node is cut off": async (series) => {
    const machine = series.site.anyNode()
    series.site.fleet.setCutOff(machine, true)
    await traffic(series)
    series.site.fleet.setCutOff(machine, false)
  },
  "a clock is wrong": async (series) => {
    const { site } = series
    const [machine, errorMs] = [site.anyNode(), site.pick([-1, 1]) * site.pick([20_000, 5 * HOUR_MS, 3 * DAY_MS])]
    site.note(`  ${machine.name} by ${errorMs} ms`)
    site.fleet.setClockError(machine, errorMs)
    if (site.oneIn(3)) await restart(site, machine, "kill")
    await traffic(series)
    site.fleet.setClockError(machine, 0)
  },
  "a node dies just before a bucket closes": async (series) => {
    const { site } = series
    await series.jumpTo(startOf(series.nowMs, HOUR_MS) + HOUR_MS - 12_000 - site.random.below(8000))
    for (let left = 3; left > 0; left--) await series.write()
    await site.clock.sleep(site.random.below(8000))
    const startMs = series.nowMs
    await restart(site, site.anyNode(), "kill", () => series.write().then(() => site.clock.sleep(25_000)))
    series.model.excuse(startMs - 20_000, series.nowMs)
  },
  "two nodes are down": async (series) => {
    const { site, nowMs } = series
    const machines = site.fleet.serving.slice(site.random.below(2)).slice(0, 2)
    for (const machine of machines) await stop(site, machine, "kill")
    await series.pass(site.pick([0, 1, 4, 8, 60]))
    await Promise.all(machines.map((machine) => start(site, machine)))
    series.model.excuse(nowMs, series.nowMs)
  },
  "ranges move": async (series) => void (await Promise.all([resize(series.site), series.write()])),
  "a node is replaced": async (series) => {
    const { site } = series
    const dead = site.anyNode()
    await stop(site, dead, "kill")
    site.fleet.retire(dead)
    await traffic(series)
    const machine = site.fleet.add("dc1")
    machine.options = { replace: dead.hostId }
    site.fleet.start(machine)
    if (!(await site.until(() => site.fleet.serving.includes(machine)))) site.fail("a replacement does not serve")
  },
  "the tables are repaired and compacted": async ({ site }) => {
    for (const verb of ["repair", "flush", "compact"])
      for (const machine of site.fleet.serving) await site.refusal(site.nodetool(machine, verb, { keyspace: "ks" }))
  },
  "the view is repaired": async (series) => void (await series.cql("REPAIR MATERIALIZED VIEW ks.open_hours")),
  "the view is replaced": async (series) => {
    await series.cql(`CREATE OR REPLACE ${series.layout.hoursView(series.model.untilHours)}`)
    await series.write()
    await series.cql("WAIT FOR VIEW ks.open_hours")
  },
  "'until' changes": async (series) => {
    const hours = series.site.pick([2, 3, 6, 10])
    await series.cql(`ALTER MATERIALIZED VIEW ks.open_hours WITH fills = {'table': 'hours', 'until': '${hours}h'}`)
    await series.cql("WAIT FOR VIEW ks.open_hours")
    series.model.setUntil(hours, series.nowMs)
    series.site.note(`  to ${hours}h`)
  },
  "the view is dropped for a while": async (series) => {
    const { nowMs, model } = series
    await series.cql("DROP MATERIALIZED VIEW IF EXISTS ks.open_hours")
    await traffic(series)
    await series.cql(`CREATE OR REPLACE ${series.layout.hoursView(model.untilHours)}`)
    model.excuse(nowMs, series.nowMs)
  },
  "the readings are truncated": async (series) => {
    await series.check()
    await series.cql("TRUNCATE ks.readings")
    series.model.truncateReadings(series.nowMs)
  },
  "a user corrects a closed hour": async (series) => {
    const { site, model } = series
    await series.check()
    const closed = [...model.stored.hours.keys()].filter((key) => timeIn(key) < model.stored.checkedHoursMs)
    for (const key of closed.slice(-4).filter(() => site.oneIn(2))) {
      await series.cql(`UPDATE ks.hours SET total = 7 WHERE device = ${key.split(" ")[0]} AND hour = ${timeIn(key)}`)
      model.stored.hours.set(key, 7)
    }
  },
  "a backup is restored": restore,
  "a range is recomputed": (series) => recompute(series, series.site.pick(Object.keys(JOB_FAULTS))),
}

export async function traffic(series: Series): Promise<void> {
  const { site } = series
  for (let left = 1 + site.random.below(4); left > 0; left--) await series.write()
  if (site.oneIn(6)) await changeDevice(series)
  await series.pass(site.pick([0, 1, 1, 2, 7]))
  for (let left = site.random.below(3); left > 0; left--) await series.write()
}

/** Restores the readings, the hours, or everything into a new cluster. */
async function restore(series: Series): Promise<void> {
  const { site, model } = series
  const targets = () => site.fleet.machines.map((machine) => site.targetOf(machine))
  const [directory, backupMs] = [`backups/${site.history.length}`, series.nowMs]
  await series.check()
  await site.persist("a backup", () => takeBackup(targets(), directory, site.ports))
  const kept = structuredClone(model.stored)
  await traffic(series)
  await series.check()
  const table = site.pick(["readings", "hours", null])
  site.note(`  ${table ?? "into a new cluster"}`)
  await (table === null ? replaceCluster(site) : series.cql(`TRUNCATE ks.${table}`))
  if (table === "readings") model.truncateReadings(series.nowMs)
  if (table === "hours") model.truncateHours(series.nowMs)
  const part =
    table === null ? null : { keyspace: "ks", table, toKeyspace: "ks", toTable: table, isMerge: table === "hours" }
  const options = { ports: site.ports, acceptsLoss: false }
  await site.persist("a restore", () => restoreBackup(site.pick(targets()), directory, null, targets(), part, options))
  if (table === null) {
    model.lose(kept.readings, backupMs, series.nowMs)
    model.stored = kept
  }
  if (table === "hours") {
    model.stored = { ...model.stored, hours: kept.hours, doubts: kept.doubts, checkedHoursMs: kept.checkedHoursMs }
    model.excuse(backupMs, series.nowMs)
  }
  if (table === "readings") model.stored.readings = kept.readings
  model.change(() => undefined, series.nowMs, series.nowMs)
}
