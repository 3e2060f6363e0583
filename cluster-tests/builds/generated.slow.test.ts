// Builds views and indexes under writes and faults (generated-builds.ts).
import { inSite } from "../recovery/generated/run.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { buildUnderFaults } from "./generated-builds.ts"

forSeeds("builds", { all: 60, sample: [1, 2, 3, 4] }, (seed) => inSite(seed, buildUnderFaults))
forSeeds("builds beside purges", { all: 40, sample: [1] }, (seed) =>
  inSite(seed, (site) => buildUnderFaults(site, true)),
)
