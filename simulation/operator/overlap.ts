// A run of the operator workload (run-operator.ts) in which one operation begins while another is still running.
//
// A stream of the workload's small tables takes milliseconds, so the fleet holds all streams until both operations have
// begun. Every two nodes share a machine, and the keyspaces are those of a cluster that was upgraded from before 0.9.0, so
// that an ALTER KEYSPACE also spreads their replicas (coordinator/cluster/replication-changes.ts).
//
// A quorum can hide one replica that was never streamed. The table ks.everywhere is therefore written at ALL, and all its
// replicas must agree afterwards.
import { CONSISTENCY } from "../../cql/errors.ts"
import { readMembership, writeMembership } from "../../node/members/membership.ts"
import { assert } from "../../runtime/pure.ts"
import { pick } from "./draws.ts"
import type { Operator } from "./operator.ts"
import type { AnyKind, OVERLAP_KINDS } from "./plan.ts"
import { readQuorums } from "./quorum-check.ts"
import { alter, command } from "./ring-operations.ts"
import { replicationText } from "./supervisor.ts"
import { COLUMNS } from "./traffic.ts"
import type { World } from "./world.ts"

const ATTEMPTS = 8
const KEYS = Array.from({ length: 24 }, (_, k) => k)
const withFactor = (factor: number): string => `WITH replication = ${replicationText({ replication_factor: factor })}`

const SETUP = [
  `CREATE KEYSPACE empty ${withFactor(3)}`,
  `CREATE KEYSPACE other ${withFactor(3)}`,
  `CREATE TABLE other.t ${COLUMNS}`,
  `CREATE TABLE ks.everywhere ${COLUMNS}`,
]
const ROWS = KEYS.map((k) => `INSERT INTO ks.everywhere (k, c, v) VALUES (${k}, 0, ${k})`)
const OTHER_KEYSPACE_CHANGES = [
  `ALTER KEYSPACE other ${withFactor(3)}`,
  `ALTER KEYSPACE other ${withFactor(2)}`,
  `ALTER KEYSPACE empty ${withFactor(2)}`,
  `CREATE KEYSPACE added ${withFactor(3)}`,
  "DROP KEYSPACE other",
]

export const OVERLAP_OPERATIONS: Readonly<
  Record<(typeof OVERLAP_KINDS)[number], (operator: Operator) => Promise<boolean>>
> = {
  async spread(operator) {
    alter(operator, operator.factors)
    await operator.superviseMove()
    return true
  },
  "spread-empty": (operator) => send(operator, `ALTER KEYSPACE empty ${withFactor(3)}`),
  "other-keyspace": (operator) => send(operator, pick(operator.random, OTHER_KEYSPACE_CHANGES)),
  cleanup: (operator) => command(operator, "cleanup", {}),
}

/** `perform` resolves with false if the operation is not currently possible. */
export async function overlap(
  operator: Operator,
  [first, second]: readonly [AnyKind, AnyKind],
  perform: (kind: AnyKind) => Promise<boolean>,
): Promise<void> {
  const { world } = operator
  await prepare(operator)
  await operator.traffic.burst()
  await operator.missWrites()
  // Some operations decline at random.
  const attempt = async (kind: AnyKind): Promise<void> => {
    for (let left = ATTEMPTS; left > 0; left--) if (await perform(kind)) return
    world.note(`  ${kind} is not possible`)
  }
  operator.meanwhile = () => {
    world.note(`meanwhile, ${second}`)
    return attempt(second)
  }
  world.fleet.holdsStreams = true
  await attempt(first)
  await operator.interrupt()
  world.fleet.holdsStreams = false
  await operator.advance(true)
  await operator.checkSettled()
  await checkEveryReplica(world)
}

async function prepare(operator: Operator): Promise<void> {
  const { fleet } = operator.world
  await run(operator, SETUP)
  await operator.settle()
  // This changes the replicas without a range movement, which is safe only while the tables are empty.
  const state = { ...fleet.metadata.state(), spreadKeyspaces: [] }
  for (const machine of fleet.machines) fleet.kill(machine)
  for (const machine of fleet.machines) {
    const disk = fleet.diskOf(machine)
    const membership = readMembership(disk, machine.name)
    assert(membership !== null, "the machine has been a member")
    await writeMembership(disk, machine.name, { self: membership.self, state })
  }
  fleet.cluster.forgetMetadata()
  await operator.settle()
  await run(operator, ROWS)
}

async function run({ world, random }: Operator, statements: readonly string[]): Promise<void> {
  for (const text of statements) {
    const { error } = await world.ask(pick(random, world.fleet.machines), text, CONSISTENCY.all)
    if (error !== "") world.fail(`${error} for ${text}`)
  }
}

/** Sends the statement once. The cluster may refuse it. */
async function send(operator: Operator, text: string): Promise<boolean> {
  const { world, healthy, random } = operator
  if (healthy.length === 0) return false
  world.note(text)
  const { error } = await world.ask(pick(random, healthy), text)
  if (error !== "") world.note(`  refused: ${error}`)
  await operator.superviseMove()
  return true
}

async function checkEveryReplica(world: World): Promise<void> {
  const table = world.fleet.snapshot.schema.table("ks", "everywhere")
  assert(table !== null, "no operation drops the table")
  for (const { partition, copies } of await readQuorums(world, table, KEYS)) {
    const lacking = [...copies].filter(([, rows]) => rows.length === 0)
    if (lacking.length === 0 || lacking.length === copies.size) continue
    const { name } = world.fleet.machines.find(({ hostId }) => hostId === lacking[0]?.[0]) ?? {}
    world.fail(`a write at ALL is lost: ${name} lacks the row k=${partition} of ks.everywhere`)
  }
}
