// A view computes its key when a row is written, so the key must need every cell that it reads (plan/null-inputs.ts), or
// keep its null. One that replaces nulls, such as `coalesce(a, 0)`, is first stored by a stage, which also follows expiry.
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { resolveTable, underSemantics } from "../../../data/schema/resolve-schema.ts"
import type { ColumnSchema, Schema } from "../../../data/schema/schema.ts"
import { isElement } from "../../../data/entries/view-shape.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { columnNode, columnsIn, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { isAmong, joinKeys } from "../bind/join-keys.ts"
import type { Key } from "../bind/key.ts"
import { unnested } from "../bind/unnest.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join, fullNameOf, innerConditions } from "../plan/join.ts"
import { isStrictByDefinition, propagatesNull } from "../plan/null-inputs.ts"
import { type Replace, nodesOf } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { Scan } from "../plan/scan.ts"
import { Selection, scanOf } from "../plan/selection.ts"
import { Unnest } from "../plan/unnest.ts"
import { Window } from "../plan/window.ts"
import { type Block, type Source, filterOf, sourceOf, whereOf } from "../rewrite/merge.ts"
import { MAX_NEW_KEY_COLUMNS, keepsNull, presenceIn } from "../stored/key-inputs.ts"
import { ViewSource } from "../stored/source.ts"
import type { Layout } from "./layout.ts"
import type { Store } from "./split.ts"

export interface KeyScope {
  readonly schema: Schema
  /** False if a wrapped key needs a stage too. */
  readonly hasNullEntries: boolean
}

/** Returns the expressions by which a block asks to be keyed. */
export function keyTermsOf(block: Block, { primaryKey: { partitionKey, clustering } }: Key): Selectable[] {
  if (block instanceof Aggregate) return nodesOf(block.keys)
  if (block instanceof Window) return block.terms
  return nodesOf(block.outputs.filter(({ name }) => partitionKey.includes(name) || clustering.includes(name)))
}

/** Whether the expression can have a value although one of its columns is null. */
export function replacesNulls(node: Selectable): boolean {
  return !isStrictByDefinition(node, "sql") && columnsIn(node).some((name) => !propagatesNull(node, name))
}

/** Whether each table of the layout can compute its part of the key when a row is written. Throws InvalidRequestError. */
export function hasComputableKey(layout: Layout, where: readonly Selectable[], scope: KeyScope): boolean {
  const { source, selectors, primaryKey } = layout
  const names = new Set([...primaryKey.partitionKey, ...primaryKey.clustering])
  const key = (selectors ?? []).flatMap(({ selectable, alias }) =>
    names.has(alias ?? (selectable.kind === "column" ? selectable.name : "")) ? [selectable] : [],
  )
  if (!(source instanceof Join)) return isComputable(key, source, where, scope)
  const joined = joinKeys(where, source).keys.map(({ expressions }) => expressions)
  return source.inputs.every((_, side) => {
    const own = key.filter((node) => isOfSide(node, side, source))
    // In an unmatched row, the table's part of the key is null.
    const isStrict = (node: Selectable): boolean => columnsIn(node).some((name) => propagatesNull(node, name))
    if (source.isOuter(side) && !own.every(isStrict)) return false
    return isComputableIn(source, side, [...own, ...joined.map((each) => each[side] as Selectable)], where, scope)
  })
}

