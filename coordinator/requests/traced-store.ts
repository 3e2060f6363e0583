// What a node does with its own tables for a request that is traced, told as Cassandra tells it.
import type { Derive } from "../../data/local-store.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import { toBigInt } from "../../data/timestamp.ts"
import { Buffer, type Maybe, isPromise } from "../../runtime/pure.ts"
import { tablesOf } from "../../data/mutation-updates.ts"
import type { Trace } from "./trace.ts"

/** Of one read, as far as it has come. */
export interface ReadCounts {
  readonly rows: number
  readonly tombstones: number
  /** That had a part of the partition. */
  readonly sstables: number
}

/** `tables`: of the mutation; null: not known. `derives`: views are told of what changes. */
export function tracedApply<T>(
  trace: Trace,
  tables: readonly (TableSchema | null)[],
  derives: boolean,
  apply: () => Maybe<T>,
): Maybe<T> {
  if (derives && tables.some((table) => table !== null && table.immediateViews.length > 0))
    trace.event("Creating materialized view mutations from base table replica")
  trace.event("Appending to commitlog")
  return whenDone(apply(), () => {
    for (const table of tables) if (table !== null) trace.event(`Adding to ${table.name} memtable`)
    for (const table of tables) tellView(trace, table)
  })
}

/** The same derivation, which tells of the entries that this node writes for itself. It goes without the flat way. */
export function tracedDerive(trace: Trace, derive: Derive, tableById: (id: TableId) => TableSchema | null): Derive {
  return (table, existing, incoming, merged, out) =>
    derive(table, existing, incoming, merged, {
      obligation: (bytes) => out.obligation(bytes),
      entry: (mutation) => {
        for (const id of tablesOf(Buffer.from(mutation))) tellView(trace, tableById(id))
        out.entry(mutation)
      },
    })
}

function tellView(trace: Trace, table: TableSchema | null): void {
  if (table?.kind === "view") trace.event(`Updating view ${table.keyspace}.${table.name}`)
}

/** `sstables`: that the table has. */
export function tracedRead(
  trace: Trace,
  { table, target }: ReadCommand,
  sstables: number,
  counts: ReadCounts,
  read: () => Maybe<void>,
): Maybe<void> {
  if (target.kind === "partition") trace.event(`Executing single-partition query on ${table.name}`)
  else trace.event(`Executing seq scan across ${sstables} sstables on ${table.name}${rangeText(table, target.range)}`)
  return whenDone(read(), () => {
    if (target.kind === "partition") trace.event(`Merged data from memtables and ${counts.sstables} sstables`)
    trace.event(`Read ${counts.rows} live rows and ${counts.tombstones} tombstone cells`)
  })
}

/** What fails is told by whoever answers. */
function whenDone<T>(work: Maybe<T>, tell: () => void): Maybe<T> {
  if (!isPromise(work)) {
    tell()
    return work
  }
  return work.then((result) => {
    tell()
    return result
  })
}

/** An index read narrows its range to the tokens of rows, and the token of a masked key would give the key away. */
function rangeText({ partitionKey }: TableSchema, { start, end }: TokenRange): string {
  return partitionKey.some(({ mask }) => mask !== undefined) ? "" : ` for (${tokenText(start)}, ${tokenText(end)}]`
}

function tokenText({ high, low }: Token): string {
  return toBigInt(high, low).toString()
}
