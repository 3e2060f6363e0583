// Checks every change of owners in a run of the operator workload (run-operator.ts), without regard to how the leader
// decided on it. When the first node applies the step that switches reads, or the one that deletes data, every quorum of
// the replicas that keep a range must have what the model says was acknowledged.
//
// The clients keep running, so rows that are written during the check are left out.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { readQuorumsAmong } from "./quorum-check.ts"
import { TABLES } from "./traffic.ts"
import type { World } from "./world.ts"

export function watchHandovers(world: World): void {
  const seen = new Set<number>()
  world.onApplied = (snapshot) => {
    const { move, epoch } = snapshot
    if (move === null || move.step === "copy" || move.since !== epoch || seen.has(epoch)) return
    seen.add(epoch)
    // The check must not run inside the node's own event.
    void world.sleep(0).then(() => Promise.all([...new Set(TABLES)].map((name) => checkKeepers(world, snapshot, name))))
  }
}

async function checkKeepers(world: World, snapshot: Snapshot, name: string): Promise<void> {
  const { fleet, model, lostHosts, nowMs: begunMs } = world
  const table = snapshot.schema.table("ks", name)
  if (table === null) return
  // A node with a gap may not have marked it yet, but does so before it responds under this snapshot.
  const unaware = snapshot.damage.state.gaps.map(({ node }) => snapshot.nodes.get(node)?.hostId)
  const machines = fleet.machines.filter(({ hostId }) => !lostHosts.has(hostId) && !unaware.includes(hostId))
  const expected = Map.groupBy(model.rowsOf(name), ({ k }) => k)
  const responses = await readQuorumsAmong(world, snapshot, machines, table, [...expected.keys()])
  if (fleet.snapshot.ringEpoch > snapshot.ringEpoch) return
  for (const { reader, partition, rows } of responses) {
    for (const row of expected.get(partition)?.filter(({ lastWrittenMs }) => lastWrittenMs < begunMs) ?? []) {
      const value = rows.find(({ key }) => key[1] === row.c)?.value ?? null
      world.expectValue(row, value, `at the step ${snapshot.move?.step}, ${reader}`)
    }
  }
}
