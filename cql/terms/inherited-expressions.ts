// A view on a plain view inherits the expressions of its parent. If the two have different semantics, each inherited
// expression is wrapped in a call of "cql$" or "sql$", which compiles it under those of the parent.
import type { ViewSemantics } from "../../data/schema/schema.ts"
import type { Selectable } from "../language/ast-terms.ts"

export interface Inherited {
  readonly node: Selectable
  readonly semantics: ViewSemantics
  readonly isUnrevised?: true
  readonly keepsZerosApart?: true
  readonly keepsNarrowRanges?: true
}

const UNREVISED = "sql$unrevised"
const ZEROS_APART = "sql$zeros_apart"
const NARROW_RANGES = "sql$narrow_ranges"

/** Returns an expression that means what `node` meant under 'sql' in release 0.4.0. */
export function unrevised(node: Selectable): Selectable {
  return { kind: "function", name: { keyspace: null, name: UNREVISED }, arguments: [node] }
}

/** Returns an expression that means under `outer` what `node` means under its own semantics. */
export function inherit(
  { node, semantics, isUnrevised, keepsZerosApart, keepsNarrowRanges }: Inherited,
  outer: ViewSemantics,
): Selectable {
  if (isUnrevised === true) return unrevised(node)
  if (keepsZerosApart === true)
    return { kind: "function", name: { keyspace: null, name: ZEROS_APART }, arguments: [node] }
  if (keepsNarrowRanges === true)
    return { kind: "function", name: { keyspace: null, name: NARROW_RANGES }, arguments: [node] }
  if (semantics === outer || node.kind === "column") return node
  return { kind: "function", name: { keyspace: null, name: `${semantics}$` }, arguments: [node] }
}

/** The inverse of `inherit`. Returns null for any other node. */
export function inheritedIn(call: Selectable): Inherited | null {
  if (call.kind !== "function" || call.name.keyspace !== null || call.arguments.length !== 1) return null
  if (call.name.name === UNREVISED)
    return { node: call.arguments[0] as Selectable, semantics: "sql", isUnrevised: true }
  if (call.name.name === ZEROS_APART)
    return { node: call.arguments[0] as Selectable, semantics: "sql", keepsZerosApart: true }
  if (call.name.name === NARROW_RANGES)
    return { node: call.arguments[0] as Selectable, semantics: "sql", keepsNarrowRanges: true }
  const semantics = call.name.name === "cql$" ? "cql" : call.name.name === "sql$" ? "sql" : null
  return semantics === null ? null : { node: call.arguments[0] as Selectable, semantics }
}
