// Runs views of every feature, and subscribers, in one cluster under faults. This shows whether the features
// disturb each other.
import { readdirSync } from "node:fs"
import { forSeeds } from "../simulated/seeds.ts"
import { FEATURE as LIVE_QUERIES } from "./features/live-queries.ts"
import { runWithFaults } from "./harness/fault-run.ts"
import type { Feature } from "./harness/feature.ts"

const files = readdirSync(new URL("features", import.meta.url)).toSorted()
const modules = await Promise.all(files.map((file) => import(`./features/${file.slice(0, -".ts".length)}.ts`)))
const kinds = modules.map(({ FEATURE }): Feature => FEATURE).filter((feature) => feature !== LIVE_QUERIES)

forSeeds("all features under faults", 2, (seed, environment) => {
  // The seed's bits decide which features' views exist from the start, and which are created under faults.
  const draw: Feature["draw"] = (random, name) =>
    kinds.flatMap((kind, index) => {
      const isEarly = index === 0 || ((seed >> ((index - 1) % 4)) & 1) === 0
      return isEarly === (name === "early") ? kind.draw(random, `${name}${index}_`) : []
    })
  return runWithFaults({ ...LIVE_QUERIES, name: "together", draw }, environment)
})
