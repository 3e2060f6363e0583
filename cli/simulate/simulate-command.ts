// The `belvedere simulate` command: generates a scenario (a script of client load and faults) from each seed, and runs
// it on the simulator. A knob is a simulation setting that is drawn from the seed unless --knobs overrides it.
import { integer } from "../options/integer-option.ts"
import { knobsOf } from "../../simulation/cluster/environment.ts"
import { type Plan, drawPairPlan, drawPlan, planText } from "../../simulation/operator/plan.ts"
import { runOperator } from "../../simulation/operator/run-operator.ts"
import { type DrawOptions, drawScenario } from "../../simulation/scenario/draw-scenario.ts"
import { parseScenario } from "../../simulation/scenario/parse-scenario.ts"
import { simulate } from "../../simulation/scenario/simulate.ts"
import { WORKLOADS } from "../../simulation/workloads/find-workload.ts"
import { type SeedOptions, runCommand, runSeeds, seedCommand } from "./run-seeds.ts"
import { planWithTransactions, transactionsExtension } from "../../simulation/operator/with-transactions.ts"

/** The options that affect the generated scenario, and that the replay command must therefore repeat. */
const GENERATION_OPTIONS = ["nodes", "workload", "faults", "knobs"] as const
/**
 * The operator workload (simulation/operator/) performs cluster operations such as adding and removing nodes. It
 * chooses its own faults as it runs, so a scenario's `load` step cannot name it.
 */
const OPERATOR = "operator"
const OVERLAPS = "overlaps"

interface SimulateOptions extends SeedOptions {
  readonly nodes?: string
  readonly workload?: string
  readonly faults?: number
  readonly knobs?: string
  readonly damage: boolean
  readonly print?: boolean
}

/** Runs the command with the arguments that follow `simulate`, and sets the exit code. */
export function runSimulateCommand(args: readonly string[]): Promise<void> {
  return runCommand(
    seedCommand("simulate", "run a whole cluster in this process, with load and faults drawn from a seed")
      .option("--nodes <range>", "number of nodes, such as 5, or a range (default: 3..7; for operator, 3..5)")
      .option(
        "--workload <names>",
        `comma separated: ${[...WORKLOADS.keys()].join(", ")}, or the path of a module (default: the first eight in turn); or ${OPERATOR}, alone or with transactions; or ${OVERLAPS}`,
      )
      .option(
        "--faults <count>",
        `faults per run (default: 4); for ${OPERATOR}, operations per run (default: 4 to 7)`,
        integer(0, 10_000),
      )
      .option("--knobs <list>", 'override settings that are drawn from the seed, as in "copies=3 sync=batch"')
      .option("--no-damage", `for ${OPERATOR}: leave out damaged files, forced commands and interrupted restores`)
      .option("--print", "print the seed's scenario without running it")
      .action(run),
    args,
  )
}

async function run(options: SimulateOptions): Promise<void> {
  const { nodes, workload, faults, knobs = "" } = options
  if (workload?.split(",").includes(OPERATOR) === true) return runOperatorSeeds(options)
  if (!options.damage) throw new Error(`--no-damage applies only to the workload ${OPERATOR}`)
  if (workload === OVERLAPS) return runOverlapSeeds(options)
  const drawing: DrawOptions = {
    knobs: knobsOf(knobs),
    ...(nodes === undefined ? {} : { nodes: rangeOf(nodes) }),
    ...(workload === undefined ? {} : { workloads: workload.split(",") }),
    ...(faults === undefined ? {} : { faults }),
  }
  const text = (seed: number): string => drawScenario(seed, drawing)
  if (options.print === true) return void process.stdout.write(text(options.seed))
  const title = (seed: number): string => {
    const scenario = parseScenario(text(seed))
    return `seed ${seed}, ${scenario.steps[0]?.text.slice("load ".length)} on ${scenario.knobs.nodes} nodes`
  }
  await runSeeds(
    { title, text, run: (drawn, seed) => simulate(parseScenario(drawn), seed), args: replayArgs(options) },
    options,
  )
}

async function runOperatorSeeds(options: SimulateOptions): Promise<void> {
  const { nodes, workload, faults } = options
  const others = workload
    ?.split(",")
    .filter((name) => name !== OPERATOR)
    .join()
  if (others !== "" && others !== "transactions")
    throw new Error(`the workload ${OPERATOR} cannot be combined with others, except transactions`)
  for (const name of ["knobs", "minimise"] as const) {
    if (options[name] !== undefined) throw new Error(`--${name} does not apply to the workload ${OPERATOR}`)
  }
  const drawn = (seed: number): Plan =>
    drawPlan(seed, {
      allowsDamage: options.damage,
      ...(nodes === undefined ? {} : { nodes: rangeOf(nodes) }),
      ...(faults === undefined ? {} : { operations: faults }),
    })
  const planOf = others === "" ? drawn : (seed: number): Plan => planWithTransactions(drawn(seed))
  const extend = others === "" ? undefined : transactionsExtension
  const text = (seed: number): string => planText(planOf(seed))
  if (options.print === true) return void process.stdout.write(text(options.seed))
  const title = (seed: number): string =>
    `seed ${seed}, ${workload} on ${planOf(seed).nodes} nodes (${[...planOf(seed).kinds, ...planOf(seed).damageKinds].join(", ")})`
  await runSeeds(
    { title, text, run: (_, seed) => runOperator(planOf(seed), extend), args: replayArgs(options) },
    options,
  )
}

async function runOverlapSeeds(options: SimulateOptions): Promise<void> {
  for (const name of ["nodes", "faults", "knobs", "minimise"] as const) {
    if (options[name] !== undefined) throw new Error(`--${name} does not apply to the workload ${OVERLAPS}`)
  }
  const text = (seed: number): string => planText(drawPairPlan(seed))
  if (options.print === true) return void process.stdout.write(text(options.seed))
  const title = (seed: number): string => `seed ${seed}, ${OVERLAPS} (${drawPairPlan(seed).pair?.join(", then ")})`
  await runSeeds({ title, text, run: (_, seed) => runOperator(drawPairPlan(seed)), args: replayArgs(options) }, options)
}

function replayArgs(options: SimulateOptions): string[] {
  return [
    "simulate",
    ...GENERATION_OPTIONS.flatMap((name) => (options[name] === undefined ? [] : [`--${name}`, String(options[name])])),
    ...(options.damage ? [] : ["--no-damage"]),
  ]
}

function rangeOf(text: string): readonly [number, number] {
  const [, from, to = from] = /^(\d+)(?:\.\.(\d+))?$/.exec(text) ?? []
  const [min, max] = [Number(from), Number(to)]
  if (!(min >= 1 && min <= max && max <= 50))
    throw new Error(`--nodes: expected a number or a range within 1..50, not "${text}"`)
  return [min, max]
}
