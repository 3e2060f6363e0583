// Writes to an incomplete range (data/store/damage.ts). The replica stores them, but derives no view updates, because the
// stored row may be a deleted one. It then refuses them, so that they count towards no consistency level.
import type { ApplySource, LogPosition } from "../../data/store/local-store.ts"
import { keepUpdates, tablesOf } from "../../data/rows/mutation-updates.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../data/rows/mutation.ts"
import type { TableId } from "../../data/schema/schema-ids.ts"
import { rangeContains } from "../../data/ring/token.ts"
import { andThen, type MaybePromise } from "../../runtime/pure.ts"
import type { Applied, CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { incompleteRefusal } from "../requests/failure.ts"

/** Those of the mutation's tables that are marked at its token. */
export function markedTablesOf({ store }: CoordinatorDeps, mutation: Buffer): TableId[] {
  const [high, low] = [mutationTokenHigh(mutation), mutationTokenLow(mutation)]
  return tablesOf(mutation).filter((id) => store.damage.rangesOf(id).some((range) => rangeContains(range, high, low)))
}

/** Like `LocalStore.apply`, on a store that has marks. */
export function applyBesideMarks(
  deps: CoordinatorDeps,
  mutation: Buffer,
  source: ApplySource,
  timeoutMs: number,
): MaybePromise<LogPosition> {
  const { store, derive, metadata } = deps
  const hasViews = (id: TableId): boolean => (metadata.current().schema.tableById(id)?.views.length ?? 0) > 0
  const marked = markedTablesOf(deps, mutation)
  if (!marked.some(hasViews)) return store.apply(mutation, source, derive, timeoutMs)
  const derives = (id: TableId): boolean => hasViews(id) && !marked.includes(id)
  const rest = keepUpdates(mutation, derives)
  const stored = store.apply(keepUpdates(mutation, (id) => !derives(id)) as Buffer, source, null, timeoutMs)
  return rest === null ? stored : andThen(stored, () => store.apply(rest, source, derive, timeoutMs))
}

/** Throws Refusal once the write is applied. A write that a TRUNCATE has invalidated keeps that outcome. */
export function refusedAfter(
  { servesIncomplete, store }: CoordinatorDeps,
  applied: MaybePromise<Applied>,
): MaybePromise<boolean> {
  return andThen(applied, (isWhole) => {
    if (!isWhole) return false
    // The coordinator may count a last resort as an acknowledgement.
    store.writeOut()
    throw incompleteRefusal(servesIncomplete === true)
  })
}
