// Computations: the expressions behind a view's computed columns, such as `lower(email)`. This file validates them,
// converts them to and from the form stored in the schema, and evaluates them.
//
// A computation depends only on its source values. It is compiled without access to a schema, a clock or randomness, so
// that it produces the same bytes on every node at any time.
import type { Revision } from "../../data/schema/column-descriptor.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type {
  ColumnId,
  ColumnSchema,
  Computation,
  Evaluator,
  TableSchema,
  ViewSemantics,
} from "../../data/schema/schema.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import { DETERMINISTIC_CONTEXT } from "../functions/context.ts"
import { isNative, isNonDeterministic } from "../functions/registry.ts"
import { FULL_RANGES, NESTED_ZEROS, type SemanticRules, mergedRevision, storedRules } from "../functions/semantics.ts"
import { type FailedExpression, ViewFailure } from "../functions/view-failure.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { BindVariables, NO_VALUES } from "../terms/bind-variables.ts"
import {
  asOperand,
  columnNode,
  columnsIn,
  expressionCql,
  isSqlCall,
  nodesIn,
  parseExpression,
  replaceColumns,
  sqlOperandsIn,
} from "../terms/expression-tree.ts"
import { inherit, inheritedIn } from "../terms/inherited-expressions.ts"
import type { TermContext } from "../terms/term.ts"
import { isEvaluationFailure, placeholderOf, viewFailure } from "./failing-expressions.ts"
import type { Expression, Scope } from "./select-expression.ts"
import { SelectableCompiler } from "./selectable.ts"
import { beginRowWork, endRowWork, workLimitOf } from "../functions/json/row-work.ts"
import { isSymbolOperator } from "../language/sql-symbols.ts"
import { isViewFunction } from "../functions/view-function-names.ts"
import { jsonFormOf } from "../values/json-type.ts"
import {
  NO_MARKERS,
  activeParameters,
  allowsParameters,
  currentParameters,
  withParameters,
} from "../terms/parameters.ts"
import type { BoundValues } from "../request.ts"
import { memoized } from "../../data/schema/schema-changes.ts"
import { copyOf } from "../../data/support/bytes.ts"

/** The limit on an expression's length in characters. Each level of views on views can double the length. */
const MAX_TEXT_LENGTH = 10_000

/**
 * Converts an expression over the columns of `table` to its stored form, in which the source columns are named s0, s1
 * and so on. Throws InvalidRequestError.
 */
export function computationOf(node: Selectable, table: TableSchema): Computation {
  const names = columnsIn(node)
  const positions = new Map(names.map((name, at) => [name, at]))
  const text = expressionCql(replaceColumns(node, (name) => columnNode(`s${positions.get(name)}`)))
  checkExpressionLength(text.length)
  const sources = names.map((name) => (table.columnByName.get(name) as ColumnSchema).id)
  return { text, sources, ...(table.semantics === "sql" && { semantics: "sql" }), ...revisionOf(node, table) }
}

export function checkExpressionLength(length: number): void {
  if (length <= MAX_TEXT_LENGTH) return
  throw new InvalidRequestError(
    `An expression of a materialized view cannot be longer than ${MAX_TEXT_LENGTH} characters`,
  )
}

/**
 * The inverse of `computationOf`: returns the syntax tree, with each source column replaced by the result of `source`.
 * The tree, like those results, is for use under the semantics `outer`.
 */
export function expressionOf(
  { text, sources, semantics }: Computation,
  source: (id: ColumnId) => Selectable,
  outer: ViewSemantics,
): Selectable {
  const own = semantics ?? "cql"
  const sourceNamed = (name: string): Selectable => {
    const node = source(sources[Number(name.slice(1))] as ColumnId)
    const inner = inheritedIn(node) ?? { node, semantics: outer }
    return own === outer ? node : inner.semantics === own ? asOperand(inner.node) : inherit(inner, own)
  }
  return inherit({ node: replaceColumns(parseExpression(text), sourceNamed), semantics: own }, outer)
}

/**
 * Returns the type of an expression over `table`. If a view cannot store the expression, throws an InvalidRequestError
 * that suggests an alternative.
 */
export function checkedType(node: Selectable, table: TableSchema, userFunctions: readonly string[]): CqlType {
  const got = `(got ${expressionCql(node)})`
  for (const each of nodesIn(node)) {
    const rejection = rejectionOf(each, got, userFunctions)
    if (rejection !== null) throw new InvalidRequestError(rejection, each)
  }
  const { compiler, expression } = compileExpression(node, table)
  if (compiler.aggregates.length > 0) {
    throw new InvalidRequestError(
      `Aggregate functions are not allowed here ${got}: select them in a view with GROUP BY`,
    )
  }
  return expression.type
}

