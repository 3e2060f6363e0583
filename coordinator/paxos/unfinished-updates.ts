// Finds the oldest conditional update that this node has accepted but not seen committed. Any later round may still
// write it, so a repair's proof must not cover the tombstones that came after it (repair/proof-steps.ts).
//
// This matters only for a table whose grace is shorter than the lifetime of Paxos state. In any other table, the update
// expires before a later tombstone can be purged.
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { Schema, TableId, TableSchema } from "../../data/schema.ts"
import { int64Text } from "../../data/timestamp.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { AcceptorState } from "./acceptor.ts"
import { proposedAtSeconds, stateTtlSeconds } from "./lifetimes.ts"
import { PaxosPage, paxosTable } from "./paxos-table.ts"

/** Bounds the remembered ranges of a table, whose boundaries shift as it grows. */
const MAX_RANGES = 4096

export class UnfinishedUpdates {
  readonly #deps: CoordinatorDeps
  /** For each table, the ranges that were found to have none since its last accepted proposal. */
  readonly #finished = new Map<TableId, Set<string>>()

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
  }

  /** Called when this node has stored an accepted proposal. */
  accepted(table: TableId): void {
    this.#finished.delete(table)
  }

  /** When the oldest unfinished update in the range was first proposed, or Infinity. Rejects with a disk error. */
  async oldestSeconds(table: TableSchema, range: TokenRange): Promise<number> {
    if (stateTtlSeconds(table) <= table.options.gcGraceSeconds) return Infinity
    const { store, metadata, clock, sizes } = this.#deps
    const { schema, ringEpoch, schemaEpoch } = metadata.current()
    const { start, end } = range
    // Streaming also stores proposals, and comes with a change of the ring or of the replication.
    const name = `${ringEpoch} ${schemaEpoch} ${int64Text(start.high, start.low)} ${int64Text(end.high, end.low)}`
    const finished = this.#finished.get(table.id) ?? new Set<string>()
    if (finished.has(name)) return Infinity
    if (finished.size >= MAX_RANGES) finished.clear()
    this.#finished.set(table.id, finished)
    const limit = sizes.paxosPageRows
    let oldest = Infinity
    for (let after: ReadCommand["after"] = null; ;) {
      const nowSeconds = Math.floor(clock.nowMicros() / 1e6)
      const page: OldestAccepted = new OldestAccepted(schema, table, nowSeconds)
      const target = { kind: "range", range } as const
      const command = { table: paxosTable(schema), nowSeconds, target, limit, after }
      await store.read({ ...command, slices: null, reversed: false, perPartitionLimit: NO_LIMIT }, page)
      oldest = Math.min(oldest, page.oldestSeconds)
      if (page.live < limit) break
      after = page.last
      await clock.sleep(0)
    }
    if (oldest === Infinity) finished.add(name)
    return oldest
  }
}

class OldestAccepted extends PaxosPage {
  oldestSeconds = Infinity
  readonly #table: TableSchema

  constructor(schema: Schema, table: TableSchema, nowSeconds: number) {
    super(schema, table.keyspace, nowSeconds)
    this.#table = table
  }

  protected mutationOf({ accepted }: AcceptorState, { id }: TableSchema): null {
    if (id === this.#table.id && accepted !== null && accepted.update.length > 0)
      this.oldestSeconds = Math.min(this.oldestSeconds, proposedAtSeconds(accepted))
    return null
  }
}
