// Name resolution for the definition of a view with JOIN. Each column of its tables has one canonical full name,
// such as `o.id`, regardless of how the statement refers to it.
import { resolveTable } from "../../data/resolve-schema.ts"
import type { ColumnSchema, TableDescriptor, TableSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import { type JoinClause, type JoinStep, QUALIFIER_MARK } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import {
  columnNode,
  columnsIn,
  selectorName,
  expressionCql,
  parseExpression,
  replaceColumns,
  replaceNodes,
} from "../terms/expression-tree.ts"
import type { Selector } from "../language/ast-dml.ts"
import { conjunctsOf, sqlNode } from "../language/conditions.ts"

export interface JoinColumn {
  /** The alias and column name as CQL text, quoted if necessary. */
  readonly fullName: string
  /** The index of its table in FROM. */
  readonly side: number
  readonly column: ColumnSchema
}

/** A column of the view. Its expression refers to columns by their full names. */
export interface Output {
  readonly name: string
  readonly expression: Selectable
}

/** A read holds a page of each table in memory. */
const MAX_TABLES = 8

/** The columns of the joined tables, looked up by qualified or unqualified name. */
export class JoinScope {
  readonly tables: readonly TableSchema[]
  readonly aliases: readonly string[]
  /** The conjuncts of each side's ON or USING, over full names. */
  readonly on: readonly (readonly Selectable[])[]
  /** The columns that USING merges with one of an earlier table. They can only be named with their table. */
  readonly merged: ReadonlySet<JoinColumn>
  readonly columns: readonly JoinColumn[]
  /** A synthetic table with the columns of all sides under their full names, used to type-check expressions. */
  readonly both: TableSchema
  /**
   * The columns by both their qualified and unqualified names, in the parser's form. A name with two columns is
   * ambiguous.
   */
  readonly #byWritten = new Map<string, readonly JoinColumn[]>()
  readonly #steps: readonly JoinStep[]

  /** `tables` are in the order of FROM. Throws InvalidRequestError. */
  constructor(tables: readonly TableDescriptor[], { leftAlias, steps }: JoinClause) {
    if (tables.length > MAX_TABLES)
      throw new InvalidRequestError(`A materialized view can join at most ${MAX_TABLES} tables: create several views`)
    this.#steps = steps
    this.tables = tables.map((table) => resolveTable(table))
    this.aliases = tables.map(({ name }, side) => (side === 0 ? leftAlias : steps[side - 1]?.alias) ?? name)
    const repeated = this.aliases.find((alias, side) => this.aliases.indexOf(alias) < side)
    if (repeated !== undefined)
      throw new InvalidRequestError(`Both tables of the join are called ${repeated}: give one another name with AS`)
    this.columns = this.tables.flatMap(({ columns }, side) =>
      columns.map((column) => ({
        fullName: `${quoteIdentifier(this.aliases[side] as string)}.${quoteIdentifier(column.name)}`,
        side,
        column,
      })),
    )
    this.merged = new Set(this.columns.filter(({ side, column }) => steps[side - 1]?.using?.includes(column.name)))
    for (const each of this.columns) {
      const qualified = this.aliases[each.side] + QUALIFIER_MARK + each.column.name
      for (const name of this.merged.has(each) ? [qualified] : [each.column.name, qualified]) {
        this.#byWritten.set(name, [...(this.#byWritten.get(name) ?? []), each])
      }
    }
    const named = this.columns.map(({ fullName, column }, id) => ({ ...column, id, name: fullName }))
    this.both = {
      ...(this.tables[0] as TableSchema),
      columnById: named,
      columnByName: new Map(named.map((column) => [column.name, column])),
    }
    this.on = [[], ...steps.map((step, at) => this.#conjunctsOf(step, at + 1))]
  }

  #conjunctsOf({ on, using = [] }: JoinStep, side: number): Selectable[] {
    if (on !== null) return conjunctsOf(this.qualify(on, side)).filter((node) => expressionCql(node) !== "true")
    return using.map((name) => {
      const pair = [this.find(name, side - 1), this.find(this.aliases[side] + QUALIFIER_MARK + name)]
      return sqlNode(
        "=",
        pair.map(({ fullName }) => columnNode(fullName)),
      )
    })
  }

  /** True for the table after LEFT JOIN, whose columns are null in unmatched rows. */
  isOuter(side: number): boolean {
    return this.#steps[side - 1]?.isOuter === true
  }

  /** Returns the sides that an expression over full names reads. */
  sidesOf(expression: Selectable): number[] {
    return [...new Set(columnsIn(expression).map((name) => this.named(name).side))]
  }

  outputOf(selector: Selector): Output {
    const expression = this.qualify(selector.selectable)
    return { name: selectorName({ ...selector, selectable: this.unqualify(expression) }), expression }
  }

  /**
   * Resolves a qualified or unqualified name from the parser. Throws InvalidRequestError if it is unknown or ambiguous.
   */
  find(written: string, lastSide = MAX_TABLES): JoinColumn {
    const [found, other] = (this.#byWritten.get(written) ?? []).filter(({ side }) => side <= lastSide)
    const text = written.split(QUALIFIER_MARK).map(quoteIdentifier).join(".")
    if (found === undefined) {
      const tables = this.tables.slice(0, lastSide + 1).map(({ name }) => name)
      throw new InvalidRequestError(`Undefined column name ${text} in the join of ${tables.join(" and ")}`)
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
  qualify(expression: Selectable, lastSide = MAX_TABLES): Selectable {
    return replaceNodes(expression, (node) => {
      if (node.kind === "column") return columnNode(this.find(node.name, lastSide).fullName)
      if (node.kind !== "field" || node.operand.kind !== "column" || !this.aliases.includes(node.operand.name)) {
        return null
      }
      return columnNode(this.find(node.operand.name + QUALIFIER_MARK + node.field, lastSide).fullName)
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
