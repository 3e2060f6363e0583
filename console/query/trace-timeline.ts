// Draws a trace: one lane for each node on a common time axis, and the list of events below.
import type { TraceEvent, TraceResponse } from "../../cli/local/console/query-responses.ts"
import { make } from "../frame/dom.ts"
import { colorOf } from "../frame/watch.ts"

const MAX_TICKS = 6

export function makeTimeline({ events, durationMicros, isCut }: TraceResponse, coordinator: string): HTMLElement {
  const endMicros = Math.max(1, durationMicros, events.at(-1)?.atMicros ?? 0)
  const percent = (micros: number): string => `${(100 * micros) / endMicros}%`
  const items = events.map((event) => makeEvent(event, percent(event.atMicros)))
  const lanes = [...new Set([coordinator, ...events.map(({ node }) => node).toSorted()])].map((node) => {
    const own = items.filter(({ event }) => event.node === node)
    const [from, to] =
      node === coordinator ? [0, durationMicros] : [own[0]?.event.atMicros ?? 0, own.at(-1)?.event.atMicros ?? 0]
    const track = make(
      "div",
      { class: "trace-track" },
      make("i", { class: "trace-span", style: `left: ${percent(from)}; width: ${percent(to - from)}` }),
      make("i", { class: "trace-response", style: `left: ${percent(durationMicros)}` }),
      ...own.map(({ dot }) => dot),
    )
    return make("div", { class: "trace-lane", style: `color: ${colorOf(node)}` }, make("b", {}, node), track)
  })
  const ticks = ticksUpTo(endMicros).map((micros) =>
    make("span", { style: `left: ${percent(micros)}` }, `${micros / 1000} ms`),
  )
  const caption = `The dashed line is the response of ${coordinator}, after ${millis(durationMicros)}.`
  return make(
    "div",
    { id: "trace" },
    make(
      "figure",
      {},
      make("div", { class: "trace-axis" }, ...ticks),
      ...lanes,
      make("figcaption", { class: "note" }, caption, isCut ? ` Only the first ${events.length} events are shown.` : ""),
    ),
    make("ol", { "aria-label": "Trace events" }, ...items.map(({ line }) => line)),
  )
}

/** Pointing at the dot or the line highlights both. */
function makeEvent(event: TraceEvent, left: string): { event: TraceEvent; dot: HTMLElement; line: HTMLElement } {
  const { node, atMicros, activity } = event
  const highlight = (isOn: boolean) => (): void => {
    for (const each of [dot, line]) each.classList.toggle("pointed", isOn)
  }
  const pointing = { pointerenter: highlight(true), pointerleave: highlight(false) }
  const dot = make("i", { class: "trace-dot", style: `left: ${left}`, title: activity, ...pointing })
  const name = make("b", { style: `color: ${colorOf(node)}` }, node)
  const line = make("li", pointing, make("time", {}, millis(atMicros)), name, make("span", {}, activity))
  return { event, dot, line }
}

function ticksUpTo(end: number): number[] {
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(end / MAX_TICKS)))
  const step = unit * ([1, 2, 5].find((factor) => factor * unit * MAX_TICKS >= end) ?? 10)
  return Array.from({ length: Math.floor(end / step) + 1 }, (_, index) => index * step)
}

function millis(micros: number): string {
  return `${(micros / 1000).toFixed(2)} ms`
}
