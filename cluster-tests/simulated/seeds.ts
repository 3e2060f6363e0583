// Selects the seeds of a randomised test, according to these environment variables:
//
//   SIMULATION_SEED=N        runs only seed N
//   SIMULATION_SEEDS=N       runs N consecutive seeds
//   SIMULATION_FIRST_SEED=N  sets the first of those seeds (default 1)
//   SIMULATION_SECONDS=N     skips the remaining seeds once N seconds of CPU time are used
//
// The cluster's configuration is also drawn from the seed (environment.ts).
import { test } from "vitest"
import { withAmbientStubs } from "../../runtime/simulated/ambient.ts"
import { Environment, type Knobs } from "../../simulation/cluster/environment.ts"
import { sampled } from "../tiers/sample.ts"

/**
 * Registers one test per seed: the first by default, and all with ALL_SEEDS=1. A test whose seeds select its cases names a
 * `sample` that covers them. `fixed` holds the knobs that the test requires, which are not drawn from the seed.
 */
export function forSeeds(
  name: string,
  size: number | { readonly all: number; readonly sample: readonly number[] },
  run: (seed: number, environment: Environment) => Promise<void>,
  fixed: Partial<Knobs> = {},
): void {
  const seeds = typeof size === "number" ? seedsOf(size, [1]) : seedsOf(size.all, size.sample)
  let leftSeconds = Number(process.env["SIMULATION_SECONDS"] ?? Infinity)
  for (const seed of seeds) {
    test(`${name}, seed ${seed}`, async ({ skip, task }) => {
      if (leftSeconds <= 0) skip()
      const before = process.cpuUsage()
      const environment = new Environment(seed, fixed)
      try {
        await withAmbientStubs(() => run(seed, environment))
      } catch (error) {
        if (error instanceof Error)
          error.message += `\nreplay: SIMULATION_SEED=${seed} npx vitest run ${task.file.name} -t "${name.replaceAll(/[^\w ,:-]/g, ".")}"\nto change a knob: SIMULATION_KNOBS="${environment.toString()}"`
        throw error
      } finally {
        leftSeconds -= process.cpuUsage(before).user / 1e6
      }
    })
  }
}

function seedsOf(all: number, sample: readonly number[]): readonly number[] {
  const { SIMULATION_SEED: only, SIMULATION_SEEDS: count, SIMULATION_FIRST_SEED: first } = process.env
  if (only !== undefined) return [Number(only)]
  const seeds = Array.from({ length: Number(count ?? all) }, (_, index) => index + Number(first ?? 1))
  return (count ?? first) === undefined ? sampled(sample, seeds) : seeds
}
