// The WHERE clause of UPDATE and DELETE in a dialect with uniform restrictions. After the relations themselves, it
// checks the partition key, then the clustering columns, then that no other column is restricted.
import { assert } from "../../runtime/pure.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import type { DeleteStatement, UpdateStatement } from "../language/ast-dml.ts"
import type { KeyRestriction } from "../select/select-restriction.ts"
import { UniformCollector } from "../select/uniform-collector.ts"
import { operatorText } from "../terms/relation-text.ts"
import type { TermContext } from "../terms/term.ts"
import { mayLackClusterings } from "./compact.ts"
import type { WriteTarget } from "./write-target.ts"

type Write = UpdateStatement | DeleteStatement

const FILTERS: ReadonlySet<string> = new Set(["contains", "notContains", "like", "isNotNull"])

export function compileUniformWriteWhere(table: TableSchema, statement: Write, context: TermContext): WriteTarget {
  const verb = statement.kind.toUpperCase()
  if (statement.where.some(({ kind }) => kind === "customIndex"))
    throw new InvalidRequestError(
      "Custom index expressions cannot be used in WHERE clauses for UPDATE or DELETE statements",
    )
  const collector = new UniformCollector({ ...table, indexes: [] }, false, context)
  for (const relation of statement.where) {
    if (FILTERS.has(relation.kind)) throw new InvalidRequestError(`Cannot use ${verb} with ${operatorText(relation)}`)
    collector.add(relation)
  }
  assert(collector.predicates.length === 0, "writes have no SQL conditions")
  const all = collector.restrictions().filter((each) => each.kind !== "like")
  const restricted = new Set([
    ...all.flatMap(({ columns }) => columns),
    ...collector.conditions.map(({ column }) => column),
  ])
  const byStart = new Map(all.map((each) => [each.columns[0], each]))
  const keys = table.partitionKey.flatMap((column) => byStart.get(column) ?? [])
  const namesKeys = keys.length === table.partitionKey.length && keys.every(({ kind }) => kind !== "slice")
  const { token } = collector
  if (token !== null && !namesKeys)
    throw new InvalidRequestError(`The token function cannot be used in WHERE clauses for ${verb} statements`)
  requireAll(table.partitionKey, restricted, "partition key parts")
  if (!namesKeys)
    throw new InvalidRequestError(
      `Only EQ and IN relation are supported on the partition key (unless you use the token() function) for ${verb} statements`,
    )
  const clustering = table.clustering.flatMap((column) => byStart.get(column) ?? [])
  checkClustering(table, statement, clustering)
  const others = [...restricted].filter(({ kind }) => kind === "regular" || kind === "static").map(({ name }) => name)
  if (others.length > 0)
    throw new InvalidRequestError(`Non PRIMARY KEY columns found in where clause: ${others.sort().join(", ")} `)
  if (token === null) return { keys, clustering }
  // Without their terms, the keys cannot take the fast paths, which do not test the token.
  return { keys: keys.map((key) => (key.kind === "eq" ? { ...key, term: null } : key)), clustering, token }
}

function checkClustering(table: TableSchema, statement: Write, clustering: readonly KeyRestriction[]): void {
  const changed = statement.kind === "update" ? statement.assignments : statement.targets
  const isStatic = ({ column }: { readonly column: string }): boolean =>
    table.columnByName.get(column)?.kind === "static"
  if (changed.length > 0 && [...changed, ...statement.conditions].every(isStatic)) {
    if (clustering.length === 0) return
    throw new InvalidRequestError(
      `Invalid restrictions on clustering columns since the ${statement.kind.toUpperCase()} statement modifies only static columns`,
    )
  }
  const restricted = clustering.flatMap(({ columns }) => columns)
  if (statement.kind === "update") {
    if (clustering.some(({ kind }) => kind === "slice"))
      throw new InvalidRequestError(
        "Slice restrictions are not supported on the clustering columns in UPDATE statements",
      )
    if (!mayLackClusterings(table) || clustering.length === 0)
      requireAll(table.clustering, new Set(restricted), "clustering keys")
  }
  const gap = restricted.findIndex(({ position }, index) => position !== index)
  if (gap >= 0)
    throw new InvalidRequestError(
      `PRIMARY KEY column "${restricted[gap]?.name}" cannot be restricted as preceding column "${table.clustering[gap]?.name}" is not restricted`,
    )
  assert(
    clustering.slice(0, -1).every(({ kind }) => kind !== "slice"),
    "only the last restriction is a slice",
  )
}

function requireAll(columns: readonly ColumnSchema[], restricted: ReadonlySet<ColumnSchema>, what: string): void {
  const missing = columns.filter((column) => !restricted.has(column)).map(({ name }) => name)
  if (missing.length > 0) throw new InvalidRequestError(`Some ${what} are missing: ${missing.join(", ")}`)
}
