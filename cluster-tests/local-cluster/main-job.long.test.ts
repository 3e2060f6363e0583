import { readCities } from "../../cli/local/atlas.ts"
import { sampled } from "../tiers/sample.ts"
import { testMainJob } from "./main-job.ts"

testMainJob({ cities: readCities(), updates: 20_000, readers: sampled(1, 3) })
