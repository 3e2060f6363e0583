import { FEATURE } from "./features/joins.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
