// Follows an omitted row through the stages. A row that is missing from a stage's input makes some rows of its result
// wrong, and so the entries that other views derive from those rows.
import { unwrappedValue } from "../../../data/entries/wrapped-values.ts"
import { unwrappedName, unwrappedType } from "../../../data/schema/logical-columns.ts"
import type { ColumnId, Schema, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { keyFormOf } from "../../../data/types/key-form.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { resultValues } from "../stages/result-keys.ts"
import { inputDepths, sourceOf } from "../stages/stage-inputs.ts"
import { reachOf } from "../stages/window-reach.ts"
import { type KnownValues, type Place, keyColumnsOf, placeIn } from "../entries/missing-keys.ts"
import { type KeyPart, type MissingRow, keyPartOf, summarized } from "../entries/missing-rows.ts"

/**
 * Returns the rows that each table of a chain lacks or has wrong. `omittedBy` returns those that a stored view omits
 * itself. REQUIRES: each table follows those that it depends on.
 */
export function missingInChain(
  schema: Schema,
  chain: readonly TableSchema[],
  omittedBy: (view: TableId) => readonly MissingRow[],
): ReadonlyMap<TableId, readonly MissingRow[]> {
  const missing = new Map<TableId, readonly MissingRow[]>()
  const follow = (id: TableId, placeOf: (row: MissingRow) => Place): MissingRow[] =>
    (missing.get(id) ?? []).map((row) => ({ ...row, ...placeOf(row) }))
  const ofView = (view: TableSchema, base: TableSchema): MissingRow[] => [
    ...omittedBy(view.id),
    ...follow(base.id, (row) => placeIn(schema, base, view, valuesAt(base, row))),
  ]
  const ofResult = (result: TableSchema, source: TableSchema): MissingRow[] =>
    [...inputDepths(schema, source)].flatMap(([id, depth]) =>
      follow(id, ({ key, cells }) => ({
        key: resultKeyOf(result, key, reachOf(source) === null ? depth : 0),
        cells: passesRowsOn(source) ? cells : undefined,
      })),
    )
  for (const table of chain) {
    const rows =
      table.view === null
        ? ofResult(table, sourceOf(schema, table) as TableSchema)
        : ofView(table, schema.tableById(table.view.baseTable) as TableSchema)
    missing.set(table.id, summarized(rows))
  }
  return missing
}

/** Whether each row of the view's result comes from one entry, and has that entry's values. */
function passesRowsOn({ view }: TableSchema): boolean {
  return (view?.groups ?? view?.join ?? view?.ranking) === undefined
}

/** Keeps the partition key and `depth` clustering values. Equal values with several encodings are left unknown. */
function resultKeyOf(result: TableSchema, key: readonly KeyPart[], depth: number): KeyPart[] {
  const { length } = result.partitionKey
  const parts = key.slice(0, length + depth)
  const clustering = resultValues(result, parts.slice(length).map(valueOf))
  return keyColumnsOf(result)
    .slice(0, parts.length)
    .map(({ type }, at) => {
      const part = parts[at] as KeyPart
      if (typeof part !== "string") return part
      return keyFormOf(type) !== null ? null : at < length ? part : keyPartOf(clustering[at - length] as Buffer)
    })
}

/** A result table also has the value that a wrapper in its key holds. */
function valuesAt(result: TableSchema, { key, cells = {} }: Place): KnownValues {
  const known = new Map<ColumnId, Buffer | null>()
  for (const { id, name } of result.regulars)
    if (Object.hasOwn(cells, name)) known.set(id, unwrappedValue(valueOf(cells[name] as string) as Buffer))
  for (const [at, { id, name, type }] of keyColumnsOf(result).entries()) {
    const value = valueOf(key[at] ?? null)
    if (value === null) continue
    known.set(id, value)
    const held = result.columnByName.get(unwrappedName(name))
    if (held !== undefined && held.id !== id && unwrappedType(type) !== null) known.set(held.id, unwrappedValue(value))
  }
  return known
}

function valueOf(part: KeyPart): Buffer | null {
  return typeof part === "string" ? Buffer.from(part, "base64") : null
}
