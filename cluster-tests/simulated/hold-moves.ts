// Pauses range movements, so that a test can act while one is in progress.
import { vi } from "vitest"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

/** Holds movements at the end of a step until the returned function is called. */
export function hold(cluster: SimulatedCluster, step: "copy" | "switch" = "copy"): () => void {
  const spies = cluster.running.map(({ metadata, process: { clock } }) => {
    const propose = metadata.propose.bind(metadata)
    return vi
      .spyOn(metadata, "propose")
      .mockImplementation((change) =>
        change.kind === "nextStep" && change.from === step ? clock.sleep(100).then(() => 0) : propose(change),
      )
  })
  return () => spies.forEach((spy) => spy.mockRestore())
}
