// Null entries save stages, but a stage can also decide a view's default key, or make its definition possible. So the plan
// with those stages defines what clients see, and the cheaper one is taken only if it looks the same to them.
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { findTable } from "../catalog/edit.ts"
import { RequestError } from "../errors.ts"
import { compileCassandraView } from "./cassandra-view.ts"
import { type Request, compileView } from "./compile.ts"
import type { DraftInput, ViewDraft } from "./draft.ts"
import { withMatchedKey } from "./written-key/match-key.ts"

/** Throws RequestError. */
export function choosePlan(input: DraftInput, request: Request): ViewDraft {
  if (request.semantics === "cql") return compileCassandraView(input, request)
  try {
    return cheaperPlan(input, request)
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    const { statement } = request
    const draft = withMatchedKey(statement, (key) =>
      attempt(() => cheaperPlan(input, { ...request, statement: { ...statement, ...key } })),
    )
    if (draft !== null) return draft
    const apart = input.keepsEqualKeysApart
      ? null
      : attempt(() => choosePlan({ ...input, keepsEqualKeysApart: true }, request))
    if (apart === null) throw error
    apart.warnings.push(
      `Materialized view '${statement.view.name}' can have two keys for equal values, such as 0.0 and -0.0. ` +
        "To avoid that, omit its PRIMARY KEY, or group a table whose partition key is joined in a subquery",
    )
    return apart
  }
}

function cheaperPlan(input: DraftInput, request: Request): ViewDraft {
  const staged = (): ViewDraft => compileView({ ...input, stagesNullKeys: true }, request)
  const direct = attempt(() => compileView(input, request))
  if (direct === null) return staged()
  const added = direct.stored.tables.filter(({ id }) => id >= input.firstId)
  const reference = added.some(({ view }) => view?.nullableKeyColumns !== undefined) ? attempt(staged) : null
  const outlineOf = ({ stored }: ViewDraft): string => {
    const { columns, view } = shownTable(
      resolveTable(findTable(stored, request.statement.view.name) as TableDescriptor),
    )
    return JSON.stringify([view?.listed, columns.map(({ name, kind, reversed }) => [name, kind, reversed])])
  }
  return reference === null || outlineOf(direct) === outlineOf(reference) ? direct : reference
}

function attempt(compile: () => ViewDraft): ViewDraft | null {
  try {
    return compile()
  } catch (error) {
    if (error instanceof RequestError) return null
    throw error
  }
}
