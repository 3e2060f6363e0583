// Accepts what other databases need for their views and Belvedere does not, with a warning.
import { unchanged } from "../catalog/edit.ts"
import type { SchemaStatement, ViewLogStatement } from "../language/ast-schema.ts"
import type { SchemaOutcome, SchemaPlan } from "../plan.ts"
import { findTable } from "../terms/find-table.ts"

export function viewLog({ table }: ViewLogStatement, keyspace: string | null): SchemaPlan["transform"] {
  return (schema, descriptor) => {
    const { name } = findTable(table, { schema, keyspace })
    const warning = `A MATERIALIZED VIEW LOG is not needed, so this statement has no effect: the views of ${name} are updated without one`
    return { ...unchanged(descriptor), warnings: [warning] }
  }
}

export function withIgnoredClauses(outcome: SchemaOutcome, statement: SchemaStatement): SchemaOutcome {
  if (!("ignoredClauses" in statement)) return outcome
  const warning = `Ignored clauses that materialized view '${statement.view.name}' does not need: ${statement.ignoredClauses.join(", ")}`
  return { ...outcome, warnings: [warning, ...outcome.warnings] }
}