/** Returns the type of any expression over `table`, including one with aggregates. Throws InvalidRequestError. */
export function typeIn(node: Selectable, table: TableSchema): CqlType {
  return new SelectableCompiler(table, contextFor(node, table)).compile(node).type
}

/** Returns false if the expression needs SQL's rules, as the untyped constant in `CAST(1 AS text)` does. */
export function compilesAsCql(node: Selectable, table: TableSchema): boolean {
  if (nodesIn(node).some(({ kind }) => kind === "sql")) return false
  try {
    compileExpression(node, table, { allowsSql: false })
    return true
  } catch (error) {
    if (error instanceof InvalidRequestError) return false
    throw error
  }
}

/**
 * Returns the constructs in an expression that views change or correct (functions/semantics.ts). If the
 * expression is invalid under the table's semantics, they are those before the error.
 */
export function constructsIn(
  node: Selectable,
  table: TableSchema,
): Record<"differences" | "corrections" | "revisions", Set<string>> & { usedZones: Map<string, string> } {
  const constructs = {
    differences: new Set<string>(),
    corrections: new Set<string>(),
    revisions: new Set<string>(),
    usedZones: new Map<string, string>(),
  }
  try {
    compileExpression(node, table, constructs)
  } catch (error) {
    if (!isEvaluationFailure(error)) throw error
  }
  return constructs
}

export function mayReadJson(expression: Selectable, table: TableSchema): boolean {
  return nodesIn(expression).some((node) => {
    if (node.kind === "sql") return isSymbolOperator(node.operator)
    if (node.kind === "function")
      return node.name.name.includes("json") && isViewFunction(node.name, node.arguments.length)
    if (node.kind === "cast") return node.type.kind === "native" && node.type.name.startsWith("json")
    return node.kind === "column" && jsonFormOf(table.columnByName.get(node.name)?.type) !== undefined
  })
}

/** Returns what must be stored with a new expression. */
export function revisionOf(node: Selectable, table: TableSchema): Revision {
  if (table.semantics === "cql" && nodesIn(node).every((each) => inheritedIn(each) === null)) return {}
  const { revisions, usedZones } = constructsIn(node, table)
  return revisions.size === 0
    ? {}
    : mergedRevision([
        {
          isRevised: true,
          ...(revisions.has(NESTED_ZEROS) && { equatesZeros: true }),
          ...(revisions.has(FULL_RANGES) && { hasFullRanges: true }),
          zones: Object.fromEntries(usedZones),
        },
      ])
}

/** Returns the reason why this syntax node is not allowed in a view definition, or null if it is allowed. */
export function rejectionOf(node: Selectable, got: string, userFunctions: readonly string[]): string | null {
  const store = "store the value in a column of the table, or compute it when the view is read"
  if (node.kind === "marker") return allowsParameters() ? null : NO_MARKERS
  if (node.kind === "cellAttribute") {
    return `Materialized views cannot keep ${node.attribute}() ${got}: select the column, and request it when the view is read`
  }
  if (node.kind !== "function" || isSqlCall(node)) return null
  if (isNonDeterministic(node.name))
    return `Materialized views cannot call non-deterministic functions ${got}: ${store}`
  const { keyspace, name } = node.name
  if (keyspace === null && ["unnest", "hop", "tumble"].includes(name) && !userFunctions.includes(name))
    return `${name}() belongs in FROM ${got}: write FROM t, UNNEST(collection) AS element, FROM hop(t, time, 2s, 10s) or FROM tumble(t, time, 10s)`
  const isOfUser = keyspace === null ? userFunctions.includes(name) && !isNative(name) : keyspace !== "system"
  return isOfUser ? `Materialized views cannot call user-defined functions ${got}: ${store}` : null
}

const evaluators = new WeakMap<TableSchema, WeakMap<Computation, Evaluator>>()

let failures = 0

/**
 * Returns the number of computations that have failed in this process. To detect failures in synchronous work, compare
 * the value before and after it.
 */
export function failedComputations(): number {
  return failures
}

/** Returns the cached evaluator of a computation. REQUIRES: its sources are columns of `table`. */
export function evaluatorOf(table: TableSchema, computation: Computation): Evaluator {
  let known = evaluators.get(table)
  if (known === undefined) evaluators.set(table, (known = new WeakMap()))
  let evaluator = known.get(computation)
  if (evaluator === undefined) known.set(computation, (evaluator = newEvaluator(table, computation)))
  return evaluator
}

