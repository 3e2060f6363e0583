// The columns that a SELECT of a stored 'cql' view can name, with what is known of them.
import { memoized } from "../../../data/schema/schema-changes.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { Facts } from "./expression-types.ts"

export interface Column extends Facts {
  readonly name: string
  /** The name or alias of its item of FROM. */
  readonly table?: string | undefined
  /** Set if `*` omits it. */
  readonly isUnlisted?: boolean
  /** Set if an outer join can leave it null. */
  readonly isOuter?: boolean
}

/** The columns of each enclosing FROM, with the innermost first. */
export type Scope = readonly (readonly Column[])[]

const columnsByName = memoized((scope: Scope) => Map.groupBy(scope.flat(), ({ name }) => name))
const tablesOf = memoized((scope: Scope) => new Set(scope.flat().map(({ table }) => table)))

/** Returns the column that `a` or `t.a` names, and undefined for any other node. */
export function columnOf(node: Selectable, scope: Scope): Column | undefined {
  if (node.kind !== "column" && !isQualified(node, scope)) return undefined
  const columns =
    node.kind === "column"
      ? (columnsByName(scope).get(node.name) ?? [])
      : (columnsByName(scope).get(node.field) ?? []).filter(({ table }) => table === node.operand.name)
  return columns.find(({ isUnlisted }) => isUnlisted !== true) ?? columns[0]
}

/** Whether the node is `t.a`, rather than the field of a value. */
export function isQualified(
  node: Selectable,
  scope: Scope,
): node is Selectable & { kind: "field"; operand: { kind: "column" } } {
  if (node.kind !== "field" || node.operand.kind !== "column") return false
  const qualifier = node.operand.name
  const hasField = ({ type }: Column): boolean =>
    type?.kind === "udt" && type.fields.some(({ name }) => name === node.field)
  return tablesOf(scope).has(qualifier) && columnsByName(scope).get(qualifier)?.some(hasField) !== true
}
