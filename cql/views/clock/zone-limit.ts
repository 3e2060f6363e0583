// Limits the named time zones of a whole definition before any of their rules are read.
import { checkZoneCount, fixedZone } from "../../functions/time/zone-names.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { nodesIn } from "../../terms/expression-tree.ts"

const ZONE_ARGUMENTS: ReadonlyMap<string, number> = new Map([
  ["timezone", 0],
  ["date_trunc", 2],
  ["make_timestamptz", 6],
])
const ZONE_IN_LITERAL = /\d:\d\d.* ([a-z]+\/[\w/+-]+)$/i

/** Throws InvalidRequestError. */
export function checkNamedZones(syntax: object): void {
  const names = nodesIn(syntax as Selectable)
    .flatMap(zonesAt)
    .filter((name) => fixedZone(name) === null)
  checkZoneCount(new Set(names.map((name) => name.toLowerCase())).size)
}

function zonesAt(node: Selectable): string[] {
  if (node.kind === "constant") return ZONE_IN_LITERAL.exec(node.text.slice(0, 200))?.slice(1) ?? []
  const zone = node.kind === "function" ? node.arguments[ZONE_ARGUMENTS.get(node.name.name) ?? -1] : undefined
  return zone === undefined
    ? []
    : nodesIn(zone).flatMap((each) => (each.kind === "constant" && each.type === "string" ? each.text : []))
}
