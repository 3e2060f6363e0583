// Finds the type of an expression under either semantics, one node at a time: each operand whose type is known stands in as a
// column of that type. Constants stay in place, because they take their type from their use.
import { resolveTable, underSemantics } from "../../../data/schema/resolve-schema.ts"
import type { ColumnDescriptor, TableDescriptor, TableSchema, ViewSemantics } from "../../../data/schema/schema.ts"
import type { CqlType } from "../../../data/types/cql-type.ts"
import { nativeType } from "../../../data/types/type-name.ts"
import { RequestError, orRefusal } from "../../errors.ts"
import { constructsIn, typeIn } from "../../expressions/computation.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { hasAggregate } from "../../select/run/select-having.ts"
import { columnNode, nodesIn, replaceNodes } from "../../terms/expression-tree.ts"
import { expressionCanBeNull } from "../plan/nullable-keys.ts"
import { needsWindow, withoutOver } from "../plan/window-functions.ts"

/** The other window functions return their first argument. */
const WINDOW_TYPES: Readonly<Record<string, "bigint" | "int" | "double">> = {
  row_number: "bigint",
  rank: "bigint",
  dense_rank: "bigint",
  ntile: "int",
  percent_rank: "double",
  cume_dist: "double",
}

/** What is known of a column, or of an expression. */
export interface Facts {
  /** The type under 'cql', or null if it is unknown. */
  readonly type: CqlType | null
  readonly isNullable: boolean
}

export const UNKNOWN: Facts = { type: null, isNullable: true }

export class ExpressionTypes {
  readonly #facts = new WeakMap<Selectable, Facts>()
  readonly #template: TableDescriptor

  /** `template` is any table of the view's keyspace. */
  constructor(template: TableDescriptor) {
    this.#template = template
  }

  note(node: Selectable, facts: Facts): Selectable {
    this.#facts.set(node, facts)
    return node
  }

  factsOf(node: Selectable): Facts {
    return this.#facts.get(node) ?? UNKNOWN
  }

  /** Decides by the facts of the operands, as the compiler does. */
  canBeNull(written: Selectable): boolean {
    const isNullable = (node: Selectable): boolean => this.#facts.get(node)?.isNullable ?? this.canBeNull(node)
    const isGroup = written.kind === "tuple" && written.elements.length === 1
    return isGroup ? isNullable(written.elements[0] as Selectable) : expressionCanBeNull(written, isNullable)
  }

  /** Computes the type from those of the operands. Returns null if one of those is unknown, or the node is invalid. */
  typeOf(node: Selectable, semantics: ViewSemantics): CqlType | null {
    if (node.kind === "function" && needsWindow(node)) {
      const name = WINDOW_TYPES[node.name.name]
      return name === undefined ? this.factsOf(node.arguments[0] as Selectable).type : nativeType(name)
    }
    const [plain, table] = this.#overColumns(node, semantics)
    const type = orRefusal(() => typeIn(plain, table))
    return type instanceof RequestError ? null : type
  }

  /** Whether SQL has an operator, cast or function of its own for the node, whose result can differ from CQL's. */
  differs(node: Selectable): boolean {
    const [plain, table] = this.#overColumns(node, "sql")
    const constructs = orRefusal(() => constructsIn(plain, table))
    return !(constructs instanceof RequestError) && constructs.differences.size + constructs.revisions.size > 0
  }

  #overColumns(written: Selectable, semantics: ViewSemantics): [Selectable, TableSchema] {
    const root = isWindowCall(written) ? withoutOver(written) : written
    const key = this.#template.columns.find(({ kind }) => kind === "partition_key") as ColumnDescriptor
    const columns: ColumnDescriptor[] = [{ ...key, id: 0, name: "key$", position: 0 }]
    const node = replaceNodes(root, (each) => {
      if (each === root || !this.#facts.has(each) || isLiteral(each)) return null
      const [{ type }, id] = [this.factsOf(each), columns.length]
      if (type === null) return columnNode("unknown$")
      columns.push({ id, name: `operand${id}`, type, kind: "regular", position: -1, reversed: false, hidden: null })
      return columnNode(`operand${id}`)
    })
    const table = { ...this.#template, columns, nextColumnId: columns.length, droppedColumns: [], indexes: [] }
    return [node, underSemantics(resolveTable({ ...table, view: null }), semantics)]
  }
}

/** Whether the expression reads no row. */
export function isLiteral(node: Selectable): boolean {
  return (
    nodesIn(node).every((each) => !["column", "subquery"].includes(each.kind) && !("over" in each)) &&
    !hasAggregate(node)
  )
}
