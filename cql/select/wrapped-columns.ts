// A view's key holds a column that can be null in wrapped form (views/plan/nullable-keys.ts). Readers do not see that:
// `*` leaves such columns out, and a condition on the value selects partitions and slices by the key.
import type { TableSchema } from "../../data/schema/schema.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { Selectable, Term } from "../language/ast-terms.ts"
import { columnNode, parseExpression, selectorOf } from "../terms/expression-tree.ts"
import { hasBareKey } from "../../data/ring/partition-key.ts"

const [FALSE, TRUE, NULL] = ["false", "true", "null"].map(parseExpression) as [Term, Term, Term]

/** Replaces `*` with the view's select list, if it has further columns or another order. */
export function withListedColumns(statement: SelectStatement, { view }: TableSchema): SelectStatement {
  if (statement.selectors !== null || view?.listed === undefined) return statement
  return { ...statement, selectors: view.listed.map((name) => selectorOf(columnNode(name), name)) }
}

/**
 * A caller that cannot filter rows passes `allowsNulls`, and a slice that is open at one end may then include the nulls.
 * REQUIRES: no column has two lower or two upper bounds.
 */
export function withWrappedKeys(
  table: TableSchema,
  relations: readonly Relation[],
  { allowsNulls = false }: { allowsNulls?: boolean } = {},
): Relation[] {
  return (table.view?.wrappedColumns ?? []).reduce<Relation[]>(
    (all, { column, key, nullsFirst = false }) => {
      const kind = table.columnByName.get(key)?.kind
      if (kind === undefined || kind === "regular" || all.some((each) => "column" in each && each.column === key))
        return all
      // A marker keeps the name of the column that the client compares.
      const wrap = (term: Term): Term => ({
        kind: "tuple",
        elements: [nullsFirst ? TRUE : FALSE, term.kind === "marker" ? { ...term, name: term.name ?? column } : term],
      })
      const own = all.filter((each) => "column" in each && each.column === column)
      const test = own.length > 0 ? undefined : all.find((each) => testsNull(each, column))
      const value: Term = { kind: "tuple", elements: [nullsFirst ? FALSE : TRUE, NULL] }
      return all.flatMap((relation): Relation[] => {
        if (relation === test) return [{ kind: "comparison", column: key, operator: "=", value }]
        if (relation.kind === "token" && kind === "partition_key") return [tokenOfKey(relation, column, key, wrap)]
        if (!own.includes(relation)) return [relation]
        if (relation.kind === "in" && relation.values.kind === "values")
          return [{ ...relation, column: key, values: { kind: "values", values: relation.values.values.map(wrap) } }]
        // On other views `IN ?` is a filter, whose rows keep the order of a scan.
        if (relation.kind === "in" && relation.values.kind === "marker" && hasBareKey(table) && !nullsFirst)
          return [{ ...relation, column: key, values: { ...relation.values, valuesOf: column } }]
        if (relation.kind !== "comparison") return [relation]
        const onKey = { ...relation, column: key, value: wrap(relation.value) }
        if (relation.operator === "=") return [onKey]
        if (kind !== "clustering") return [relation]
        // A slice may reach the nulls, which the original condition then excludes.
        return allowsNulls ? [onKey] : [onKey, relation]
      })
    },
    [...relations],
  )
}

/** Groups by the wrapper of each column that the key holds only in that form. */
export function withWrappedGroups({ view, columnByName }: TableSchema, groupBy: readonly Selectable[]): Selectable[] {
  const isKey = (name: string): boolean => (columnByName.get(name)?.position ?? -1) >= 0
  return groupBy.map((node) => {
    if (node.kind !== "column" || isKey(node.name)) return node
    return columnNode(
      view?.wrappedColumns?.find(({ column, key }) => column === node.name && isKey(key))?.key ?? node.name,
    )
  })
}

function tokenOfKey(
  relation: Extract<Relation, { kind: "token" }>,
  column: string,
  key: string,
  wrap: (term: Term) => Term,
): Relation {
  const { columns, value } = relation
  const at = columns.includes(key) ? -1 : columns.indexOf(column)
  if (at < 0) return relation
  const isOfValues = value.kind === "function" && value.name.name === "token"
  return {
    ...relation,
    columns: columns.with(at, key),
    value: isOfValues
      ? { ...value, arguments: value.arguments.map((term, index) => (index === at ? wrap(term) : term)) }
      : value,
  }
}

export function testsNull(relation: Relation, column: string): boolean {
  const node = relation.kind === "predicate" ? relation.expression : null
  if (node?.kind !== "sql" || node.operator !== "isNull" || node.isNegated === true) return false
  return node.operands[0]?.kind === "column" && node.operands[0].name === column
}
