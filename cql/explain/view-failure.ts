// Writes the message that a client gets when an expression of a view fails: the cause, the place and a remedy.
import { FIRST_COMPUTED_ID, unwrappedKeyColumns } from "../../data/entries/view-shape.ts"
import { MAX_KEY_SIZE, partitionKeyValues } from "../../data/ring/partition-key.ts"
import { decodeClustering } from "../../data/rows/row-format.ts"
import { unwrappedName, unwrappedType } from "../../data/schema/logical-columns.ts"
import { shownFullName, shownName } from "../../data/schema/logical-schema.ts"
import type { ColumnSchema, Schema, TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { unpackTuple } from "../../data/types/tuples.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { lookupIn, rootsOf, upstreamOf } from "../../data/views/stages.ts"
import { FunctionFailureError } from "../errors.ts"
import { failsItself } from "../expressions/fallible-expressions.ts"
import {
  type FailedExpression,
  type FailedRow,
  OmittedRowFailure,
  type ViewFailure,
} from "../functions/view-failure.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { cqlLiteral } from "../terms/cql-literal.ts"
import {
  asOperand,
  columnNode,
  expressionCql,
  nodesIn,
  parseExpression,
  replaceColumns,
} from "../terms/expression-tree.ts"
import { storedExpressions } from "../views/emit/stored-expressions.ts"

export interface FailureReader {
  readonly schema: Schema
  /** The table or view that the statement reads, if it has only one. */
  readonly table: TableSchema | null
  /** Whether the client may read all real values of these tables and of the statement's. Otherwise a key could reveal one. */
  readonly seesRows: (tables: readonly TableSchema[]) => boolean
}

const MAX_PART_LENGTH = 200
const MAX_CANDIDATES = 3

const REMEDIES: Readonly<Record<string, string>> = {
  division_by_zero: ". To get null instead, write the divisor as nullif(divisor, 0)",
  numeric_value_out_of_range: ". Use a wider type, such as bigint or decimal",
}

export const OMISSION_CAUSES: Readonly<Record<OmittedRowFailure["cause"], string>> = {
  key: `a key or an argument of an aggregate is longer than ${MAX_KEY_SIZE} bytes`,
  collection: "a collection is too large for UNNEST",
  value: "a value fails that it joins by or unnests",
  unknown: "a key or a collection is too large, or a value fails that it joins by or unnests",
}

export function explainFailure(failure: ViewFailure, reader: FailureReader): FunctionFailureError {
  if (failure instanceof OmittedRowFailure) return explainOmission(failure, reader)
  const { schema, table, seesRows } = reader
  const { message, functionName: condition, row } = failure
  const expression = failure.expression?.() ?? null
  const source = expression?.table ?? table
  // The views that compute a query or a preview are not in the schema.
  const view = source && schema.table(source.keyspace, shownName(source))
  const upstream = view === null || view.view === null ? [] : upstreamOf(view.descriptor, lookupIn(schema))
  const text = (expression && expressionText(expression)) ?? candidatesText(condition, upstream, schema)
  const place = [text, view && upstream.length > 0 && `materialized view ${shownFullName(view)}`].filter(Boolean)
  const roots = view === null ? [] : rootsOf(view, schema)
  const key = row !== null && seesRows(roots) && !mayHavePlaceholders(row.table, upstream) ? keyText(row) : ""
  const where = (place.length > 0 ? ` in ${place.join(" of ")}` : "") + (key && `, for the row with ${key}`)
  return new FunctionFailureError("system", condition, [], `${message}${where}${REMEDIES[condition] ?? ""}`)
}

function explainOmission(failure: OmittedRowFailure, { schema, seesRows }: FailureReader): FunctionFailureError {
  const { cause, rowName, functionName: condition } = failure
  const view = schema.table(failure.view.keyspace, shownName(failure.view))
  const subject = view?.kind === "view" ? `Materialized view ${shownFullName(view)}` : "The query"
  const row =
    rowName !== "" && seesRows(view === null ? [] : rootsOf(view, schema)) ? `the row with ${rowName}` : "a row"
  const text = `${subject} cannot hold ${row} of its input, which this read may need: ${OMISSION_CAUSES[cause]}. Change or exclude that row`
  return new FunctionFailureError("system", condition, [], text)
}

/** A stored failure lacks its expression, so this lists the few that can have caused it. */
function candidatesText(condition: string, upstream: readonly TableDescriptor[], schema: Schema): string {
  // Any expression can exceed a limit.
  if (condition === "program_limit_exceeded") return ""
  const fits = (node: Selectable): boolean =>
    condition !== "division_by_zero" || node.kind === "function" || ("operator" in node && "/%".includes(node.operator))
  const texts = upstream
    .flatMap((each) => (each.view?.semantics === "sql" ? storedExpressions(each, schema) : []))
    .flatMap(({ node: whole, table }) =>
      nodesIn(whole).flatMap(
        (node) => (fits(node) && failsItself(node, table) && expressionText({ node, table })) || [],
      ),
    )
  const distinct = [...new Set(texts)]
  return distinct.length > MAX_CANDIDATES ? "" : distinct.join(" or ")
}

/** Whether the table's rows come from a stage whose key may hold the placeholder of a failed expression. */
function mayHavePlaceholders(table: TableSchema, upstream: readonly TableDescriptor[]): boolean {
  const computesKey = ({ id, view }: TableDescriptor): boolean => {
    const key = view === null || id === table.id ? [] : unwrappedKeyColumns(view)
    return view?.computed?.some((each) => key.includes(each.id) && each.sources.length > 0) === true
  }
  return table.view?.isStaged === true && (upstream.length === 0 || upstream.some(computesKey))
}

/** Returns null for an expression that the compiler made up. */
function expressionText({ node, table }: FailedExpression): string | null {
  const text = expressionCql(
    replaceColumns(node, (name) => writtenColumn(table.columnByName.get(name) as ColumnSchema, table)),
  )
  return /[$\0]/.test(text.replaceAll(/'[^']*'/g, "")) ? null : shortened(text)
}

/** Returns what the view's query calls a column that an expression reads. */
function writtenColumn({ name: stored }: ColumnSchema, { view }: TableSchema): Selectable {
  // A hidden column is named after its role and a column of FROM (cql/catalog/columns.ts).
  const source = /^\0\w+ (.*)/s.exec(stored)?.[1]
  if (source !== undefined) return view?.join === undefined ? columnNode(source) : parseExpression(source)
  const selector = view?.written?.selectors.find(({ name }) => name === stored)
  return selector === undefined ? columnNode(stored) : asOperand(parseExpression(selector.text))
}

/** Names the columns that identify the base row, except those that the compiler made up. */
export function keyText({ table, key, clustering }: FailedRow): string {
  const { view } = table
  const held = view === null || view.join !== undefined ? [] : unwrappedKeyColumns(view)
  const isAdded = (id = -1): boolean => id >= FIRST_COMPUTED_ID || view?.newKeyColumns.includes(id) === true
  const values = [...partitionKeyValues(table, key), ...decodeClustering(clustering)]
  const parts = [...table.partitionKey, ...table.clustering].flatMap(({ name, type }, at) => {
    const [value, label, inner] = [values[at], unwrappedName(name), unwrappedType(type)]
    if (value === undefined || /[$\0]/.test(label) || isAdded(held[at])) return []
    const literal = inner === null ? cqlLiteral(type, value) : cqlLiteral(inner, unpackTuple(value)[1] ?? null)
    return `${quoteIdentifier(label)} = ${shortened(literal)}`
  })
  return [...new Set(parts)].join(" AND ")
}

function shortened(text: string): string {
  return text.length > MAX_PART_LENGTH ? `${text.slice(0, MAX_PART_LENGTH).toWellFormed()}...` : text
}
