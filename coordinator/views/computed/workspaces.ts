// The memory of the tables that a node's requests compute. A preview keeps its workspace briefly for the next page, which
// can also compute it again.
import { InvalidRequestError, OverloadedError } from "../../../cql/errors.ts"
import type { TableId } from "../../../data/schema/schema.ts"
import type { Clock, Timer } from "../../../runtime/clock.ts"
import type { MemoryTable } from "./memory-table.ts"
import type { GroupTable } from "./group-table.ts"

export const MAX_WORKSPACE_BYTES = 64 << 20
export const MAX_WORKSPACES_BYTES = 2 * MAX_WORKSPACE_BYTES
const KEPT_MS = 60_000

/** Describes a kind of request. */
export interface WorkspaceUse {
  readonly what: string
  /** What to do about an exceeded limit. */
  readonly advice: string
  /** Stands for the request's plan and pages, and so also bounds the number of requests. */
  readonly baseBytes: number
}

export interface Workspace {
  readonly use: WorkspaceUse
  /** The time as of which cells expire and the clock is read. */
  readonly nowMs: number
  readonly tables: Map<TableId, MemoryTable>
  /** The views of a computed query that have totals. */
  readonly groups: Map<TableId, GroupTable>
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
  open(use: WorkspaceUse, nowMs: number): Workspace {
    const workspace = { use, nowMs, tables: new Map(), groups: new Map(), bytes: 0 }
    this.charge(workspace, use.baseBytes)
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
    if (workspace.bytes + bytes > MAX_WORKSPACE_BYTES)
      throw new InvalidRequestError(
        `${workspace.use.what} cannot hold more than ${MAX_WORKSPACE_BYTES >> 20} MiB of rows: ${workspace.use.advice}`,
      )
    while (this.#bytes + bytes > MAX_WORKSPACES_BYTES) {
      const [oldest] = this.#kept.keys()
      if (oldest === undefined)
        throw new OverloadedError("Other requests are using this node's memory for PREVIEW and totals: try again")
      this.#evict(oldest)
    }
    workspace.bytes += bytes
    this.#bytes += bytes
  }

  /** Empties a workspace that stays open. */
  clear(workspace: Workspace): void {
    this.charge(workspace, workspace.use.baseBytes - workspace.bytes)
    workspace.tables.clear()
    workspace.groups.clear()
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
