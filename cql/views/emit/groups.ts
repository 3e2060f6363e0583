// Adds the columns that readers see for each group to the view that stores the rows (place/groups.ts).
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import type {
  ColumnDescriptor,
  Schema,
  TableDescriptor,
  ViewDescriptor,
  ViewGroups,
} from "../../../data/schema/schema.ts"
import { rowsTable } from "../../../data/schema/shown-table.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { checkColumnName } from "../../catalog/columns.ts"
import { isAddition } from "../../functions/registry.ts"
import { compileHaving } from "../../select/run/select-having.ts"
import { SelectableCompiler } from "../../expressions/selectable.ts"
import { needsSqlTyping } from "../../expressions/sql-types.ts"
import { BindVariables, NO_VALUES } from "../../terms/bind-variables.ts"
import { nodesIn } from "../../terms/expression-tree.ts"
import { havingConditions, havingText } from "../place/groups.ts"
import type { Groups } from "../place/layout.ts"
import { userFunctionNames } from "../stored/source.ts"
import { DETERMINISTIC_CONTEXT } from "../../functions/context.ts"

/** Validates the aggregates and HAVING, and adds their definition to `rows`. Throws InvalidRequestError. */
export function withGroups(rows: TableDescriptor, layout: Groups, schema: Schema): TableDescriptor {
  const { keys, values } = layout
  const table = rowsTable(resolveTable(rows))
  const having = havingConditions(layout)
  const userFunctions = userFunctionNames(schema, table.keyspace)
  const expressions = [
    ...values.map(({ selectable }) => selectable),
    ...having.flatMap((condition) => [condition.operand, ...condition.values]),
  ]

  const context = {
    schema,
    keyspace: null,
    table,
    variables: new BindVariables(),
    functions: DETERMINISTIC_CONTEXT,
    allowsSql: true,
    semantics: table.semantics,
  }
  const compiler = new SelectableCompiler(table, context)
  const key = [...table.partitionKey, ...table.clustering].slice(0, keys.size)
  const columns = key.map(shownKeyColumn)
  for (const { selectable, alias } of values) {
    const [name, { type }] = [alias as string, compiler.compile(selectable)]
    checkColumnName(name)
    columns.push({ id: columns.length, name, type, kind: "regular", position: -1, reversed: false, hidden: null })
  }
  const operands = having.map(({ operand }) => compiler.compile(operand))
  const isSqlTyped = operands.some(({ type }, at) =>
    having[at]?.values.some((value) => needsSqlTyping(value, type, context)),
  )
  // Evaluate the constants once, so that an error in them fails this statement instead of every read.
  const filters = compileHaving(table, having, operands, context)
  if (!context.variables.hasParameters) {
    for (const filter of filters) filter(NO_VALUES)
    for (const term of compiler.terms) term.value(NO_VALUES)
  }
  const additions = expressions
    .flatMap(nodesIn)
    .flatMap((node) => (node.kind === "function" && isAddition(node.name) ? [node.name.name] : []))
  // Without the flag, the stored view would call the user-defined function.
  const needsSqlViews = isSqlTyped || additions.some((name) => userFunctions.includes(name))
  const groups: ViewGroups = {
    columns,
    selectors: [...key.map(({ name }) => quoteIdentifier(name)), ...values.map(({ text }) => text)],
    ...(having.length === 0 ? {} : { having: havingText(layout.having) }),
    ...(layout.isWhole ? { isWhole: true } : {}),
    ...(additions.length === 0 ? {} : { callsNative: true }),
  }
  return { ...rows, view: { ...(rows.view as ViewDescriptor), groups, ...(needsSqlViews ? { needsSqlViews } : {}) } }
}

function shownKeyColumn({ name, type, kind, position, reversed }: ColumnDescriptor, id: number): ColumnDescriptor {
  return { id, name, type, kind, position, reversed, hidden: null }
}
