import { FEATURE } from "./features/basic.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
