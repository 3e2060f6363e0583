// The rows of the joined table in the time series workload (run.ts). They move to other sites, and expire.
import { HOUR_MS, startOf } from "./model.ts"
import { DEVICES, type Series } from "./series.ts"

/** There are fewer sites than devices, so that a site can lose a part of its readings. */
const SITES = 3
const TTL_SECONDS = 10

export async function placeDevices(series: Series): Promise<void> {
  if (!series.layout.isJoined) return
  series.model.stored.sites = new Map()
  for (let device = 0; device < DEVICES; device++) await place(series, device)
}

/** Does nothing if the view has no join. */
export async function changeDevice(series: Series): Promise<void> {
  if (!series.layout.isJoined) return
  const { site, model } = series
  const device = site.random.below(DEVICES)
  if (!site.oneIn(3)) return place(series, device)
  const sentMs = series.nowMs
  const text = `UPDATE ks.devices USING TIMESTAMP ${site.clock.nowMicros()} AND TTL ${TTL_SECONDS} SET site = ${model.stored.sites!.get(device) ?? 0} WHERE id = ${device}`
  site.note(text)
  await series.cql(text)
  await site.clock.sleep(1000 * (TTL_SECONDS + 2))
  model.change(() => model.stored.sites!.delete(device), sentMs, series.nowMs)
  model.stored.intactFromMs.hours = startOf(series.nowMs, HOUR_MS) + HOUR_MS
}

function place(series: Series, device: number): Promise<void> {
  const { site, model } = series
  const to = site.random.below(SITES)
  return series.change(
    `UPDATE ks.devices USING TIMESTAMP ${site.clock.nowMicros()} SET site = ${to} WHERE id = ${device}`,
    () => model.stored.sites!.set(device, to),
  )
}
