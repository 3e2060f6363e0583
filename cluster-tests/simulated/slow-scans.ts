import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

/** Until it restarts, the node's background scans read ten rows a second. */
export function slowScans(cluster: SimulatedCluster, node: number): void {
  const { store, ports } = cluster.node(node).parts
  const open = store.cursor.bind(store)
  store.cursor = (...request) => {
    const cursor = open(...request)
    return { next: (_, sink) => ports.clock.sleep(1000).then(() => cursor.next(10, sink)), close: () => cursor.close() }
  }
}
