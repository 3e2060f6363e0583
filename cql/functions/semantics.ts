// Chooses between CQL's and PostgreSQL's meaning of an operator, cast, literal or function.
//
// Under the semantics 'sql', each of them is first looked up in sql/. A lookup there returns null where PostgreSQL agrees
// with CQL, so the successful ones are exactly the places where the two semantics can give different results.
import type { Revision } from "../../data/schema/column-descriptor.ts"
import type { ViewSemantics } from "../../data/schema/view-descriptor.ts"

export interface SemanticRules {
  /** Defaults to 'cql'. */
  readonly semantics?: ViewSemantics | undefined
  /** If present, collects the names of the constructs that get another meaning than in CQL. */
  readonly differences?: Set<string> | undefined
  /** True where views extend CQL. */
  readonly allowsSql?: boolean | undefined
  /** True where results must be Cassandra's, even if they are wrong (added-overloads.ts). */
  readonly keepsFaults?: boolean | undefined
  /** If present, collects the names of the functions that would have such a fault. */
  readonly corrections?: Set<string> | undefined
  /** True for the expressions that are stored without `isRevised`, which keep their unrevised results under 'sql'. */
  readonly isUnrevised?: boolean | undefined
  /** True for the expressions that are stored without `equatesZeros`, in whose arrays and rows -0.0 is less than 0.0. */
  readonly keepsZerosApart?: boolean | undefined
  /** True for the expressions that were stored before release 0.9.0 (`Revision.hasFullRanges`). */
  readonly keepsNarrowRanges?: boolean | undefined
  /** If present, collects the names of the constructs that release 0.4.0 lacks, or computes differently. */
  readonly revisions?: Set<string> | undefined
  /** The stored rules of time zones. Others are read from Node.js. */
  readonly zones?: Revision["zones"]
  /** If present, collects the rules of the time zones that are named. */
  readonly usedZones?: Map<string, string> | undefined
}

export type StoredRules = Pick<SemanticRules, "isUnrevised" | "keepsZerosApart" | "keepsNarrowRanges" | "zones">

/** The construct among the `revisions` that `Revision.equatesZeros` records. */
export const NESTED_ZEROS = "zeros within arrays and rows"
/** The construct among the `revisions` that `Revision.hasFullRanges` records. */
export const FULL_RANGES = "letters beyond ASCII, times before 1970, and sums that overflow"

/** Returns the result of `find` under 'sql', and null under 'cql'. `construct` names it for users. */
export function underSql<T>(rules: SemanticRules, construct: string, find: () => T | null): T | null {
  const found = rules.semantics === "sql" ? find() : null
  if (found !== null) rules.differences?.add(construct)
  return found
}

/** Returns the result of `find` where views extend CQL, and otherwise null. */
export function inViews<T>(rules: SemanticRules, find: () => T | null): T | null {
  return rules.allowsSql === true ? find() : null
}

/** Returns the result of `find` where views correct Cassandra's faults, and otherwise null. */
export function withoutFault<T>(rules: SemanticRules, construct: string, find: () => T | null): T | null {
  const found = rules.allowsSql === true && rules.keepsFaults !== true ? find() : null
  if (found !== null) rules.corrections?.add(construct)
  return found
}

/** Like `underSql`, for a construct that still had CQL's meaning, or none, in release 0.4.0. */
export function revised<T>(rules: SemanticRules, construct: string, find: () => T | null): T | null {
  const found = rules.semantics === "sql" && rules.isUnrevised !== true ? find() : null
  if (found !== null) rules.revisions?.add(construct)
  return found
}

/** Whether a function under 'sql' covers all letters, all times, or all sums. If so, notes that among the `revisions`. */
export function usesFullRanges(rules: SemanticRules): boolean {
  return revised(rules, FULL_RANGES, () => rules.keepsNarrowRanges !== true || null) !== null
}

/** Returns the rules under which stored expressions keep their results. */
export function storedRules({ isRevised, equatesZeros, hasFullRanges, zones }: Revision): StoredRules {
  return {
    isUnrevised: isRevised !== true,
    keepsZerosApart: equatesZeros !== true,
    keepsNarrowRanges: hasFullRanges !== true,
    zones,
  }
}

/** Returns the revision that covers all of these. */
export function mergedRevision(revisions: readonly Revision[]): Revision {
  if (revisions.every(({ isRevised }) => isRevised !== true)) return {}
  const zones = revisions.flatMap((each) => Object.entries(each.zones ?? {}))
  return {
    isRevised: true,
    ...(revisions.some(({ equatesZeros }) => equatesZeros) && { equatesZeros: true }),
    ...(revisions.some(({ hasFullRanges }) => hasFullRanges) && { hasFullRanges: true }),
    ...(zones.length > 0 && { zones: Object.fromEntries(zones) }),
  }
}
