// The result of `belvedere chaos`. It is serialized as report.json; property names are part of the format. Times are
// in milliseconds since 1970.
import type { Analysis, Finding } from "../findings/analyze.ts"
import { shapeOf } from "../../../node/faults/statement-shape.ts"

export interface InjectedFault {
  readonly fault: string
  readonly startMs: number
  readonly endMs: number
}

export interface Convergence {
  readonly state: "converged" | "diverged" | "unknown"
  /** The mutations that repair sent to replicas which lacked them. */
  readonly repairedMutations: number
  readonly verifiedViews: number
  /** The views that only a refresh updates, which may differ from their tables. */
  readonly skippedViews: number
  readonly problems: readonly string[]
}

export interface RunReport extends Analysis {
  readonly seed: number
  /** The command's exit code, and when it started and ended. */
  readonly exitCode: number
  readonly startMs: number
  readonly endMs: number
  readonly faults: readonly InjectedFault[]
  /** What the command did through the control API. */
  readonly events: readonly { readonly atMs: number; readonly text: string }[]
  readonly convergence: Convergence
  /** Failures of the cluster itself, such as a node that crashed. */
  readonly problems: readonly string[]
  /** Null if the run passed. */
  readonly scheduleFile: string | null
}

/** A finding with its count over all runs. The example is from the first of `seeds`. */
export interface MergedFinding extends Finding {
  readonly seeds: readonly number[]
}

export interface ShrinkReport {
  readonly scheduleFile: string
  readonly faultsBefore: number
  readonly faults: readonly string[]
}

export interface Report {
  readonly version: 1
  readonly command: readonly string[]
  /** Null for a replay. */
  readonly profile: string | null
  readonly exitCode: number
  readonly findings: readonly MergedFinding[]
  readonly runs: readonly RunReport[]
  readonly shrunk: ShrinkReport | null
  /** The command line that replays the first failure, or null if there was none. */
  readonly replay: string | null
}

export interface FailurePolicy {
  readonly failOnFindings?: true
  readonly failOnInferences?: true
}

/** Whether the finding sets the exit code. */
export function isFailure({ isInferred }: Finding, { failOnFindings, failOnInferences }: FailurePolicy): boolean {
  return failOnInferences === true || (failOnFindings === true && !isInferred)
}

export function hasClusterFailed({ convergence, problems }: RunReport): boolean {
  return convergence.state !== "converged" || problems.length > 0
}

/** Names the ways in which a run failed, the most important first. The list is empty if it passed. */
export function failuresOf(run: RunReport): string[] {
  return [
    ...(run.exitCode === 0 ? [] : [`exit code ${run.exitCode}`]),
    ...(hasClusterFailed(run) ? ["cluster check"] : []),
    ...new Set(run.findings.toSorted((a, b) => Number(a.isInferred) - Number(b.isInferred)).map(({ kind }) => kind)),
  ]
}

export function mergeFindings(runs: readonly RunReport[]): MergedFinding[] {
  const merged = new Map<string, MergedFinding>()
  for (const { seed, findings } of runs) {
    for (const finding of findings) {
      const key = `${finding.title}\0${shapeOf(finding.statement)}`
      const before = merged.get(key) ?? { ...finding, count: 0, seeds: [] }
      const count = before.count + finding.count
      if (before.isInferred && !finding.isInferred)
        merged.set(key, { ...finding, count, seeds: [seed, ...before.seeds] })
      else merged.set(key, { ...before, count, seeds: [...before.seeds, seed] })
    }
  }
  return [...merged.values()]
}