/** Returns a table whose columns are the sources of the computation, under the names that its text uses. */
export function sourceTable(table: TableSchema, { sources, semantics }: Computation): TableSchema {
  const columns = sources.map((id): ColumnSchema => ({ ...(table.columnById[id] as ColumnSchema), hidden: null }))
  const columnByName = new Map(columns.map((column, index) => [`s${index}`, column]))
  return { ...table, columnByName, semantics: semantics ?? "cql" }
}

function newEvaluator(table: TableSchema, computation: Computation): Evaluator {
  // Only the whole expression gets a placeholder. One for an operand could make a condition false, and drop its row.
  const sources = { ...sourceTable(table, computation), view: null }
  const isWritten = "id" in computation
  // The keys and filters of stored rows must keep the results with which those rows were written.
  const keepsFaults = isWritten && !("isCorrected" in computation)
  const rules = { keepsFaults, ...storedRules(computation) }
  const columns = [...sources.columnByName.values()]
  const { compiler, expression, terms } = compileExpression(parseExpression(computation.text), sources, rules)
  const indexOfSlot = compiler.fetched.map((column) => columns.indexOf(column))
  // A key must fail like any other expression, because no error may fail a write.
  const limit = !isWritten ? workLimitOf(table) : "isBounded" in computation ? "sql" : null
  return (values) => {
    const bound = terms()
    beginRowWork(limit)
    const row = { value: (slot: number) => values[indexOfSlot[slot] as number] ?? null, cells: () => [] }
    try {
      const value = expression.evaluate({ row, terms: bound, aggregates: [], nowSeconds: 0 })
      return value === null ? null : copyOf(value, 0, value.length)
    } catch (error) {
      // An error such as division by zero never fails a write, and under 'cql' it does not fail a read either.
      const isSql = computation.semantics === "sql"
      if (!isEvaluationFailure(error)) throw error
      if (isSql && !isWritten && table.view?.toleratesFailures !== true) {
        const copies = values.map((value) => value && copyOf(value, 0, value.length))
        const parameters = activeParameters()
        throw viewFailure(error, () => withParameters(parameters, () => failingPart(table, computation, copies)))
      }
      failures++
      return isSql ? placeholderOf(expression.type) : null
    } finally {
      endRowWork()
    }
  }
}

/** Evaluates a computation that has failed again, with each node reporting itself, which would slow down every read. */
function failingPart(
  table: TableSchema,
  computation: Computation,
  values: readonly (Buffer | null)[],
): FailedExpression {
  const [node, sources] = [parseExpression(computation.text), sourceTable(table, computation)]
  const columns = [...sources.columnByName.values()]
  const rules = { ...storedRules(computation), viewNodes: new Set(nodesIn(node)) }
  const { compiler, expression, terms } = compileExpression(node, sources, rules)
  const row = {
    value: (slot: number) => values[columns.indexOf(compiler.fetched[slot] as ColumnSchema)] ?? null,
    cells: () => [],
  }
  beginRowWork(workLimitOf(table))
  try {
    expression.evaluate({ row, terms: terms(), aggregates: [], nowSeconds: 0 })
  } catch (error) {
    if (!isEvaluationFailure(error)) throw error
    if (error instanceof ViewFailure && error.expression !== null) return error.expression()
  } finally {
    endRowWork()
  }
  return { node, table: sources }
}

/** Compiles an expression of a view definition, which may be `comparedWith` a value of that type. Throws InvalidRequestError. */
export function compileExpression(
  node: Selectable,
  table: TableSchema,
  rules: SemanticRules & Pick<TermContext, "allowsSql" | "viewNodes"> = {},
  comparedWith?: CqlType,
): { compiler: SelectableCompiler; expression: Expression; terms: () => Scope["terms"] } {
  const context = { ...contextFor(node, table), ...rules }
  const compiler = new SelectableCompiler(table, context)
  const expression = comparedWith === undefined ? compiler.compile(node) : compiler.compared(node, comparedWith)
  const bind = (values: BoundValues): Scope["terms"] =>
    compiler.terms.map((term) => term.value(values) as Buffer | null)
  const [constants, bindOnce] = context.variables.hasParameters ? [null, memoized(bind)] : [bind(NO_VALUES), bind]
  return { compiler, expression, terms: () => constants ?? bindOnce(currentParameters()) }
}

function contextFor(node: Selectable, table: TableSchema): TermContext {
  return {
    schema: resolveSchema({ keyspaces: [], nextTableId: 0 }, []),
    keyspace: table.keyspace,
    table: null,
    variables: new BindVariables(),
    functions: DETERMINISTIC_CONTEXT,
    allowsSql: true,
    semantics: table.semantics,
    usedZones: new Map(),
    viewNodes: sqlOperandsIn(node),
  }
}
