// The durable progress of this node's streaming for a move (a range movement) or `nodetool rebuild`, by table. A node
// that is stopped or killed resumes from it. The parts already streamed stay current, because the node receives all new
// writes, directly or as hints.
//
// A checkpoint is valid only for the same ranges under the same token ownership. If ownership has changed, there may
// have been a period in which writes to those ranges were not sent to this node.
import type { Epoch, TableId } from "../../data/schema/schema.ts"
import { formatToken, parseToken, unwrap } from "../../data/ring/token.ts"
import type { Token, TokenRange } from "../../data/ring/topology.ts"
import type { StateFile } from "../../runtime/state-file.ts"
import type { CopiedRange } from "./copy-plan.ts"

interface SavedRange {
  readonly start: string
  readonly end: string
  readonly upTo: string
  readonly installedUpTo?: string
}

interface SavedTable {
  /** The ownership epoch (`Placement.since`) under which the table was streamed. */
  readonly since: Epoch
  readonly ranges: readonly SavedRange[]
}

/**
 * The contents of the checkpoint file. Serialized as JSON; property names, also of nested types, are part of the
 * format.
 */
interface Saved {
  readonly move: Epoch
  /** Identifies the keyspace and source data centre of a rebuild. Absent for moves. A rebuild's file may lack it too. */
  readonly request?: string
  readonly tables: Readonly<Record<TableId, SavedTable>>
}

export class Checkpoint {
  readonly #file: StateFile
  readonly #move: Epoch
  readonly #request: string
  readonly #tables: Record<TableId, SavedTable>

  /**
   * Loads the checkpoint. `move` is the epoch that identifies the move, or 0 for a rebuild. Progress that was saved for
   * another move or another rebuild request is ignored.
   */
  constructor(file: StateFile, move: Epoch, request = "") {
    const saved = file.read() as Saved | null
    this.#file = file
    this.#move = move
    this.#request = request
    this.#tables = saved?.move === move && (saved.request ?? "") === request ? { ...saved.tables } : {}
  }

  get isEmpty(): boolean {
    return Object.keys(this.#tables).length === 0
  }

  /** Splits the ranges so that none wraps around, and returns each with its saved progress. */
  rangesOf(table: TableId, since: Epoch, ranges: readonly TokenRange[]): CopiedRange[] {
    const saved = this.#tables[table]
    const byName = new Map(
      (saved?.since === since ? saved.ranges : []).map((each) => [`${each.start} ${each.end}`, each]),
    )
    return ranges.flatMap(unwrap).map((range) => {
      const { upTo = formatToken(range.start), installedUpTo } = byName.get(nameOf(range)) ?? {}
      const part: CopiedRange = { range, upTo: parseToken(upTo) ?? range.start }
      if (installedUpTo !== undefined) part.installedUpTo = parseToken(installedUpTo)
      return part
    })
  }

  /** Saves a table's progress, and resolves when it is durable. REQUIRES: no other save is in progress. */
  async save(table: TableId, since: Epoch, ranges: readonly CopiedRange[]): Promise<void> {
    this.#tables[table] = {
      since,
      ranges: ranges.map(({ range, upTo, installedUpTo = null }) => ({
        start: formatToken(range.start),
        end: formatToken(range.end),
        upTo: formatToken(upTo),
        ...(installedUpTo === null ? {} : { installedUpTo: formatToken(installedUpTo) }),
      })),
    }
    const request = this.#request === "" ? {} : { request: this.#request }
    await this.#file.write({ move: this.#move, ...request, tables: this.#tables } satisfies Saved)
  }
}

function nameOf({ start, end }: { readonly start: Token; readonly end: Token }): string {
  return `${formatToken(start)} ${formatToken(end)}`
}
