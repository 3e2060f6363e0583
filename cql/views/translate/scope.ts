// The columns that a SELECT of a stored 'cql' view can name, with what is known of them.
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

/** Returns the column that `a` or `t.a` names, and undefined for any other node. */
export function columnOf(node: Selectable, scope: Scope): Column | undefined {
  const columns = scope.flat()
  const isNamed = ({ name, table }: Column): boolean =>
    node.kind === "column"
      ? name === node.name
      : isQualified(node, scope) && name === node.field && table === node.operand.name
  return columns.find((each) => isNamed(each) && each.isUnlisted !== true) ?? columns.find(isNamed)
}

/** Whether the node is `t.a`, rather than the field of a value. */
export function isQualified(
  node: Selectable,
  scope: Scope,
): node is Selectable & { kind: "field"; operand: { kind: "column" } } {
  if (node.kind !== "field" || node.operand.kind !== "column") return false
  const [columns, qualifier] = [scope.flat(), node.operand.name]
  const isField = ({ name, type }: Column): boolean =>
    name === qualifier && type?.kind === "udt" && type.fields.some((each) => each.name === node.field)
  return columns.some(({ table }) => table === qualifier) && !columns.some(isField)
}
