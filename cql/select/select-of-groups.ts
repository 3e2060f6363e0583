// A SELECT from a view with GROUP BY, as the SELECT from the view's rows that it means.
//
//   view       SELECT city, count(*) AS n FROM people GROUP BY city
//   asked      SELECT n FROM view WHERE city = 'Rome'
//   means      SELECT count(*) AS n FROM [rows of the view] WHERE city = 'Rome' GROUP BY city
//
// Conditions on what is computed are judged when a group is complete.
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { shownTable } from "../../data/shown-table.ts"
import { WHOLE_TABLE_KEY } from "../../data/view-groups.ts"
import { InvalidRequestError } from "../errors.ts"
import type { GroupCondition, SelectStatement, Selector } from "../language/ast-dml.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { Selectable, Term } from "../language/ast-terms.ts"
import { BindVariables } from "../terms/bind-variables.ts"
import type { CompileContext } from "../terms/term.ts"
import { nodesIn, parseExpression, replaceColumns } from "./expression-tree.ts"
import { type FilterSource, compileConditions, compileFilter } from "./row-filter.ts"
import { type AcrossGroups, compileAcrossGroups } from "./select-across-groups.ts"
import { havingOf, isNativeAggregate } from "./select-having.ts"
import { columnNamed } from "./select-restriction.ts"
import { DISTINCT_WHERE, compileWhere } from "./select-where.ts"
import { compileSelection } from "./selection.ts"
import { groupsDefinition } from "./view-aggregates.ts"

export interface GroupsSelect {
  /** Of the view's rows. Its HAVING does not count. */
  readonly statement: SelectStatement
  /** The view's own conditions and the reader's. */
  readonly having: readonly GroupCondition[]
  /** What WHERE says of computed columns. The slots of `operands` follow those of `having`. */
  readonly filters: readonly FilterSource[]
  readonly operands: readonly Selectable[]
  /** Null: each group is a row of the result. */
  readonly across: AcrossGroups | null
  /** The nodes of `statement`, `having` and `operands` that give null where they fail. */
  readonly viewNodes: ReadonlySet<Selectable> | undefined
}

/** REQUIRES: `table` is such a view. Throws InvalidRequestError, as if the groups were rows. */
export function selectOfGroups(asked: SelectStatement, table: TableSchema, context: CompileContext): GroupsSelect {
  const shown = shownTable(table)
  const across = isAcrossGroups(asked, shown, context) ? compileAcrossGroups(asked, shown, context) : null
  const definition = groupsDefinition(table)
  const conditions = asked.where.filter((relation) =>
    columnsOf(relation).some((name) => columnNamed(shown, name).kind === "regular"),
  )
  const where = asked.where.filter((relation) => !conditions.includes(relation))
  const key = [...shown.partitionKey, ...shown.clustering]
  const selectors = new Map(definition.selectors)
  const isWhole = table.view?.groups?.isWhole === true && where.length === 0 && !asked.distinct
  if (isWhole) {
    const { name } = key[0] as ColumnSchema
    selectors.set(name, parseExpression(`(text) '${WHOLE_TABLE_KEY}'`))
    where.push({
      kind: "comparison",
      column: name,
      operator: "=",
      value: parseExpression(`'${WHOLE_TABLE_KEY}'`) as Term,
    })
  }
  const computed = (selectable: Selectable): Selectable =>
    replaceColumns(selectable, (name) => selectors.get(name) as Selectable)
  const having = [
    ...definition.having,
    ...havingOf(asked).map((condition) => ({ ...condition, operand: computed(condition.operand) })),
  ]
  const operands: Selectable[] = []
  const slotOf = (column: ColumnSchema): number => having.length + operands.push(computed(nodeOf(column))) - 1
  // As its query, a view of the whole table has a row when the table has none. An aggregate makes it one row whatever is selected.
  const isTotal = asked.isTotal ?? (isWhole && asked.perPartitionLimit === null)
  // A rewritten query has its own, and must not fail because of another.
  const isRewritten = asked.isRewritten === true
  if (isTotal && !isRewritten) {
    operands.push([...selectors.values()].flatMap(nodesIn).find(isNativeAggregate) as Selectable)
  }
  const own = across?.columns.map(selectorOf) ?? asked.selectors ?? shown.columns.map(selectorOf)
  return {
    statement: {
      ...asked,
      where,
      ...(across === null ? {} : { json: false, orderBy: [] }),
      groupBy: asked.distinct || isTotal ? [] : key.map(nodeOf),
      selectors: own.map(({ selectable, alias, text }) => ({
        selectable: computed(selectable),
        alias: alias ?? (selectable.kind === "column" ? selectable.name : text),
        text,
      })),
    },
    having,
    operands,
    across,
    viewNodes: isRewritten ? undefined : definition.nodes,
    filters: groupFilters(shown, { ...asked, where: conditions }, slotOf, context),
  }
}

/** Whether groups are aggregated or sorted. Throws InvalidRequestError for what cannot be asked of them. */
function isAcrossGroups(asked: SelectStatement, shown: TableSchema, context: CompileContext): boolean {
  const operands = havingOf(asked).map(({ operand }) => operand)
  const { aggregates } = compileSelection(
    shown,
    asked,
    { ...context, table: shown, variables: new BindVariables() },
    operands,
  )
  if (asked.groupBy.length > 0) {
    throw new InvalidRequestError(
      `Materialized view ${shown.name} has groups already: create another view for another GROUP BY`,
    )
  }
  if (aggregates.length > 0 && operands.length > 0) {
    throw new InvalidRequestError(
      `HAVING is not supported when the groups of ${shown.name} are aggregated: filter them by their columns in WHERE`,
    )
  }
  return aggregates.length > 0 || asked.orderBy.some(({ column }) => columnNamed(shown, column).kind !== "clustering")
}

function groupFilters(
  shown: TableSchema,
  asked: SelectStatement,
  slotOf: (column: ColumnSchema) => number,
  context: CompileContext,
): FilterSource[] {
  if (asked.where.length === 0) return []
  if (asked.distinct) throw new InvalidRequestError(DISTINCT_WHERE)
  const { filters, conditions } = compileWhere(shown, asked.where, asked, { ...context, table: shown })
  const compiled = filters.map((filter) => compileFilter(filter, slotOf))
  return [...compiled, ...compileConditions(conditions, slotOf, () => null)]
}

function selectorOf(column: ColumnSchema): Selector {
  return { selectable: nodeOf(column), alias: null, text: column.name }
}

function nodeOf({ name }: ColumnSchema): Selectable {
  return { kind: "column", name }
}

function columnsOf(relation: Relation): readonly string[] {
  return relation.kind === "customIndex" ? [] : "columns" in relation ? relation.columns : [relation.column]
}
