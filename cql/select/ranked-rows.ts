// The rows of a top-N view, as a row source. The view stores every row, since any may move up, and its clustering order
// is the rank order. The coordinator ranks merged rows, because each replica may lack some of those that come first.
//
// A forward read that resumes inside a partition continues the previous command's or page's count. It thus costs the
// same on every page, and numbers rows without gaps or repeats even if they change between pages. The bookmark in the
// paging state is a u48 row number and a u32 rank.
import type { RowSink } from "../../data/local-store.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { Buffer } from "../../runtime/pure.ts"
import { type PagingState, invalidPagingState } from "./paging-state.ts"
import type { RankPosition } from "./rank-counter.ts"
import { RankedRead } from "./ranked-read.ts"
import type { RankingPlan } from "./ranking-plan.ts"
import type { Reads, RowSource } from "./row-source.ts"

const ROW_NUMBER_BYTES = 6
const BOOKMARK_BYTES = ROW_NUMBER_BYTES + 4
/** Leaves room in the next bookmark for the rows of any page. */
const MAX_ROW_NUMBER = 2 ** 47

export class RankedRows implements RowSource {
  readonly #plan: RankingPlan
  readonly #input: RowSource
  /** The last two rows that were passed on. A page ends before the last one if that starts a new group. */
  #last: RankPosition | null = null
  #previous: RankPosition | null = null

  constructor(plan: RankingPlan, input: RowSource) {
    this.#plan = plan
    this.#input = input
  }

  read(command: ReadCommand, sink: RowSink): Reads {
    const read = new RankedRead(this.#plan, this.#input, command, sink, (position) => {
      this.#previous = this.#last
      this.#last = position
    })
    return read.run(command.after === null ? null : this.#positionAt(command.after))
  }

  bookmark(state: PagingState): Buffer | undefined {
    const position = this.#positionAt(state)
    if (position === null) return undefined
    const bytes = Buffer.alloc(BOOKMARK_BYTES)
    bytes.writeUIntBE(position.rowNumber, 0, ROW_NUMBER_BYTES)
    bytes.writeUInt32BE(position.rank, ROW_NUMBER_BYTES)
    return bytes
  }

  resume({ key, clustering, bookmark }: PagingState): void {
    if (clustering === null || bookmark === undefined) return
    if (bookmark.length !== BOOKMARK_BYTES) throw invalidPagingState()
    const rowNumber = bookmark.readUIntBE(0, ROW_NUMBER_BYTES)
    const rank = bookmark.readUInt32BE(ROW_NUMBER_BYTES)
    if (rank < 1 || rank > Math.min(rowNumber, this.#plan.ranking.limit) || rowNumber > MAX_ROW_NUMBER)
      throw invalidPagingState()
    this.#last = { key, clustering, rowNumber, rank }
  }

  #positionAt({ key, clustering }: { key: Uint8Array; clustering: Uint8Array | null }): RankPosition | null {
    if (clustering === null) return null
    const recent = [this.#last, this.#previous]
    return recent.find((each) => each !== null && each.key.equals(key) && each.clustering.equals(clustering)) ?? null
  }
}
