// Rows of views as a scrub looks at them and mends them (docs/internals/views.md, section 6).
//
// An entry of which the base knows something newer is mended by merging, like by any message. One that says what no base replica
// ever will is not: whatever is merged into it, that stays. It is taken out of the SSTables, and another one written in its place:
//
// 1. The table is flushed. What is watched, and untouched since, lies in SSTables alone then.
// 2. In one turn: who has been touched is left out, the new rows are applied, and the SSTables that may have the old ones are chosen.
//    From here on the new rows count, with whatever reaches them.
// 3. When the new rows are durable these SSTables are merged without the old ones, in one change of the manifest.
//
// A crash between 2 and 3 leaves old and new merged, which is as wrong as before: the next scrub finds it.
import type { LogPosition, MutationBytes, RowReplacement, RowWatch, ScrubStore } from "../../data/local-store.ts"
import type { TableId } from "../../data/schema.ts"
import { highOfBigInt, lowOfBigInt, toBigInt } from "../../data/timestamp.ts"
import { tokenOf, unwrap } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import { VIEW_MESSAGE_MAX_AGE_MS } from "../../data/view-message-age.ts"
import { type Buffer, type Maybe, isPromise } from "../../runtime/pure.ts"
import { readUint32 } from "../../data/bytes.ts"
import { UnknownTableError } from "../directory/errors.ts"
import { keyEnd } from "../merge/mutation-layout.ts"
import type { StoreState } from "../tables/store-state.ts"
import type { TableFiles } from "../tables/table-files.ts"
import type { TableStore } from "../tables/table-store.ts"
import { WriteMarks } from "../tables/write-marks.ts"
import type { RowContexts } from "./row-contexts.ts"

export class ScrubbedRows implements ScrubStore {
  readonly #state: StoreState
  readonly #files: TableFiles
  readonly #apply: (mutation: MutationBytes) => Maybe<LogPosition>
  readonly #contexts: RowContexts

  /** `apply`: of the store, for entries of views. */
  constructor(
    state: StoreState,
    files: TableFiles,
    apply: (mutation: MutationBytes) => Maybe<LogPosition>,
    contexts: RowContexts,
  ) {
    this.#contexts = contexts
    this.#state = state
    this.#files = files
    this.#apply = apply
  }

  watch(view: TableId, key: Buffer, clustering: Buffer): RowWatch {
    return this.#table(view).watches.open(tokenOf(key), key, clustering)
  }

  /** An entry has come that the store knows already. REQUIRES: it has one update. */
  reached(bytes: Buffer): void {
    const update = keyEnd(bytes, 0)
    const { watches, schema } = this.#table(readUint32(bytes, update))
    if (!watches.isEmpty) watches.reached(schema, bytes, 0, update)
  }

  applyUntouched(watch: RowWatch, mutation: Buffer): Maybe<LogPosition> | null {
    // What waits for room is applied later, when the row may have been touched.
    return watch.isUntouched && !this.#state.space.isOverfull ? this.#apply(mutation) : null
  }

  async replace(view: TableId, rows: readonly RowReplacement[]): Promise<number> {
    const table = this.#table(view)
    await this.#files.flush(table)
    let replaced: readonly RowReplacement[] = []
    await this.#files.forget(table, () => {
      // A message that came in time and still waits to be applied is as good as on its way.
      const isFenced =
        this.#files.longestWaitMs < VIEW_MESSAGE_MAX_AGE_MS && !this.#state.space.isOverfull && table.filesAside === 0
      replaced = isFenced ? rows.filter(({ watch }) => watch.isUntouched) : []
      const applied = replaced
        .map(({ mutation }) => (mutation === null ? null : this.#apply(mutation)))
        .filter((each) => isPromise(each))
      const position = this.#state.log.last
      return {
        rows: replaced.map(({ key, clustering }) => ({ token: tokenOf(key), key, clustering })),
        ready: async () => {
          await Promise.all(applied)
          await this.#state.log.durable(position)
        },
      }
    })
    return replaced.length
  }

  deriveInFull(): void {
    this.#contexts.clear()
  }

  filesAside(table: TableId): number {
    return this.#state.tables.get(table)?.filesAside ?? 0
  }

  changes(table: TableId): number {
    return this.#table(table).changes
  }

  writtenSince(table: TableId, mark: number): ReturnType<WriteMarks["since"]> {
    return (this.#table(table).marks ??= new WriteMarks()).since(mark)
  }

  lateRanges(table: TableId): readonly TokenRange[] {
    return this.#table(table).late.ranges.map(([first, last]) => ({
      start: tokenFromBigInt(first - 1n),
      end: tokenFromBigInt(last),
    }))
  }
  /** Durable with the next change of the table's files. */
  forgetLate(table: TableId, range: TokenRange): void {
    const { late } = this.#table(table)
    for (const { start, end } of unwrap(range))
      late.forget(toBigInt(start.high, start.low) + 1n, toBigInt(end.high, end.low))
  }

  #table(id: TableId): TableStore {
    const table = this.#state.tables.get(id)
    if (table === undefined) throw new UnknownTableError(id, "a scrub")
    return table
  }
}

function tokenFromBigInt(token: bigint): Token {
  return { high: highOfBigInt(token), low: lowOfBigInt(token) }
}
