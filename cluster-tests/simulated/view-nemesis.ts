// The nemesis of the randomised view tests. It injects partitions, lossy links, flushes, kills, power losses and
// TRUNCATE.
import type { Random } from "../../runtime/random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { Environment } from "../../simulation/cluster/environment.ts"

export interface NemesisOptions {
  readonly isOver: () => boolean
  /** The keyspace-qualified name of the table to truncate. */
  readonly truncated: string
  readonly note: (line: string) => void
}

export async function runNemesis(
  cluster: SimulatedCluster,
  environment: Environment,
  random: Random,
  options: NemesisOptions,
): Promise<void> {
  const { isOver, truncated, note } = options
  const { clock, hub } = cluster.simulation
  const { linkConditions, nodes } = environment
  while (!isOver()) {
    await clock.sleep(random.float() * 1500)
    const node = nodes[random.below(nodes.length)] as number
    const kind = random.below(random.below(4) === 0 ? 10 : 9)
    note(`${Math.round(clock.monotonicMs())} fault ${kind} n${node}`)
    if (kind === 0)
      cluster.partition(
        [node],
        nodes.filter((other) => other !== node),
      )
    else if (kind <= 2) cluster.heal()
    else if (kind === 3)
      hub.conditions = {
        delayMinMs: 0.1,
        delayMaxMs: linkConditions.delayMaxMs + random.below(2) * 300,
        dropRate: random.below(3) * 0.1,
        duplicateRate: random.below(3) * 0.15,
      }
    else if (kind === 4) hub.conditions = linkConditions
    else if (!cluster.isRunning(node)) continue
    // The flush and the TRUNCATE are not awaited, because the node may be killed meanwhile or another may be down.
    else if (kind === 5)
      void cluster
        .node(node)
        .store.flush()
        .catch(() => undefined)
    else if (kind === 9)
      void cluster
        .client(node)
        .query(`TRUNCATE ${truncated}`)
        .catch(() => undefined)
    else {
      if (kind === 6) cluster.kill(node)
      else cluster.powerLoss(node)
      await clock.sleep(random.float() * 1500)
      await cluster.startNode(node)
    }
  }
  // Heal the network, because creating the remaining views needs a majority.
  cluster.heal()
}
