// The operations of the operator workload (run-operator.ts) that give one machine a lasting fault. Each resolves with
// false if it is not currently possible. A fault's lifetime is counted in further operations.
import { oneIn, pick } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import type { Operator } from "./operator.ts"
import { DAY_MS, HOUR_MS } from "./world.ts"

/** Fault durations on both sides of the hint window (3 hours) and the default gc_grace_seconds (10 days). */
export const DURATIONS_MS = [0, 4 * HOUR_MS, 2 * DAY_MS, 11 * DAY_MS, 13 * DAY_MS, 25 * DAY_MS]
const CLOCK_ERRORS_MS = [-DAY_MS, -60_000, 60_000, HOUR_MS, DAY_MS]

/** Kills a node or cuts it off from the network, and lets time pass. */
export async function outage(operator: Operator): Promise<boolean> {
  const {
    world,
    world: { fleet },
    random,
  } = operator
  const machine = chooseMachine(operator)
  if (machine === null) return false
  if (oneIn(random, 2)) {
    world.note(`kill ${machine.name}`)
    fleet.kill(machine)
    machine.isOn = false
    operator.addFault(machine, drawFaultLifetime(operator), () => operator.start(machine, oneIn(random, 3)))
  } else {
    world.note(`cut off ${machine.name}`)
    fleet.setCutOff(machine, true)
    operator.addFault(machine, drawFaultLifetime(operator), () => {
      world.note(`  reconnect ${machine.name}`)
      fleet.setCutOff(machine, false)
    })
  }
  await operator.traffic.burst(600)
  await operator.passTime(pick(random, DURATIONS_MS))
  return true
}

export async function fillDisk(operator: Operator): Promise<boolean> {
  const { world, traffic } = operator
  const machine = chooseMachine(operator)
  if (machine === null) return false
  world.note(`fill the disk of ${machine.name}`)
  const disk = world.fleet.diskOf(machine)
  disk.capacityBytes = 0
  operator.addFault(machine, drawFaultLifetime(operator), () => {
    world.note(`  free the disk of ${machine.name}`)
    disk.capacityBytes = null
  })
  await traffic.writeBulk()
  await traffic.burst(600)
  await operator.passTime(pick(operator.random, DURATIONS_MS))
  return true
}

export async function setWrongClock(operator: Operator): Promise<boolean> {
  const {
    world,
    world: { fleet, model },
    random,
    traffic,
  } = operator
  const machine = chooseMachine(operator)
  if (machine === null) return false
  const errorMs = pick(random, CLOCK_ERRORS_MS)
  // Stop the clients first, because a statement in flight would not be recorded as affected by the wrong clock.
  await traffic.stop()
  world.note(`set the clock of ${machine.name} ${Math.abs(errorMs) / 1000} s ${errorMs > 0 ? "ahead" : "back"}`)
  model.clockErrorMs = Math.max(model.clockErrorMs, Math.abs(errorMs))
  fleet.setClockError(machine, errorMs)
  operator.addFault(machine, drawFaultLifetime(operator), async () => {
    const isRestarted = oneIn(random, 2)
    world.note(`  correct the clock of ${machine.name}${isRestarted ? " and restart it" : ""}`)
    fleet.setClockError(machine, 0)
    if (isRestarted) fleet.kill(machine)
    await traffic.burst(600)
  })
  await traffic.burst(600)
  await operator.passTime(pick(random, [0, 0, 0, HOUR_MS, 2 * DAY_MS]))
  return true
}

/** Delays the messages from one node to one or two others, during this operation and `operations` further ones. */
export async function slowLink(operator: Operator, operations = 1): Promise<boolean> {
  const {
    world,
    world: { fleet },
    random,
    traffic,
  } = operator
  const machine = chooseMachine(operator)
  if (machine === null || traffic.slowLinkMachine !== null) return false
  await traffic.incrementAll(machine)
  const { hub } = fleet.cluster.simulation
  // Usually spare the Raft leader, which orders the steps of a range movement. A slow link to it would slow those steps
  // as well, and the interesting case is a delayed message that arrives after the next step.
  const leader = oneIn(random, 4) ? undefined : fleet.snapshot.nodes.get(fleet.metadata.leader)?.listenAddress
  const others = fleet.machines.filter((other) => other !== machine && other.address !== leader)
  if (others.length === 0) return false
  const targets = [...new Set([pick(random, others), pick(random, others)])]
  const delayMs = pick(random, [300, 1500, 3000, 3000])
  world.note(`delay messages from ${machine.name} to ${targets.map(({ name }) => name).join(", ")} by ${delayMs} ms`)
  const conditions = { delayMinMs: delayMs, delayMaxMs: delayMs, dropRate: 0, duplicateRate: 0 }
  for (const { id } of targets) hub.setConditions(machine.id, id, conditions)
  traffic.slowLinkMachine = machine
  operator.addFault(
    machine,
    operations,
    async () => {
      world.note(`  end the delay of ${machine.name}`)
      for (const { id } of targets) hub.setConditions(machine.id, id, null)
      traffic.slowLinkMachine = null
      await operator.wait(delayMs)
    },
    true,
  )
  await traffic.burst()
  return true
}

export function chooseMachine({ healthy, random }: Operator): Machine | null {
  return healthy.length < 2 ? null : pick(random, healthy)
}

/** Draws the number of further operations that a fault lasts for. */
export function drawFaultLifetime({ world, random }: Operator): number {
  return world.plan.overlaps ? random.below(2) : 0
}
