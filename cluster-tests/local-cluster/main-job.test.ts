import { readCities } from "../../cli/local/atlas.ts"
import { testMainJob } from "./main-job.ts"

const cities = readCities().filter(({ country }, index) => country === "IS" || index % 25 === 0)

testMainJob({ cities, updates: 1000, readers: 3 })
