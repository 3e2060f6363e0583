// A step of a wait covers one stage, or the views that follow the same stages. Each node finishes it on its own.
import { type LocalStore, type LogPosition, isBefore } from "../../../data/store/local-store.ts"
import type { Clock } from "../../../runtime/clock.ts"
import type { OmittedRows } from "../omissions/omitted-rows.ts"
import type { Scrubber } from "../scrub/scrubber.ts"
import type { Stages } from "../stages/stages.ts"
import type { BroadcastDeps } from "../state/broadcast.ts"
import type { ViewManager } from "../view-manager.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"

export interface WaitDeps extends BroadcastDeps {
  readonly incarnation: number
  readonly clock: Clock
  readonly store: LocalStore
  readonly views: ViewManager
  readonly stages: Stages
  readonly scrubber: Scrubber
  readonly omittedRows: OmittedRows
}

export interface StepState {
  /** Why the node has not finished, or null. */
  readonly obstacle: string | null
  /** The nodes to which it has yet to deliver view updates. */
  readonly lacking?: readonly number[]
  /** Those of them that it finds down or ailing. */
  readonly distant?: readonly number[]
}

/** The first request to a node fixes the work that it must finish, so later writes do not count. */
export interface Step {
  /** Resolves with null if the node does not respond. It may take `holdMs` to wait for the node's work. */
  ask(node: number, holdMs: number): Promise<StepState | null>
}

export const PENDING = "has pending updates"
export const DIRTY = "has dirty ranges"

/** The commit log positions of the large deletions that still lack obligations. Serialized as JSON. */
export type Deletions = { readonly oldest: LogPosition; readonly newest: LogPosition } | null

export function deletionsOf(store: LocalStore, views: readonly TableSchema[]): Deletions {
  const all = views.flatMap(({ view }) => store.deferredDeletions(view?.baseTable ?? 0))
  const [oldest] = all.sort((a, b) => (isBefore(a, b) ? -1 : 1))
  return oldest === undefined ? null : { oldest, newest: all.at(-1) as LogPosition }
}

export function anyRemain(earlier: Deletions, now: Deletions): boolean {
  return earlier !== null && now !== null && !isBefore(earlier.newest, now.oldest)
}
