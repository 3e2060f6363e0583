// A stage computes every column of every row of a subquery, and under 'sql' one that fails makes the view unreadable.
// PostgreSQL computes only the rows and columns that the outer query needs. So where a column can fail, the outer
// conditions are repeated in the subquery, and the column is dropped if it is unused.
import type { Selectable } from "../../language/ast-terms.ts"
import { readsClock } from "../../language/clock-calls.ts"
import { conjunctsOf } from "../../language/conditions.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import type { Context } from "../query/context.ts"
import {
  type Reference,
  type Select,
  type Source,
  columnsOf,
  hasOwn,
  hasSubquery,
  isAggregateCall,
  isGrouped,
  isIn,
  isRanked,
} from "../query/query.ts"
import { isUnknownCall, keyOf, mapBranches, referencesOf, replaceReferences, usedColumns } from "../query/query.ts"
import type { Output } from "../plan/operator.ts"
import { typeNodeText } from "../../values/types.ts"

const TOTAL =
  /^(coalesce|nullif|least|greatest|lower|upper|length|concat|concat_ws|[blr]?trim|date_trunc|date_part|abs|round|floor|ceil)$/

export function withGuardedSubqueries(select: Select, context: Context): Select {
  const inner = [...select.where, ...select.from.flatMap(({ isOuter, on }) => (isOuter ? [] : on))]
  const from = select.from.map((source) => {
    const { rows } = source
    if ("table" in rows || !mayFail(rows)) return source
    const names = columnsOf(rows).map(({ name }) => name)
    const conditions = (source.isOuter ? source.on : inner)
      .flatMap(conjunctsOf)
      .filter((node) => isOver(node, source, names))
    const filtered = mapBranches(rows, (branch) => withConditions(branch, conditions, names, context))
    return {
      ...source,
      rows:
        "branches" in filtered || context.hasOpenNames
          ? filtered
          : withoutUnused(filtered, usedColumns(select, source.alias)),
    }
  })
  return { ...select, from }
}

function mayFail(rows: Source["rows"]): boolean {
  if ("table" in rows) return false
  if ("branches" in rows) return rows.branches.some(mayFail)
  return rows.columns.some(({ node }) => hasOwn(node, isPartial)) || rows.from.some((each) => mayFail(each.rows))
}

/** Whether the operation is undefined for some ordinary values. Types are not known yet, and overflow does not count. */
function isPartial(node: Selectable): boolean {
  if (node.kind === "arithmetic")
    return (
      ["/", "%"].includes(node.operator) &&
      referencesOf(node.right).length + Number(hasOwn(node.right, isAggregateCall)) > 0
    )
  if (node.kind === "cast") return typeNodeText(node.type) !== "text" && referencesOf(node).length > 0
  return node.kind === "function" && !isAggregateCall(node) && !isWindowCall(node) && !TOTAL.test(node.name.name)
}

function isOver(condition: Selectable, source: Source, names: readonly string[]): boolean {
  const references = referencesOf(condition)
  if (references.length === 0 || hasSubquery(condition) || hasOpenName(condition)) return false
  return !readsClock(condition) && references.every((each) => isIn(each, [source]) && names.includes(each.field))
}

function withConditions(
  select: Select,
  conditions: readonly Selectable[],
  names: readonly string[],
  context: Context,
): Select {
  if (isRanked(select) || select.columns.length !== names.length) return select
  const added = conditions.flatMap((condition) => {
    const valueOf = ({ field }: Reference): Selectable => (select.columns[names.indexOf(field)] as Output).node
    // A literal takes its type from the other branches, and a copy of a subquery or of the clock would add a stage.
    const isCopied = (node: Selectable): boolean =>
      !hasSubquery(node) && !readsClock(node) && !["constant", "null"].includes(node.kind)
    return referencesOf(condition).map(valueOf).every(isCopied) ? replaceReferences(condition, valueOf) : []
  })
  context.measure(added)
  return isGrouped(select)
    ? { ...select, having: [...select.having, ...added] }
    : { ...select, where: [...select.where, ...added] }
}

function withoutUnused(select: Select, used: readonly string[]): Select {
  const terms = new Set(select.groupBy.map(keyOf))
  const columns = select.columns.filter(
    ({ name, node }) =>
      used.includes(name) || terms.has(keyOf(node)) || !hasOwn(node, isPartial) || hasOwn(node, isUnknownCall),
  )
  const { spellings: _, ...rest } = { ...select, columns: columns.map(({ name, node }) => ({ name, node })) }
  const isSame = columns.length > 0 && isGrouped(rest) === isGrouped(select) && isRanked(rest) === isRanked(select)
  return isSame && columns.length < select.columns.length ? rest : select
}

export function hasOpenName(condition: Selectable): boolean {
  return hasOwn(
    replaceReferences(condition, () => ({ kind: "null" })),
    ({ kind }) => kind === "column",
  )
}
