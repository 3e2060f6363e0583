import { FEATURE } from "./features/over-joins.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
