// Shared by the `simulate` and `scenario` commands: runs a range of seeds in order, and reports the first that fails.
// Exit codes: 0 if all runs passed, 1 if one failed, 2 for a usage error.
import { writeFileSync } from "node:fs"
import { Command } from "commander"
import { installedProgramText } from "../local/command-text.ts"
import { integer } from "../options/integer-option.ts"
import { minimise } from "../../simulation/scenario/minimise.ts"
import type { RunResult } from "../../simulation/scenario/scenario-run.ts"
import type { SimulationResult } from "../../simulation/scenario/simulate.ts"
import { htmlTimeLine, textTimeLine } from "../../simulation/scenario/time-line.ts"

export interface SeedOptions {
  readonly seed: number
  readonly seeds: number
  readonly minimise?: string
  readonly timeline?: boolean
  readonly html?: string
}

/** The test that `runSeeds` runs for each seed. */
export interface Subject {
  title(seed: number): string
  /**
   * Returns the text of the seed's scenario file or, for `--workload operator`, of its plan
   * (simulation/operator/plan.ts).
   */
  text(seed: number): string
  run(text: string, seed: number): Promise<RunResult | SimulationResult>
  /** The arguments after `belvedere` that replay a run, without --seed. */
  readonly args: readonly string[]
}

export function seedCommand(name: string, description: string): Command {
  return new Command(`belvedere ${name}`)
    .description(description)
    .option("--seed <number>", "the first seed", integer(0, 2 ** 48), 1)
    .option("--seeds <count>", "number of seeds to run; stops at the first failure", integer(1, 2 ** 32), 1)
    .option("--minimise <file>", "shrink a failing run and write it as a scenario file")
    .option("--timeline", "print every statement and fault of the last run")
    .option("--html <file>", "write the timeline as an HTML page")
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
}

/** Parses the arguments and runs the command. Anything that its action throws is reported as a usage error. */
export async function runCommand(command: Command, args: readonly string[]): Promise<void> {
  await command
    .parseAsync(args, { from: "user" })
    .catch((error: unknown) => command.error(`error: ${(error as Error).message}`))
}

/** Runs the seeds in order until one fails. If one does, reports it, sets the exit code and returns false. */
export async function runSeeds(subject: Subject, options: SeedOptions): Promise<boolean> {
  const lastSeed = options.seed + options.seeds - 1
  for (let seed = options.seed; seed <= lastSeed; seed++) {
    const text = subject.text(seed)
    const title = subject.title(seed)
    const result = await subject.run(text, seed)
    if (result.failure === null) {
      print(`${title}: ok, ${statsText(result)}`)
      if (seed === lastSeed) render(title, text, result, options)
      continue
    }
    process.exitCode = 1
    print(`${title}: FAILED, ${statsText(result)}\n${failureText(result)}\nreplay: ${commandLine(subject.args, seed)}`)
    if (options.minimise !== undefined && "trace" in result) {
      const minimised = await minimise({ text, seed, result })
      writeFileSync(options.minimise, minimised.text)
      print(
        `\nminimised:\n${minimised.text}\n${failureText(minimised.result)}\nreplay: ${commandLine(["scenario", options.minimise], minimised.seed)}`,
      )
      render(`${options.minimise}, seed ${minimised.seed}`, minimised.text, minimised.result, options)
    } else render(title, text, result, options)
    return false
  }
  return true
}

function render(title: string, text: string, result: RunResult, { timeline, html }: SeedOptions): void {
  if (timeline === true) print(`\n${textTimeLine(result.history)}`)
  if (html !== undefined) writeFileSync(html, htmlTimeLine(title, text, result))
}

function failureText({ failure }: RunResult): string {
  const step = failure?.step ?? null
  return `${step === null ? (failure?.place ?? "at the start") : `at line ${step.line}: ${step.text}`}\n${failure?.message}`
}

function statsText(result: RunResult | SimulationResult): string {
  const statements = result.history.filter(({ outcome }) => outcome !== "step")
  const failed = statements.filter(({ outcome }) => outcome !== "done").length
  const seconds = ((result.history.at(-1)?.begunMs ?? 0) / 1000).toFixed(1)
  const simulated = "trace" in result ? `, ${result.events} events, trace ${result.trace}` : ""
  return `${statements.length} statements (${failed} hit by faults) in ${seconds} s${simulated}`
}

function commandLine(args: readonly string[], seed: number): string {
  const quoted = args.map((arg) => (/^[\w./,=:-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`))
  return `${import.meta.url.endsWith(".ts") ? "npm run belvedere --" : installedProgramText()} ${quoted.join(" ")} --seed ${seed}`
}

function print(text: string): void {
  process.stdout.write(`${text}\n`)
}
