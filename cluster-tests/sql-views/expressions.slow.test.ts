import { FEATURE } from "./features/expressions.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
