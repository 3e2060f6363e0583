// The report as one HTML file, which has no scripts and loads nothing.
import { shellWord } from "../../local/command-text.ts"
import { type Markup, markup } from "./markup.ts"
import { type MergedFinding, type Report, type RunReport, failuresOf } from "./report.ts"
import { timelineChart } from "./timeline-chart.ts"
import {
  INFERENCE_NOTE,
  TIMING_NOTE,
  convergenceText,
  frequencyText,
  headline,
  runSummary,
  shrinkText,
  timelineEntries,
  warningsOf,
} from "./wording.ts"

const STYLE = markup`
:root { color-scheme: light dark; --line: #8884; --shade: #8881; --red: #d6453d; --green: #2c9558; --amber: #d98a00 }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 72rem; margin: 2rem auto; padding: 0 1rem; overflow-wrap: anywhere }
h1, h3 { margin: 0 }
p, ol, pre { margin: .5rem 0 }
pre { background: var(--shade); padding: .5rem .75rem; white-space: pre-wrap }
summary { cursor: pointer }
.note, .axis { opacity: .75 }
.card { border: 1px solid var(--line); border-left: 4px solid var(--amber); padding: .6rem 1rem; margin: .6rem 0 }
.passed { border-left-color: var(--green) }
.failed { border-left-color: var(--red) }
.chart { display: grid; grid-template-columns: max-content 1fr; gap: 3px .75rem; margin: 1rem 0; font-size: 13px }
.axis { display: flex; justify-content: space-between }
.track { position: relative; height: 22px; background: var(--shade) }
.track i { position: absolute; height: 100%; min-width: 3px; overflow: hidden; white-space: nowrap;
  text-overflow: ellipsis; text-indent: 4px; font: 12px/22px system-ui, sans-serif; color: white }
.fault { background: #3d67b1 }
.error { background: var(--red) }
.example { background: var(--amber) }
`

export function htmlReport(report: Report): string {
  const { command, profile, findings, runs, replay } = report
  const opened = runs.find((run) => failuresOf(run).length > 0) ?? runs[0]
  return markup`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>belvedere chaos: ${headline(report)}</title>
<style>${STYLE}</style>
<h1>${headline(report)}</h1>
<p>belvedere chaos ran <code>${command.map(shellWord).join(" ")}</code>
  under ${profile === null ? "a saved schedule" : markup`the profile <b>${profile}</b>`}.</p>
${shrinkText(report).map((text) => markup`<p>${text}</p>`)}
${replay === null ? "" : markup`<p>To replay the first failure:</p><pre>${replay}</pre>`}
<p class="note">${TIMING_NOTE}</p>
${findings.length === 0 ? "" : markup`<h2>Findings</h2>${findings.map(findingCard)}`}
<h2>Runs</h2>
${runs.map((run) => runCard(run, report, run === opened))}
</html>
`.source
}

function findingCard(finding: MergedFinding): Markup {
  return markup`<article class="card">
  <h3>${finding.title}${finding.isInferred ? " (inferred)" : ""}</h3>
  <pre>${finding.statement}</pre>
  <p class="note">${finding.kind}: seen ${frequencyText(finding)}. For example:</p>
  <ol>${finding.example.map(({ text }) => markup`<li>${text}</li>`)}</ol>
  ${finding.isInferred ? markup`<p class="note">${INFERENCE_NOTE}</p>` : ""}
  <p><b>Fix:</b> ${finding.advice}</p>
</article>`
}

function runCard(run: RunReport, report: Report, isOpen: boolean): Markup {
  const lines = timelineEntries(run).map(({ time, text }) => `${time.padStart(9)}  ${text}\n`)
  return markup`<details class="card ${failuresOf(run).length === 0 ? "passed" : "failed"}" ${isOpen ? "open" : ""}>
  <summary>${runSummary(run)}</summary>
  ${warningsOf(run, report).map((warning) => markup`<p><b>${warning}</b></p>`)}
  ${timelineChart(run)}
  <p>${convergenceText(run.convergence)}</p>
  ${run.scheduleFile === null ? "" : markup`<p>Schedule: <code>${run.scheduleFile}</code></p>`}
  <details><summary>The timeline as a list</summary><pre>${lines}</pre></details>
</details>`
}
