import { FEATURE } from "./features/window-functions.ts"
import { testFeature } from "./harness/suite.ts"

testFeature(FEATURE)
