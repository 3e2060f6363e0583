// `belvedere chaos`: runs a command under one schedule of faults after another, and writes the reports.
//
//   schedule/   generates, saves and shrinks schedules
//   run/        performs one run on a cluster of its own
//   findings/   finds the application's mistakes in the recorded requests
//   report/     presents the results
//
// The runs that have finished are reported even if a later one is interrupted or cannot start.
import { randomInt } from "node:crypto"
import { accessSync, constants, mkdirSync, writeFileSync } from "node:fs"
import { basename } from "node:path"
import { STOP_SIGNALS } from "../../node/launcher/stop-requests.mjs"
import { layoutOf } from "../../node/members/local-layout.ts"
import { onStopSignal } from "../../node/process/stop-signals.ts"
import { type ChaosOptions, parseChaosOptions, replayCommand } from "./chaos-options.ts"
import { Secrets } from "./findings/secrets.ts"
import { reportStem, unusedStem } from "./report/file-names.ts"
import { htmlReport } from "./report/html-report.ts"
import { junitReport } from "./report/junit-report.ts"
import {
  type Report,
  type RunReport,
  type ShrinkReport,
  failuresOf,
  hasClusterFailed,
  isFailure,
  mergeFindings,
} from "./report/report.ts"
import { textReport } from "./report/text-report.ts"
import { counted, runSummary } from "./report/wording.ts"
import { type Run, type RunOptions, runOnce } from "./run/run-once.ts"
import { CommandStartError, EXIT, signalExitCode } from "./run/user-command.ts"
import { generateSchedule } from "./schedule/profiles.ts"
import { type Step, readSchedule, writeSchedule } from "./schedule/schedule.ts"
import { faultCount, shrinkSteps } from "./schedule/shrink.ts"

const RANDOM_SEEDS = 1_000_000
/** The application's timing varies, so a smaller schedule gets this many runs to fail. */
const SHRINK_ATTEMPTS = 2
const SHRUNK_EXTENSION = ".shrunk.json"

type Options = ChaosOptions & RunOptions

interface Results {
  readonly runs: RunReport[]
  shrunk: ShrinkReport | null
}

/** Runs the command with the arguments that follow `chaos`, and resolves with the exit code. */
export async function runChaosCommand(args: readonly string[]): Promise<number> {
  const given = parseChaosOptions(args)
  // Finish and clean up even if the reader of the output has closed the pipe.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined)
  const interrupt = interruptSignal()
  const options: Options = {
    ...given,
    nodeArguments: given.nodeOption ?? [],
    timeoutMs: given.timeout,
    isOutputRedirected: given.json === true,
    interrupt,
    secrets: new Secrets(given.showSecrets),
  }
  const results: Results = { runs: [], shrunk: null }
  const exitCode = await runAll(options, results).then(
    () => exitCodeOf(results.runs, options),
    (error: unknown) => (interrupt.aborted ? signalExitCode(interrupt.reason as NodeJS.Signals) : fail(error)),
  )
  if (results.runs.length === 0) return exitCode
  return publish(options, results, exitCode).then(() => exitCode, fail)
}

/** Returns a signal that is aborted with the name of the first stop signal. A second one leaves the rest to the watchdog. */
function interruptSignal(): AbortSignal {
  const controller = new AbortController()
  for (const name of STOP_SIGNALS) process.on(name, () => controller.abort(name))
  onStopSignal(
    () => controller.abort("SIGTERM"),
    () => process.exit(signalExitCode(controller.signal.reason as NodeJS.Signals)),
  )
  return controller.signal
}

