// The memory of a node's previews. A workspace is kept briefly for the next page, which can also compute it again.
import { InvalidRequestError, OverloadedError } from "../../../cql/errors.ts"
import type { TableId } from "../../../data/schema.ts"
import type { Clock, Timer } from "../../../runtime/clock.ts"
import type { MemoryTable } from "./memory-table.ts"

export const MAX_PREVIEW_BYTES = 64 << 20
export const MAX_WORKSPACES_BYTES = 2 * MAX_PREVIEW_BYTES
/** Stands for a preview's plan and pages, and so also bounds the number of previews. */
const BASE_BYTES = 4 << 20
const KEPT_MS = 60_000

export const ADVICE = "restrict the partition keys of its tables with = or IN, or create the view"

export interface Workspace {
  /** The time as of which cells expire and the clock is read. */
  readonly nowMs: number
  readonly tables: Map<TableId, MemoryTable>
  /** The input rows that a view could not hold (entries/omission.ts). */
  omittedRows: number
  bytes: number
}

export class Workspaces {
  readonly #clock: Clock
  /** Oldest first. */
  readonly #kept = new Map<string, { readonly workspace: Workspace; readonly timer: Timer }>()
  #bytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get bytes(): number {
    return this.#bytes
  }

  /** The caller must `keep` or `release` the workspace. Throws OverloadedError. */
  open(nowMs: number): Workspace {
    const workspace = { nowMs, tables: new Map(), omittedRows: 0, bytes: 0 }
    this.charge(workspace, BASE_BYTES)
    return workspace
  }

  /** Like `open`, for a workspace that was kept. */
  take(name: string): Workspace | null {
    const kept = this.#kept.get(name)
    if (kept === undefined) return null
    this.#kept.delete(name)
    this.#clock.cancel(kept.timer)
    return kept.workspace
  }

  /** Throws RequestError if there is no room. */
  charge(workspace: Workspace, bytes: number): void {
    if (workspace.bytes + bytes > MAX_PREVIEW_BYTES)
      throw new InvalidRequestError(`PREVIEW cannot hold more than ${MAX_PREVIEW_BYTES >> 20} MiB of rows: ${ADVICE}`)
    while (this.#bytes + bytes > MAX_WORKSPACES_BYTES) {
      const [oldest] = this.#kept.keys()
      if (oldest === undefined)
        throw new OverloadedError("Other previews are using this node's memory for PREVIEW: try again")
      this.#evict(oldest)
    }
    workspace.bytes += bytes
    this.#bytes += bytes
  }

  keep(name: string, workspace: Workspace): void {
    this.#evict(name)
    this.#kept.set(name, { workspace, timer: this.#clock.after(KEPT_MS, () => this.#evict(name)) })
  }

  release({ bytes }: Workspace): void {
    this.#bytes -= bytes
  }

  stop(): void {
    for (const name of this.#kept.keys()) this.#evict(name)
  }

  #evict(name: string): void {
    const workspace = this.take(name)
    if (workspace !== null) this.release(workspace)
  }
}
