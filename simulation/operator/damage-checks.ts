// What clients must see while a replica is damaged, in a run of the operator workload (run-operator.ts).
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { oneIn, pick, shuffled } from "./draws.ts"
import type { Machine } from "./fleet.ts"
import type { RowModel } from "./model.ts"
import { isKeyIn, placementOf } from "./numbers.ts"
import type { Operator } from "./operator.ts"
import { insertion, where } from "./traffic.ts"
import type { StatementResult, World } from "./world.ts"

export const INDEX = "CREATE INDEX ON ks.registers (v)"

/** If one damaged replica of at least three is the only fault, every kind of statement succeeds through every node. */
export async function checkAvailability(operator: Operator): Promise<void> {
  const { world, supervisor, random } = operator
  const { fleet, model } = world
  await operator.traffic.stop()
  if (!(await supervisor.until(() => isOnlyDamaged(operator), operator.faultCount === 1 ? 2000 : 0))) return
  world.note("  check that QUORUM is available")
  const anyRow = (table: string): RowModel => pick(random, [model.row(table, 0), ...model.rowsOf(table)])
  for (const machine of fleet.serving) {
    const statements = [
      ...["registers", "series", "by_v"].map((table) => () => world.ask(machine, `SELECT * FROM ks.${table}`)),
      ...["registers", "batches", "counters"].flatMap((table) => [
        () => world.ask(machine, `SELECT v FROM ks.${table} ${where(anyRow(table))}`),
        () =>
          write(
            world,
            machine,
            table === "batches" ? model.row("series", 0, model.nextValue()) : anyRow(table),
            CONSISTENCY.quorum,
          ),
      ]),
      () => world.ask(machine, `SELECT k FROM ks.registers WHERE v = ${anyRow("registers").acknowledged ?? 0}`),
      () => write(world, machine, model.row("locks", model.rowsOf("locks").length), CONSISTENCY.quorum),
    ]
    for (const statement of shuffled(random, statements)) {
      const { error, isIncomplete } = await statement()
      if (!isOnlyDamaged(operator)) return
      if (error !== "" || isIncomplete === true)
        return world.fail(
          `QUORUM is unavailable through ${machine.name} with one damaged replica: ${error || "the result is incomplete"}`,
        )
    }
  }
}

/**
 * A marked range counts towards no consistency level, except with best_effort. Reads at ALL must therefore fail, and so
 * must writes at ALL, unless the other replicas are a majority (coordinator/writes/write-outcome.ts).
 */
export async function checkMarksAreHonoured(operator: Operator, damaged: Machine): Promise<void> {
  const { world, random } = operator
  const { fleet, model } = world
  if (!fleet.serving.includes(damaged) || operator.supervisor.unfinished !== null) return
  const { self, config, store } = fleet.partsOf(damaged)
  const isMarked = ({ table, k }: RowModel): boolean =>
    isKeyIn(store.damage.rangesOf(fleet.snapshot.schema.table("ks", table)?.id ?? -1), k) &&
    placementOf(fleet.snapshot, k).read.includes(self)
  for (const row of shuffled(random, model.rows.filter(isMarked)).slice(0, 4)) {
    const coordinators = operator.healthy
    if (coordinators.length === 0) return
    const machine = pick(random, coordinators)
    const isNeeded = placementOf(fleet.snapshot, row.k).read.length < 3
    const isWrite =
      isNeeded && row.table === "registers" && config.storage.diskFailurePolicy !== "best_effort" && oneIn(random, 2)
    const { outcome, isIncomplete } = await (isWrite
      ? write(world, machine, row, CONSISTENCY.all)
      : world.ask(machine, `SELECT v FROM ks.${row.table} ${where(row)}`, CONSISTENCY.all))
    if (outcome === "done" && isIncomplete !== true && isMarked(row))
      world.fail(
        `an incomplete replica counts: ${damaged.name} responds to a ${isWrite ? "write" : "read"} of ks.${row.table} k=${row.k} at ALL`,
      )
  }
}

/** The index finds each row whose value is certain. REQUIRES: the cluster is settled, and the clients are stopped. */
export async function checkIndex(world: World): Promise<void> {
  const { serving } = world.fleet
  for (const { k, acknowledged, exemption, isInDoubt } of world.model.rowsOf("registers")) {
    if (acknowledged === null || exemption !== null || isInDoubt) continue
    // The final read at ALL has repaired every replica, so each one's index must find the row by itself.
    const machine = serving[k % serving.length] as Machine
    const { rows, error } = await world.ask(
      machine,
      `SELECT k FROM ks.registers WHERE v = ${acknowledged}`,
      CONSISTENCY.one,
    )
    if (rows.join() !== String(k))
      world.fail(`the index misses the row v=${acknowledged} k=${k} through ${machine.name} ${error}`)
  }
}

function isOnlyDamaged({ world: { fleet }, supervisor, faultCount }: Operator): boolean {
  const { factor } = fleet.snapshot.replication("ks")
  return (
    faultCount === 1 &&
    supervisor.damage.machines.length === 1 &&
    supervisor.unfinished === null &&
    supervisor.lostMembers.length === 0 &&
    fleet.snapshot.ranges("ks").every(({ placement }) => placement.read.length >= Math.max(3, factor))
  )
}

/** Writes a new value. A row of ks.locks is inserted conditionally, and must be new. */
async function write(
  world: World,
  machine: Machine,
  row: RowModel,
  consistency: Consistency,
): Promise<StatementResult> {
  const [value, isConditional] = [world.model.nextValue(), row.table === "locks"]
  const text =
    row.table === "counters"
      ? `UPDATE ks.counters SET v = v + ${value} ${where(row)}`
      : `${insertion(row, value)}${isConditional ? " IF NOT EXISTS" : ""}`
  const ended = row.begin({ value, isConditional }, world.nowMs)
  const result = await world.ask(machine, text, consistency)
  ended(result.outcome === "invalid" ? "refused" : result.outcome, world.nowMs)
  await world.sleep(1)
  return result
}
