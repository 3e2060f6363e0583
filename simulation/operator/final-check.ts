// The checks at the end of a run of the operator workload (run-operator.ts), after every fault has ended and every
// operation has finished. They complement the row checks in quorum-check.ts.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { pick } from "./draws.ts"
import type { Value } from "./model.ts"
import { readQuorums } from "./quorum-check.ts"
import { BATCH_OFFSET, type Traffic } from "./traffic.ts"
import type { World } from "./world.ts"

const ATTEMPTS = 12
/**
 * Hint delivery, batchlog replay and the view scrub (the background repair of views) retry on timers of up to a minute,
 * so a jump of this much simulated time triggers them all.
 */
const RETRY_JUMP_MS = 61_000

/** Nodes that have applied the same epoch (position in the log of metadata changes) must have the same schema. */
export function checkSchemas(world: World): void {
  const { fleet } = world
  const seen = new Map<number, { readonly name: string; readonly text: string }>()
  for (const machine of fleet.serving) {
    const { epoch, schemaDescriptor } = fleet.partsOf(machine).metadata.current()
    const text = JSON.stringify(schemaDescriptor)
    const other = seen.get(epoch) ?? { name: machine.name, text }
    if (other.text !== text) world.fail(`${machine.name} and ${other.name} have different schemas at epoch ${epoch}`)
    seen.set(epoch, other)
  }
}

export function checkTables(world: World): void {
  for (const [name, state] of world.model.extraTables) {
    const exists = world.fleet.snapshot.schema.table("ks", name) !== null
    if (state !== "unknown" && exists !== (state === "present")) world.fail(`table ks.${name} should be ${state}`)
  }
}

/**
 * Reads every row of ks.locks at SERIAL. A serial read completes or repeats old Paxos rounds, which must not change any
 * row.
 */
export async function readSerially(world: World, traffic: Traffic, random: Random): Promise<void> {
  await Promise.all(
    world.model.rowsOf("locks").map(async (row) => {
      for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
        if (await traffic.read(pick(random, world.fleet.serving), row, CONSISTENCY.serial)) return
        await world.sleep(500)
      }
      world.fail(`the cluster is stuck: serial reads of ks.locks k=${row.k} fail`)
    }),
  )
}

/**
 * Checks that the view eventually equals its base table, and that every logged batch is eventually applied completely
 * or not at all.
 */
export async function checkConvergence(world: World): Promise<void> {
  let problem: string | null = null
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    problem = (await viewProblem(world)) ?? (await batchProblem(world))
    if (problem === null) return
    if (attempt > 0) world.fleet.cluster.simulation.scheduler.jump(RETRY_JUMP_MS * 1000)
    await world.sleep(1500)
  }
  world.fail(`${problem}, ${ATTEMPTS - 1} minutes after the last fault`)
}

async function viewProblem(world: World): Promise<string | null> {
  const base = await readAll(world, "registers")
  const view = world.fleet.snapshot.schema.table("ks", "by_v")
  if (typeof base === "string" || view === null) return typeof base === "string" ? base : "the view is gone"
  const isChecked = (k = 0): boolean => (world.model.find("registers", k, 0)?.exemption ?? null) === null
  const keyOf = new Map([...base].map(([k, v]) => [v ?? 0, k]))
  const answers = await readQuorums(world, view, [...keyOf.keys()])
  if (answers.length === 0 && keyOf.size > 0) return "the view cannot be read"
  for (const { reader, partition, rows } of answers) {
    const k = keyOf.get(partition)
    const ghost = rows.find(({ key }) => key[1] !== k && isChecked(key[1]))
    if (ghost !== undefined) return `${reader} finds a ghost row v=${partition} k=${ghost.key[1]} in the view`
    const isMissing = k !== undefined && isChecked(k) && rows.length === 0
    if (isMissing) return `${reader} misses the row v=${partition} k=${k} in the view`
  }
  return null
}

async function batchProblem(world: World): Promise<string | null> {
  const { model } = world
  const found = await readAll(world, "batches")
  if (typeof found === "string") return found
  const half = model.rowsOf("batches").find((row) => {
    const other = model.find("batches", row.k + BATCH_OFFSET, 0)
    if (other === null || row.exemption !== null || other.exemption !== null) return false
    return !model.batchesWithLostLog.has(row) && found.get(row.k) !== found.get(other.k)
  })
  return half === undefined ? null : `the logged batch on k=${half.k} is half applied`
}

/**
 * Reads the table at ALL and checks it against the model. Returns the values by `k`, or a message if the read fails.
 */
async function readAll(world: World, table: string): Promise<Map<number, Value> | string> {
  const [machine] = world.fleet.serving
  if (machine === undefined) return "no node serves"
  const { rows, error } = await world.ask(machine, `SELECT k, v FROM ks.${table}`, CONSISTENCY.all)
  if (error !== "") return `ks.${table} cannot be read at ALL: ${error}`
  const found = new Map(rows.map(([k, v]) => [k ?? 0, v ?? null]))
  for (const row of world.model.rowsOf(table)) world.expectValue(row, found.get(row.k) ?? null, "a read at ALL")
  return found
}
