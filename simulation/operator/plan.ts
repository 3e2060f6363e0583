// What a seed of the operator workload decides before the run: the cluster's shape and which operations occur at all.
// As in swarm testing, a few kinds of operation repeated reach states that an even mix of all kinds does not.
// The operations themselves are drawn during the run, because each depends on the state that the last one left.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { oneIn, pick, shuffled } from "./draws.ts"

export const OPERATION_KINDS = [
  "add",
  "remove",
  "decommission",
  "replace",
  "move",
  "rebuild",
  "alter-keyspace",
  "data-center",
  "schema",
  "restore-one",
  "restore-all",
  "full-disk",
  "wrong-clock",
  "outage",
  "slow-link",
] as const
export type OperationKind = (typeof OPERATION_KINDS)[number]

export interface PlanOptions {
  /** The least and the most nodes at the start; 3 to 5 by default. */
  readonly nodes?: readonly [number, number]
  readonly operations?: number
}

export interface Plan {
  readonly seed: number
  readonly nodes: number
  readonly racks: number
  readonly tokensPerNode: number
  readonly strategy: "SimpleStrategy" | "NetworkTopologyStrategy"
  readonly factor: number
  /** False: the hint window is so short that a replica which is down misses writes until it is repaired. */
  readonly keepsHints: boolean
  /** Whether an operation may begin before the previous one has finished. */
  readonly overlaps: boolean
  readonly aborts: boolean
  readonly operations: number
  readonly kinds: readonly OperationKind[]
}

export function drawPlan(seed: number, { nodes: range, operations }: PlanOptions = {}): Plan {
  const random = new SimulatedRandom(`operator plan ${seed}`)
  const usual = pick(random, [3, 3, 3, 4, 4, 5])
  const kinds = shuffled(random, OPERATION_KINDS).slice(0, 2 + random.below(4))
  // A slow link matters most while ranges move, and to coordinators that are not replicas.
  const isSlow = kinds.includes("slow-link")
  if (isSlow && !kinds.includes("move")) kinds.push("move")
  const [least, most] = range ?? (isSlow ? [4, 5] : [usual, usual])
  const nodes = least + random.below(most - least + 1)
  const count = 4 + random.below(4)
  return {
    seed,
    nodes,
    kinds,
    operations: operations ?? count,
    racks: pick(random, [1, 3]),
    tokensPerNode: kinds.includes("move") ? 1 : pick(random, [1, 2]),
    strategy: pick(random, ["SimpleStrategy", "NetworkTopologyStrategy"] as const),
    factor: Math.min(nodes, pick(random, [2, 3, 3, 3, 3, 3])),
    keepsHints: oneIn(random, 2),
    overlaps: oneIn(random, 2),
    aborts: oneIn(random, 3),
  }
}

export function planText(plan: Plan): string {
  return Object.entries(plan)
    .map(([name, value]) => `${name}=${String(value)}\n`)
    .join("")
}
