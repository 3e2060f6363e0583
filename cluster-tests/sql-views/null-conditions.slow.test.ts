import { FEATURE } from "./features/null-conditions.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
