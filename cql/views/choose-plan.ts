// Null entries save stages, but a stage can also decide a view's default key, or make its definition possible. So the plan
// with those stages defines what clients see, and the cheaper one is taken only if it looks the same to them.
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { TableDescriptor } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { findTable } from "../catalog/edit.ts"
import { RequestError } from "../errors.ts"
import { isGiven } from "./bind/key.ts"
import { cassandraError } from "./cassandra-view.ts"
import { type Request, compileView } from "./compile.ts"
import type { DraftInput, ViewDraft } from "./draft.ts"
import { withMatchedKey } from "./written-key/match-key.ts"

/** DESCRIBE prints every storage option, and users seldom write these. */
const DESCRIBED_OPTIONS = ["additional_write_policy", "crc_check_chance", "min_index_interval"]

/** Throws RequestError. */
export function choosePlan(input: DraftInput, request: Request): ViewDraft {
  if (request.semantics === "cql") return compileView(input, request)
  try {
    return extendedPlan(input, request)
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    const draft = withoutDescribedOrder(input, request)
    if (draft !== null) return draft
    throw cassandraError(input, request) ?? error
  }
}

function extendedPlan(input: DraftInput, request: Request): ViewDraft {
  try {
    return cheaperPlan(input, request)
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    const { statement } = request
    const draft = withMatchedKey(statement, (key) =>
      attempt(() => cheaperPlan(input, { ...request, statement: { ...statement, ...key } })),
    )
    if (draft !== null) return draft
    // The statement names key columns, which the usual plan may wrap, pack or omit.
    const namesKey = input.showsKeyColumns !== true && (isGiven(statement) || request.listedColumns !== undefined)
    const plain = namesKey ? attempt(() => extendedPlan({ ...input, showsKeyColumns: true }, request)) : null
    if (plain === null) throw error
    return plain
  }
}

/** DESCRIBE prints the order of a derived key. For a view with the semantics 'cql', that key can have other columns. */
function withoutDescribedOrder(input: DraftInput, request: Request): ViewDraft | null {
  const { statement } = request
  const isDescribed = DESCRIBED_OPTIONS.every((option) => statement.properties.some(({ name }) => name === option))
  if (!isDescribed || isGiven(statement) || statement.clusteringOrder.length === 0) return null
  const draft = attempt(() => extendedPlan(input, { ...request, statement: { ...statement, clusteringOrder: [] } }))
  draft?.warnings.push(
    `CLUSTERING ORDER BY is ignored, because it does not match the key that materialized view '${statement.view.name}' derives from its query`,
  )
  return draft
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
