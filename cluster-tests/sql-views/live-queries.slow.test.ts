import { FEATURE } from "./features/live-queries.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
