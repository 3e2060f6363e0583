// What a transaction needs for its scans and its reads of views, under one version of the metadata.
import { InvalidRequestError } from "../../cql/errors.ts"
import { isAlwaysLocked, missingScanOption, needsTableLocks, whyNotAtomic } from "../../data/views/atomic-views.ts"
import { shownFullName } from "../../data/schema/logical-schema.ts"
import type { Schema, TableId, TableSchema } from "../../data/schema/schema.ts"
import { lookupIn, rootsOf } from "../../data/views/stages.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { chainOf } from "../cluster/view-chain.ts"
import type { Source } from "./transaction.ts"

export const NO_SCANS = "Range queries and indexes are not allowed for reads within a transaction"

export class ReadNeeds {
  readonly snapshot: Snapshot
  /** The views that the statements name. */
  readonly views = new Set<TableSchema>()
  /** The users' tables that it locks as a whole. */
  readonly wholeTables = new Set<TableSchema>()
  /** The stored views whose partitions it locks, but which writers lock only on request. */
  readonly lockedViews = new Set<TableSchema>()
  /** The needs hold until one of these changes. */
  readonly basis = new Set<TableSchema>()

  /** Throws InvalidRequestError if a transaction cannot read one of the sources. */
  constructor(snapshot: Snapshot, sources: readonly Source[]) {
    this.snapshot = snapshot
    for (const { table, isScan } of sources) this.#add(existingTable(snapshot.schema, table.id), isScan)
  }

  /** Whether the transaction needs locks that writers take only on request. */
  get isExtended(): boolean {
    return this.wholeTables.size + this.lockedViews.size > 0
  }

  #add(table: TableSchema, isScan: boolean): void {
    const { schema } = this.snapshot
    const reason = table.view && whyNotAtomic(table.descriptor, lookupIn(schema), isScan)
    if (reason !== null)
      throw new InvalidRequestError(
        `SERIAL consistency is not supported on materialized view ${shownFullName(table)}, because ${reason}`,
      )
    if (table.view !== null) this.views.add(table)
    const chain = chainOf(schema, table)
    for (const each of chain) this.basis.add(each)
    if (locksTables({ table, isScan })) return this.#addWhole(rootsOf(table, schema))
    for (const part of chain) if (!isAlwaysLocked(part.descriptor)) this.lockedViews.add(part)
  }

  #addWhole(tables: readonly TableSchema[]): void {
    const missing = missingScanOption(tables.map(({ descriptor }) => descriptor))
    if (missing !== null) throw new InvalidRequestError(`${NO_SCANS}. A scan needs ${missing}`)
    for (const table of tables) {
      this.wholeTables.add(table)
      this.basis.add(table)
    }
  }
}

export function locksTables({ table, isScan }: Source): boolean {
  return isScan || needsTableLocks(table.descriptor)
}

/** A statement may have been compiled against an earlier schema. */
export function existingTable(schema: Schema, id: TableId): TableSchema {
  const table = schema.tableById(id)
  if (table === null) throw new InvalidRequestError("A table or view of the transaction was dropped")
  return table
}
