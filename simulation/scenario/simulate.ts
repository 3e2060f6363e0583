// Runs a scenario on the simulator. The same scenario and seed give the same run, event for event.
import { withAmbientStubs } from "../../runtime/simulated/ambient.ts"
import { Environment } from "../cluster/environment.ts"
import { drawSizes, withProductionIsolation } from "../cluster/shrunken-sizes.ts"
import { SimulatedTestbed } from "../testbeds/simulated-testbed.ts"
import type { Testbed } from "../testbeds/testbed.ts"
import type { Scenario } from "./parse-scenario.ts"
import { type RunResult, ScenarioRun, workloadsOf } from "./scenario-run.ts"

export interface SimulationResult extends RunResult {
  readonly events: number
  /** A hash of the run's events. Comparing it shows whether two runs behaved identically. */
  readonly trace: string
}

/** Only the number of events is limited, because a scenario may skip years of simulated time. */
const LIMITS = { maxMs: Infinity, maxEvents: 100_000_000 }

/**
 * Runs the scenario with the seed. It rejects only if a workload cannot be loaded; other failures are in the result.
 * REQUIRES: no other simulation is running in this process.
 */
export async function simulate(scenario: Scenario, seed: number): Promise<SimulationResult> {
  const factories = await workloadsOf(scenario)
  const environment = new Environment(seed, scenario.knobs)
  const bed: SimulatedTestbed & Testbed = new SimulatedTestbed(
    environment.clusterOptions({
      sizes: withProductionIsolation(drawSizes(seed, environment.knobs.sizes)),
      metadataLagMs: 20,
      obligationChecksPerEvent: 1,
      warned: (node, line) => run.history.note(`node${node}`, line),
    }),
  )
  const { cluster } = bed
  bed.setBackgroundFaults = (isEnabled) =>
    isEnabled ? environment.startBackgroundFaults(cluster) : environment.stopBackgroundFaults(cluster)
  const run: ScenarioRun = new ScenarioRun(bed, environment, factories)
  const { scheduler, trace } = cluster.simulation
  let isOver = false
  try {
    await withAmbientStubs(() => {
      void run.run(scenario.steps).then(() => (isOver = true))
      return scheduler.run(() => isOver || run.result.failure !== null, LIMITS)
    })
  } catch (error) {
    // The error was thrown inside a node, so include its stack trace.
    run.fail(error instanceof Error ? error.stack : error)
  }
  return { ...run.result, events: scheduler.eventCount, trace: trace.hash() }
}
