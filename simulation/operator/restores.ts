// The operations of the operator workload (run-operator.ts) that restore disks from earlier copies. Each resolves with
// false if it is not currently possible.
import { MARK_MS } from "../../node/members/disk-age.ts"
import { type DiskCopy, copyDirectory, restoreDirectory } from "./disk-copy.ts"
import { oneIn, pick, shuffled } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import type { Operator } from "./operator.ts"
import { chooseVictim } from "./ring-operations.ts"
import { changeSchema } from "./schema-changes.ts"
import { DAY_MS, HOUR_MS } from "./world.ts"

/** Takes a copy of one disk, and restores it at the end of this operation or of the next. */
export async function restoreOne(operator: Operator): Promise<boolean> {
  const {
    world,
    world: { fleet },
    random,
  } = operator
  const machine = chooseVictim(operator)
  if (machine === null) return false
  const copy = copyDisk(operator, machine)
  operator.later(random.below(2), async () => {
    await operator.settle()
    await operator.missWrites()
    await operator.settle()
    // Peers recognize a restored disk by its age, a counter that the node increments every MARK_MS
    // (node/members/disk-age.ts). Let two increments pass, so that the disk has recorded a newer age and the peers have
    // saved it. A more recent copy could not be distinguished from a power loss.
    await operator.passTime(MARK_MS)
    await operator.passTime(pick(random, [MARK_MS, MARK_MS, HOUR_MS, 3 * DAY_MS]))
    if (!fleet.serving.includes(machine) || fleet.machines.length < 3) return
    if (oneIn(random, 4)) await restartPeers(operator, machine)
    world.note(`restore the disk of ${machine.name} from its copy`)
    operator.supervisor.loseData(machine)
    restoreDisk(operator, machine, copy)
    await operator.start(machine, oneIn(random, 2))
    await operator.finish()
  })
  await operator.traffic.burst()
  return true
}

/**
 * Copies all disks one after another, lets the cluster continue, and then restores all disks and starts the nodes,
 * possibly in random order.
 */
export async function restoreAll(operator: Operator): Promise<boolean> {
  const {
    world,
    world: { fleet, model },
    random,
    supervisor,
  } = operator
  await operator.checkSettled()
  const [oldestMs, tablesBefore] = [world.nowMs, new Map(model.extraTables)]
  const copies = new Map<Machine, DiskCopy>()
  for (const machine of shuffled(random, fleet.machines)) {
    copies.set(machine, copyDisk(operator, machine))
    if (oneIn(random, 2)) await runBetweenCopies(operator)
  }
  await operator.passTime(pick(random, [0, 0, HOUR_MS, 2 * DAY_MS]))
  await operator.traffic.stop()
  world.note("restore all disks from their copies")
  model.restoreAll(oldestMs)
  for (const [name, state] of model.extraTables) {
    if (tablesBefore.get(name) !== state) model.extraTables.set(name, "unknown")
  }
  for (const [machine, copy] of copies) {
    restoreDisk(operator, machine, copy)
    supervisor.restored.add(machine.hostId)
    machine.options = { ...machine.options, onStaleData: "keep" }
  }
  const order = oneIn(random, 2) ? [...copies.keys()] : shuffled(random, [...copies.keys()])
  const first = order.splice(0, pick(random, [order.length, (order.length >> 1) + 1]))
  for (const machine of first) await operator.start(machine, false)
  await operator.finish()
  if (!oneIn(random, 4)) await changeSchema(operator, false)
  for (const machine of order) await operator.start(machine, oneIn(random, 4))
  await operator.checkSettled()
  supervisor.restored.clear()
  if (operator.traffic.extension !== null) await operator.traffic.extension.afterRestore()
  return true
}

/** Changes the cluster between two disk copies of a backup, so that the copies are from different moments. */
async function runBetweenCopies(operator: Operator): Promise<void> {
  const kind = operator.random.below(4)
  if (kind === 0) await operator.missWrites()
  else if (kind === 1) await operator.traffic.burst(100)
  else await changeSchema(operator)
  await operator.settle()
}

async function restartPeers(operator: Operator, machine: Machine): Promise<void> {
  const {
    world,
    world: { fleet },
  } = operator
  world.note(`restart all nodes but ${machine.name}, which stays down`)
  for (const each of fleet.machines) fleet.kill(each)
  machine.isOn = false
  await operator.finish()
}

function copyDisk({ world }: Operator, machine: Machine): DiskCopy {
  world.note(`copy the disk of ${machine.name}`)
  return copyDirectory(world.fleet.diskOf(machine), machine.name)
}

function restoreDisk({ world: { fleet, purgeCheck } }: Operator, machine: Machine, copy: DiskCopy): void {
  fleet.kill(machine)
  machine.isOn = false
  purgeCheck.forget(machine)
  restoreDirectory(fleet.diskOf(machine), machine.name, copy)
}
