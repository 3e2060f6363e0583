// The operations of the operator workload (run-operator.ts) that change several members in one range movement. The
// nodes are drawn regardless of their racks, so that a range often changes several of its replicas, or all of them.
import { pick, shuffled } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import type { Operator } from "./operator.ts"
import type { AnyKind } from "./plan.ts"
import { destroy, startNew, startReplacement, underReplicatedDataCenter } from "./ring-operations.ts"
import { beginRepair } from "../../node/admin/repair-operations.ts"
import { operationParts } from "../../node/admin/operation-parts.ts"

const MAX_MACHINES = 7
/** The nodes that a data centre keeps when several leave it. */
const STAYING = 3
const REPAIR_MS = 120_000

/** Each resolves with false if it is not currently possible. */
export const JOINT_OPERATIONS: Partial<Record<AnyKind, (operator: Operator) => Promise<boolean>>> = {
  add: addNodes,
  decommission: decommissionNodes,
  remove: (operator) => loseNodes(operator, remove),
  replace: (operator) => loseNodes(operator, startReplacement),
}

async function addNodes(operator: Operator): Promise<boolean> {
  const { machines } = operator.world.fleet
  const count = pick(operator.random, [2, 3])
  if (machines.length + count > MAX_MACHINES) return false
  for (let left = count; left > 0; left--) startNew(operator, pick(operator.random, machines).dataCenter)
  await operator.superviseMove()
  return true
}

async function decommissionNodes(operator: Operator): Promise<boolean> {
  const { world, supervisor, random } = operator
  const leavers = await chooseSurplus(operator, pick(random, [2, 3]))
  if (leavers.length === 0) return false
  world.note(`decommission ${leavers.map(({ name }) => name).join(", ")}`)
  // Every one of them gets the command, so the commands also race with each other.
  for (const machine of leavers) supervisor.leaving.set(machine, { hosts: leavers.map(({ hostId }) => hostId).join() })
  await operator.superviseMove()
  return true
}

async function loseNodes(operator: Operator, react: (operator: Operator, dead: Machine) => void): Promise<boolean> {
  const dead = await chooseSurplus(operator, 2)
  if (dead.length === 0) return false
  if (operator.world.plan.repairsBeforeJointLoss === true) await repairAll(operator)
  for (const machine of dead) destroy(operator, machine)
  await operator.traffic.burst(100)
  for (const machine of dead) react(operator, machine)
  await operator.superviseMove()
  return true
}

async function repairAll(operator: Operator): Promise<void> {
  const { world, supervisor } = operator
  await operator.checkSettled()
  world.note("repair all nodes")
  for (const machine of world.fleet.serving) {
    const parts = world.fleet.partsOf(machine)
    const { command } = beginRepair(operationParts(parts), new URLSearchParams({ keyspace: "ks" }))
    const state = (): string | undefined => parts.repairCommands.progress(Number(command))?.state
    await supervisor.until(() => state() !== "running", REPAIR_MS)
    if (state() !== "completed") world.fail(`the repair of ${machine.name} is ${state()} in a settled cluster`)
  }
}

function remove({ world }: Operator, dead: Machine): void {
  world.note(`removenode ${dead.name}`)
  world.fleet.retire(dead)
}

/** Picks `count` machines that their data centre can do without, or none. A small cluster is grown first. */
async function chooseSurplus(operator: Operator, count: number): Promise<Machine[]> {
  const { world, supervisor, random } = operator
  if (world.fleet.machines.length < count + STAYING) await addNodes(operator)
  const { dataCenter } = pick(random, world.fleet.machines)
  const intact = operator.healthy.filter((one) => one.dataCenter === dataCenter && !world.lostHosts.has(one.hostId))
  const chosen = shuffled(random, intact).slice(0, count)
  const others = world.fleet.machines.filter((other) => !chosen.includes(other) && !supervisor.leaving.has(other))
  return intact.length < count + STAYING || underReplicatedDataCenter(operator, others) !== null ? [] : chosen
}
