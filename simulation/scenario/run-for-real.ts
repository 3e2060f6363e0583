// Runs a scenario on real processes or containers. The seed determines the clients' statements, but not the timing, so
// runs are not exactly repeatable.
import { Environment } from "../cluster/environment.ts"
import { ContainerTestbed } from "../testbeds/container-testbed.ts"
import { ProcessTestbed } from "../testbeds/process-testbed.ts"
import type { Scenario } from "./parse-scenario.ts"
import { type RunResult, ScenarioRun, workloadsOf } from "./scenario-run.ts"

export interface RealOptions {
  /** The container image. If absent, the nodes run as local processes. */
  readonly image?: string
  /** Ends the run when it resolves. */
  readonly interrupted?: Promise<unknown>
}

/**
 * Runs the scenario and then removes everything that it created. Of the knobs (simulation settings), only `nodes`,
 * `copies`, `dialect` and `sync` apply, and on processes `dataCenters` and `racks`. Rejects if the scenario cannot run
 * on this kind of testbed.
 */
export async function runForReal(
  scenario: Scenario,
  seed: number,
  { image, interrupted }: RealOptions = {},
): Promise<RunResult> {
  const factories = await workloadsOf(scenario)
  const environment = new Environment(seed, scenario.knobs)
  const { knobs } = environment
  if (image !== undefined && knobs.dataCenters > 1)
    throw new Error("only the simulator and processes have several data centres")
  const hasDiskFaults = scenario.steps.some(({ text }) => /^disk-(full|error)/.test(text))
  const logged = (name: string, line: string): void => {
    if (/^(WARN|ERROR)/.test(line)) run.history.note(name, line)
    if (line.startsWith("ERROR") && !hasDiskFaults) run.fail(`${name} logs ${line}`)
  }
  const bed =
    image === undefined ? await ProcessTestbed.create(knobs, logged) : new ContainerTestbed(knobs, image, logged)
  const run: ScenarioRun = new ScenarioRun(bed, environment, factories)
  const running = run.run(scenario.steps)
  await Promise.race([running, interrupted?.then(() => run.fail("interrupted")) ?? running])
  await bed.end()
  return run.result
}
