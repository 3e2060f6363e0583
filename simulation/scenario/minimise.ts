// Makes a scenario that fails smaller for as long as it fails in the same way: steps are left out, knobs set to calm,
// waits halved.
//
// Any change shifts all later events, so a smaller scenario may need another seed to show the same failure. A few are
// tried.
import { CALM_KNOBS, type Knobs } from "../cluster/environment.ts"
import { type Scenario, ScenarioSyntaxError, parseScenario, scenarioText } from "./parse-scenario.ts"
import { type SimulationResult, simulate } from "./simulate.ts"

export interface FailingRun {
  /** Of the scenario's file. */
  readonly text: string
  readonly seed: number
  readonly result: SimulationResult
}

const SEEDS_PER_CANDIDATE = 3
const MAX_RUNS = 400
const LEAST_WAIT_MS = 50

/** The smallest that was found within MAX_RUNS simulations. */
export async function minimise(failing: FailingRun): Promise<FailingRun> {
  const wanted = signature(failing.result)
  const tried = new Set<string>()
  let runs = 0
  const smallerThan = async (best: FailingRun): Promise<FailingRun | null> => {
    for (const text of candidates(parseScenario(best.text))) {
      const scenario = tried.has(text) ? null : parsedOrNull(text)
      tried.add(text)
      for (let seed = best.seed; scenario !== null && seed < best.seed + SEEDS_PER_CANDIDATE; seed++) {
        if (runs++ >= MAX_RUNS) return null
        const result = await simulate(scenario, seed)
        if (signature(result) === wanted) return { text, seed, result }
      }
    }
    return null
  }
  let best = failing
  for (let next = await smallerThan(best); next !== null; next = await smallerThan(best)) best = next
  return best
}

/**
 * A failure without its numbers, which differ from run to run. That of a statement is the same only at the same
 * statement.
 */
function signature({ failure }: SimulationResult): string | null {
  if (failure === null) return null
  const { message, step } = failure
  if (step !== null && ["statement", "eventually", "repeat"].includes(step.action.kind))
    return `${step.text}\n${message}`
  return message.split("\n", 1).join().replaceAll(/-?\d+/g, "N")
}

/** The boldest first. */
function* candidates({ knobs, steps }: Scenario): Generator<string> {
  const lines = steps.map(({ text }) => text)
  const calm: Knobs = { ...CALM_KNOBS, nodes: Math.min(knobs.nodes, 3), copies: Math.min(knobs.copies, 3) }
  const rough = (Object.keys(calm) as (keyof Knobs)[]).filter((name) => knobs[name] !== calm[name])
  // What a loss of power may take depends on the mode: another one would make a failure of its own.
  const turnable = rough.filter((name) => name !== "sync" || !lines.some((line) => line.startsWith("power-loss")))
  const turned = (names: readonly (keyof Knobs)[]): Knobs => ({
    ...knobs,
    ...Object.fromEntries(names.map((name) => [name, calm[name]])),
  })
  const allButNodes = turnable.filter((name) => name !== "nodes")
  if (allButNodes.length > 1) yield scenarioText(turned(allButNodes), lines)
  // Statements and loads say what is expected: without a write, a read fails for another reason.
  const removable = steps.filter(
    ({ action }) => !["statement", "eventually", "repeat", "load", "check"].includes(action.kind),
  )
  for (let size = removable.length; size > 0; size >>= 1) {
    for (let at = 0; at < removable.length; at += size) {
      const gone = removable.slice(at, at + size)
      yield scenarioText(
        knobs,
        steps.filter((step) => !gone.includes(step)).map(({ text }) => text),
      )
    }
  }
  for (const name of turnable) yield scenarioText(turned([name]), lines)
  for (const [at, { action }] of steps.entries()) {
    if (action.kind === "wait" && action.ms > LEAST_WAIT_MS)
      yield scenarioText(knobs, lines.with(at, `wait ${Math.floor(action.ms / 2)}ms`))
  }
}

/** Null: it names a node that is not there any more, say. */
function parsedOrNull(text: string): Scenario | null {
  try {
    return parseScenario(text)
  } catch (error) {
    if (error instanceof ScenarioSyntaxError) return null
    throw error
  }
}
