// Aligns the branches of UNION ALL: their columns are matched by position, and get the first branch's names and a
// common type.
import type { CqlType } from "../../../data/types/cql-type.ts"
import type { Schema, TableSchema } from "../../../data/schema/schema.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { assert } from "../../../runtime/pure.ts"
import { InvalidRequestError } from "../../errors.ts"
import { checkedType } from "../../expressions/computation.ts"
import { TEXT, typeBeside } from "../../expressions/sql-types.ts"
import { commonType } from "../../functions/common-type.ts"
import type { SemanticRules } from "../../functions/semantics.ts"
import { hasTimeZone, isLocalTime } from "../../functions/time/local-times.ts"
import type { PrimaryKeyDefinition } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { asOperand, columnsIn, expressionCql, parseExpression } from "../../terms/expression-tree.ts"
import { sqlTypeName } from "../../values/json-type.ts"
import { directParts, freeze } from "../../values/types.ts"
import { isConstant, passedOn } from "../bind/select.ts"
import type { Expansions } from "../limits.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { conditionOf } from "../../language/conditions.ts"
import type { Key } from "../bind/key.ts"
import { canBeNull } from "../plan/nullable-keys.ts"
import { Filter } from "../plan/filter.ts"
import { Join } from "../plan/join.ts"
import { isNullableElement } from "../plan/nullable-keys.ts"
import type { Output } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { scanOf } from "../plan/selection.ts"
import type { Union } from "../plan/union.ts"
import { type Block, type Source, filterOf, isBlock, merged, sourceOf, whereOf, withSource } from "../rewrite/merge.ts"
import { userFunctionNames } from "../stored/source.ts"
import { type Layout, relationsIn } from "./layout.ts"
import { keyOfTable } from "./rows.ts"
import type { Store } from "./split.ts"

/** Every read of the view reads each branch. */
const MAX_BRANCHES = 16
/** Stored expressions cannot name user types, so this stands for their NULL. It matches any type. */
export const UNTYPED_NULL = "(blob) NULL"

export interface Branch extends Pick<Layout, "source" | "where"> {
  /** The columns of `source`. */
  readonly from: TableSchema
  /** The key that the branch would have as a view of its own, in columns of `from`. */
  readonly key: PrimaryKeyDefinition
  readonly selected: ReadonlyMap<string, Selectable>
}

export interface UnionColumn {
  readonly name: string
  readonly type: CqlType
  /** The column's expression in each branch. */
  readonly nodes: readonly Selectable[]
}

/** Throws InvalidRequestError. */
export function branchesOf({ inputs }: Union, store: Store, expansions: Expansions): Branch[] {
  if (inputs.length > MAX_BRANCHES)
    throw new InvalidRequestError(
      `UNION ALL cannot have more than ${MAX_BRANCHES} branches (got ${inputs.length}): create several views`,
    )
  return inputs.map((input) => {
    assert(isBlock(input), "nested unions are listed in one")
    const block = asRows(input, store, expansions)
    const source = sourceOf(block) as Source
    const selected = new Map(block.outputs.map(({ name, node }) => [name, node]))
    const where = relationsIn(filterOf(block), [])
    return { source, where, from: source.table, key: keyOfTable(source), selected }
  })
}

/** Whether a branch can leave a column of the written key null. */
export function hasNullableKey(branches: readonly Branch[], { primaryKey }: Key): boolean {
  const names = [...(branches[0] as Branch).selected.keys()]
  return [...primaryKey.partitionKey, ...primaryKey.clustering].some((name) =>
    branches.some(({ source, where, selected }) => {
      const node = [...selected.values()][names.indexOf(name)]
      return node !== undefined && canBeNull(node, Filter.of(source, where.map(conditionOf)))
    }),
  )
}

