// Which prepared statements a change of the schema concerns: those that Cassandra forgets, for the same changes.
//
// | change                                                             | forgets statements on       |
// |--------------------------------------------------------------------|-----------------------------|
// | columns, indexes, default_time_to_live, gc_grace_seconds of a table | the table                   |
// | fields of a type                                                   | tables that have the type   |
// | DROP TABLE, DROP KEYSPACE, also when it is made again              | the tables                  |
// | a function or aggregate replaced, dropped, or overloaded           | whatever calls it           |
// | other options, keyspaces' options, TRUNCATE, views made or dropped | nothing                     |
import type { Plan, Prepared } from "../../cql/plan.ts"
import type { KeyspaceSchema, Schema, TableSchema } from "../../data/schema.ts"

/** Says of each statement that was compiled before `next` whether the change concerns it. */
export function schemaEffects(previous: Schema, next: Schema): (prepared: Prepared) => boolean {
  // Thousands of statements are on a few tables.
  const seen = new Map<string, boolean>()
  const hasChanged = (kind: string, keyspace: string, name: string, contentOf: (schema: Schema) => string): boolean => {
    const key = `${kind}\0${keyspace}\0${name}`
    let changed = seen.get(key)
    if (changed === undefined) {
      changed = contentOf(previous) !== contentOf(next)
      seen.set(key, changed)
    }
    return changed
  }
  return ({ plan, userFunctions }) =>
    tablesOf(plan).some(({ keyspace, name }) =>
      hasChanged("table", keyspace, name, (schema) => tableContent(schema.table(keyspace, name))),
    ) ||
    userFunctions.some(({ keyspace, name }) =>
      hasChanged("function", keyspace, name, (schema) => functionContent(schema.keyspaces.get(keyspace), name)),
    )
}

function tablesOf(plan: Plan): readonly TableSchema[] {
  if (plan.kind === "read" || plan.kind === "write" || plan.kind === "cas") return [plan.table]
  return plan.kind === "batch" ? plan.statements.map(({ table }) => table) : []
}

function tableContent(table: TableSchema | null): string {
  if (table === null) return ""
  const { id, compact, indexes, droppedColumns } = table.descriptor
  const { defaultTimeToLive, gcGraceSeconds } = table.options
  // A node that was away sees a column that came and went by what was dropped alone.
  return JSON.stringify([id, compact, table.columns, indexes, droppedColumns.length, defaultTimeToLive, gcGraceSeconds])
}

/** All of the name: another overload may be the better fit. Aggregates with the functions that they call. */
function functionContent(keyspace: KeyspaceSchema | undefined, name: string): string {
  if (keyspace === undefined) return ""
  const aggregates = keyspace.aggregates.filter((each) => each.name === name)
  const names = new Set([
    name,
    ...aggregates.flatMap(({ stateFunction, finalFunction }) => [stateFunction, finalFunction]),
  ])
  return JSON.stringify([aggregates, keyspace.functions.filter((each) => names.has(each.name))])
}
