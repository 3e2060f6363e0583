// HAVING: conditions on what is computed of a group. The coordinator judges them when the group is complete. Null satisfies none.
import type { TableSchema } from "../../data/schema.ts"
import { compareValues } from "../../data/types/type-operations.ts"
import { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import type { GroupCondition, SelectStatement } from "../language/ast-dml.ts"
import type { ComparisonOperator } from "../language/ast-relations.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { referencesDuration } from "../values/types.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { type TermContext, UNSET, columnReceiver } from "../terms/term.ts"
import { nodesIn, replaceNodes } from "./expression-tree.ts"
import type { FilterSource } from "./row-filter.ts"
import type { Expression } from "./select-expression.ts"

const NATIVE_AGGREGATES = new Set(["count", "sum", "avg", "min", "max"])
/** The signs of a comparison that satisfy each operator. */
const SIGNS: Readonly<Record<ComparisonOperator, readonly number[]>> = {
  "=": [0],
  "!=": [-1, 1],
  "<": [-1],
  "<=": [-1, 0],
  ">": [1],
  ">=": [0, 1],
}

/** The statement's conditions, with what an alias stands for in its place. */
export function havingOf({ having = [], selectors }: Pick<SelectStatement, "having" | "selectors">): GroupCondition[] {
  const aliased = (name: string): Selectable | undefined => selectors?.find(({ alias }) => alias === name)?.selectable
  return having.map((condition) => ({ ...condition, operand: replaceBareColumns(condition.operand, aliased) }))
}

/** `operands`: those of the conditions, compiled; the filters find their values at the same slots. Throws InvalidRequestError. */
export function compileHaving(
  table: TableSchema,
  conditions: readonly GroupCondition[],
  operands: readonly Expression[],
  context: TermContext,
): FilterSource[] {
  return conditions.map(({ operator, values }, slot): FilterSource => {
    const { name, type } = operands[slot] as Expression
    if (operator !== "=" && operator !== "!=" && referencesDuration(type)) {
      throw new InvalidRequestError("Slice restrictions are not supported on duration columns")
    }
    const terms = values.map((value) => compileTerm(value, columnReceiver(table, { name, type }), context))
    const compare = compareValues(type)
    return (bound) => {
      const wanted = terms.map((term) => {
        const value = term.value(bound)
        if (value !== null && value !== UNSET) return Buffer.from(value)
        throw new InvalidRequestError(`Invalid ${value === null ? "null" : "unset"} value in condition for ${name}`)
      })
      return (group) => {
        const value = group.value(slot)
        if (value === null) return false
        return wanted.some((other) =>
          SIGNS[operator].includes(Math.sign(compare(value, 0, value.length, other, 0, other.length))),
        )
      }
    }
  })
}

export function hasAggregate(node: Selectable): boolean {
  return nodesIn(node).some(isNativeAggregate)
}

export function isNativeAggregate(node: Selectable): boolean {
  if (node.kind !== "function") return node.kind === "countRows"
  return NATIVE_AGGREGATES.has(node.name.name) && (node.name.keyspace ?? "system") === "system"
}

/** Replaces the columns that stand outside native aggregates. Undefined: this one stays. */
function replaceBareColumns(selectable: Selectable, replacement: (name: string) => Selectable | undefined): Selectable {
  return replaceNodes(selectable, (node) =>
    node.kind === "column" ? (replacement(node.name) ?? node) : isNativeAggregate(node) ? node : null,
  )
}

/** The names of the columns that stand outside native aggregates. */
export function bareColumns(selectable: Selectable): string[] {
  const names: string[] = []
  replaceBareColumns(selectable, (name) => void names.push(name))
  return names
}
