// The names in the definition of a join. Each column of the two tables gets one full name, `o.id`, however it was written.
import { resolveTable } from "../../data/resolve-schema.ts"
import type { ColumnSchema, JoinSide, TableDescriptor, TableSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import { type JoinClause, QUALIFIER_MARK } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { columnNode, expressionCql, parseExpression, replaceColumns, replaceNodes } from "../select/expression-tree.ts"

export interface JoinColumn {
  /** As CQL. */
  readonly fullName: string
  readonly side: JoinSide
  readonly column: ColumnSchema
}

export type BySide<T> = Readonly<Record<JoinSide, T>>

export const SIDES = ["left", "right"] as const

export class JoinScope {
  readonly tables: BySide<TableSchema>
  readonly aliases: BySide<string>
  readonly columns: readonly JoinColumn[]
  /** A table with the columns of both under their full names, to check expressions against. */
  readonly both: TableSchema
  /** By each name that the parser may give for them: qualified, or not. */
  readonly #byWritten = new Map<string, readonly JoinColumn[]>()

  /** Throws InvalidRequestError. */
  constructor(left: TableDescriptor, right: TableDescriptor, { leftAlias, rightAlias }: JoinClause) {
    this.tables = { left: resolveTable(left), right: resolveTable(right) }
    this.aliases = { left: leftAlias ?? left.name, right: rightAlias ?? right.name }
    if (this.aliases.left === this.aliases.right) {
      throw new InvalidRequestError(
        `Both tables of the join are called ${this.aliases.left}: give one another name with AS`,
      )
    }
    this.columns = SIDES.flatMap((side) =>
      this.tables[side].columns.map((column) => ({
        fullName: `${quoteIdentifier(this.aliases[side])}.${quoteIdentifier(column.name)}`,
        side,
        column,
      })),
    )
    for (const each of this.columns) {
      for (const name of [each.column.name, this.aliases[each.side] + QUALIFIER_MARK + each.column.name]) {
        this.#byWritten.set(name, [...(this.#byWritten.get(name) ?? []), each])
      }
    }
    const named = this.columns.map(({ fullName, column }, id) => ({ ...column, id, name: fullName }))
    this.both = {
      ...this.tables.left,
      columnById: named,
      columnByName: new Map(named.map((column) => [column.name, column])),
    }
  }

  /** `written`: a name as the parser gives it, qualified or not. Throws InvalidRequestError. */
  find(written: string): JoinColumn {
    const [found, other] = this.#byWritten.get(written) ?? []
    const text = written.split(QUALIFIER_MARK).map(quoteIdentifier).join(".")
    if (found === undefined) {
      throw new InvalidRequestError(
        `Undefined column name ${text} in the join of ${this.tables.left.name} and ${this.tables.right.name}`,
      )
    }
    if (other !== undefined) {
      throw new InvalidRequestError(`Column name ${text} is ambiguous: write ${found.fullName} or ${other.fullName}`)
    }
    return found
  }

  /** REQUIRES: it is a full name. */
  named(fullName: string): JoinColumn {
    return this.columns[this.both.columnByName.get(fullName)?.id ?? -1] as JoinColumn
  }

  /** The expression with full names. To the parser `o.id` is a field of a column `o`. Throws InvalidRequestError. */
  qualify(expression: Selectable): Selectable {
    return replaceNodes(expression, (node) => {
      if (node.kind === "column") return columnNode(this.find(node.name).fullName)
      if (
        node.kind !== "field" ||
        node.operand.kind !== "column" ||
        !Object.values(this.aliases).includes(node.operand.name)
      ) {
        return null
      }
      return columnNode(this.find(node.operand.name + QUALIFIER_MARK + node.field).fullName)
    })
  }

  /** An expression with full names of one table, as one over that table alone. */
  unqualify(expression: Selectable): Selectable {
    return replaceColumns(expression, (name) => columnNode(this.named(name).column.name))
  }
}

/** An expression with full names as CQL. */
export function qualifiedCql(expression: Selectable): string {
  return expressionCql(replaceColumns(expression, parseExpression))
}
