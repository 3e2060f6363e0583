import { FEATURE } from "./features/top-n.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
