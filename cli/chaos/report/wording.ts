// The sentences that the text report and the HTML report have in common.
import { type Convergence, type MergedFinding, type Report, type RunReport, failuresOf } from "./report.ts"

export const TIMING_NOTE =
  "A seed or a schedule repeats the faults, not the application's timing, so a failure may need several runs to recur."
export const INFERENCE_NOTE = "This is inferred from the pattern of requests. Check it against the application's code."
const MAX_LISTED_SEEDS = 10

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`
}

export function headline({ runs, findings }: Report): string {
  const passed = runs.filter((run) => failuresOf(run).length === 0).length
  const inferred = findings.filter(({ isInferred }) => isInferred).length
  const note = inferred === 0 ? "" : ` (${inferred} inferred)`
  return `${passed} of ${counted(runs.length, "run")} passed, with ${counted(findings.length, "finding")}${note}`
}

export function runSummary(run: RunReport): string {
  const failures = failuresOf(run)
  const errors = Object.values(run.errorCounts).reduce((sum, count) => sum + count, 0)
  const counts = [counted(run.faults.length, "fault"), counted(run.requests, "request"), counted(errors, "error")]
  return `Seed ${run.seed} ${failures.length === 0 ? "passed" : `failed (${failures.join(", ")})`}: ${counts.join(", ")}`
}

/** What limits the meaning of a run's result. */
export function warningsOf(
  { requests, faults, isComplete, problems, undecided, earlyViewReads }: RunReport,
  { profile }: Report,
): string[] {
  const warnings = problems.map((problem) => `Cluster failure: ${problem}`)
  if (requests === 0) warnings.push("The command read and wrote no table. Does it connect to BELVEDERE_CONTACT_POINTS?")
  else if (faults.length === 0 && profile !== "none") warnings.push("The command ended before the first fault.")
  if (!isComplete) warnings.push("Some requests exceeded the limits of recording, so findings may be missing.")
  for (const { statement, count } of undecided)
    warnings.push(
      `A write that is not idempotent was applied with an unknown outcome, and an identical one followed (${counted(count, "time")}). ` +
        `Check that the application does not retry it: ${statement}`,
    )
  for (const { view, statement, count } of earlyViewReads)
    warnings.push(
      `The asynchronous view ${view} was read right after a write to its table (${counted(count, "time")}), and may miss that write. ` +
        `If the read needs it, run WAIT FOR VIEW ${view} USING CONSISTENCY QUORUM first, or give the view REFRESH ON COMMIT, ` +
        `and write and read at QUORUM: ${statement}`,
    )
  return warnings
}

export function convergenceText(convergence: Convergence): string {
  const { state, repairedMutations, verifiedViews, skippedViews, problems } = convergence
  if (state === "unknown") return `Convergence could not be checked: ${problems.join("; ")}.`
  if (state === "diverged") return `The cluster did not converge: ${problems.join("; ")}.`
  const repair = repairedMutations === 0 ? "" : ` after a repair of ${counted(repairedMutations, "mutation")}`
  const verified = verifiedViews === 0 ? "" : `; ${counted(verifiedViews, "view")} verified`
  const skipped = skippedViews === 0 ? "" : `; ${counted(skippedViews, "view")} skipped (updated only by REFRESH)`
  return `Replicas converged${repair}${verified}${skipped}.`
}

export function frequencyText({ count, seeds }: MergedFinding): string {
  const unique = [...new Set(seeds)]
  const rest = unique.length > MAX_LISTED_SEEDS ? ` and ${unique.length - MAX_LISTED_SEEDS} more` : ""
  return `${counted(count, "time")}, with seed${unique.length === 1 ? "" : "s"} ${unique.slice(0, MAX_LISTED_SEEDS).join(", ")}${rest}`
}

export function shrinkText({ shrunk }: Report): string[] {
  if (shrunk === null) return []
  if (shrunk.faults.length === 0) return ["The failure also occurs without any fault."]
  return [
    `Shrinking kept ${shrunk.faults.length} of ${counted(shrunk.faultsBefore, "fault")}: ${shrunk.faults.join("; ")}`,
  ]
}

/** Lists the faults and events in order of time, with the errors between them grouped by type. */
export function timelineEntries(run: RunReport): { readonly time: string; readonly text: string }[] {
  const causes = [
    ...run.faults.map(({ fault, startMs, endMs }) => ({
      atMs: startMs,
      text: `${fault}, for ${seconds(endMs - startMs)}`,
    })),
    ...run.events,
  ].toSorted((a, b) => a.atMs - b.atMs)
  const isSample = Object.values(run.errorCounts).reduce((sum, count) => sum + count, 0) > run.errors.length
  const groups = Map.groupBy(
    run.errors,
    ({ atMs, type }) => `${causes.findLastIndex((each) => each.atMs <= atMs)} ${type}`,
  )
  const errors = [...groups.values()].flatMap((group) =>
    group.slice(0, 1).map(({ atMs, type, statement }) => ({
      atMs,
      text: `  ${isSample ? "at least " : ""}${group.length} x ${type}, first for ${statement}`,
    })),
  )
  return [...causes, ...errors, { atMs: run.endMs, text: `the command ended with exit code ${run.exitCode}` }]
    .toSorted((a, b) => a.atMs - b.atMs)
    .map(({ atMs, text }) => ({ time: seconds(atMs - run.startMs), text }))
}
