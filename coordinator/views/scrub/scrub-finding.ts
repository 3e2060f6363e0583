// Formats a finding, which is a view row that differs from its base table, as the line of JSON that
// `belvedere view verify` prints:
//
//   {"mismatch": "stale", "replica": "10.0.0.2", "key": {"a": 1, "k": 2},
//    "view": {"b": {"value": 5, "writetime": 17}}, "base": {"b": …}, "writetimes": {"view": 17, "base": 20}}
//
// `view` is what the replica has and `base` is what the base table implies. Either is null if there is no such row, or
// only a retraction (a record that the base row is not at this key).
// `writetimes` has the newest timestamp on each side, including deletions and key cells. For a ghost row (a view row
// without a matching base row) it shows when the base row left the key.
import { jsonName, jsonText } from "../../../cql/values/value-text.ts"
import { CELL_KIND, type Cell, type Row } from "../../../data/rows/row.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { toBigInt } from "../../../data/support/timestamp.ts"
import { keyText } from "../entries/key-text.ts"
import { isWitnessed } from "../../../data/entries/view-entry.ts"
import { viewShape } from "../../../data/entries/view-shape.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { type CheckResult, type EntryKey, viewKeyOf } from "./entry-scrub.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"

export function findingText(
  entryKey: EntryKey,
  { entry, wanted }: CheckResult,
  mismatch: Mismatch,
  replica: string,
): string {
  const { view } = entryKey
  const key = keyText(view, viewKeyOf(entryKey))
  const writetimes = `"writetimes": {"view": ${writetimeOf(entry)}, "base": ${writetimeOf(wanted)}}`
  const rows = `"view": ${rowText(view, entry)}, "base": ${rowText(view, wanted)}`
  return `{"mismatch": "${mismatch}", "replica": ${JSON.stringify(replica)}, "key": ${key}, ${rows}, ${writetimes}}`
}

/** Extracts the kind of mismatch from a finding. It relies on "mismatch" being the first property. */
export function mismatchIn(finding: string): Mismatch {
  return finding.split('"', 4)[3] as Mismatch
}

function writetimeOf(entry: Row | null): bigint | null {
  const stamped = entry === null ? [] : [...entry.cells, entry.marker, entry.deletion].filter((each) => each !== null)
  return stamped.length === 0 ? null : newest(stamped)
}

function rowText(view: TableSchema, entry: Row | null): string {
  if (entry === null || !isWitnessed(view, entry)) return "null"
  const { selectedColumns } = viewShape(view)
  const columns = view.regulars.filter(({ id }) => selectedColumns.has(id))
  const texts = columns.map(({ id, name, type }) => {
    const cells = entry.cells.filter((cell) => cell.column === id)
    const only = cells.find(({ path }) => path === null)
    // A collection has no single value, so only its number of elements and its newest timestamp are shown.
    const value =
      only === undefined
        ? null
        : jsonText(type, only.kind === CELL_KIND.tombstone || only.value === null ? null : Buffer.from(only.value))
    return cells.length === 0
      ? null
      : `${jsonName(name)}: {${value === null ? `"elements": ${cells.length}` : `"value": ${value}`}, "writetime": ${newest(cells)}}`
  })
  return `{${texts.filter((text) => text !== null).join(", ")}}`
}

function newest(cells: readonly Pick<Cell, "timestampHigh" | "timestampLow">[]): bigint {
  return cells
    .map(({ timestampHigh, timestampLow }) => toBigInt(timestampHigh, timestampLow))
    .reduce((a, b) => (a > b ? a : b))
}
