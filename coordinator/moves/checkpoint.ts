// How far this node's copy for a move has come, by table: durable, so that a node that is stopped or killed goes on where it was. It gets all
// new writes anyway, or hints of them, and reads afresh behind that point.
//
// It counts for the same ranges under the same owners only: what was not owed to this node for a while is missing.
import type { Epoch, TableId } from "../../data/schema.ts"
import { formatToken, parseToken, unwrap } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { CopiedRange } from "./table-copy.ts"

/** A small file that is replaced as a whole. */
export interface CheckpointFile {
  /** Null: there is none. */
  read(): unknown
  write(value: unknown): Promise<void>
}

interface SavedRange {
  readonly start: string
  readonly end: string
  readonly upTo: string
}

interface SavedTable {
  /** Of the owners it was copied from. */
  readonly since: Epoch
  readonly ranges: readonly SavedRange[]
}

interface Saved {
  readonly move: Epoch
  /** Of a rebuild: what it streams, and from where. Absent in older files. */
  readonly request?: string
  readonly tables: Readonly<Record<TableId, SavedTable>>
}

export class Checkpoint {
  readonly #file: CheckpointFile
  readonly #move: Epoch
  readonly #request: string
  readonly #tables: Record<TableId, SavedTable>

  /** What was saved for another move, or another request, is forgotten. */
  constructor(file: CheckpointFile, move: Epoch, request = "") {
    const saved = file.read() as Saved | null
    this.#file = file
    this.#move = move
    this.#request = request
    this.#tables = saved?.move === move && (saved.request ?? "") === request ? { ...saved.tables } : {}
  }

  /** The ranges, each with how far it is copied already. */
  rangesOf(table: TableId, since: Epoch, ranges: readonly TokenRange[]): CopiedRange[] {
    const saved = this.#tables[table]
    const known = new Map(
      (saved?.since === since ? saved.ranges : []).map(({ start, end, upTo }) => [`${start} ${end}`, parseToken(upTo)]),
    )
    return ranges.flatMap(unwrap).map((range) => ({ range, upTo: known.get(nameOf(range)) ?? range.start }))
  }

  /** Resolves when it is durable. REQUIRES: one at a time. */
  async save(table: TableId, since: Epoch, ranges: readonly CopiedRange[]): Promise<void> {
    this.#tables[table] = {
      since,
      ranges: ranges.map(({ range, upTo }) => ({
        start: formatToken(range.start),
        end: formatToken(range.end),
        upTo: formatToken(upTo),
      })),
    }
    const request = this.#request === "" ? {} : { request: this.#request }
    await this.#file.write({ move: this.#move, ...request, tables: this.#tables } satisfies Saved)
  }
}

function nameOf({ start, end }: { readonly start: Token; readonly end: Token }): string {
  return `${formatToken(start)} ${formatToken(end)}`
}
