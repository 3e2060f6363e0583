// One chart with its legend. The legend shows the values under the pointer, or else the latest ones, as text.
import uPlot from "uplot"
import { keyedList, make, setText } from "../frame/dom.ts"
import type { ChartSpec } from "./chart-specs.ts"
import { type Timeline, formatTime, timelineOf } from "./timeline.ts"

/** traffic.css indents the strip of faults by the same width. */
const AXIS_WIDTH = 58
// These colours are translucent, so that they suit both the light and the dark theme.
const GRID = { stroke: "#808a9926", width: 1 }
const FAULT_FILL = "#e5484d17"

export class Chart {
  readonly element: HTMLElement
  readonly #spec: ChartSpec
  readonly #plot: uPlot
  readonly #showLegend: (entries: readonly (readonly [name: string, value: string])[]) => void
  #timeline = timelineOf([], 60_000)
  #names: readonly string[] = []

  constructor(spec: ChartSpec, hasTimeAxis: boolean) {
    this.#spec = spec
    const legend = make("ul", { class: "legend" })
    const area = make("div", { class: "plot", "aria-hidden": "true" })
    const heading = make("h2", {}, spec.title, " ", make("small", {}, spec.note))
    const caption = make("div", { class: "caption" }, heading, legend)
    this.element = make("div", { class: "chart", role: "figure", "aria-label": spec.title }, caption, area)
    this.#showLegend = keyedList(
      legend,
      ([name]) => name,
      ([name]) => {
        const value = make("b")
        const element = make("li", { style: `--series:${spec.colorOf(name)}` }, name, " ", value)
        return { element, update: ([, text]) => setText(value, text) }
      },
    )
    this.#plot = new uPlot(this.#options(area, hasTimeAxis), [[], []], area)
    new ResizeObserver(() => {
      if (area.clientWidth > 0) this.#plot.setSize({ width: area.clientWidth, height: area.clientHeight })
    }).observe(area)
  }

  update(timeline: Timeline): void {
    const { valuesOf, colorOf, absent } = this.#spec
    const rows = timeline.samples.map(valuesOf)
    const names = [...new Set(rows.flatMap((row) => Object.keys(row)))].toSorted()
    if (names.join() !== this.#names.join()) {
      while (this.#plot.series.length > 2) this.#plot.delSeries(2)
      for (const stroke of names.map(colorOf))
        this.#plot.addSeries({
          stroke,
          width: 1.75,
          points: { show: true, size: 4, fill: stroke, filter: isolatedPoints },
        })
    }
    this.#timeline = timeline
    this.#names = names
    const series = names.map((name) => rows.map((row) => row[name] ?? absent))
    this.#plot.setData([timeline.samples.map(({ atMs }) => atMs), rows.map(() => 0), ...series])
    this.#updateLegend(this.#plot)
  }

  #options(area: HTMLElement, hasTimeAxis: boolean): uPlot.Options {
    const { format, minTop } = this.#spec
    const stroke = (): string => getComputedStyle(area).color
    const axis = { stroke, font: "11px system-ui, sans-serif", grid: GRID, ticks: { show: false } }
    return {
      width: 600,
      height: 100,
      ms: 1,
      padding: [8, 0, hasTimeAxis ? 0 : 8, 0],
      legend: { show: false },
      // Keep the cursor's points: without them, uPlot throws in delSeries.
      cursor: { y: false, points: { size: 6 }, drag: { x: false, y: false }, sync: { key: "traffic" } },
      // An invisible series of zeros keeps the axes of a chart that has no other series.
      series: [{}, { points: { show: false } }],
      scales: {
        x: { range: () => [this.#timeline.fromMs, this.#timeline.toMs] },
        y: { range: (_, __, max) => [0, Math.max(minTop, max * 1.1)] },
      },
      axes: [
        {
          ...axis,
          space: 90,
          size: hasTimeAxis ? 22 : 0,
          values: (plot, ticks) => ticks.map((atMs) => (hasTimeAxis ? this.#timeLabel(plot, atMs) : "")),
        },
        { ...axis, space: 18, size: AXIS_WIDTH, values: (_, ticks) => ticks.map(format) },
      ],
      hooks: { drawAxes: [(plot) => this.#shadeFaults(plot)], setCursor: [(plot) => this.#updateLegend(plot)] },
    }
  }

  /** Omits a label that the right edge would cut off. */
  #timeLabel({ width }: uPlot, atMs: number): string {
    const { fromMs, toMs } = this.#timeline
    return ((toMs - atMs) / (toMs - fromMs)) * (width - AXIS_WIDTH) < 26 ? "" : formatTime(atMs)
  }

  #shadeFaults(plot: uPlot): void {
    const { ctx, bbox } = plot
    const bands = new Path2D()
    for (const { fromMs, toMs } of this.#timeline.faults) {
      const left = Math.max(bbox.left, plot.valToPos(fromMs, "x", true))
      bands.rect(left, bbox.top, plot.valToPos(toMs, "x", true) - left, bbox.height)
    }
    ctx.save()
    ctx.fillStyle = FAULT_FILL
    ctx.fill(bands)
    ctx.restore()
  }

  #updateLegend({ cursor }: uPlot): void {
    const { valuesOf, format, absent } = this.#spec
    const sample = this.#timeline.samples.at(cursor.idx ?? -1)
    const values = sample === undefined ? {} : valuesOf(sample)
    const textOf = (value: number | null): string => (value === null ? "–" : format(value))
    this.#showLegend(this.#names.map((name) => [name, textOf(values[name] ?? absent)]))
  }
}

/** Returns the indexes of the values between two gaps, which a line cannot show. */
function isolatedPoints({ data }: uPlot, series: number): number[] {
  const isPresent = Array.from<number | null | undefined>(data[series] ?? []).map((value) => value !== null)
  return [...isPresent.keys()].filter((index) => isPresent[index] && !isPresent[index - 1] && !isPresent[index + 1])
}
