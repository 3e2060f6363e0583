// What a view computes of one row, as it is kept in the schema and as it is run.
//
// A computation depends on its source values alone. It is compiled without a schema, a clock or randomness, so that every
// node gets the same bytes from it at every time.
import type { CqlType } from "../../data/cql-type.ts"
import { resolveSchema } from "../../data/resolve-schema.ts"
import type { ColumnId, ColumnSchema, Computation, Evaluator, TableSchema } from "../../data/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import { isNative, mayChange } from "../functions/registry.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { isEvaluationFailure } from "./failing-expressions.ts"
import type { Expression, Scope } from "./select-expression.ts"
import { SelectableCompiler } from "./selectable.ts"
import { BindVariables, NO_VALUES } from "../terms/bind-variables.ts"
import type { TermContext } from "../terms/term.ts"
import { columnNode, columnsIn, expressionCql, nodesIn, parseExpression, replaceColumns } from "./expression-tree.ts"

/** Characters. Each view on a view may double an expression. */
const MAX_TEXT_LENGTH = 10_000
/** A time of day with a zone whose rules are not fixed. */
const NAMED_ZONE = /^\d{4}-\d+-\d+[\d T:.]*(?![\d T:.]|Z$|UTC|GMT)[A-Z]/

/** For what must give the same on every node at every time. */
export const TIMELESS: TermContext["functions"] = { nowMicros: notConstant, randomBytes: notConstant }

/** `node` names columns of `table`. Throws InvalidRequestError. */
export function computationOf(node: Selectable, table: TableSchema): Computation {
  const names = columnsIn(node)
  const text = expressionCql(replaceColumns(node, (name) => columnNode(`s${names.indexOf(name)}`)))
  if (text.length > MAX_TEXT_LENGTH) {
    throw new InvalidRequestError(
      `An expression of a materialized view cannot be longer than ${MAX_TEXT_LENGTH} characters`,
    )
  }
  return { text, sources: names.map((name) => (table.columnByName.get(name) as ColumnSchema).id) }
}

/** The inverse of `computationOf`: the tree, with what `source` gives in the place of each source column. */
export function expressionOf({ text, sources }: Computation, source: (id: ColumnId) => Selectable): Selectable {
  return replaceColumns(parseExpression(text), (name) => source(sources[Number(name.slice(1))] as ColumnId))
}

/** The type of an expression over `table`. Throws InvalidRequestError, with what to do instead, unless a view can keep it. */
export function checkedType(node: Selectable, table: TableSchema, userFunctions: readonly string[]): CqlType {
  const got = `(got ${expressionCql(node)})`
  for (const each of nodesIn(node)) {
    const refusal = refusalOf(each, got, userFunctions)
    if (refusal !== null) throw new InvalidRequestError(refusal)
  }
  const { compiler, expression } = compile(node, table)
  if (compiler.aggregates.length > 0) {
    throw new InvalidRequestError(
      `Aggregate functions are not allowed here ${got}: select them in a view with GROUP BY`,
    )
  }
  return expression.type
}

/** Why a view cannot have this node; null: it can. */
export function refusalOf(node: Selectable, got: string, userFunctions: readonly string[]): string | null {
  const store = "store the value in a column of the table, or compute it when the view is read"
  if (node.kind === "marker") return "Bind variables are not allowed in CREATE MATERIALIZED VIEW statements"
  if (node.kind === "cellAttribute") {
    return `Materialized views cannot keep ${node.attribute}() ${got}: select the column, and ask for it when the view is read`
  }
  if (node.kind === "constant" && NAMED_ZONE.test(node.text)) {
    return `Materialized views cannot use named time zones, whose rules change ${got}: write an offset such as +0100`
  }
  if (node.kind !== "function") return null
  if (mayChange(node.name))
    return `Materialized views cannot call functions that give another value each time ${got}: ${store}`
  const { keyspace, name } = node.name
  const isOfUser = keyspace === null ? userFunctions.includes(name) && !isNative(name) : keyspace !== "system"
  return isOfUser ? `Materialized views cannot call user-defined functions ${got}: ${store}` : null
}

const evaluators = new WeakMap<TableSchema, WeakMap<Computation, Evaluator>>()

let failures = 0

/**
 * How many computations have failed in this process. Compare it before and after synchronous work to learn of its
 * failures.
 */
export function failedComputations(): number {
  return failures
}

/** REQUIRES: the sources are columns of `table`. */
export function evaluatorOf(table: TableSchema, computation: Computation): Evaluator {
  let known = evaluators.get(table)
  if (known === undefined) evaluators.set(table, (known = new WeakMap()))
  let evaluator = known.get(computation)
  if (evaluator === undefined) known.set(computation, (evaluator = newEvaluator(table, computation)))
  return evaluator
}

function newEvaluator(table: TableSchema, { text, sources }: Computation): Evaluator {
  const columns = sources.map((id): ColumnSchema => ({ ...(table.columnById[id] as ColumnSchema), hidden: null }))
  const columnByName = new Map(columns.map((column, index) => [`s${index}`, column]))
  const { compiler, expression, terms } = compile(parseExpression(text), { ...table, columnByName })
  const indexOfSlot = compiler.fetched.map((column) => columns.indexOf(column))
  return (values) => {
    const row = { value: (slot: number) => values[indexOfSlot[slot] as number] ?? null, cells: () => [] }
    try {
      const value = expression.evaluate({ row, terms, aggregates: [], nowSeconds: 0 })
      return value === null ? null : Buffer.from(value)
    } catch (error) {
      // A division by zero must fail neither the write nor the reads of other rows.
      if (!isEvaluationFailure(error)) throw error
      failures++
      return null
    }
  }
}

function compile(
  node: Selectable,
  table: TableSchema,
): { compiler: SelectableCompiler; expression: Expression; terms: Scope["terms"] } {
  const context: TermContext = {
    schema: resolveSchema({ keyspaces: [], nextTableId: 0 }, []),
    keyspace: table.keyspace,
    table: null,
    variables: new BindVariables(),
    functions: TIMELESS,
  }
  const compiler = new SelectableCompiler(table, context)
  const expression = compiler.compile(node)
  return { compiler, expression, terms: compiler.terms.map((term) => term.value(NO_VALUES) as Buffer | null) }
}

function notConstant(): never {
  throw new InvalidRequestError("Materialized views cannot compute with the current time: write a fixed one")
}
