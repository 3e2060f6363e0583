import { FEATURE } from "./features/stages.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
