// The operator workload: a simulated administrator performs cluster operations (adding nodes, restoring disks and so
// on) over simulated weeks, under client traffic. Between operations that do not overlap, every possible quorum of
// replicas is checked against a model of the clients' writes. The same plan gives the same run, event for event.
// docs/guides/scenarios.md describes it for users.
import { withAmbientStubs } from "../../runtime/simulated/ambient.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { SimulationResult } from "../scenario/simulate.ts"
import { checkIndex, INDEX } from "./damage-checks.ts"
import { flipBit, loseFile, loseLog } from "./damage-faults.ts"
import { oneIn, pick } from "./draws.ts"
import type { Extension } from "./extension.ts"
import { checkConvergence, checkTables, readSerially } from "./final-check.ts"
import { assassinate, dieInAlter, forceScaleDown } from "./forced-operations.ts"
import { watchHandovers } from "./handover-check.ts"
import { restoreWithInterruptions } from "./interrupted-restore.ts"
import { JOINT_OPERATIONS } from "./joint-operations.ts"
import { changeGrace, cutOffDataCenter, fillChangeLog, pauseJoin } from "./long-faults.ts"
import { fillDisk, outage, setWrongClock, slowLink } from "./machine-faults.ts"
import { Operator } from "./operator.ts"
import { OVERLAP_OPERATIONS, overlap } from "./overlap.ts"
import type { AnyKind, DamageKind, OperationKind, Plan } from "./plan.ts"
import { restoreAll, restoreOne } from "./restores.ts"
import * as ring from "./ring-operations.ts"
import { changeSchema } from "./schema-changes.ts"
import { startCopiesElsewhere } from "./stray-copies.ts"
import { replicationText } from "./supervisor.ts"
import { SCHEMA } from "./traffic.ts"
import { DAY_MS, HOUR_MS, World, timeText } from "./world.ts"

const OPERATIONS: Readonly<Record<OperationKind, (operator: Operator) => Promise<boolean>>> = {
  add: ring.addNode,
  remove: ring.removeNode,
  decommission: ring.decommission,
  replace: ring.replaceNode,
  move: ring.moveToken,
  rebuild: ring.rebuild,
  "alter-keyspace": ring.alterKeyspace,
  "data-center": ring.changeDataCenters,
  schema: changeSchema,
  "restore-one": restoreOne,
  "restore-all": restoreAll,
  "full-disk": fillDisk,
  "wrong-clock": setWrongClock,
  outage,
  "slow-link": slowLink,
  "copy-elsewhere": startCopiesElsewhere,
  "full-cdc": fillChangeLog,
  grace: changeGrace,
  "paused-join": pauseJoin,
  "cut-off-data-center": cutOffDataCenter,
}
const DAMAGE: Readonly<Record<DamageKind, (operator: Operator) => Promise<boolean>>> = {
  "flipped-bit": flipBit,
  "lost-file": loseFile,
  "lost-log": loseLog,
  assassinate,
  "forced-scale-down": forceScaleDown,
  "death-in-alter": dieInAlter,
}
const ALL_OPERATIONS = { ...OPERATIONS, ...DAMAGE, ...OVERLAP_OPERATIONS }
const MOVEMENTS: ReadonlySet<OperationKind> = new Set(["add", "decommission", "move", "alter-keyspace"])
const PAUSES_MS = [0, 0, 0, 0, HOUR_MS, DAY_MS, 3 * DAY_MS, 5 * DAY_MS]
const LAST_PAUSES_MS = [0, 3 * DAY_MS, 7 * DAY_MS, 11 * DAY_MS]
const DRAWS_PER_OPERATION = 4
const LIMITS = { maxMs: Infinity, maxEvents: 20_000_000 }

/** Runs the plan and returns the result. REQUIRES: no other simulation is running in this process. */
export async function runOperator(plan: Plan, extend?: (operator: Operator) => Extension): Promise<SimulationResult> {
  const world = new World(plan)
  const { scheduler, trace } = world.fleet.cluster.simulation
  let isOver = false
  try {
    await withAmbientStubs(() => {
      const operator = new Operator(world, new SimulatedRandom(`operator ${plan.seed}`))
      void run(operator, extend?.(operator) ?? null).then(() => (isOver = true))
      return scheduler.run(() => isOver || world.failure !== null, LIMITS)
    })
  } catch (error) {
    world.fail(error instanceof Error ? String(error.stack) : String(error))
  }
  const failure =
    world.failure === null
      ? null
      : {
          message: `${world.failure}\noperations:\n${world.operations.join("\n")}`,
          step: null,
          place: `on ${timeText(world.nowMs)}`,
        }
  return { failure, history: world.history.entries, events: scheduler.eventCount, trace: trace.hash() }
}

