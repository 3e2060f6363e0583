import { expect, test } from "vitest"
import type { ViewStatus } from "../../cli/local/console/view-types.ts"
import { lagOf } from "./view-lag.ts"

const CURRENT = {
  state: "built",
  last_refresh: null,
  oldest_obligation_age_ms: 0,
  staleness_bound_ms: 0,
  stage_error: null,
}

test.each<[string, Partial<ViewStatus>]>([
  ["Up to date", {}],
  ["2.5 s behind", { staleness_bound_ms: 2500, oldest_obligation_age_ms: 2500 }],
  ["Lag unknown", { staleness_bound_ms: null }],
  ["At least 40 ms behind", { staleness_bound_ms: null, oldest_obligation_age_ms: 40 }],
  ["Refreshed 5 min ago", { staleness_bound_ms: 300_000, last_refresh: "2024-05-06 07:08:09.000Z" }],
  ["Building", { state: "building" }],
  ["Not built", { state: "deferred" }],
  ["Failing", { stage_error: "timeout" }],
])("%s", (text, status) => expect(lagOf({ ...CURRENT, ...status } as ViewStatus).text).toBe(text))
