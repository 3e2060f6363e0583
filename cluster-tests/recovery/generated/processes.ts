// Stops and starts the nodes of the generated recovery workload (run.ts).
import { stopNode } from "../../../node/wiring/stop-node.ts"
import { resultWithin } from "../../../runtime/clock.ts"
import type { Machine } from "../../../simulation/operator/fleet.ts"
import { write } from "./clients.ts"
import { STUCK_MS, type Site } from "./site.ts"

export type Ending = "kill" | "stop" | "drain"

export async function stop(site: Site, machine: Machine, how: Ending): Promise<void> {
  const { fleet, clock } = site
  site.note(`${how} ${machine.name}`)
  if (how === "drain") {
    await site.persist("drain", () => site.nodetool(machine, "drain"))
    await write(site, true)
  } else if (how === "stop" && fleet.serving.includes(machine)) {
    const stopped = fleet.whileRunning(machine, stopNode(fleet.partsOf(machine)))
    if ((await resultWithin(clock, STUCK_MS, stopped, "late")) === "late") site.fail("a clean stop hangs")
  }
  // A process must not be killed from within one of its own events.
  await clock.sleep(1)
  fleet.kill(machine)
}

/** Resolves with null once the node serves, or with the reason why it does not. */
export async function start(site: Site, machine: Machine): Promise<string | null> {
  const { fleet } = site
  machine.startError = null
  fleet.start(machine)
  const hasEnded = (): boolean => machine.clock === null || fleet.rejectionOf(machine) !== null
  await site.until(() => hasEnded() || fleet.serving.includes(machine), 30_000)
  await site.until(() => hasEnded() || fleet.cluster.isStable, 5000)
  if (fleet.serving.includes(machine)) return null
  const reason = String(machine.startError ?? fleet.rejectionOf(machine)?.reason ?? "it does not serve")
  fleet.kill(machine)
  return reason
}

/** Restarts a node that has no fault, and does something meanwhile. */
export async function restart(
  site: Site,
  machine: Machine,
  how: Ending,
  meanwhile?: () => Promise<void>,
): Promise<void> {
  await stop(site, machine, how)
  await meanwhile?.()
  const refusal = await start(site, machine)
  if (refusal !== null) site.fail(`${machine.name} does not start again: ${refusal}`)
}

/** Sometimes restarts a node in the middle of the work. */
export async function interrupted<T>(site: Site, work: () => Promise<T>, candidates = site.fleet.serving): Promise<T> {
  if (!site.oneIn(4) || candidates.length === 0) return work()
  const interruption = site.clock
    .sleep(site.random.below(site.pick([10, 60, 300])))
    .then(() => restart(site, site.pick(candidates), site.pick(["kill", "stop"] as const)))
  return (await Promise.all([work(), interruption]))[0]
}

/** Gives up all machines, and forms an empty cluster of new ones. */
export async function replaceCluster(site: Site, size = 3): Promise<void> {
  const { fleet } = site
  await site.clock.sleep(1)
  for (const machine of fleet.machines.slice()) fleet.retire(machine)
  for (let left = size; left > 0; left--) fleet.add("dc1")
  await fleet.formCluster()
}

/** Adds a fourth node, or decommissions it. */
export async function resize(site: Site): Promise<void> {
  const { fleet } = site
  const isJoin = fleet.machines.length === 3
  const machine = isJoin ? fleet.add("dc1") : site.anyNode()
  site.note(`${isJoin ? "add" : "decommission"} ${machine.name}`)
  await (isJoin ? start(site, machine) : site.persist("decommission", () => site.nodetool(machine, "decommission")))
  const isDone = (): boolean => fleet.snapshot.move === null && fleet.snapshot.nodes.size === (isJoin ? 4 : 3)
  if (!(await site.until(isDone))) site.fail("a movement does not end")
  if (!isJoin) fleet.retire(machine)
}
