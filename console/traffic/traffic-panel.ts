// The panel that charts the traffic of all clients, and starts and stops the sample workload.
import {
  MAX_SAMPLES,
  SAMPLE_KEYSPACE,
  type TrafficReport,
  type TrafficSample,
} from "../../cli/local/console/traffic-types.ts"
import { make, setAttributes, setText } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import { LEVELS } from "../frame/watch.ts"
import { CHART_SPECS } from "./chart-specs.ts"
import { Chart } from "./chart.ts"
import { makeFaultStrip, timelineOf } from "./timeline.ts"

const WINDOW_MINUTES = [1, 3, 10]

export function mount(element: HTMLElement, { request, command, onWatch }: PanelContext): void {
  let history: readonly TrafficSample[] = []
  let isRunning = false
  let pending: Promise<void> | null = null
  const button = make("button", { id: "workload", class: "primary", click: toggle }, "Start sample workload")
  const level = make(
    "select",
    { "aria-label": "Workload consistency" },
    ...LEVELS.map((name) => make("option", { selected: name === "QUORUM" }, name)),
  )
  const note = make("span", { class: "note" })
  const minutes = make(
    "select",
    { "aria-label": "Time range", change: draw },
    ...WINDOW_MINUTES.map((value) => make("option", { value }, `Last ${value} min`)),
  )
  const rows = [makeFaultStrip(), ...CHART_SPECS.map((spec) => new Chart(spec, spec === CHART_SPECS.at(-1)))]
  element.append(
    make("section", { class: "controls" }, button, level, note, minutes),
    make("section", { class: "charts" }, ...rows.map((row) => row.element)),
  )
  onWatch(() => void refresh())
  addEventListener("hashchange", () => requestAnimationFrame(draw))

  async function toggle(): Promise<void> {
    if (button.ariaDisabled === "true") return
    button.ariaDisabled = "true"
    await command(`/console/workload/${isRunning ? "stop" : "start"}`, { consistency: level.value })
    // A request that is under way may have been answered before the command.
    await pending
    await refresh()
    button.ariaDisabled = "false"
  }

  /** Errors are ignored, because the header reports a cluster that does not respond. */
  function refresh(): Promise<void> {
    pending ??= request<TrafficReport>("GET", `/console/traffic?after=${history.at(-1)?.atMs ?? 0}`)
      .then(show, () => undefined)
      .finally(() => (pending = null))
    return pending
  }

  function show({ samples, workload }: TrafficReport): void {
    history = [...history, ...samples].slice(-MAX_SAMPLES)
    isRunning = workload !== null
    if (workload !== null) level.value = workload
    level.disabled = isRunning
    setText(button, `${isRunning ? "Stop" : "Start"} sample workload`)
    setAttributes(button, { class: isRunning ? "" : "primary" })
    setText(
      note,
      isRunning
        ? `Using the keyspace ${SAMPLE_KEYSPACE}. Click a link to cut it.`
        : "The charts also show your own application's requests.",
    )
    draw()
  }

  function draw(): void {
    if (element.hidden) return
    const timeline = timelineOf(history, Number(minutes.value) * 60_000)
    for (const row of rows) row.update(timeline)
  }
}
