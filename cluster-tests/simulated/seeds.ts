// How many seeds a randomised test tries, and which: SIMULATION_SEED=N runs that one alone, SIMULATION_SEEDS=N that many
// from SIMULATION_FIRST_SEED (1) on; with SIMULATION_SECONDS=N only as many of them as begin within that much CPU time.
// What the cluster is like is drawn from the seed as well (environment.ts).
import { test } from "vitest"
import { withAmbientStubs } from "../../runtime/simulated/ambient.ts"
import { Environment, type Knobs } from "../../simulation/cluster/environment.ts"

/** `fixed`: knobs that the test cannot do without. */
export function forSeeds(
  name: string,
  file: string,
  usual: number,
  run: (seed: number, environment: Environment) => Promise<void>,
  fixed: Partial<Knobs> = {},
): void {
  const only = process.env["SIMULATION_SEED"]
  const count = Number(process.env["SIMULATION_SEEDS"] ?? usual)
  const first = Number(process.env["SIMULATION_FIRST_SEED"] ?? 1)
  const seeds = only === undefined ? Array.from({ length: count }, (_, index) => index + first) : [Number(only)]
  let leftSeconds = Number(process.env["SIMULATION_SECONDS"] ?? Infinity)
  for (const seed of seeds) {
    test(`${name}, seed ${seed}`, async ({ skip }) => {
      if (leftSeconds <= 0) skip()
      const before = process.cpuUsage()
      const environment = new Environment(seed, fixed)
      try {
        await withAmbientStubs(() => run(seed, environment))
      } catch (error) {
        if (error instanceof Error)
          error.message += `\nreplay: SIMULATION_SEED=${seed} npx vitest run ${file}\nto change a knob: SIMULATION_KNOBS="${environment.toString()}"`
        throw error
      } finally {
        leftSeconds -= process.cpuUsage(before).user / 1e6
      }
    })
  }
}
