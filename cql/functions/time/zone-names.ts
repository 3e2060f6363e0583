// Resolves the names of time zones as PostgreSQL does: first as an abbreviation, which is a fixed offset, then as a POSIX
// offset, which counts hours to the west, and then as a name of the IANA database.
import { ownValue } from "../../../data/support/own-value.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { SemanticRules } from "../semantics.ts"
import { Zone, readZoneRules } from "./zone-rules.ts"

const NAMES_BY_HOURS: Readonly<Record<string, string>> = {
  "-10": "hst",
  "-9": "akst",
  "-8": "pst akdt",
  "-7": "mst pdt",
  "-6": "cst mdt",
  "-5": "est cdt cot pet",
  "-4": "ast edt bot",
  "-3.5": "nst",
  "-3": "adt brt uyt",
  "-2.5": "ndt",
  "-2": "brst",
  "0": "utc uct ut gmt z zulu wet",
  "1": "cet met mez bst wat",
  "2": "eet cest mest mesz sast ist",
  "3": "eest eat idt",
  "5": "pkt",
  "5.75": "npt",
  "7": "ict",
  "8": "awst hkt myt pht",
  "9": "jst kst",
  "9.5": "acst",
  "10": "aest",
  "10.5": "acdt",
  "11": "aedt",
  "12": "nzst",
  "13": "nzdt",
}
/** Seconds east of UTC. */
export const ZONE_ABBREVIATIONS: ReadonlyMap<string, number> = new Map(
  Object.entries(NAMES_BY_HOURS).flatMap(([hours, names]) =>
    names.split(" ").map((name) => [name, 3600 * Number(hours)] as const),
  ),
)
const POSIX_OFFSET = /^(?:etc\/gmt|[a-z]*|<[^>]*>)([+-]?)(\d{1,3})(?::([0-5]?\d))?$/
/** Temporal also accepts offsets such as +0530, to which PostgreSQL gives other meanings. */
const IANA_NAME = /^[a-z][\w/+-]{1,63}$/

/** A view stores the rules of each zone that it names in the schema, and one zone takes up to 3 KB. */
const MAX_NAMED_ZONES = 16

/** By name in lower case. It is bounded because it holds only names that exist. */
const localRules = new Map<string, string>()

/** Returns a zone whose offset never changes, or null for any other name. */
export function fixedZone(written: string): Zone | null {
  const name = written.toLowerCase()
  const abbreviated = ZONE_ABBREVIATIONS.get(name)
  if (abbreviated !== undefined) return Zone.fixed(abbreviated)
  const [, sign, hours, minutes = 0] = POSIX_OFFSET.exec(name) ?? []
  if (hours === undefined || Number(hours) > 167) return null
  return Zone.fixed((sign === "-" ? 60 : -60) * (60 * Number(hours) + Number(minutes)))
}

/** Throws InvalidRequestError. REQUIRES: the name is a constant, so that compiling the expression collects its rules. */
export function namedZone(written: string, { zones = {}, usedZones }: SemanticRules): Zone {
  const fixed = fixedZone(written)
  if (fixed !== null) return fixed
  const name = written.toLowerCase()
  const rules = ownValue(zones, name) ?? localRulesOf(name)
  if (rules === null)
    throw new InvalidRequestError(
      `Time zone '${written.slice(0, 100)}' is not recognized: use a name such as 'Europe/Oslo'`,
    )
  usedZones?.set(name, rules)
  checkZoneCount((usedZones?.size ?? 0) - Object.keys(zones).length)
  return new Zone(rules)
}

export function checkZoneCount(count: number): void {
  if (count <= MAX_NAMED_ZONES) return
  throw new InvalidRequestError(`A statement can name at most ${MAX_NAMED_ZONES} time zones: create several views`)
}

function localRulesOf(name: string): string | null {
  const rules = localRules.get(name) ?? (IANA_NAME.test(name) ? readZoneRules(name) : null)
  if (rules !== null) localRules.set(name, rules)
  return rules
}
