// Registers the tests of a feature. simulated/seeds.ts describes how to choose seeds. In addition:
//
//   SQL_VIEWS_VERBOSE=1      prints the writes, and the base rows of a failed comparison
//   SQL_VIEWS_OPERATIONS=N   sets the number of the operator's operations in a run with faults
import { test } from "vitest"
import { FAULT_FREE_KNOBS, type Knobs } from "../../../simulation/cluster/environment.ts"
import { forSeeds } from "../../simulated/seeds.ts"
import { runWithFaults } from "./fault-run.ts"
import type { Feature } from "./feature.ts"
import { runHistory } from "./history-run.ts"
import { runLifecycle, runWithoutExtensions } from "./lifecycle.ts"

const KNOBS: Partial<Knobs> = {
  dataCenters: 1,
  repairEverySeconds: 0,
  sync: "periodic",
  segmentBytes: 256 << 10,
  // Every write must succeed, but the writes of stages can fill a small limit. The run with faults draws it.
  unansweredBytes: FAULT_FREE_KNOBS.unansweredBytes,
}

export function testFeature(feature: Feature): void {
  const { name, examples } = feature
  const withoutFaults = (nodes: number, seeds: number): void => {
    const title = `without faults on ${nodes === 1 ? "one node" : `${nodes} nodes`}`
    forSeeds(`${name} ${title}`, seeds, (_, environment) => runHistory(feature, environment), {
      ...KNOBS,
      nodes,
    })
  }
  withoutFaults(1, 3)
  withoutFaults(3, 2)
  forSeeds(`${name} under faults`, 3, (_, environment) => runWithFaults(feature, environment))
  if (examples.length > 0) test("lifecycle of the examples", () => runLifecycle(feature))
  if (examples.length > 0) test("the examples are refused without extensions", () => runWithoutExtensions(feature))
}
