import { FEATURE } from "./features/null-entries.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
