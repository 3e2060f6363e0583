// The operations of the operator workload (run-operator.ts) that change the cluster's members or replication. Each
// resolves with false if it is not currently possible.
import { oneIn, pick, shuffled } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import type { Operator } from "./operator.ts"
import { type Factors, replicationText } from "./supervisor.ts"
import { DAY_MS, HOUR_MS } from "./world.ts"

export const MAX_MACHINES = 6

export async function addNode(operator: Operator): Promise<boolean> {
  const { fleet } = operator.world
  if (fleet.machines.length >= MAX_MACHINES) return false
  startNew(operator, underReplicatedDataCenter(operator) ?? pick(operator.random, fleet.machines).dataCenter)
  await operator.superviseMove()
  return true
}

/** Adds nodes until every data centre has as many as its replication factor. */
export async function addMissingNodes(operator: Operator): Promise<void> {
  for (let left = MAX_MACHINES; left > 0; left--) {
    const dataCenter = underReplicatedDataCenter(operator)
    if (dataCenter === null) return
    startNew(operator, dataCenter)
    operator.traffic.start()
    await operator.checkSettled()
  }
}

export async function removeNode(operator: Operator): Promise<boolean> {
  const machine = await destroyMachine(operator)
  if (machine === null) return false
  operator.world.note(`removenode ${machine.name}`)
  operator.world.fleet.retire(machine)
  await operator.superviseMove()
  if (underReplicatedDataCenter(operator) !== null && !oneIn(operator.random, 4)) await addNode(operator)
  return true
}

export async function replaceNode(operator: Operator): Promise<boolean> {
  const dead = await destroyMachine(operator)
  if (dead === null) return false
  startReplacement(operator, dead)
  await operator.superviseMove()
  return true
}

export function startReplacement({ world, world: { fleet }, random }: Operator, dead: Machine): void {
  const { hostId } = dead
  const replacement = oneIn(random, 2) ? dead : fleet.add(dead.dataCenter, dead.rack)
  world.note(`replace ${dead.name} by ${replacement === dead ? "an empty disk" : replacement.name}`)
  if (replacement === dead) fleet.wipe(dead)
  else fleet.retire(dead)
  replacement.options = { replace: hostId }
  fleet.start(replacement)
}

export async function decommission(operator: Operator): Promise<boolean> {
  const { world, supervisor, healthy, random } = operator
  if (healthy.length < 3) return false
  const machine = pick(random, healthy)
  const others = world.fleet.machines.filter((other) => other !== machine && !supervisor.leaving.has(other))
  const isForced = underReplicatedDataCenter(operator, others) !== null
  const isLast = !others.some(({ dataCenter }) => dataCenter === machine.dataCenter)
  if (isForced && (!oneIn(random, 2) || isLast)) return false
  world.note(`decommission ${machine.name}${isForced ? " --force" : ""}`)
  supervisor.leaving.set(machine, isForced ? { force: "true" } : {})
  // A forced decommission loses a replica, because no other node takes over its ranges.
  if (isForced) supervisor.loseCopy(machine)
  await operator.superviseMove()
  return true
}

export async function moveToken(operator: Operator): Promise<boolean> {
  const token = String(BigInt(operator.random.uint32() | 0) * 2n ** 32n + 1n)
  return command(operator, "move", { token })
}

export function rebuild(operator: Operator): Promise<boolean> {
  const { dataCenter } = pick(operator.random, operator.world.fleet.machines)
  return command(operator, "rebuild", oneIn(operator.random, 2) ? {} : { datacenter: dataCenter })
}

export async function alterKeyspace(operator: Operator): Promise<boolean> {
  const {
    world: { fleet },
    random,
    supervisor,
  } = operator
  const sizes = [...Map.groupBy(fleet.machines, ({ dataCenter }) => dataCenter)]
  const draw = (max: number): number => Math.min(max, pick(random, [1, 2, 2, 3, 3, 3, 4]))
  const factors =
    sizes.length === 1 && oneIn(random, 2)
      ? { replication_factor: draw(fleet.machines.length) }
      : Object.fromEntries(
          sizes.map(([name, { length }]) => [name, draw(Math.min(length, sizes.length === 1 ? 4 : 3))]),
        )
  if (oneIn(random, 4)) {
    // Simulate a mistake that would leave no replica. If the cluster accepts it, the operator corrects it below.
    alter(operator, pick<Factors>(random, [{ replication_factor: 0 }, { dc1: 0 }, { nowhere: 3 }]))
    await operator.traffic.stop()
    await supervisor.until(() => supervisor.unfinished === null, 5000)
  }
  alter(operator, factors)
  await operator.superviseMove()
  return true
}

