import { FEATURE } from "./features/union.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
