import { FEATURE } from "./features/join-plans.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
