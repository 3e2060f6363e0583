// Name resolution for the definition of a view with JOIN. Each column of the two tables has one canonical full name,
// such as `o.id`, regardless of how the statement refers to it.
import { resolveTable } from "../../data/resolve-schema.ts"
import type { ColumnSchema, JoinSide, TableDescriptor, TableSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import { type JoinClause, QUALIFIER_MARK } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { columnNode, expressionCql, parseExpression, replaceColumns, replaceNodes } from "../select/expression-tree.ts"

export interface JoinColumn {
  /** The alias and column name as CQL text, quoted if necessary. */
  readonly fullName: string
  readonly side: JoinSide
  readonly column: ColumnSchema
}

export type BySide<T> = Readonly<Record<JoinSide, T>>

export const SIDES = ["left", "right"] as const

/** The columns of the two joined tables, looked up by qualified or unqualified name. */
export class JoinScope {
  readonly tables: BySide<TableSchema>
  readonly aliases: BySide<string>
  readonly columns: readonly JoinColumn[]
  /** A synthetic table with the columns of both sides under their full names, used to type-check expressions. */
  readonly both: TableSchema
  /**
   * The columns by both their qualified and unqualified names, in the parser's form. A name with two columns is
   * ambiguous.
   */
  readonly #byWritten = new Map<string, readonly JoinColumn[]>()

  /** Throws InvalidRequestError if both tables have the same name or alias. */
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

  /**
   * Resolves a qualified or unqualified name from the parser. Throws InvalidRequestError if it is unknown or ambiguous.
   */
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

  /** Returns the column with this full name. REQUIRES: the column exists. */
  named(fullName: string): JoinColumn {
    return this.columns[this.both.columnByName.get(fullName)?.id ?? -1] as JoinColumn
  }

  /**
   * Rewrites an expression to use full names. The parser reads `o.id` as the field `id` of a column `o`, so a field
   * access on a table alias becomes a column. Throws InvalidRequestError.
   */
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

  /**
   * Replaces full names with plain column names, so that an expression over one side can be evaluated on that table.
   */
  unqualify(expression: Selectable): Selectable {
    return replaceColumns(expression, (name) => columnNode(this.named(name).column.name))
  }
}

/** Formats an expression that uses full names as CQL text. */
export function qualifiedCql(expression: Selectable): string {
  return expressionCql(replaceColumns(expression, parseExpression))
}
