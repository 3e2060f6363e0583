// A view on a plain view inherits the expressions of its parent. If the two have different semantics, each inherited
// expression is wrapped in a call of "cql$" or "sql$", which compiles it under those of the parent.
import type { ViewSemantics } from "../../data/schema.ts"
import type { Selectable } from "../language/ast-terms.ts"

export interface Inherited {
  readonly node: Selectable
  readonly semantics: ViewSemantics
}

/** Returns an expression that means under `outer` what `node` means under its own semantics. */
export function inherit({ node, semantics }: Inherited, outer: ViewSemantics): Selectable {
  if (semantics === outer || node.kind === "column") return node
  return { kind: "function", name: { keyspace: null, name: `${semantics}$` }, arguments: [node] }
}

/** The inverse of `inherit`. Returns null for any other node. */
export function inheritedIn(call: Selectable): Inherited | null {
  if (call.kind !== "function" || call.name.keyspace !== null || call.arguments.length !== 1) return null
  const semantics = call.name.name === "cql$" ? "cql" : call.name.name === "sql$" ? "sql" : null
  return semantics === null ? null : { node: call.arguments[0] as Selectable, semantics }
}
