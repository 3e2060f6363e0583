// The plan that a seed fixes before a run of the operator workload (run-operator.ts): the cluster's shape and the
// enabled kinds of operation. As in swarm testing, repeating a few kinds reaches states that an even mix of all kinds
// does not. The operations themselves are drawn during the run, because each depends on the state that the previous one
// left.
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { StoreOptions } from "../../storage/tables/store-options.ts"
import { oneIn, pick, shuffled } from "./draws.ts"
import type { NodeConfig } from "../../node/settings/config.ts"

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
  "copy-elsewhere",
  "full-cdc",
  "grace",
  "paused-join",
  "cut-off-data-center",
] as const
export type OperationKind = (typeof OPERATION_KINDS)[number]

/** The operations that damage a replica, force a command or interrupt one. */
export const DAMAGE_KINDS = [
  "flipped-bit",
  "lost-file",
  "lost-log",
  "assassinate",
  "forced-scale-down",
  "death-in-alter",
] as const
export type DamageKind = (typeof DAMAGE_KINDS)[number]

/** The operations that only a run of two overlapping operations has (overlap.ts). */
export const OVERLAP_KINDS = ["spread", "spread-empty", "other-keyspace", "cleanup"] as const
export type AnyKind = OperationKind | DamageKind | (typeof OVERLAP_KINDS)[number]
const ALL_KINDS: readonly AnyKind[] = [...OVERLAP_KINDS, ...OPERATION_KINDS, ...DAMAGE_KINDS]
const JOINS: readonly AnyKind[] = ["add", "paused-join"]
/** This many successive seeds have every pair of kinds, in both orders. */
export const PAIR_COUNT = ALL_KINDS.length ** 2

export interface PlanOptions {
  /** Whether the plan may include damage. Defaults to true. The rest of the plan does not depend on it. */
  readonly allowsDamage?: boolean
  /** The minimum and maximum initial number of nodes. Defaults to 3 to 5. */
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
  /** If false, the hint window is so short that a replica that is down misses writes until it is repaired. */
  readonly keepsHints: boolean
  /** Whether an operation may begin before the previous one has finished. */
  readonly overlaps: boolean
  /** Whether range movements are sometimes aborted. */
  readonly aborts: boolean
  /** Whether several nodes may join, leave, or be removed or replaced in one movement. */
  readonly joint: boolean
  readonly operations: number
  readonly kinds: readonly OperationKind[]
  /** If there are any, they replace about half of the operations. */
  readonly damageKinds: readonly DamageKind[]
  /** Whether damage may exceed what QUORUM tolerates, as with two damaged replicas or at factor 1. */
  readonly risksLoss: boolean
  /** Whether all nodes run with disk_failure_policy best_effort. */
  readonly isBestEffort: boolean
  /** Whether the run begins by restoring a backup, with interruptions. */
  readonly restoresBackup: boolean
  /** Whether two disks are lost together only once every replica has every write, so that none is lost. */
  readonly repairsBeforeJointLoss?: boolean
  /** If set, these are the run's only operations, and the second begins while the first is running (overlap.ts). */
  readonly pair?: readonly [AnyKind, AnyKind]
  /** Node settings for a run with an extension (extension.ts). They are never drawn. */
  readonly hasViewExtensions?: boolean
  readonly storeOptions?: Partial<StoreOptions>
  readonly config?: Partial<NodeConfig>
}

export function drawPlan(seed: number, { nodes: range, operations, allowsDamage = true }: PlanOptions = {}): Plan {
  const random = new SimulatedRandom(`operator plan ${seed}`)
  const usual = pick(random, [3, 3, 3, 4, 4, 5])
  const kinds = shuffled(random, OPERATION_KINDS).slice(0, 2 + random.below(4))
  // A slow link matters most during range movements, and for coordinators that are not replicas. Plans with one
  // therefore also move tokens, and default to at least four nodes.
  const isSlow = kinds.includes("slow-link")
  if (isSlow && !kinds.includes("move")) kinds.push("move")
  const [min, max] = range ?? (isSlow ? [4, 5] : [usual, usual])
  const nodes = min + random.below(max - min + 1)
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
    joint: oneIn(random, 2),
    ...drawDamage(random.child("damage"), allowsDamage),
  }
}

/** Draws the plan for a run of two overlapping operations. */
export function drawPairPlan(seed: number): Plan {
  const { length } = ALL_KINDS
  const [first, distance] = [seed % length, Math.floor(seed / length)]
  const pair = [ALL_KINDS[first], ALL_KINDS[(first + distance) % length]] as [AnyKind, AnyKind]
  // Two nodes to a machine, with room for a second data centre or for two joins.
  const nodes = pair.some((kind) => kind.endsWith("data-center")) || pair.every((kind) => JOINS.includes(kind)) ? 4 : 5
  const damageKinds = DAMAGE_KINDS.filter((kind) => pair.includes(kind))
  return {
    ...drawPlan(seed, { nodes: [nodes, nodes] }),
    pair,
    operations: pair.length,
    kinds: OPERATION_KINDS.filter((kind) => pair.includes(kind)),
    damageKinds,
    racks: 1,
    ...(pair.includes("move") && { tokensPerNode: 1 }),
    overlaps: true,
    // Otherwise the operator waits for the cluster to settle before any damage.
    risksLoss: damageKinds.length > 0,
    restoresBackup: false,
  }
}

function drawDamage(
  random: Random,
  isAllowed: boolean,
): Pick<Plan, "damageKinds" | "risksLoss" | "isBestEffort" | "restoresBackup"> {
  if (!isAllowed || oneIn(random, 5))
    return { damageKinds: [], risksLoss: false, isBestEffort: false, restoresBackup: false }
  const kinds = shuffled<DamageKind>(random, ["flipped-bit", ...DAMAGE_KINDS]).slice(0, 1 + random.below(3))
  return {
    damageKinds: [...new Set(kinds)],
    risksLoss: oneIn(random, 2),
    isBestEffort: oneIn(random, 4),
    restoresBackup: oneIn(random, 8),
  }
}

export function planText(plan: Plan): string {
  return Object.entries(plan)
    .map(([name, value]) => `${name}=${String(value)}\n`)
    .join("")
}
