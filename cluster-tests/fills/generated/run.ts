// The time series workload (docs/internals/simulation.md). Readings that live for two days fill hours, and those fill days.
// A seed has busy hours with faults and operations, and quiet days between them, over at least two weeks.
import type { Site } from "../../recovery/generated/site.ts"
import { placeDevices } from "./devices.ts"
import { EVENTS, traffic } from "./events.ts"
import { fillBesideFault } from "./lasting-fault.ts"
import { DAY_MS, HOUR_MS, startOf } from "./model.ts"
import { Series } from "./series.ts"

export async function keepHistory(site: Site): Promise<void> {
  const series = new Series(site)
  const { layout, model } = series
  for (const text of layout.statements) await series.cql(text)
  await placeDevices(series)
  await series.pass(48 + site.random.below(24))
  for (let left = site.random.below(4); left > 0; left--) await series.write()
  for (const view of [layout.hoursView(model.untilHours), layout.daysView]) {
    site.note(view)
    await series.cql(`CREATE OR REPLACE ${view}`)
  }
  model.excused.hours.push([0, startOf(series.nowMs, HOUR_MS)])
  model.excused.days.push([0, startOf(series.nowMs, DAY_MS) + DAY_MS])
  await series.check()
  const endMs = series.nowMs + 14 * DAY_MS
  for (let rounds = 2; rounds > 0; rounds--) {
    for (let left = 2; left > 0; left--) {
      await traffic(series)
      const name = site.pick(Object.keys(EVENTS))
      site.note(name.toUpperCase())
      await EVENTS[name]!(series)
      await untilHealthy(site)
    }
    await traffic(series)
    if (site.oneIn(2)) await EVENTS["a range is recomputed"]!(series).then(() => untilHealthy(site))
    await series.check()
    await series.pass(rounds > 1 ? 12 + site.random.below(100) : Math.ceil((endMs - series.nowMs) / HOUR_MS))
    await series.check()
  }
  await fillBesideFault(series)
}

async function untilHealthy(site: Site): Promise<void> {
  const { fleet } = site
  const isHealthy = (): boolean => site.isAvailable && fleet.cluster.isStable
  if (!(await site.until(isHealthy))) site.fail("the cluster does not heal")
  await site.clock.sleep(3000)
}
