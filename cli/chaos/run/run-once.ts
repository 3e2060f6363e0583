// One run: a new cluster, the command under a schedule, the convergence check and the analysis.
import { analyze } from "../findings/analyze.ts"
import type { Secrets } from "../findings/secrets.ts"
import type { RunReport } from "../report/report.ts"
import type { SavedSchedule, Schedule } from "../schedule/schedule.ts"
import { checkConvergence } from "./convergence.ts"
import { injectEarly, playSchedule } from "./play-schedule.ts"
import { type ClusterOptions, withTemporaryCluster } from "./temporary-cluster.ts"
import { type CommandOptions, runUserCommand } from "./user-command.ts"

export type RunOptions = ClusterOptions & CommandOptions & { readonly secrets: Secrets }

export interface Run {
  readonly report: RunReport
  /** The part of the schedule that the command lasted for. */
  readonly schedule: SavedSchedule
  /** The last lines of the nodes' logs. */
  readonly log: readonly string[]
}

const INTERRUPTED = { state: "unknown", problems: ["the run was interrupted"] } as const

/** Rejects if the command could not be started. An interrupted run has findings, but no convergence check. */
export function runOnce({ seed, steps, ...shape }: Schedule, options: RunOptions): Promise<Run> {
  const { interrupt, secrets } = options
  return withTemporaryCluster(shape, options, async ({ cluster, watchdog, logs, events, crashes, variables }) => {
    const early = await injectEarly(cluster, steps)
    const startMs = Date.now()
    const ended = new AbortController()
    const playing = playSchedule(cluster, steps, early, AbortSignal.any([ended.signal, interrupt]))
    const environment = { ...variables, BELVEDERE_SEED: String(seed) }
    const exitCode = await runUserCommand(options, environment, watchdog).finally(() => ended.abort())
    const endMs = Date.now()
    const played = await playing
    const convergence = await checkConvergence(cluster, interrupt)
    const directories = cluster.nodes.map(({ dataDirectory }) => dataDirectory)
    const analysis = await analyze(directories, startMs, secrets)
    const hide = (text: string): string => secrets.text(text)
    const report: RunReport = {
      seed,
      exitCode,
      startMs,
      endMs,
      faults: played.faults,
      events: events.after(0).map(({ atMs, text }) => ({ atMs, text: hide(text) })),
      ...analysis,
      convergence: interrupt.aborted
        ? { ...convergence, ...INTERRUPTED }
        : { ...convergence, problems: convergence.problems.map(hide) },
      problems: interrupt.aborted ? [] : [...crashes, ...played.problems].map(hide),
      scheduleFile: null,
    }
    const log = logs.after(0).map(({ node, text }) => `${node} ${hide(text)}`)
    return { report, schedule: { seed, ...shape, steps: played.steps }, log }
  })
}
