// A scenario on the simulator. The same scenario and seed give the same run, event for event.
import { withAmbientStubs } from "../../runtime/simulated/ambient.ts"
import { Environment } from "../cluster/environment.ts"
import { drawSizes, withProductionIsolation } from "../cluster/shrunken-sizes.ts"
import { SimulatedTestbed } from "../testbeds/simulated-testbed.ts"
import type { Testbed } from "../testbeds/testbed.ts"
import type { Scenario } from "./parse-scenario.ts"
import { type RunResult, ScenarioRun, workloadsOf } from "./scenario-run.ts"

export interface SimulationResult extends RunResult {
  readonly events: number
  /** Equal for two runs exactly when they did the same. */
  readonly trace: string
}

/** Time has no bound of its own, since a scenario may skip years. */
const LIMITS = { maxMs: Infinity, maxEvents: 100_000_000 }

/** Rejects only when a workload cannot be loaded. REQUIRES: one at a time. */
export async function simulate(scenario: Scenario, seed: number): Promise<SimulationResult> {
  const makers = await workloadsOf(scenario)
  const environment = new Environment(seed, scenario.knobs)
  const bed: SimulatedTestbed & Testbed = new SimulatedTestbed(
    environment.clusterOptions({
      sizes: withProductionIsolation(drawSizes(seed, environment.knobs.sizes)),
      metadataLagMs: 20,
      owedPerEvent: 1,
      warned: (node, line) => run.history.note(`node${node}`, line),
    }),
  )
  const { cluster } = bed
  bed.setRough = (isRough) => (isRough ? environment.begin(cluster) : environment.calm(cluster))
  const run: ScenarioRun = new ScenarioRun(bed, environment, makers)
  const { scheduler, trace } = cluster.simulation
  let isOver = false
  try {
    await withAmbientStubs(() => {
      void run.run(scenario.steps).then(() => (isOver = true))
      return scheduler.run(() => isOver || run.result.failure !== null, LIMITS)
    })
  } catch (error) {
    // It comes from inside a node, so the place matters.
    run.fail(error instanceof Error ? error.stack : error)
  }
  return { ...run.result, events: scheduler.eventCount, trace: trace.hash() }
}
