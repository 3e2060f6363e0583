import { FEATURE } from "./features/unnest.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
