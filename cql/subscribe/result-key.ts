// Finds the columns of a query's result that identify a row.
import type { ColumnSchema, TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { InvalidRequestError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { Selectable, Term } from "../language/ast-terms.ts"
import type { Subscription } from "../plan.ts"
import { columnNode, columnsIn, expressionCql } from "../terms/expression-tree.ts"
import type { SelectDefinition } from "../select/run/select-definition.ts"
import { withWrappedKeys } from "../select/wrapped-columns.ts"
import { isDefiner } from "../../data/views/view-maintenance.ts"

interface Candidate {
  readonly parts: readonly Selectable[]
  /** False if the key also has columns that a query cannot name. */
  readonly isComplete: boolean
}

/** Throws InvalidRequestError if the query selects no key. */
export function resultKey(
  query: SelectStatement,
  definition: SelectDefinition,
  hidesMasked: boolean,
): Pick<Subscription, "key" | "isKeyUnique"> {
  const table = shownTable(definition.table)
  const fixed = fixedColumns(query, definition, table)
  const selected =
    query.selectors?.map(({ selectable }) => selectable) ?? table.columns.map(({ name }) => columnNode(name))
  if (definition.sort?.isDistinct === true) return { key: [...selected.keys()], isKeyUnique: true }
  const isMasked = (name: string): boolean => hidesMasked && table.columnByName.get(name)?.mask !== undefined
  let missing: Selectable[] = []
  for (const { parts, isComplete } of candidateKeys(query, definition, table)) {
    const needed = parts.filter((part) => !columnsIn(part).every((name) => fixed.has(name)))
    const key = needed.map((part) =>
      selected.findIndex((node) => isSame(node, part) || isSame(node, valueOf(part, table))),
    )
    if (!key.includes(-1)) return { key, isKeyUnique: isComplete && !needed.flatMap(columnsIn).some(isMasked) }
    missing = needed.filter((_, index) => key[index] === -1).map((part) => valueOf(part, table))
  }
  // An extended view may have key columns that the user did not choose or cannot select, and SQL's rows need no key.
  if (table.view?.semantics === "sql" || table.view?.listed !== undefined || isDefiner(table))
    return { key: [...selected.keys()], isKeyUnique: false }
  throw new InvalidRequestError(
    `SUBSCRIBE needs the columns that identify a row: add ${missing.map(expressionCql).join(", ")} to the SELECT clause`,
  )
}

/**
 * Returns the possible keys. The primary key comes first, so that a client that assumes it gets a deletion for each row
 * that leaves the result.
 */
function candidateKeys(
  query: SelectStatement,
  { selection, across }: SelectDefinition,
  table: TableSchema,
): Candidate[] {
  const { partitionKey, clustering, view } = table
  const aggregates = (view?.groups === undefined ? selection : across?.selection)?.aggregates ?? []
  const isGrouped = query.groupBy.length > 0
  if (aggregates.length > 0 && !isGrouped) return [candidateOf([])]
  const keys = [isGrouped ? { parts: query.groupBy, isComplete: true } : candidateOf([...partitionKey, ...clustering])]
  const numbering = view?.ranking?.function === "row_number" ? view.ranking : undefined
  const rank = table.columns.find(({ id }) => id === numbering?.column)
  if (rank !== undefined) keys.push(candidateOf([...partitionKey, rank]))
  if (query.distinct || isOne(query.perPartitionLimit) || numbering?.limit === 1) keys.push(candidateOf(partitionKey))
  if (isOne(query.limit)) keys.push(candidateOf([]))
  return keys
}

function candidateOf(columns: readonly ColumnSchema[]): Candidate {
  const parts = columns.filter(({ hidden }) => hidden === null).map(({ name }) => columnNode(name))
  return { parts, isComplete: parts.length === columns.length }
}

/** Returns the names of the columns that have one value in the whole result. */
function fixedColumns(query: SelectStatement, { where }: SelectDefinition, table: TableSchema): Set<string> {
  const relations = [...query.where, ...withWrappedKeys(table, query.where)]
  return new Set([
    ...[...where.fixed, ...(isWhole(table) ? table.partitionKey : [])].map(({ name }) => name),
    ...relations.flatMap((each) => (each.kind === "comparison" && each.operator === "=" ? [each.column] : [])),
  ])
}

function isWhole({ view }: TableSchema): boolean {
  return view?.groups?.isWhole === true || view?.ranking?.isWhole === true
}

/** A wrapped key column identifies the same rows as its value. */
function valueOf(part: Selectable, { view }: TableSchema): Selectable {
  const wrapped = part.kind === "column" ? view?.wrappedColumns?.find(({ key }) => key === part.name) : undefined
  return wrapped === undefined ? part : columnNode(wrapped.column)
}

function isOne(limit: Term | null): boolean {
  return limit?.kind === "constant" && limit.text === "1"
}

function isSame(node: Selectable, part: Selectable): boolean {
  if (node.kind === "column" && part.kind === "column") return node.name === part.name
  if (node.kind !== "function" || part.kind !== "function") return false
  return node.name.name === part.name.name && expressionCql(node) === expressionCql(part)
}
