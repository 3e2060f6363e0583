// The simulated operator changes the nodes of one data centre while another is dead or cut off, and then those of the other.
// There are no hints and no repairs, so a write stays on the quorum that took it. The operator's checks read every row
// through every possible quorum (simulation/operator/quorum-check.ts).
import { expect } from "vitest"
import { oneIn, pick, shuffled } from "../../simulation/operator/draws.ts"
import type { Machine } from "../../simulation/operator/fleet.ts"
import { watchHandovers } from "../../simulation/operator/handover-check.ts"
import type { Operator } from "../../simulation/operator/operator.ts"
import { drawPlan } from "../../simulation/operator/plan.ts"
import * as ring from "../../simulation/operator/ring-operations.ts"
import { runOperator } from "../../simulation/operator/run-operator.ts"
import { transactionsExtension } from "../../simulation/operator/with-transactions.ts"
import { forSeeds } from "../simulated/seeds.ts"

/** The factors of dc1, dc2 and dc3. */
const SHAPES = [
  [3, 3],
  [2, 2],
  [3, 3],
  [3, 2],
  [3, 0],
  [2, 2, 2],
  [2, 1, 1],
]
/** Longer than a voter that is down keeps its vote. */
const VOTES_MOVE_MS = 310_000

const OPERATIONS: Readonly<Record<string, (operator: Operator, machine: Machine) => void>> = {
  add: (operator, { dataCenter }) => void ring.startNew(operator, dataCenter),
  replace: (operator, machine) => {
    ring.destroy(operator, machine)
    ring.startReplacement(operator, machine)
  },
  remove: (operator, machine) => {
    ring.destroy(operator, machine)
    operator.world.fleet.retire(machine)
  },
  decommission: ({ supervisor }, machine) => void supervisor.leaving.set(machine, {}),
}

function machinesIn({ world }: Operator, name: string): Machine[] {
  return world.fleet.machines.filter(({ dataCenter }) => dataCenter === name)
}

/** Writes on the smallest quorum that has `machine`, and as few of its neighbours as possible. */
async function writeWithoutNeighbours(operator: Operator, machine: Machine): Promise<void> {
  const { world, traffic, random } = operator
  const { factor } = world.fleet.snapshot.replication("ks")
  const neighbours = machinesIn(operator, machine.dataCenter).filter((each) => each !== machine)
  const down = shuffled(random, neighbours).slice(0, (factor - 1) >> 1)
  for (const each of down) world.fleet.kill(each)
  await traffic.burst(4000)
  await traffic.burst(1000)
  await traffic.stop()
  await operator.settle()
}

function beginOutage({ world, world: { fleet }, random }: Operator, machines: readonly Machine[]): () => void {
  const name = (machines[0] as Machine).dataCenter
  const isCut = oneIn(random, 2)
  world.note(`${name} ${isCut ? "is cut off" : "dies"}`)
  if (isCut) fleet.isolate(name)
  for (const machine of isCut ? [] : machines) {
    fleet.kill(machine)
    machine.isOn = false
  }
  return () => {
    fleet.isolate(null)
    for (const machine of machines) fleet.start(machine)
  }
}

/** Starts an operation, and returns a test of whether it has ended. */
function beginOperation(operator: Operator, machine: Machine): () => boolean {
  const { world, random, factors } = operator
  const hasSpare = machinesIn(operator, machine.dataCenter).length > Math.max(3, factors[machine.dataCenter] ?? 0)
  const kind = pick(random, hasSpare ? ["remove", "decommission", "replace"] : ["add", "replace", "replace"])
  const members = (): string => [...world.fleet.snapshot.nodes.keys()].join()
  const before = members()
  world.note(`${kind} in ${machine.dataCenter}, at ${machine.name}`)
  OPERATIONS[kind]?.(operator, machine)
  return () => members() !== before && world.fleet.snapshot.move === null
}

async function moveWithout(operator: Operator, home: string, away: string): Promise<void> {
  const { world, supervisor, traffic, random } = operator
  const { fleet } = world
  const machine = pick(random, machinesIn(operator, home))
  await fleet.operate(machine, "setvoterdatacenter", { datacenter: home })
  await writeWithoutNeighbours(operator, machine)
  await traffic.burst()
  let endOutage: () => void
  if (oneIn(random, 3)) {
    // The metadata log may lose its majority here, so the movement need not end before the outage does.
    const hasEnded = beginOperation(operator, machine)
    await supervisor.until(() => fleet.snapshot.move !== null, 10_000)
    await traffic.burst(random.below(pick(random, [50, 500, 2000])))
    endOutage = beginOutage(operator, machinesIn(operator, away))
    await supervisor.until(hasEnded, 15_000)
  } else {
    endOutage = beginOutage(operator, machinesIn(operator, away))
    await operator.wait(10_000)
    await operator.passTime(VOTES_MOVE_MS)
    await operator.wait(3000)
    for (let left = 1 + random.below(3), next = machine; left > 0; left--) {
      const hasEnded = beginOperation(operator, next)
      traffic.start()
      await operator.wait(random.below(4000))
      if (oneIn(random, 3)) fleet.kill(pick(random, machinesIn(operator, home)))
      // With factors of 3 and 2, a lost node and the other centre are a quorum, which no source and no later quorum need meet.
      const mustWait = operator.factors[away] === 2 && operator.factors[home] === 3 && supervisor.lostMembers.length > 0
      const isOver = await supervisor.until(hasEnded, mustWait ? 15_000 : 90_000)
      if (!isOver && mustWait) break
      if (!isOver) world.fail(`the movement waits for ${away}: ${supervisor.unfinished}${world.describeNodes()}`)
      await operator.wait(3000)
      next = pick(random, machinesIn(operator, home))
    }
  }
  endOutage()
  await traffic.stop()
  await operator.checkSettled()
}

async function changeCentres(operator: Operator, shape: readonly number[]): Promise<void> {
  const factors = Object.fromEntries(shape.map((factor, at) => [`dc${at + 1}`, factor]))
  for (let count = 0; count < 3; count++) ring.startNew(operator, "dc2")
  for (let count = 0; count < (shape[2] ?? 0); count++) ring.startNew(operator, "dc3")
  await operator.settle()
  ring.alter(operator, factors)
  await operator.checkSettled()
  watchHandovers(operator.world)
  await moveWithout(operator, "dc1", "dc2")
  // A centre with most replicas cannot be done without.
  const total = shape.reduce((sum, factor) => sum + factor)
  if (2 * (shape[0] as number) <= total && shape[1] !== 1) await moveWithout(operator, "dc2", "dc1")
}

forSeeds("nodes change in one data centre while another is away", SHAPES.length, async (seed) => {
  const shape = SHAPES[(seed - 1) % SHAPES.length] as number[]
  const plan = {
    ...drawPlan(seed, { nodes: [3, 3], operations: 0, allowsDamage: false }),
    strategy: "NetworkTopologyStrategy" as const,
    factor: shape[0] as number,
    kinds: [],
    keepsHints: seed % 5 === 0,
    hasViewExtensions: true,
    config: { autoRepair: false },
  }
  const { failure } = await runOperator(plan, (operator) => {
    const transactions = transactionsExtension(operator)
    const begin = async (): Promise<void> => {
      await transactions.begin()
      if (seed % 3 === 0) operator.traffic.extension = transactions
      await changeCentres(operator, shape)
    }
    return { ...transactions, begin }
  })
  expect(failure?.message).toBeUndefined()
})
