// The operations of the operator workload (run-operator.ts) that change owners by force, or while a node dies. Each
// resolves with false if it is not currently possible.
import type { Move } from "../../coordinator/cluster/move.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { oneIn, pick } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import type { Operator } from "./operator.ts"
import {
  addMissingNodes,
  addNode,
  alter,
  chooseVictim,
  destroy,
  destroyMachine,
  startReplacement,
  underReplicatedDataCenter,
} from "./ring-operations.ts"

/** When a node dies. Once it has streamed, the movement may take it for a replica that has everything. */
const MOMENTS = ["before", "copy", "streamed", "streamed", "switch", "clean"] as const

export async function assassinate(operator: Operator): Promise<boolean> {
  const { world, supervisor } = operator
  if (!world.plan.risksLoss && !(await canLoseOne(operator))) return false
  const machine = await (oneIn(operator.random, 3) ? destroyMachine : destroyCoordinator)(operator)
  if (machine === null) return false
  remove(operator, machine, "assassinate")
  await supervisor.until(() => !supervisor.lostMembers.some(({ hostId }) => hostId === machine.hostId), 8000)
  // The nodes that have gained ranges are still refilling them.
  await operator.check()
  await operator.superviseMove()
  if (underReplicatedDataCenter(operator) !== null) await addNode(operator)
  return true
}

/**
 * Decommissions nodes until fewer are left than the factor, and then lowers it. The model counts no lost copy, because the
 * leaving nodes are intact, and must hand over what they have.
 */
export async function forceScaleDown(operator: Operator): Promise<boolean> {
  const { world, supervisor, random } = operator
  const { machines } = world.fleet
  await operator.checkSettled()
  const [[name, factor] = ["", 0], ...others] = Object.entries(operator.factors)
  if (others.length > 0 || factor < 3 || machines.length < factor || !isOneDataCenter(machines)) return false
  for (let left = machines.length - factor; left >= 0; left--) {
    if (left === 0) await operator.missWrites()
    const machine = pick(random, machines)
    world.note(`decommission ${machine.name} --force`)
    supervisor.leaving.set(machine, { force: "true" })
    await operator.checkSettled()
  }
  alter(operator, { [name]: world.plan.risksLoss && oneIn(random, 2) ? 1 : factor - 1 })
  operator.traffic.start()
  await operator.checkSettled()
  if (oneIn(random, 4)) return true
  alter(operator, { [name]: factor })
  await operator.checkSettled()
  await addMissingNodes(operator)
  return true
}

/** Changes the factor, and kills a node in a drawn step of the movement. The node returns later, or is lost. */
export async function dieInAlter(operator: Operator): Promise<boolean> {
  const { world, supervisor, random, traffic } = operator
  const { fleet, plan } = world
  const mayBeLost = (await canLoseOne(operator)) || (plan.risksLoss && fleet.machines.length > 2)
  const [name, factor] = pick(random, Object.entries(operator.factors))
  const factors = [...(plan.risksLoss ? [1, 1] : []), 2, 3, 4].filter(
    (to) => to !== factor && to <= fleet.machines.length,
  )
  if (factors.length === 0 || !isOneDataCenter(fleet.machines)) return false
  const [oldQuorum, { epoch }] = [supervisor.minQuorum, fleet.snapshot]
  const [machine, moment] = [pick(random, fleet.machines), pick(random, MOMENTS)]
  const { self } = fleet.partsOf(machine)
  await operator.missWrites()
  traffic.start()
  alter(operator, { [name]: pick(random, factors) })
  supervisor.reconcile()
  // A step of these small tables takes milliseconds, which is less than the supervisor's interval.
  for (let left = 4000; left > 0 && !hasReached(fleet.snapshot.move, moment, self); left--) await world.sleep(1)
  if (oneIn(random, 3)) await world.sleep(random.below(30))
  world.note(`  kill ${machine.name}${fleet.snapshot.move === null ? "" : ` in step ${fleet.snapshot.move.step}`}`)
  fleet.kill(machine)
  machine.isOn = false
  await supervisor.until(() => fleet.serving.every((other) => !fleet.partsOf(other).heartbeats.isAlive(self)), 8000)
  await operator.wait(200)
  // Until the clean step, the old quorums have every write. Once the death is known, the movement must not give them up.
  const { move } = fleet.snapshot
  const hasOldOwners = move === null ? fleet.snapshot.epoch === epoch : move.step !== "clean"
  await operator.wait(2000)
  const fate = mayBeLost ? pick(random, ["return", "replace", "removenode", "assassinate"] as const) : "return"
  if (fate !== "return") supervisor.loseData(machine, hasOldOwners ? oldQuorum : supervisor.minQuorum)
  if (fate === "return") await operator.start(machine, false)
  else if (fate === "replace") startReplacement(operator, machine)
  else remove(operator, machine, fate)
  await operator.checkSettled()
  await addMissingNodes(operator)
  return true
}

function hasReached(move: Move | null, moment: (typeof MOMENTS)[number], node: number): boolean {
  if (move === null) return moment === "before"
  return moment === "streamed" ? move.step !== "copy" || move.done.includes(node) : move.step === moment
}

/** Destroys a machine together with its hints for writes that another node has missed. Those may have one copy left. */
async function destroyCoordinator(operator: Operator): Promise<Machine | null> {
  const { world, traffic, random } = operator
  await traffic.stop()
  const machine = chooseVictim(operator)
  if (machine === null) return null
  const absent = pick(
    random,
    operator.healthy.filter((other) => other !== machine),
  )
  world.note(`restart ${absent.name}, which misses writes through ${machine.name}`)
  world.fleet.kill(absent)
  await traffic.writeRegisters(CONSISTENCY.quorum, machine)
  destroy(operator, machine)
  world.fleet.start(absent)
  await operator.supervisor.until(() => world.fleet.serving.includes(absent), 3000)
  return machine
}

/** Settles the cluster, and resolves with whether QUORUM then tolerates the loss of any one disk. */
async function canLoseOne(operator: Operator): Promise<boolean> {
  await operator.checkSettled()
  return (
    operator.supervisor.minQuorum > 1 &&
    operator.world.fleet.machines.length > 2 &&
    underReplicatedDataCenter(operator) === null
  )
}

function remove({ world, supervisor }: Operator, machine: Machine, command: "removenode" | "assassinate"): void {
  world.note(`${command} ${machine.name}`)
  if (command === "assassinate") supervisor.assassinated.add(machine.hostId)
  world.fleet.retire(machine)
}

function isOneDataCenter(machines: readonly Machine[]): boolean {
  return new Set(machines.map(({ dataCenter }) => dataCenter)).size === 1
}
