// Chooses among the views that match a query.
//
// INVARIANT: a view that gets `query_rewrite` later changes neither `first`, nor which other views are in `alike`. So it
// cannot change the query's meaning, invalidate its prepared statement or take away the source of its next page.
import { rewriteOrderOf } from "../../data/views/rewrite-order.ts"
import type { Schema } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { isSynchronous } from "../../data/views/view-maintenance.ts"
import { belongsToTotalsView } from "../../data/views/view-forms.ts"
import { stalenessOf } from "../rewrite/currency.ts"
import type { Candidate } from "./candidates.ts"

export interface Choice {
  /** It decides the query's types and semantics. */
  readonly first: Candidate
  /** The views that may serve requests, best first. */
  readonly alike: readonly Candidate[]
  /** Those among them that are less current than the best, or that may fail for reasons of their own. */
  readonly fallbacks: readonly Candidate[]
  /** Why each other view may not. */
  readonly misfits: readonly string[]
}

/** Returns null if there are no candidates. */
export function choiceAmong(candidates: readonly Candidate[], schema: Schema): Choice | null {
  const ranked = candidates.toSorted((a, b) => rankOf(b, schema) - rankOf(a, schema))
  const [first] = ranked.toSorted((a, b) => rewriteOrderOf(a.view) - rewriteOrderOf(b.view))
  if (first === undefined) return null
  const alike: Candidate[] = []
  const misfits: string[] = []
  for (const each of ranked) {
    const difference = differenceOf(each, first)
    if (difference === null) alike.push(each)
    else
      misfits.push(
        `Materialized view ${each.view.keyspace}.${each.view.name} is not used: it ${difference} than ${first.view.name}, ` +
          "which takes precedence until its query_rewrite is disabled",
      )
  }
  // A later view that may fail for reasons of its own serves only the requests that no earlier one can.
  const delayOf = (each: Candidate): number => (each.mayFail && each !== first ? rewriteOrderOf(each.view) : 0)
  const [best = first] = alike.sort((a, b) => delayOf(a) - delayOf(b))
  const fallbacks = alike.filter(
    (each) => delayOf(each) > 0 || stalenessOf(each.view, schema) > stalenessOf(best.view, schema),
  )
  return { first, alike, fallbacks, misfits }
}

function rankOf({ view, plan }: Candidate, schema: Schema): number {
  const currency = Number(isSynchronous(view) || belongsToTotalsView(view)) - stalenessOf(view, schema)
  return 2 * currency + Number(plan.definition.where.keys !== null)
}

function differenceOf(other: Candidate, first: Candidate): string | null {
  if (other.view.semantics !== first.view.semantics) return "has other semantics"
  if (interfaceOf(other) !== interfaceOf(first)) return "gives columns or bind markers other names or types"
  // The guardrails see only the first plan.
  return other.plan.definition.filtersImplicitly && !first.plan.definition.filtersImplicitly
    ? "needs more filtering"
    : null
}

/** What the client and the checks of permissions see. */
function interfaceOf({ prepared: { bindVariables, resultMetadata, userFunctions } }: Candidate): string {
  const columns = [...bindVariables, ...(resultMetadata?.columns ?? [])].map(({ name, type }) => [name, typeName(type)])
  return JSON.stringify([columns, userFunctions])
}
