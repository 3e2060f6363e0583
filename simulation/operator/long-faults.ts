// The operations of the operator workload (run-operator.ts) in which a replica misses deletions for days without simply
// being down. Each resolves with false if it is not currently possible.
import { CONSISTENCY } from "../../cql/errors.ts"
import { oneIn, pick } from "./draws.ts"
import { DURATIONS_MS, chooseMachine, drawFaultLifetime } from "./machine-faults.ts"
import type { Operator } from "./operator.ts"
import { MAX_MACHINES, changeDataCenters, startNew, underReplicatedDataCenter } from "./ring-operations.ts"
import { DAY_MS, HOUR_MS } from "./world.ts"

const GRACES_MS = [HOUR_MS / 6, 4 * HOUR_MS, 2 * DAY_MS, 10 * DAY_MS, 30 * DAY_MS]
const CUT_OFF_MS = [3 * DAY_MS, 11 * DAY_MS, 21 * DAY_MS]
/** The interval between two rounds of scheduled repair. */
const REPAIR_ROUND_MS = 61_000

/** Stops one node's CDC consumer. The node stays up, but rejects writes to the tables with CDC once its log is full. */
export async function fillChangeLog(operator: Operator): Promise<boolean> {
  const { world, supervisor, traffic, random } = operator
  const machine = chooseMachine(operator)
  if (machine === null) return false
  world.note(`stop the CDC consumer of ${machine.name}`)
  supervisor.stoppedConsumers.add(machine)
  operator.addFault(machine, drawFaultLifetime(operator), () => {
    world.note(`  start the CDC consumer of ${machine.name}`)
    supervisor.stoppedConsumers.delete(machine)
  })
  await traffic.writeBulk(() => supervisor.reconcile())
  await traffic.burst(600)
  await operator.passTime(pick(random, DURATIONS_MS))
  return true
}

/** Raises or lowers gc_grace_seconds, often while a node is away. Logged batches keep the default. */
export async function changeGrace(operator: Operator): Promise<boolean> {
  const { world, healthy, random } = operator
  if (healthy.length === 0) return false
  const machine = pick(random, healthy)
  const seconds = pick(random, GRACES_MS) / 1000
  world.note(`set gc_grace_seconds to ${seconds} through ${machine.name}`)
  for (const target of ["TABLE ks.registers", "TABLE ks.locks", "TABLE ks.series", "MATERIALIZED VIEW ks.by_v"]) {
    if (oneIn(random, 4)) continue
    if ((await world.ask(machine, `ALTER ${target} WITH gc_grace_seconds = ${seconds}`)).outcome !== "done") break
  }
  await operator.traffic.burst()
  await operator.passTime(pick(random, [0, HOUR_MS, DAY_MS]))
  await operator.compact()
  return true
}

/** Adds a node, and kills it while it streams. */
export async function pauseJoin(operator: Operator): Promise<boolean> {
  const { world, supervisor, traffic, random } = operator
  const { fleet } = world
  if (fleet.machines.length >= MAX_MACHINES) return false
  const machine = startNew(operator, pick(random, fleet.machines).dataCenter)
  const hasCheckpoint = (): boolean => fleet.diskOf(machine).exists(`${machine.name}/copied`)
  // A stream of these small tables takes milliseconds, which is less than the supervisor's interval.
  for (let left = 2000; left > 0 && !hasCheckpoint(); left--) await world.sleep(2)
  await world.sleep(random.below(pick(random, [30, 300, 600])))
  world.note(`  kill ${machine.name}${fleet.snapshot.move === null ? "" : ` in step ${fleet.snapshot.move.step}`}`)
  fleet.kill(machine)
  machine.isOn = false
  operator.addFault(machine, drawFaultLifetime(operator), () => operator.start(machine, false))
  supervisor.reconcile()
  await traffic.burst(600)
  await operator.passTime(pick(random, DURATIONS_MS))
  return true
}

/**
 * Cuts the link between two data centres for days, while clients on both sides write at LOCAL_QUORUM. Afterwards,
 * scheduled repair alone must bring every write to every quorum.
 */
export async function cutOffDataCenter(operator: Operator): Promise<boolean> {
  const { world, traffic, random } = operator
  const { fleet } = world
  const names = (): string[] => [...new Set(fleet.machines.map(({ dataCenter }) => dataCenter))]
  if (names().length < 2 && !(await changeDataCenters(operator))) return false
  await operator.checkSettled()
  const isReplicated = names().length === 2 && names().every((name) => (operator.factors[name] ?? 0) > 0)
  if (!isReplicated || underReplicatedDataCenter(operator) !== null) return true
  const name = pick(random, names())
  world.note(`cut off data centre ${name}`)
  fleet.isolate(name)
  await operator.wait(3000)
  for (let leftMs = pick(random, CUT_OFF_MS); leftMs > 0; leftMs -= 7 * DAY_MS) {
    await traffic.writeRegisters(CONSISTENCY.localQuorum)
    await operator.passTime(Math.min(leftMs, 7 * DAY_MS))
  }
  world.note(`  reconnect data centre ${name}`)
  fleet.isolate(null)
  await operator.settle()
  for (let round = 0; round < 2; round++) {
    await operator.passTime(REPAIR_ROUND_MS)
    await operator.wait(3000)
  }
  await operator.check()
  return true
}
