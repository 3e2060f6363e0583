// The report for a terminal. It shows the timeline of one run: the first that failed, or else the first.
import { type MergedFinding, type Report, type RunReport, failuresOf } from "./report.ts"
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

const MAX_TIMELINE_LINES = 40

export function textReport(report: Report): string {
  const { runs, findings, replay } = report
  const shown = runs.find((run) => failuresOf(run).length > 0) ?? runs[0]
  const paragraphs = [
    shown === undefined ? [] : timeline(shown),
    ...findings.map(findingLines),
    runs.flatMap((run) => [
      `${runSummary(run)}. ${convergenceText(run.convergence)}`,
      ...warningsOf(run, report).flatMap((warning) => `  ${warning}`.split("\n")),
    ]),
    [`${headline(report)}.`, ...shrinkText(report), ...(replay === null ? [] : [`Replay: ${replay}`]), TIMING_NOTE],
  ]
  return paragraphs.map((lines) => lines.map((line) => `${printable(line)}\n`).join("")).join("\n")
}

function timeline(run: RunReport): string[] {
  const entries = timelineEntries(run)
  const omitted = entries.length - MAX_TIMELINE_LINES
  return [
    `Timeline of seed ${run.seed}${omitted > 0 ? ` (the HTML report has ${omitted} earlier lines)` : ""}`,
    ...entries.slice(-MAX_TIMELINE_LINES).map(({ time, text }) => `${time.padStart(10)}  ${text}`),
  ]
}

export function findingLines(finding: MergedFinding): string[] {
  return [
    `${finding.title} [${finding.kind}]${finding.isInferred ? " (inferred)" : ""}`,
    `  ${finding.statement}`,
    `  Seen ${frequencyText(finding)}. For example:`,
    ...finding.example.map(({ text }, index) => `    ${index + 1}. ${text}`),
    ...(finding.isInferred ? [`  ${INFERENCE_NOTE}`] : []),
    `  ${finding.advice}`,
  ]
}

/** Statements and values may hold line breaks and terminal escape sequences. */
function printable(line: string): string {
  return line.replaceAll(/\p{Cc}\s*/gu, " ")
}
