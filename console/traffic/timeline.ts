// The stretch of time that all charts show, and the strip above them that names the faults in it.
import type { TrafficSample } from "../../cli/local/console/traffic-types.ts"
import { type Row, keyedList, make, setAttributes } from "../frame/dom.ts"

export interface FaultSpan {
  readonly name: string
  readonly fromMs: number
  toMs: number
  /** Faults that overlap in time are in different lanes. */
  readonly lane: number
}

export interface Timeline {
  readonly fromMs: number
  readonly toMs: number
  readonly samples: readonly TrafficSample[]
  readonly faults: readonly FaultSpan[]
}

export function timelineOf(history: readonly TrafficSample[], lengthMs: number): Timeline {
  const toMs = history.at(-1)?.atMs ?? Date.now()
  const fromMs = toMs - lengthMs
  const faults: FaultSpan[] = []
  let active: FaultSpan[] = []
  for (const [index, sample] of history.entries()) {
    active = active.filter(({ name }) => sample.faults.includes(name))
    for (const span of active) span.toMs = sample.atMs
    for (const name of sample.faults) {
      if (active.some((span) => span.name === name)) continue
      const taken = new Set(active.map((span) => span.lane))
      let lane = 0
      while (taken.has(lane)) lane++
      // The fault began at some time after the previous sample.
      const span = { name, fromMs: (history[index - 1] ?? sample).atMs, toMs: sample.atMs, lane }
      active.push(span)
      faults.push(span)
    }
  }
  // One earlier sample lets the lines reach the left edge.
  const samples = history.slice(Math.max(0, history.findIndex(({ atMs }) => atMs > fromMs) - 1))
  return { fromMs, toMs, samples, faults: faults.filter((span) => span.toMs > fromMs) }
}

export function formatTime(atMs: number): string {
  return new Date(atMs).toLocaleTimeString("en-GB")
}

export function makeFaultStrip(): Row<Timeline> {
  const list = make("ol", { id: "fault-spans", "aria-label": "Faults over time" })
  const show = keyedList<readonly [FaultSpan, Timeline]>(
    list,
    ([{ name, fromMs }]) => `${fromMs} ${name}`,
    ([{ name }]) => {
      const element = make("li", {}, name)
      return {
        element,
        update([span, { fromMs, toMs }]) {
          const [left, right] = [span.fromMs - fromMs, toMs - span.toMs].map((ms) =>
            Math.max(0, (100 * ms) / (toMs - fromMs)),
          )
          setAttributes(element, {
            style: `left:${left}%;right:${right}%;--lane:${span.lane}`,
            title: `${name}: ${formatTime(span.fromMs)} to ${span.toMs === toMs ? "now" : formatTime(span.toMs)}`,
          })
        },
      }
    },
  )
  return {
    element: make("div", { class: "chart" }, make("h2", {}, "Faults"), list),
    update(timeline) {
      setAttributes(list, { style: `--lanes:${timeline.faults.reduce((max, { lane }) => Math.max(max, lane + 1), 2)}` })
      show(timeline.faults.map((span) => [span, timeline]))
    },
  }
}
