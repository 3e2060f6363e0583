import { FEATURE } from "./features/distinct.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
