import { FEATURE } from "./features/staged-queries.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