async function run(operator: Operator, extension: Extension | null): Promise<void> {
  const { plan } = operator.world
  await begin(operator)
  if (plan.restoresBackup) await restoreWithInterruptions(operator)
  if (plan.damageKinds.length > 0) watchHandovers(operator.world)
  if (extension !== null) await extension.begin()
  operator.traffic.extension = extension
  if (plan.pair === undefined) await performMany(operator, extension)
  else await overlap(operator, plan.pair, (kind) => perform(operator, kind))
  await end(operator, extension)
}

async function performMany(operator: Operator, extension: Extension | null): Promise<void> {
  const {
    world: { plan },
    random,
    traffic,
  } = operator
  for (let left = plan.operations; left > 0; left--) {
    await traffic.burst()
    if (oneIn(random, 3)) await operator.missWrites()
    if (extension !== null) await extension.beforeOperation()
    await performOne(operator)
    await operator.advance(left === 1)
    if (plan.overlaps && oneIn(random, 2)) continue
    await operator.finish()
    await operator.check()
    if (oneIn(random, 2)) await traffic.readDeletedSerially()
    if (!operator.hasBriefFault) await operator.passTime(pick(random, PAUSES_MS))
  }
}

/**
 * Performs one random operation, and draws again if it is not currently possible. If the plan includes slow links, one
 * is added before each of the MOVEMENTS, because it matters most during a range movement.
 */
async function performOne(operator: Operator): Promise<void> {
  const {
    world: { plan },
    random,
  } = operator
  for (let draws = DRAWS_PER_OPERATION; draws > 0; draws--) {
    if (plan.damageKinds.length > 0 && oneIn(random, 2) && (await DAMAGE[pick(random, plan.damageKinds)](operator)))
      return
    const kind = pick(random, plan.kinds)
    if (plan.kinds.includes("slow-link") && MOVEMENTS.has(kind)) await slowLink(operator, 0)
    if (await perform(operator, kind)) return
  }
}

/** Resolves with false if the operation is not currently possible. */
async function perform(operator: Operator, kind: AnyKind): Promise<boolean> {
  const joint = operator.world.plan.joint ? JOINT_OPERATIONS[kind] : undefined
  if (joint !== undefined && !oneIn(operator.random, 4) && (await joint(operator))) return true
  return ALL_OPERATIONS[kind](operator)
}

async function begin({ world, world: { fleet, plan } }: Operator): Promise<void> {
  const machines = Array.from({ length: plan.nodes }, () => fleet.add("dc1"))
  await fleet.formCluster()
  const factors = { [plan.strategy === "SimpleStrategy" ? "replication_factor" : "dc1"]: plan.factor }
  const replication = replicationText(factors)
  world.note(`start ${plan.nodes} nodes with replication ${replication}${plan.keepsHints ? "" : ", without hints"}`)
  const captured = plan.kinds.includes("full-cdc") ? ["registers", "locks", "bulk"] : []
  const changes = captured.map((table) => `ALTER TABLE ks.${table} WITH cdc = true`)
  if (plan.damageKinds.length > 0) changes.push(INDEX)
  for (const text of [`CREATE KEYSPACE ks WITH replication = ${replication}`, ...SCHEMA, ...changes]) {
    const { error } = await world.ask(pick(fleet.cluster.simulation.random, machines), text)
    if (error !== "") world.fail(`${error} for ${text}`)
  }
}

async function end(operator: Operator, extension: Extension | null): Promise<void> {
  const { world, random, traffic } = operator
  await operator.checkSettled()
  await ring.addMissingNodes(operator)
  await (extension?.check() ?? operator.passTime(pick(random, LAST_PAUSES_MS)))
  await operator.checkSettled()
  world.note("final checks")
  await readSerially(world, traffic, random)
  await operator.check()
  await checkConvergence(world)
  if (world.plan.damageKinds.length > 0) await checkIndex(world)
  if (!(await changeSchema(operator, false))) world.fail("the cluster is stuck: CREATE TABLE fails")
  await operator.checkSettled()
  checkTables(world)
}