/** A branch is one view of one table. Anything else is stored first. */
function asRows(plan: Block, store: Store, expansions: Expansions): Block {
  const block = merged(plan, expansions)
  const source = sourceOf(block)
  if (block instanceof Project && source instanceof Aggregate) {
    const used = new Set([...source.groupBy, ...[...block.expressions, ...whereOf(block)].flatMap(columnsIn)])
    const isKept = ({ name, node }: Output): boolean => used.has(name) || !isConstant(node)
    return withSource(block, store(source.selecting(source.outputs.filter(isKept))))
  }
  const isOneTable = block instanceof Project && !(source instanceof Join) && scanOf(source).branches.length === 0
  if (isOneTable && !(source as Source).table.columns.some(isNullableElement)) return block
  const constants = new Set(block.outputs.flatMap(({ name, node }) => (isConstant(node) ? name : [])))
  const stored = store(plan.selecting(plan.outputs.filter(({ name }) => !constants.has(name))))
  return new Project(new Filter(stored, []), passedOn(block.outputs))
}

/** Throws InvalidRequestError. */
export function unionColumns(branches: readonly Branch[], schema: Schema): UnionColumn[] {
  const { selected, from } = branches[0] as Branch
  const lists = branches.map((branch) => [...branch.selected.values()])
  if (lists.some(({ length }) => length !== selected.size))
    throw new InvalidRequestError(
      `The branches of UNION ALL must select the same number of columns (got ${lists.map(({ length }) => length).join(", ")}): select NULL for those that a branch lacks`,
    )
  const userFunctions = userFunctionNames(schema, from.keyspace)
  return [...selected.keys()].map((name, position) => {
    const nodes = lists.map((list) => list[position] as Selectable)
    const types = nodes.map((node, at) =>
      isUntyped(node) ? null : freeze(checkedType(node, (branches[at] as Branch).from, userFunctions)),
    )
    const type = unifiedType(name, nodes, types, from)
    return { name, type, nodes: nodes.map((node, at) => converted(node, types[at] ?? null, type)) }
  })
}

function isUntyped(node: Selectable): boolean {
  return ["NULL", UNTYPED_NULL, "{}", "[]"].includes(expressionCql(node))
}

/** A literal takes the type of the other branches' expressions, if there are any. */
function unifiedType(
  name: string,
  nodes: readonly Selectable[],
  types: readonly (CqlType | null)[],
  rules: SemanticRules,
): CqlType {
  const common = (a: CqlType, b: CqlType): CqlType => {
    const type = commonType(a, b, rules)
    if (type !== null) return type
    throw new InvalidRequestError(
      `UNION ALL cannot combine ${typeName(a)} and ${typeName(b)} in column ${name}: convert one with CAST`,
    )
  }
  const fixed = types.flatMap((type, at) => (nodes[at]?.kind === "constant" ? [] : (type ?? [])))
  const known = fixed.length > 0 ? fixed : types.flatMap((type) => type ?? [])
  return nodes.reduce(
    (type, node) => (node.kind === "constant" ? common(type, typeBeside(node, type, rules)) : type),
    known.reduce(common, known[0] ?? TEXT),
  )
}

function converted(node: Selectable, own: CqlType | null, type: CqlType): Selectable {
  const name = sqlTypeName(type)
  if (name === "timestamp" && !isLocalTime(type) && !(own !== null && hasTimeZone(own)))
    return parseExpression(`CAST(${expressionCql(node)} AS timestamptz)`)
  if (own !== null && sqlTypeName(own) === name) return node
  // JSON types have no type hints.
  if (name !== typeName(type)) return parseExpression(`CAST(${own === null ? "NULL" : expressionCql(node)} AS ${name})`)
  if (node.kind === "null" || expressionCql(node) === UNTYPED_NULL)
    return parseExpression(hasUserType(type) ? UNTYPED_NULL : `(${name}) NULL`)
  const isHinted = own === null || node.kind === "constant" || name === "uuid"
  const target = name === "float" ? "real" : name
  return parseExpression(
    isHinted ? `(${name}) ${expressionCql(asOperand(node))}` : `CAST(${expressionCql(node)} AS ${target})`,
  )
}

export function hasUserType(type: CqlType): boolean {
  return type.kind === "udt" || directParts(type).some(hasUserType)
}
