import { defineConfig } from "vitest/config"
import { CostliestFirst } from "./cluster-tests/tiers/costliest-first.ts"
import { PROJECTS } from "./cluster-tests/tiers/projects.ts"
import { RecordCosts } from "./cluster-tests/tiers/record-costs.ts"
import { sampled } from "./cluster-tests/tiers/sample.ts"
import { SlowestFiles } from "./cluster-tests/tiers/slowest-files.ts"

/** Only to end tests that hang. A test sets its own limit only if it needs a longer one. */
const TIMEOUT_MS = sampled(600_000, 3_600_000)
const IS_RECORDING = process.env["RECORD_COSTS"] === "1"
const SETUP = ["cache-modules", "fix-properties", ...(IS_RECORDING ? ["measure-cpu"] : [])]
const PLANTING = ["--import", new URL("cluster-tests/planted/plant.ts", import.meta.url).href]

export default defineConfig({
  test: {
    reporters: [new SlowestFiles(), ...(IS_RECORDING ? [new RecordCosts()] : []), "default"],
    sequence: { sequencer: CostliestFirst },
    projects: Object.entries(PROJECTS).map(([name, project], index) => ({
      test: {
        name,
        sequence: { groupOrder: index + 1 },
        pool: "forks",
        setupFiles: SETUP.map((file) => `cluster-tests/tiers/${file}.ts`),
        execArgv: [
          // Tests run much code briefly. At V8's default of 3,000 calls, optimizing it costs more than it saves.
          "--invocation-count-for-turbofan=50000",
          ...(process.env["PLANTED_BUG"] === undefined ? [] : PLANTING),
        ],
        // Node.js loads the files itself, as in production. The module runner would look up imported names at each use.
        experimental: { viteModuleRunner: false, nodeLoader: false },
        testTimeout: TIMEOUT_MS,
        hookTimeout: TIMEOUT_MS,
        ...project,
      },
    })),
  },
})