/** Adds a second data centre, or loses one of two. */
export async function changeDataCenters(operator: Operator): Promise<boolean> {
  const names = new Set(operator.world.fleet.machines.map(({ dataCenter }) => dataCenter))
  if (names.size > 1) return loseDataCenter(operator, pick(operator.random, [...names]))
  const {
    world,
    world: { fleet },
    random,
  } = operator
  const [old = ""] = names
  if (fleet.machines.length > 4) return false
  const factor = Math.min(3, fleet.snapshot.replication("ks").factor)
  alter(operator, { [old]: factor })
  await operator.checkSettled()
  const [name, count] = [old === "dc1" ? "dc2" : "dc1", pick(random, [1, 2, 2, 3])]
  world.note(`add data centre ${name}`)
  const added = Array.from({ length: count }, () => startNew(operator, name))
  await operator.settle()
  alter(operator, { [old]: factor, [name]: count })
  await operator.supervisor.until(() => operator.supervisor.wantedFactors === null, 2000)
  // Follow Cassandra's procedure and run rebuild. Here it has to wait for the range movement that ALTER KEYSPACE has
  // started.
  for (const machine of added.filter((each) => fleet.serving.includes(each))) {
    void fleet.operate(machine, "rebuild", { datacenter: old })
  }
  await operator.superviseMove()
  return true
}

async function loseDataCenter(operator: Operator, name: string): Promise<boolean> {
  const {
    world,
    world: { fleet },
    supervisor,
  } = operator
  await operator.checkSettled()
  const { [name]: _, ...left } = operator.factors
  const lost = fleet.machines.filter(({ dataCenter }) => dataCenter === name)
  if (Object.keys(left).length === 0 || lost.length === fleet.machines.length) return false
  await operator.traffic.burst()
  world.note(`lose data centre ${name}, and remove ${lost.map((machine) => machine.name).join(", ")}`)
  for (const machine of lost) supervisor.loseData(machine)
  for (const machine of shuffled(operator.random, lost)) fleet.retire(machine)
  alter(operator, left)
  await operator.checkSettled()
  return true
}

/** Returns a data centre that has fewer of `machines` than its replication factor, or null if there is none. */
export function underReplicatedDataCenter(operator: Operator, machines = operator.world.fleet.machines): string | null {
  for (const [name, factor] of Object.entries(operator.factors)) {
    const isSimple = name === "replication_factor"
    const { length } = machines.filter(({ dataCenter }) => isSimple || dataCenter === name)
    if (length < factor) return isSimple ? (machines[0]?.dataCenter ?? null) : name
  }
  return null
}

/**
 * Picks a machine whose data may be destroyed, or returns null. It sometimes allows more losses than QUORUM tolerates.
 */
export function chooseVictim({ healthy, supervisor, random }: Operator): Machine | null {
  const lost = supervisor.lostMembers
  const intact = healthy.filter(({ hostId }) => !lost.some((member) => member.hostId === hostId))
  const victims = intact.filter((one) => intact.some((other) => other !== one && other.dataCenter === one.dataCenter))
  if (victims.length === 0 || ((lost.length > 0 || intact.length < 3) && !oneIn(random, 3))) return null
  return pick(random, victims)
}

/**
 * Kills a machine, leaves it switched off and records the loss of its data. Some time may pass before the operator
 * reacts.
 */
export async function destroyMachine(operator: Operator): Promise<Machine | null> {
  const machine = chooseVictim(operator)
  if (machine === null) return null
  destroy(operator, machine)
  await operator.traffic.burst(100)
  await operator.passTime(pick(operator.random, [0, 0, 0, 4 * HOUR_MS, 2 * DAY_MS]))
  return machine
}

export function destroy({ world, supervisor }: Operator, machine: Machine): void {
  world.note(`${machine.name} dies and its disk is lost`)
  supervisor.loseData(machine)
  world.fleet.kill(machine)
  machine.isOn = false
}

export function startNew({ world }: Operator, dataCenter: string): Machine {
  const machine = world.fleet.add(dataCenter)
  world.note(`add ${machine.name} in ${dataCenter}, ${machine.rack}`)
  world.fleet.start(machine)
  return machine
}

export function alter({ world, supervisor }: Operator, factors: Factors): void {
  world.note(`ALTER KEYSPACE ks WITH replication = ${replicationText(factors)}`)
  supervisor.wantedFactors = factors
}

/** Runs an admin operation on a random healthy node, without retrying. */
export async function command(operator: Operator, verb: string, parameters: Record<string, string>): Promise<boolean> {
  const { world, healthy } = operator
  if (healthy.length === 0) return false
  const machine = pick(operator.random, healthy)
  world.note(`${verb} ${machine.name} ${Object.values(parameters).join(" ")}`)
  let isAnswered = false
  void world.fleet.operate(machine, verb, parameters).then((refusal) => {
    isAnswered = true
    if (refusal !== null) world.note(`  ${verb} ${machine.name}: ${refusal}`)
  })
  operator.traffic.start()
  await operator.supervisor.until(() => isAnswered, 2000)
  await operator.superviseMove()
  return true
}
