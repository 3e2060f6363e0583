// Renders a run's history as plain text or as a self-contained HTML page.
import type { HistoryEntry } from "./history.ts"
import type { RunResult } from "./scenario-run.ts"

/** Formats one line per entry: the start time in seconds, the actor, the statement, the response and the duration. */
export function textTimeLine(history: readonly HistoryEntry[]): string {
  const width = history.reduce((max, { actor }) => Math.max(max, actor.length), 0)
  return history
    .map((entry) => {
      const what = entry.outcome === "step" ? `== ${entry.text}` : `${entry.text} => ${entry.response}  ${took(entry)}`
      return `${`${seconds(entry.begunMs).padStart(8)}  ${entry.actor.padEnd(width)}  ${what}`.trimEnd()}\n`
    })
    .join("")
}

const STYLE = `
:root { color-scheme: light dark; font: 14px/1.5 system-ui, sans-serif }
body { max-width: 1300px; margin: 2em auto; padding: 0 1em }
pre, td { font: 12px/1.5 ui-monospace, monospace }
pre { padding: 1em; background: #8881; border-left: 4px solid var(--colour, #888); white-space: pre-wrap }
.done { --colour: #2a9d6f } .unknown { --colour: #e09b1a } .refused, .invalid { --colour: #d9485f } .step { --colour: #6f6fe0 }
svg { width: 100%; overflow: visible } text { fill: currentColor; font-size: 11px }
rect { fill: var(--colour) } line { stroke: var(--colour, #8883) } b { color: var(--colour); margin-right: 1.5em }
table { border-collapse: collapse; width: 100% } th { text-align: left } td, th { padding: 1px 8px; vertical-align: top }
td:first-child { border-left: 4px solid var(--colour); text-align: right } td:nth-child(2), td:last-child { white-space: nowrap }
tr.step { background: #6f6fe022; font-weight: bold } tr:target { background: #e09b1a55 }
#unusual:checked ~ table tr.done { display: none }`

/**
 * Renders a chart with a lane per client, a bar per statement and a vertical line per scenario step, followed by a
 * table of all entries.
 */
export function htmlTimeLine(title: string, scenario: string, { history, failure }: RunResult): string {
  const rows = history.map((entry, index) => {
    const cells = [
      seconds(entry.begunMs),
      entry.actor,
      entry.text,
      entry.response,
      entry.outcome === "step" ? "" : took(entry),
    ]
    return `<tr id="e${index}" class="${entry.outcome}">${cells.map((cell) => `<td>${escaped(cell)}`).join("")}`
  })
  return `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>${escaped(title)}</title><style>${STYLE}</style>
<h1>${escaped(title)}</h1>
<pre class="${failure === null ? "done" : "invalid"}">${escaped(failure?.message ?? "All checks passed.")}</pre>
<details><summary>The scenario</summary><pre>${escaped(scenario)}</pre></details>
<p><b class="done">■ done</b><b class="unknown">■ outcome unknown</b><b class="refused">■ refused</b><b class="step">│ step</b></p>
${lanes(history)}
<input type="checkbox" id="unusual"><label for="unusual">Only steps, and statements that failed</label>
<table><tr><th>seconds<th>actor<th>statement or step<th>response<th>duration
${rows.join("\n")}
</table></html>
`
}

const [LEFT, WIDTH, LANE, LABEL, LABEL_ROWS] = [140, 1050, 22, 13, 5]

function lanes(history: readonly HistoryEntry[]): string {
  // Omit the final check. A failing check retries for minutes, which would squeeze the rest of the chart into a corner.
  const shown = [...history.entries()].filter(([, { actor }]) => actor !== "check")
  const actors = [...new Set(shown.map(([, { actor }]) => actor))].toSorted()
  const endMs = shown.reduce((max, [, { begunMs, endedMs }]) => Math.max(max, endedMs ?? begunMs), 1)
  const x = (ms: number): number => Math.round(LEFT + (ms / endMs) * WIDTH)
  const y = (lane: number): number => (LABEL_ROWS + 1) * LABEL + lane * LANE
  const bottom = y(actors.length)
  const parts = actors.map((actor, lane) => `<text y="${y(lane) + 12}">${escaped(actor)}</text>`)
  for (let tick = 0; tick <= 10; tick++) {
    parts.push(
      `<text x="${x((endMs * tick) / 10)}" y="${bottom + 14}" text-anchor="middle">${((endMs * tick) / 10_000).toFixed(2)} s</text>`,
    )
  }
  let labels = 0
  for (const [index, { actor, text, response, outcome, begunMs, endedMs }] of shown) {
    const from = x(begunMs)
    let shape = `<rect x="${from}" y="${y(actors.indexOf(actor))}" width="${Math.max(2, x(endedMs ?? endMs) - from)}" height="16"/>`
    if (outcome === "step" && actor === "scenario") {
      const top = (labels++ % LABEL_ROWS) * LABEL
      shape = `<line x1="${from}" x2="${from}" y1="${top}" y2="${bottom}"/><text x="${from + 3}" y="${top + 10}">${escaped(text)}</text>`
    }
    parts.push(`<a href="#e${index}" class="${outcome}"><title>${escaped(`${text}\n${response}`)}</title>${shape}</a>`)
  }
  return `<svg viewBox="0 0 ${LEFT + WIDTH + 60} ${bottom + 30}">\n${parts.join("\n")}\n</svg>`
}

function seconds(ms: number): string {
  return (ms / 1000).toFixed(3)
}
function took({ begunMs, endedMs }: HistoryEntry): string {
  return endedMs === null ? "" : `(${(endedMs - begunMs).toFixed(1)} ms)`
}
function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;")
}
