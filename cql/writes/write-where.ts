// Compiles the WHERE clause of UPDATE and DELETE. It must restrict the whole partition key with = or IN, and may
// restrict a prefix of the clustering columns.
import type { Buffer } from "../../runtime/pure.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import { dialectOf } from "../../data/dialect.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { DeleteStatement, UpdateStatement } from "../language/ast-dml.ts"
import { requiredTerm } from "../select/relation-operand.ts"
import { operatorText } from "../terms/relation-text.ts"
import { compileUniformWriteWhere } from "./uniform-write-where.ts"
import { type KeyRestriction, type Restriction, requiredValue } from "../select/select-restriction.ts"
import type { BoundValues } from "../request.ts"
import { boundKeys, boundTokenRange } from "../select/select-targets.ts"
import { mayLackClusterings } from "./compact.ts"
import { compileWhere } from "../select/select-where.ts"
import type { CompiledTerm, TermContext } from "../terms/term.ts"
import type { WriteTarget } from "./write-target.ts"

export type { WriteTarget }

/** Returns the restriction `column = term`, which is how an INSERT identifies its row. */
export function equalTo(column: ColumnSchema, given: CompiledTerm, context: TermContext): KeyRestriction {
  const term = dialectOf(context.functions).hasUniformRestrictions
    ? requiredTerm(given, `column ${quoteIdentifier(column.name)}`)
    : given
  return { kind: "eq", columns: [column], tuple: (values) => [requiredValue(term, column.name, values)], term }
}

/** Returns the serialized keys of the partitions to write. */
export function writtenKeys({ keys, token }: WriteTarget, values: BoundValues): Buffer[] {
  if (token === undefined) return boundKeys(keys, null, values)
  const range = boundTokenRange(token, values)
  return range === null ? [] : boundKeys(keys, range, values)
}

/** Returns the number of clustering columns that are restricted by = or IN. */
export function restrictedColumns(target: WriteTarget): number {
  let count = 0
  for (const restriction of target.clustering) if (restriction.kind !== "slice") count += restriction.columns.length
  return count
}

/**
 * Returns true if the target addresses individual rows. In compact tables, trailing clustering columns may be omitted.
 * REQUIRES: all restrictions are = or IN.
 */
export function namesRows(table: TableSchema, target: WriteTarget): boolean {
  const restricted = restrictedColumns(target)
  return restricted === table.clustering.length || (restricted > 0 && mayLackClusterings(table))
}

/** Validates and compiles the WHERE clause. Throws InvalidRequestError. */
export function compileWriteWhere(
  table: TableSchema,
  write: UpdateStatement | DeleteStatement,
  context: TermContext,
): WriteTarget {
  if (dialectOf(context.functions).hasUniformRestrictions) return compileUniformWriteWhere(table, write, context)
  const statement = write.kind === "update" ? "UPDATE" : "DELETE"
  const filter = write.where.find(({ kind }) => kind === "contains" || kind === "notIn" || kind === "tupleNotIn")
  if (filter !== undefined) throw new InvalidRequestError(`Cannot use ${statement} with ${operatorText(filter)}`)
  // Allow filtering here, so that the checks below can reject it with the error messages that are specific to writes.
  const where = compileWhere(table, write.where, { allowFiltering: true, forWrite: true }, context)
  if (where.token !== null)
    throw new InvalidRequestError(`The token function cannot be used in WHERE clauses for ${statement} statements`)
  if (where.keys === null) refuseKeys(table, where.filters, statement)
  const others = [...where.filters.flatMap(({ columns }) => columns), ...where.conditions.map(({ column }) => column)]
  const nonKey = others.filter(({ kind }) => kind === "regular" || kind === "static")
  if (nonKey.length > 0)
    throw new InvalidRequestError(
      `Non PRIMARY KEY columns found in where clause: ${nonKey
        .map(({ name }) => name)
        .sort()
        .join(", ")} `,
    )
  const gap = others.find(({ kind }) => kind === "clustering")
  if (gap !== undefined) refuseGap(table, gap, where.clustering)
  return { keys: where.keys, clustering: where.clustering }
}

function refuseKeys(table: TableSchema, filters: readonly Restriction[], statement: string): never {
  const filtered = new Set(filters.flatMap(({ columns }) => columns))
  const missing = table.partitionKey.filter((column) => !filtered.has(column))
  if (missing.length > 0)
    throw new InvalidRequestError(`Some partition key parts are missing: ${missing.map(({ name }) => name).join(", ")}`)
  throw new InvalidRequestError(
    `Only EQ and IN relation are supported on the partition key (unless you use the token() function) for ${statement} statements`,
  )
}

function refuseGap(table: TableSchema, column: ColumnSchema, prefix: readonly Restriction[]): never {
  const last = prefix.at(-1)
  if (last?.kind === "slice") {
    const before = last.columns[0] as ColumnSchema
    throw new InvalidRequestError(
      `Clustering column "${column.name}" cannot be restricted (preceding column "${before.name}" is restricted by a non-EQ relation)`,
    )
  }
  const restricted = prefix.reduce((count, { columns }) => count + columns.length, 0)
  const expected = table.clustering[restricted] as ColumnSchema
  throw new InvalidRequestError(
    `PRIMARY KEY column "${column.name}" cannot be restricted as preceding column "${expected.name}" is not restricted`,
  )
}
