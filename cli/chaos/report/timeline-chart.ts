// Draws a run's timeline, with one row for each kind of fault, type of error and kind of finding.
import { type Markup, markup } from "./markup.ts"
import type { RunReport } from "./report.ts"
import { seconds } from "./wording.ts"

const TICKS = 5

interface Mark {
  readonly row: string
  readonly style: "fault" | "error" | "example"
  readonly startMs: number
  /** Absent for an instant. */
  readonly endMs?: number
  readonly text: string
}

export function timelineChart(run: RunReport): Markup {
  const marks = marksOf(run)
  if (marks.length === 0) return markup``
  const spanMs = marks.reduce((last, mark) => Math.max(last, mark.endMs ?? mark.startMs), run.endMs + 1) - run.startMs
  const percent = (ms: number): string => `${((100 * ms) / spanMs).toFixed(1)}%`
  const draw = ({ style, startMs, endMs = startMs, text }: Mark): Markup =>
    markup`<i class="${style}" style="left:${percent(startMs - run.startMs)};width:${percent(endMs - startMs)}"
      title="${seconds(startMs - run.startMs)}: ${text}">${endMs > startMs ? text : ""}</i>`
  const rows = [...Map.groupBy(marks, ({ row }) => row)].map(
    ([row, group]) => markup`<span>${row}</span><div class="track">${group.map(draw)}</div>`,
  )
  const ticks = Array.from({ length: TICKS + 1 }, (_, tick) => markup`<span>${seconds((tick * spanMs) / TICKS)}</span>`)
  return markup`<div class="chart" role="img" aria-label="Faults and errors over time, as listed below">
    ${rows}<span></span><div class="axis">${ticks}</div></div>`
}

function marksOf({ faults, events, errors, errorCounts, findings }: RunReport): Mark[] {
  return [
    ...faults.map(({ fault, ...times }): Mark => ({
      row: fault.split(" ", 1).join(),
      style: "fault",
      ...times,
      text: fault,
    })),
    ...events.map(({ atMs, text }): Mark => ({ row: "control API", style: "fault", startMs: atMs, text })),
    ...errors.map(({ atMs, type, node, statement }): Mark => ({
      row: `${type} (${errorCounts[type]})`,
      style: "error",
      startMs: atMs,
      text: `${node}: ${statement}`,
    })),
    ...findings.flatMap(({ kind, example }) =>
      example.map(({ atMs, text }): Mark => ({ row: kind, style: "example", startMs: atMs, text })),
    ),
  ]
}
