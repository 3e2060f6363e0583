// Limits the named time zones of a whole definition before any of their rules are read.
import { pushAll } from "../../../data/arrays.ts"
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
  const names = new Set<string>()
  const open: unknown[] = [syntax]
  while (open.length > 0) {
    const node = open.pop()
    if (typeof node !== "object" || node === null) continue
    for (const name of zonesAt(node as Selectable)) if (fixedZone(name) === null) names.add(name.toLowerCase())
    pushAll(open, Object.values(node))
  }
  checkZoneCount(names.size)
}

function zonesAt(node: Selectable): string[] {
  if (node.kind === "constant") return ZONE_IN_LITERAL.exec(node.text.slice(0, 200))?.slice(1) ?? []
  const zone = node.kind === "function" ? node.arguments[ZONE_ARGUMENTS.get(node.name.name) ?? -1] : undefined
  return zone === undefined
    ? []
    : nodesIn(zone).flatMap((each) => (each.kind === "constant" && each.type === "string" ? each.text : []))
}
