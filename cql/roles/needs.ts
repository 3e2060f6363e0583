// What a statement on data takes a permission for: worked out when it is compiled, asked each time it is run.
import type { Schema, TableSchema } from "../../data/schema.ts"
import { assert } from "../../runtime/pure.ts"
import type { Statement } from "../language/ast.ts"
import type { Plan, WritePlan } from "../plan.ts"
import { bareColumns } from "../select/select-having.ts"
import { ConditionalPlan } from "../writes/cas-plan.ts"
import { ModificationPlan } from "../writes/write-plan.ts"
import type { Needs, TableNeed } from "../permissions/need.ts"
import { functionResource } from "../permissions/resources.ts"
import { baseTablesOf } from "../../data/view-shape.ts"

/** Drivers read these before they know anything; everybody who has logged in may. */
const READABLE_KEYSPACES: ReadonlySet<string> = new Set(["system_schema", "system_traces", "system_virtual_schema"])
const READABLE_TABLES: ReadonlySet<string> = new Set(["local", "peers", "peers_v2"])

export function needsOf(
  statement: Statement,
  plan: Plan,
  schema: Schema,
  userFunctions: readonly { readonly keyspace: string; readonly name: string }[],
): Needs {
  const tables = tableNeeds(plan, schema)
  const masked = maskedColumns(statement, plan, schema)
  return {
    tables,
    masked,
    metBy: null,
    functions: userFunctions.flatMap(({ keyspace, name }) => functionsOf(schema, keyspace, name)),
  }
}

function maskedColumns(statement: Statement, plan: Plan, schema: Schema): readonly string[] | null {
  if (plan.kind !== "read" && plan.kind !== "cas") return null
  const masked = plan.table.columns.filter(({ mask }) => mask !== undefined).map(({ name }) => name)
  // The key of a view may hold masked values in columns that it does not show.
  const hasMasks = ({ columns }: TableSchema): boolean => columns.some(({ mask }) => mask !== undefined)
  if (masked.length === 0 && !basesOf(plan.table, schema).some(hasMasks)) return null
  const asked = new Set(testedColumns(statement))
  return masked.filter((name) => asked.has(name))
}

/** Those about whose values the answer tells something, even when it does not show them. */
function testedColumns(statement: Statement): readonly string[] {
  if (statement.kind === "batch") return statement.statements.flatMap(testedColumns)
  if (statement.kind === "update" || statement.kind === "delete")
    return statement.conditions.map(({ column }) => column)
  if (statement.kind !== "select") return []
  const restricted = statement.where.flatMap((relation) =>
    "column" in relation ? [relation.column] : "columns" in relation ? relation.columns : [],
  )
  // With floor(column, ...) the client chooses the boundaries of groups.
  const bucketed = statement.groupBy.filter(({ kind }) => kind !== "column").flatMap(bareColumns)
  const ranked = statement.orderBy.filter(({ ann }) => ann !== null).map(({ column }) => column)
  return [...restricted, ...bucketed, ...ranked]
}

function tableNeeds(plan: Plan, schema: Schema): readonly TableNeed[] {
  switch (plan.kind) {
    case "read": {
      const { keyspace, name } = plan.table
      const isReadable = READABLE_KEYSPACES.has(keyspace) || (keyspace === "system" && READABLE_TABLES.has(name))
      return isReadable ? [] : basesOf(plan.table, schema).map((table) => ({ permission: "SELECT", table }))
    }
    case "viewJob":
      return basesOf(plan.view, schema).flatMap((table) => {
        const isReading = plan.action === "wait" || plan.settings.isDryRun
        // The counts that a job is answered with tell of the rows.
        const unmask =
          table.columns.some(({ mask }) => mask !== undefined) && plan.action !== "wait"
            ? ["SELECT_MASKED" as const]
            : []
        return ["SELECT" as const, ...(isReading ? [] : ["MODIFY" as const]), ...unmask].map((permission) => ({
          permission,
          table,
        }))
      })
    case "truncate":
      return [{ permission: "MODIFY", table: plan.table }]
    case "write":
      return writeNeeds(plan, schema)
    case "batch":
      return plan.statements.flatMap((each) => writeNeeds(each, schema))
    case "cas":
      assert(plan instanceof ConditionalPlan, "there is one kind of conditional plan")
      return plan.statements.flatMap((each) => writeNeeds(each, schema))
    default:
      return []
  }
}

/** A view shows what is in its tables: whoever may read them may read the view. */
function basesOf(table: TableSchema, schema: Schema): TableSchema[] {
  return table.view === null ? [table] : baseTablesOf(table.view).map((id) => schema.tableById(id) as TableSchema)
}

function writeNeeds(plan: WritePlan, schema: Schema): TableNeed[] {
  const { table } = plan
  const needs: TableNeed[] = [{ permission: "MODIFY", table }]
  // IF tells what is there; and views are written with what was.
  const isConditional = plan instanceof ModificationPlan && (plan.definition.conditions ?? null) !== null
  if (isConditional || table.views.length > 0) needs.push({ permission: "SELECT", table })
  const views = table.views.map(({ id, view }) => schema.tableById(view?.partOf ?? id) as TableSchema)
  return [...needs, ...views.map((view): TableNeed => ({ permission: "MODIFY", table: view }))]
}

/** All of the name, and what aggregates call. */
function functionsOf(schema: Schema, keyspaceName: string, called: string): string[] {
  const keyspace = schema.keyspaces.get(keyspaceName)
  if (keyspace === undefined) return []
  const aggregates = keyspace.aggregates.filter(({ name }) => name === called)
  const names = new Set([
    called,
    ...aggregates.flatMap(({ stateFunction, finalFunction }) => [stateFunction, finalFunction ?? stateFunction]),
  ])
  return [...aggregates, ...keyspace.functions.filter(({ name }) => names.has(name))].map(({ name, argumentTypes }) =>
    functionResource(keyspaceName, name, argumentTypes),
  )
}
