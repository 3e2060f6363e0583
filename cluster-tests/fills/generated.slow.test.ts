// Runs the time series workload (generated/run.ts).
import { inSite } from "../recovery/generated/run.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { keepHistory } from "./generated/run.ts"

forSeeds("filled tables", { all: 50, sample: [1, 2, 3], regressions: [74, 21001, 21181, 50037, 52015] }, (seed) =>
  inSite(seed, keepHistory),
)
