import { FEATURE } from "./features/union.ts"
import { testFeature } from "./harness/suite.ts"
import { FEATURE as LIVE_QUERIES } from "./features/live-queries.ts"

// Subscribers must notice a change in any branch.
testFeature({ ...LIVE_QUERIES, ...FEATURE })