async function runAll(options: Options, results: Results): Promise<void> {
  const { profile, nodes, replay, runs, seed = randomInt(RANDOM_SEEDS) } = options
  const saved = replay === undefined ? null : readSchedule(replay)
  mkdirSync(options.report, { recursive: true })
  accessSync(options.report, constants.W_OK)
  for (let index = 0; index < runs; index++) {
    const schedule = saved ?? generateSchedule(profile, seed + index, { nodes, ...layoutOf(options) }, options.steer)
    progress(`Run ${index + 1} of ${runs}: ${replay ?? `seed ${schedule.seed}, profile ${profile}`}`)
    const run = await runOnce(schedule, options)
    const [failure] = failuresOf(run.report)
    results.runs.push({ ...run.report, scheduleFile: failure === undefined ? null : saveFailure(run, options) })
    options.interrupt.throwIfAborted()
    if (runs > 1) progress(runSummary(run.report))
    if (failure !== undefined && options.shrink === true) return shrink(run, failure, options, results)
  }
}

/** Returns the path of the schedule. A replayed schedule is not saved again, because this run may have used less of it. */
function saveFailure({ schedule, log }: Run, options: Options): string {
  const { replay } = options
  const stem = unusedStem(options.report, `seed-${schedule.seed}`, [".json", ".log"])
  writeFileSync(`${stem}.log`, `${log.join("\n")}\n`)
  if (replay === undefined) writeSchedule(`${stem}.json`, schedule)
  return replay ?? `${stem}.json`
}

/** Saves each smaller schedule at once, so that an interruption loses no progress. */
async function shrink({ schedule }: Run, failure: string, options: Options, results: Results): Promise<void> {
  const scheduleFile = unusedStem(options.report, `seed-${schedule.seed}`, [SHRUNK_EXTENSION]) + SHRUNK_EXTENSION
  const save = (steps: readonly Step[]): void => {
    // The command may have deleted the directory.
    mkdirSync(options.report, { recursive: true })
    writeSchedule(scheduleFile, { ...schedule, steps })
    results.shrunk = {
      scheduleFile,
      faultsBefore: faultCount(schedule.steps),
      faults: steps.flatMap(({ faults }) => faults),
    }
  }
  save(schedule.steps)
  await shrinkSteps(schedule.steps, async (steps) => {
    for (let attempt = 0; attempt < SHRINK_ATTEMPTS; attempt++) {
      progress(`Shrinking: trying for the same failure (${failure}) with ${counted(faultCount(steps), "fault")}`)
      const { report } = await runOnce({ ...schedule, steps }, options)
      options.interrupt.throwIfAborted()
      if (!failuresOf(report).includes(failure)) continue
      save(steps)
      return true
    }
    return false
  })
}

function exitCodeOf(runs: readonly RunReport[], options: Options): number {
  const failed = runs.find(({ exitCode }) => exitCode !== 0)
  if (failed !== undefined) return failed.exitCode
  if (runs.some(hasClusterFailed)) return EXIT.chaosFailed
  return runs.some(({ findings }) => findings.some((finding) => isFailure(finding, options))) ? 1 : 0
}

async function publish(options: Options, { runs, shrunk }: Results, exitCode: number): Promise<void> {
  const file = (shrunk ?? runs.find(({ scheduleFile }) => scheduleFile !== null))?.scheduleFile ?? null
  const report: Report = {
    version: 1,
    command: options.secrets.words(options.command),
    profile: options.replay === undefined ? options.profile : null,
    exitCode,
    findings: mergeFindings(runs),
    runs,
    shrunk,
    replay: file === null ? null : replayCommand(options, file, options.secrets),
  }
  const formats = {
    txt: textReport(report),
    json: `${JSON.stringify(report, null, 2)}\n`,
    html: htmlReport(report),
    xml: junitReport(report, options),
  }
  await new Promise((resolve) => process.stdout.write(options.json ? formats.json : `\n${formats.txt}`, resolve))
  const stem = reportStem(options.report)
  for (const [extension, text] of Object.entries(formats)) writeFileSync(`${stem}.${extension}`, text)
  progress(`Wrote ${stem}.html, ${basename(stem)}.json, ${basename(stem)}.xml and ${basename(stem)}.txt`)
}

function progress(line: string): void {
  process.stderr.write(`chaos: ${line}\n`)
}

/** Prints the error and returns its exit code. */
function fail(error: unknown): number {
  process.stderr.write(`error: ${(error as Error).message}\n`)
  return error instanceof CommandStartError ? error.exitCode : EXIT.chaosFailed
}
