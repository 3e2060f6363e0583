import { FEATURE } from "./features/stage-sources.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