/** Stores each table of the block's join that cannot compute its join keys. Returns null if there is none. */
export function overStoredJoinKeys(block: Block, store: Store, scope: KeyScope): Block | null {
  const [join, where] = [sourceOf(block) as Source, whereOf(block)]
  if (!(join instanceof Join)) return null
  const { keys } = joinKeys(where, join)
  const keysOf = (side: number): Selectable[] => keys.map(({ expressions }) => expressions[side] as Selectable)
  const side = join.inputs.findIndex((_, at) => !isComputableIn(join, at, keysOf(at), where, scope))
  if (side < 0) return null
  const table = new Scan((join.inputs[side] as Scan).table)
  const used = [...block.expressions, ...where, ...join.expressions].flatMap(columnsIn)
  const columns = join.columns.filter((each) => each.side === side && used.includes(each.fullName))
  const outputs = columns.map(({ column: { name } }) => ({ name, node: columnNode(name) }))
  const rows = new Selection(table, outputs, table.names)
  // The conditions lack the cast by which a key widens a number.
  const written = [...where, ...join.expressions].flatMap(nodesIn)
  const terms = keysOf(side)
    .map((node) => (node.kind === "cast" && !isAmong(node, written) ? node.operand : node))
    .filter(({ kind }) => kind !== "column")
  for (const term of terms) rows.select(join.unqualify(term))
  const replace: Replace = (expression) =>
    replaceNodes(expression, (node) => {
      if (!isAmong(node, terms)) return null
      const name = rows.select(join.unqualify(withoutParentheses(node)))
      return columnNode(fullNameOf(join.aliases[side] as string, name))
    })
  // The stored column is null in an unmatched row, where the expression has a value.
  const replaceIf = (isMatched: boolean): Replace => (isMatched || !join.isOuter(side) ? replace : (node) => node)
  const sides = join.sides.map((each, at) => ({ ...each, on: each.on.map(replaceIf(at === side)) }))
  const stored = store(new Project(new Filter(table, []), rows.outputs))
  const rest = new Join(join.inputs.with(side, stored), sides)
  return block.over([filterOf(block).over([rest], replaceIf(false))], replaceIf(false))
}

function isComputableIn(
  join: Join,
  side: number,
  key: readonly Selectable[],
  where: readonly Selectable[],
  scope: KeyScope,
): boolean {
  const conditions = [...innerConditions(join, where), ...(join.on[side] ?? [])]
  const own = conditions.filter((node) => isOfSide(node, side, join))
  const unqualified = (nodes: readonly Selectable[]): Selectable[] => nodes.map((node) => join.unqualify(node))
  return isComputable(unqualified(key), join.inputs[side] as Scan, unqualified(own), scope)
}

function isOfSide(node: Selectable, side: number, join: Join): boolean {
  const sides = join.sidesOf(node)
  return sides.length === 1 && sides[0] === side
}

export function isComputable(
  terms: readonly Selectable[],
  input: Scan | Unnest,
  where: readonly Selectable[],
  scope: KeyScope,
): boolean {
  const { schema } = scope
  const { table, branches } = scanOf(input)
  const isComputed = terms.some((node) => node.kind !== "column" && columnsIn(node).length > 0)
  // The columns of a view may be expressions themselves.
  if (table.view === null && !isComputed) return true
  return (branches.length === 0 ? [table] : branches.map((each) => underSemantics(resolveTable(each), "sql"))).every(
    (from) => {
      // A view on a view with null entries inherits their key by default.
      const hasNullEntries = scope.hasNullEntries || from.view?.nullableKeyColumns !== undefined
      const elements = input instanceof Unnest ? unnested(input.clause, from, schema) : null
      const source = new ViewSource(elements?.table ?? from, schema, elements?.unnesting ?? null)
      const key = source.keyInputs(terms.map((node) => source.resolve(node, "").id))
      const inputs = [...new Set(key.flatMap((id) => source.sourcesOf(id)))]
      const cells = inputs.filter(({ kind, id }) => kind === "regular" && !isElement(id))
      const isFrozen = (column: ColumnSchema): boolean => !isMultiCell(column.type) || column === source.collection
      if (isComputed && (cells.length > MAX_NEW_KEY_COLUMNS || !cells.every(isFrozen))) return false
      const isPresentWith = (conditions: readonly Selectable[]): boolean => {
        const predicates = [...source.inheritedPredicates(), ...conditions.map((node) => source.resolve(node, "").id)]
        const ids = key.map((id) => ({ id }))
        const isPresent = presenceIn({ source, key: ids, filters: source.inheritedFilters(), predicates })
        return key.every((id) =>
          source
            .sourcesOf(id)
            .every((column) => isPresent(column) || (hasNullEntries && keepsNull(source, id, column))),
        )
      }
      // A view that unnests a non-frozen collection cannot compute with it.
      return (
        isPresentWith([]) ||
        isPresentWith(where.filter((node) => !columnsIn(node).includes(source.collection?.name ?? "")))
      )
    },
  )
}
