// The schema changes of the operator workload (run-operator.ts). All new tables have the same columns, so that mixed-up
// table ids show up as rows in the wrong table.
import { oneIn, pick } from "./draws.ts"
import type { Operator } from "./operator.ts"
import { COLUMNS } from "./traffic.ts"

const ROWS = 3

/** Creates a table and writes to it, or drops one. Resolves with whether the change was acknowledged. */
export async function changeSchema(operator: Operator, mayDrop = true): Promise<boolean> {
  const {
    world,
    world: { model },
    random,
    healthy,
    traffic,
  } = operator
  if (healthy.length === 0) return false
  const machine = pick(random, healthy)
  const present = [...model.extraTables].filter(([, state]) => state === "present").map(([name]) => name)
  const isDrop = mayDrop && present.length > 0 && oneIn(random, 3)
  const name = isDrop ? pick(random, present) : `extra${model.extraTables.size + 1}`
  world.note(`${isDrop ? "DROP" : "CREATE"} TABLE ks.${name} through ${machine.name}`)
  model.extraTables.set(name, "unknown")
  const { outcome } = await world.ask(machine, isDrop ? `DROP TABLE ks.${name}` : `CREATE TABLE ks.${name} ${COLUMNS}`)
  if (outcome !== "done") return false
  model.extraTables.set(name, isDrop ? "absent" : "present")
  if (!isDrop) await Promise.all(Array.from({ length: ROWS }, () => traffic.write(model.row(name, model.nextValue()))))
  return true
}
