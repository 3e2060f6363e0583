// The columns that an expression can name: those of its own FROM, and then those of the enclosing queries.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { columnNode } from "../../terms/expression-tree.ts"
import type { Output } from "../plan/operator.ts"
import { keyOf, replaceOwn } from "../query/query.ts"

export interface Column extends Output {
  /** How a select list can name the column. */
  readonly text: string
  /** Set for a user type in the only table of FROM, if that has no alias. */
  readonly fields?: readonly string[]
}

/** An item of FROM that has a name. */
export interface Range {
  /** The alias of its Source. */
  readonly alias: string
  readonly columns: readonly Column[]
  /** Returns an expression that is null only where an outer join found no row. */
  readonly presence: () => Selectable
  /** For a function with one column, the name of the item also means that column. */
  readonly isScalar?: boolean
  /** True for a table or view, whose columns the query's text does not fix. */
  readonly isTable: boolean
}

/** The names of one FROM, or of a part of it. */
export interface Level {
  readonly ranges: ReadonlyMap<string, Range>
  /** In the order of `*`. */
  readonly columns: readonly Column[]
  /** The aliases of its Sources, which those within it must avoid. */
  readonly aliases: readonly string[]
  /** The resolved conjuncts of every ON. */
  readonly conditions?: readonly Selectable[]
  /** A column that `*` omits. */
  readonly outsideStar?: Selectable
}

/** The innermost level is first. */
export type Scope = readonly Level[]

export const NO_NAMES: Level = { ranges: new Map(), columns: [], aliases: [] }

/** Throws InvalidRequestError if the name is ambiguous. */
export function columnIn(scope: Scope, name: string): Column | undefined {
  for (const { columns } of scope) {
    const found = findColumn(columns, name)
    if (found !== undefined) return found
  }
  return undefined
}

export function scalarIn(scope: Scope, name: string): Selectable | undefined {
  const range = rangeIn(scope, name)
  return range?.isScalar === true ? range.columns[0]?.node : undefined
}

export function rangeIn(scope: Scope, name: string): Range | undefined {
  return scope.find(({ ranges }) => ranges.has(name))?.ranges.get(name)
}

/** Throws InvalidRequestError if the name is ambiguous. */
export function findColumn(columns: readonly Column[], name: string): Column | undefined {
  const [found, ...others] = columns.filter((each) => each.name === name)
  const other = found && others.find(({ node }) => keyOf(node) !== keyOf(found.node))
  if (found === undefined || other === undefined) return found
  const cure = found.text === other.text ? "give one another name with AS" : `write ${found.text} or ${other.text}`
  throw new InvalidRequestError(`Column name ${quoteIdentifier(name)} is ambiguous: ${cure}`)
}

/** The parser reads `t.a` as the field `a` of a column `t`. Returns the item of FROM if that is what `t` means. */
export function qualifierOf(node: Selectable, scope: Scope): Range | undefined {
  if (node.kind !== "field" || node.operand.kind !== "column") return undefined
  const { name } = node.operand
  const range = rangeIn(scope, name)
  if (range === undefined || node.field === "*") return range
  const namesakes = scope.flatMap(({ columns }) => columns.filter((each) => each.name === name))
  const hasColumn = range.columns.some((each) => each.name === node.field)
  return namesakes.some(({ fields }) => !hasColumn || fields?.includes(node.field)) ? undefined : range
}

/** Returns a written expression with `t.a` as `a`. */
export function unqualified(written: Selectable, level: Level): Selectable {
  return replaceOwn(written, (node) =>
    node.kind === "field" && qualifierOf(node, [level]) ? columnNode(node.field) : null,
  )
}

/** Throws InvalidRequestError. */
export function joinedLevel(left: Level, right: Level, columns = [...left.columns, ...right.columns]): Level {
  const repeated = [...right.ranges.keys()].find((name) => left.ranges.has(name))
  if (repeated !== undefined)
    throw new InvalidRequestError(`Both tables of the join are called ${repeated}: give one another name with AS`)
  return {
    ...left,
    ranges: new Map([...left.ranges, ...right.ranges]),
    columns,
    aliases: [...left.aliases, ...right.aliases],
  }
}
