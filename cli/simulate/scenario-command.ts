// The `belvedere scenario` command: runs scenario files on the simulator, on processes or on containers.
import { readFileSync } from "node:fs"
import { Option } from "commander"
import { onStopSignal } from "../../node/process/stop-signals.ts"
import { parseScenario } from "../../simulation/scenario/parse-scenario.ts"
import { runForReal } from "../../simulation/scenario/run-for-real.ts"
import { simulate } from "../../simulation/scenario/simulate.ts"
import { type SeedOptions, type Subject, runCommand, runSeeds, seedCommand } from "./run-seeds.ts"
import { decodeText } from "../../node/support/decode-text.ts"

const TESTBEDS = ["simulator", "processes", "containers"] as const

interface ScenarioOptions extends SeedOptions {
  readonly on: (typeof TESTBEDS)[number]
  readonly image: string
}

/** Runs the command with the arguments that follow `scenario`, and sets the exit code. */
export function runScenarioCommand(args: readonly string[]): Promise<void> {
  return runCommand(
    seedCommand("scenario", "run scenario files, each on a new cluster, until one fails")
      .argument("<files...>", "the scenario files, which run in this order")
      .addOption(new Option("--on <testbed>", "where to run the nodes").choices(TESTBEDS).default("simulator"))
      .option(
        "--image <name>",
        "the container image; the engine is docker unless CONTAINER_CLI names another",
        "belvedere",
      )
      .action(runFiles),
    args,
  )
}

async function runFiles(files: readonly string[], options: ScenarioOptions): Promise<void> {
  const { on, image } = options
  if (options.minimise !== undefined && on !== "simulator")
    throw new Error("only runs of the simulator can be minimised")
  // Parse all files first, so that a syntax error in the last one is reported before the first one runs.
  const texts = new Map(files.map((file) => [file, readScenario(file)]))
  const where = on === "simulator" ? [] : ["--on", on, ...(on === "containers" ? ["--image", image] : [])]
  let run: Subject["run"] = (text, seed) => simulate(parseScenario(text), seed)
  let isInterrupted = false as boolean
  if (on !== "simulator") {
    const interrupted = new Promise<void>((resolve) => onStopSignal(resolve)).then(() => (isInterrupted = true))
    run = (text, seed) =>
      runForReal(parseScenario(text), seed, { interrupted, ...(on === "containers" ? { image } : {}) })
  }
  for (const [file, text] of texts) {
    const subject: Subject = {
      title: (seed) => `${file}, seed ${seed}`,
      text: () => text,
      run,
      args: ["scenario", file, ...where],
    }
    if (!(await runSeeds(subject, options))) break
  }
  // Exit explicitly, because the interrupted step may still be waiting and would keep the process alive.
  if (isInterrupted) process.exit(1)
}

function readScenario(file: string): string {
  const text = decodeText(readFileSync(file), { name: file })
  try {
    parseScenario(text)
  } catch (error) {
    throw new Error(`${file}: ${(error as Error).message}`)
  }
  return text
}
