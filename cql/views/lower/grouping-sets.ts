// Replaces grouping sets with one GROUP BY. Each row is repeated for each set, with the set's number, and with nulls for
// the terms that the set lacks. An empty set has a row even without input, so it is a total in a UNION ALL instead.
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { callNode, expressionCql } from "../../terms/expression-tree.ts"
import type { Output } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import {
  type Reference,
  type Select,
  type Source,
  isAggregateCall,
  isCallOf,
  isIn,
  isReference,
  keyOf,
  mapResults,
} from "../query/query.ts"
import { reference, replaceOuter, replaceOwn, selectOf, sourceOf } from "../query/query.ts"
import { enclosed } from "./outer-joins.ts"
import { integer, integers } from "./set-operators.ts"
import { onlyIf } from "./subqueries.ts"

type Sets = readonly ReadonlySet<string>[]

/** Each set lists positions in `select.groupBy`. Throws InvalidRequestError. */
export function overGroupingSets(select: Select, written: readonly (readonly number[])[], context: Context): Select {
  const sets = written.map((set) => new Set(set.map((at) => keyOf(select.groupBy[at] as Selectable))))
  const [alias, number] = [context.name("sets"), context.name("set")]
  const [terms, values] = [new Map<string, Output>(), new Map<string, Output>()]
  const stored = (node: Selectable, columns: Map<string, Output>): Selectable => {
    const column = columns.get(keyOf(node)) ?? { name: context.name(columns === terms ? "term" : "value"), node }
    columns.set(keyOf(node), column)
    return reference(alias, column.name)
  }
  for (const node of select.groupBy) stored(node, terms)
  const ofGroup = (node: Selectable): Selectable | null => {
    if (isCallOf(node, "grouping")) return groupingMask(node.arguments, sets, reference(alias, number))
    if (isAggregateCall(node)) return stored(node, values)
    if (terms.has(keyOf(node))) return stored(node, terms)
    if (!isReference(node) || !isIn(node, select.from)) return null
    checkDetermined(node, select.from, sets)
    return stored(node, values)
  }
  const ofResult = (root: Selectable): Selectable =>
    replaceOwn(
      root,
      (node) => (node.kind === "constant" && node !== root ? node : ofGroup(node)),
      (query) => replaceOuter(query, ofGroup),
    )
  const { columns, having, ranking } = mapResults(select, ofResult)
  // Without GROUP BY, only an aggregate makes the rows a group.
  if (values.size === 0) stored({ kind: "countRows" }, values)
  const aggregates = [...values.values()].map(({ name, node }) => ({
    name,
    node: isReference(node) ? callNode("min", [node]) : node,
  }))
  const input = selectOf({ columns: [...terms.values(), ...aggregates], from: select.from, where: select.where })
  const branches = groupsOf(input, [...terms.keys()], sets, number, context)
  const rows = branches.length === 1 ? (branches[0] as Select) : { branches }
  context.measure(rows)
  return selectOf({ columns, from: [sourceOf(alias, rows)], where: having, ranking })
}

/** `input` selects the terms, whose keys are `keys`, and then the aggregates. */
function groupsOf(input: Select, keys: readonly string[], sets: Sets, name: string, context: Context): Select[] {
  const numbers = [...sets.keys()].filter((at) => sets[at]?.size !== 0)
  const { rows, repeated, number } = repeatedRows(input, numbers, context)
  const [terms, aggregates] = [rows.columns.slice(0, keys.length), rows.columns.slice(keys.length)]
  const masked = terms.map((term, at) => {
    const own = numbers.filter((each) => sets[each]?.has(keys[at] as string))
    return {
      ...term,
      node: onlyIf(own.length === numbers.length ? [] : [sqlNode("in", [number, ...own.map(integer)])], term.node),
    }
  })
  const groupBy = [...masked.map(({ node }) => node), ...(numbers.length > 1 ? [number] : [])]
  const groups = { ...rows, from: repeated, columns: [...masked, { name, node: number }, ...aggregates], groupBy }
  const nulls = terms.map((term): Output => ({ ...term, node: { kind: "null" } }))
  const totals = [...sets.keys()]
    .filter((at) => !numbers.includes(at))
    .map((at) => ({ ...rows, columns: [...nulls, { name, node: integer(at) }, ...aggregates] }))
  return numbers.length === 0 ? totals : [groups, ...totals]
}

/** `repeated` is the FROM of `rows` with a copy of each row for each of the numbers. */
function repeatedRows(
  input: Select,
  numbers: readonly number[],
  context: Context,
): { rows: Select; repeated: readonly Source[]; number: Selectable } {
  if (numbers.length <= 1) return { rows: input, repeated: input.from, number: integer(numbers[0] ?? 0) }
  const outer = enclosed({ ...input, where: [] }, input.from.length, context)
  const [{ alias, rows: inner }] = outer.from as [Source & { rows: Select }]
  const [list, element] = [context.name("sets"), context.name("set")]
  const source = sourceOf(alias, {
    ...inner,
    where: input.where,
    columns: [...inner.columns, { name: list, node: integers(numbers) }],
  })
  const unnest = {
    argument: reference(alias, list),
    names: [element, context.name("position")],
    hasOrdinality: true,
    isKeyedByRow: true as const,
  }
  return { rows: { ...outer, from: [source] }, repeated: [{ ...source, unnest }], number: reference(alias, element) }
}

/** GROUPING has a bit for each argument, which is set if the row's set lacks that term. */
function groupingMask(terms: readonly Selectable[], sets: Sets, number: Selectable): Selectable {
  if (terms.length === 0 || terms.length > 31 || !terms.every((node) => sets.some((set) => set.has(keyOf(node)))))
    throw new InvalidRequestError(
      `GROUPING takes 1 to 31 terms of GROUP BY (got ${terms.map(expressionCql).join(", ")})`,
    )
  const masks = sets.map((set) => integer(terms.reduce((mask, node) => 2 * mask + Number(!set.has(keyOf(node))), 0)))
  return sqlNode("caseOf", [number, ...masks.flatMap((mask, at) => [integer(at), mask])])
}

function checkDetermined(column: Reference, from: readonly Source[], sets: Sets): void {
  const { alias, rows, unnest } = from.find((source) => isIn(column, [source])) as Source
  const key = "table" in rows && unnest === undefined ? rows.key : null
  if (key?.every((name) => sets.every((set) => set.has(keyOf(reference(alias, name))))) === true) return
  throw new InvalidRequestError(
    `${column.field} must be in the GROUP BY of the materialized view, or within an aggregate function`,
  )
}
