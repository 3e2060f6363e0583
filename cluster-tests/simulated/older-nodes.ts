// Makes a simulated cluster behave as it does during a rolling upgrade.
import { type MockInstance, vi } from "vitest"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

/** Makes node 1 compile views without a feature level, as releases up to 0.5.0 do. */
export function omitStamps(cluster: SimulatedCluster): MockInstance {
  return vi.spyOn(cluster.node(1).parts.functions, "featureLevel", "get").mockReturnValue(undefined)
}

/** Makes node 1 see the last member at this feature level. */
export function pretendLevel(cluster: SimulatedCluster, level: number): MockInstance {
  return vi
    .spyOn(cluster.node(1).metadata, "outdatedMember")
    .mockImplementation((needed) => (needed > level ? cluster.state.nodes.at(-1)! : null))
}
