// A scenario on processes or containers. The seed decides what clients ask, not what the machine does meanwhile.
import { Environment } from "../cluster/environment.ts"
import { ContainerTestbed } from "../testbeds/container-testbed.ts"
import { ProcessTestbed } from "../testbeds/process-testbed.ts"
import type { Scenario } from "./parse-scenario.ts"
import { type RunResult, ScenarioRun, workloadsOf } from "./scenario-run.ts"

export interface RealOptions {
  /** Of containers; absent: the nodes are processes. */
  readonly image?: string
  /** Ends the run when it resolves. */
  readonly interrupted?: Promise<unknown>
}

/**
 * Of the knobs only nodes, copies and sync count. Nothing is left behind. Rejects when the scenario cannot be run here.
 */
export async function runForReal(
  scenario: Scenario,
  seed: number,
  { image, interrupted }: RealOptions = {},
): Promise<RunResult> {
  const makers = await workloadsOf(scenario)
  const environment = new Environment(seed, scenario.knobs)
  const { knobs } = environment
  if (knobs.dataCenters > 1) throw new Error("only the simulator has several data centres")
  const hasDiskFaults = scenario.steps.some(({ text }) => /^disk-(full|error)/.test(text))
  const logged = (name: string, line: string): void => {
    if (/^(WARN|ERROR)/.test(line)) run.history.note(name, line)
    if (line.startsWith("ERROR") && !hasDiskFaults) run.fail(`${name} logs ${line}`)
  }
  const bed =
    image === undefined ? await ProcessTestbed.create(knobs, logged) : new ContainerTestbed(knobs, image, logged)
  const run: ScenarioRun = new ScenarioRun(bed, environment, makers)
  const running = run.run(scenario.steps)
  await Promise.race([running, interrupted?.then(() => run.fail("interrupted")) ?? running])
  await bed.end()
  return run.result
}
