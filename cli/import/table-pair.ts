// A table of the source with its counterpart on the target, and the checks that must pass before rows are copied or
// compared.
import { createHash } from "node:crypto"
import { displayName, qualified } from "./cql-text.ts"
import { type Layout, mismatchedColumn, readLayout } from "./layout.ts"
import { seesUnmasked } from "./masks.ts"
import type { Table } from "./read-schema.ts"
import type { Reader } from "./session.ts"

export interface TablePair {
  readonly source: Layout
  /** Has the source's columns in the source's order, without any others that the target's table has. */
  readonly target: Layout
  /** Changes when either table is recreated, or when a saved paging state may no longer be valid. */
  readonly identity: string
}

export async function pairTables(source: Reader, from: Table, target: Reader, to: Table): Promise<TablePair> {
  const layout = await readLayout(source, from)
  const column = mismatchedColumn(layout, await readLayout(target, to))
  if (column !== null) throw new Error(`the target has a table ${layout.name} that differs in the column ${column}`)
  const scanned = [from.row["id"], to.row["id"], layout.select, source.protocolVersion]
  return {
    source: layout,
    target: await readLayout(target, { ...to, columns: from.columns }),
    identity: createHash("sha256").update(JSON.stringify(scanned)).digest("hex").slice(0, 32),
  }
}

export async function checkUnmasked(reader: Reader, { keyspace, name, masks }: Table): Promise<void> {
  if (masks.size === 0 || (await seesUnmasked(reader, qualified(keyspace, name)))) return
  throw new Error(
    `${displayName(keyspace, name)} has masked columns, and the ${reader.side} would return masked values. ` +
      `Grant UNMASK on the table to ${reader.options.credentials?.username}`,
  )
}

export async function hasRows(reader: Reader, layout: Layout): Promise<boolean> {
  const { rows } = await reader.retry(() => reader.select(`${layout.select} LIMIT 1`, {}))
  return rows.length > 0
}
