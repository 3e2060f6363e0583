// `belvedere simulate`: the scenario that a seed draws, on the simulator.
import { integer } from "../../node/integer-option.ts"
import { knobsOf } from "../environment.ts"
import { type DrawOptions, drawScenario } from "../scenario/draw-scenario.ts"
import { parseScenario } from "../scenario/parse-scenario.ts"
import { simulate } from "../scenario/simulate.ts"
import { WORKLOADS } from "../workloads/find-workload.ts"
import { type SeedOptions, runCommand, runSeeds, seedCommand } from "./run-seeds.ts"

/** The options that decide what a seed draws. */
const DRAWING = ["nodes", "workload", "faults", "knobs"] as const

interface SimulateOptions extends SeedOptions {
  readonly nodes?: string
  readonly workload?: string
  readonly faults?: number
  readonly knobs?: string
  readonly print?: boolean
}

/** Sets the exit code. */
export function runSimulateCommand(words: readonly string[]): Promise<void> {
  return runCommand(seedCommand("simulate", "run a whole cluster in this process, with load and faults drawn from a seed")
    .option("--nodes <range>", "how many nodes: 5, or 3..7 (the default)")
    .option("--workload <names>", `comma separated: ${[...WORKLOADS.keys()].join(", ")}, or the path of a module (default: each in turn)`)
    .option("--faults <count>", "faults in a run (default: 4)", integer(0, 10_000))
    .option("--knobs <list>", 'in place of those drawn, as in "copies=3 sync=batch"')
    .option("--print", "print the seed's scenario, and run nothing")
    .action(run), words)
}

async function run(options: SimulateOptions): Promise<void> {
  const { nodes, workload, faults, knobs = "" } = options
  const drawing: DrawOptions = {
    knobs: knobsOf(knobs), ...(nodes === undefined ? {} : { nodes: rangeOf(nodes) }),
    ...(workload === undefined ? {} : { workloads: workload.split(",") }), ...(faults === undefined ? {} : { faults }),
  }
  const text = (seed: number): string => drawScenario(seed, drawing)
  if (options.print === true) return void process.stdout.write(text(options.seed))
  const title = (seed: number): string => {
    const scenario = parseScenario(text(seed))
    return `seed ${seed}, ${scenario.steps[0]?.text.slice("load ".length)} on ${scenario.knobs.nodes} nodes`
  }
  const given = DRAWING.flatMap((name) => (options[name] === undefined ? [] : [`--${name}`, String(options[name])]))
  await runSeeds({ title, text, run: simulate, words: ["simulate", ...given] }, options)
}

function rangeOf(text: string): readonly [number, number] {
  const [, from, to = from] = /^(\d+)(?:\.\.(\d+))?$/.exec(text) ?? []
  const [least, most] = [Number(from), Number(to)]
  if (!(least >= 1 && least <= most && most <= 50)) throw new Error(`--nodes: expected a number or a range within 1..50, not "${text}"`)
  return [least, most]
}
