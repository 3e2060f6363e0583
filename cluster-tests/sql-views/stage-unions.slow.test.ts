import { FEATURE } from "./features/stage-unions.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
