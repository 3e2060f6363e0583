// A replica's side of a read of totals (totals-messages.ts).
import { minOf } from "../../../data/support/arrays.ts"
import { groupDepth } from "../../../data/views/view-groups.ts"
import { MAX_MESSAGE_SIZE } from "../../../runtime/network.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { caughtUp } from "../../requests/catch-up.ts"
import { unmatchedRanges } from "./agreement.ts"
import type { GroupTotals } from "./group-totals.ts"
import {
  FANOUT,
  NODE_INTS,
  branchOf,
  branchesOf,
  bytesOfInts,
  keyLeafOf,
  leavesPerBranch,
  tokenLeafOf,
} from "./hash-tree.ts"
import { type RowCopy, livePart, rowOfCopy } from "./live-row.ts"
import type { NodeTotals } from "./node-totals.ts"
import { indexOfRange } from "./range-scan.ts"
import type { RangeTotals } from "./range-totals.ts"
import type { Change } from "./recent-changes.ts"
import type { RowCounter } from "./row-counter.ts"
import type { HashRequest, Readiness, SumRequest, TotalsRequest, TotalsResponse } from "./totals-messages.ts"
import type { CountingDeps, ViewCounting } from "./view-counting.ts"
import { resultWithin } from "../../../runtime/clock.ts"
import { UnmatchedCount } from "./unmatched-count.ts"
import type { TruncationBarrier } from "../../cluster/truncation-barrier.ts"

export type ServerDeps = Pick<CountingDeps, "metadata" | "store" | "clock" | "sizes"> & {
  readonly totals: NodeTotals
  readonly truncationBarrier: TruncationBarrier
}

type Answer = Omit<TotalsResponse, "epoch">
type Section = RangeTotals[] | Exclude<Readiness, "ready">

const NO_BYTES = Buffer.alloc(0)

export function refusal({ sections }: TotalsRequest, state: Readiness): Answer {
  return { states: sections.map(() => state), parts: [] }
}

/** Rejects if this node cannot get the request's metadata, or cannot read its disk. */
export async function serveTotals(deps: ServerDeps, request: TotalsRequest): Promise<Answer> {
  await caughtUp(deps, request.epoch, request.timeoutMs)
  const view = deps.totals.of(request.view)
  if (view === null) return refusal(request, "unable")
  if (request.kind === "sum") return sum(deps, view, request)
  if (request.isDoubted) view.doubt()
  const reporting = deps
    .store()
    .rows.unreported(view.ranges.counter.base.id)
    ?.then(() => true)
  if (reporting && !(await resultWithin(deps.clock, request.timeoutMs / 2, reporting, false)))
    return refusal(request, "later")
  return hashes(deps, view, request)
}

/** The totals are as of the request's time, until the next `await`. */
function sectionsOf(
  { metadata, truncationBarrier }: ServerDeps,
  view: ViewCounting,
  request: TotalsRequest,
): Section[] {
  const snapshot = metadata.current()
  const { id, keyspace } = view.ranges.counter.base
  const isStale =
    truncationBarrier.isEmptied(id) ||
    snapshot.schema.tableById(request.view) === null ||
    request.epoch < Math.max(snapshot.ownersEpoch(keyspace), snapshot.truncationEpoch(id))
  view.advance()
  return request.sections.map(({ range }) => {
    if (isStale) return "later"
    if (view.hasOverflowed) return "overflowed"
    if (view.isDamaged(range)) return "unable"
    const parts = view.ranges.tiling(range)
    if (parts !== null) return parts.every((part) => part.moveTo(request.nowSeconds)) ? parts : "unable"
    view.hurry()
    return "later"
  })
}

function stateOf(section: Section): Readiness {
  return typeof section === "string" ? section : "ready"
}

function hashes(deps: ServerDeps, view: ViewCounting, request: TotalsRequest & HashRequest): Answer {
  const { counter, changes } = view.ranges
  const sections = sectionsOf(deps, view, request)
  const parts = request.sections.map(({ range, branches }, index) => {
    const section = sections[index] as Section
    if (typeof section === "string") return NO_BYTES
    const places = new Map((branches ?? branchesOf(range)).map((branch, place) => [branch, place]))
    const ints = new Int32Array(NODE_INTS * places.size * (branches === undefined ? 1 : leavesPerBranch(counter.base)))
    for (const part of section) part.hashes.addTo(ints, places, branches === undefined ? "branches" : "leaves")
    return bytesOfInts(ints)
  })
  return { states: sections.map(stateOf), position: changes.hold(deps.clock.monotonicMs() + request.timeoutMs), parts }
}

/** Counts the unmatched leaves, in order to leave them out. */
async function sum(deps: ServerDeps, view: ViewCounting, request: TotalsRequest & SumRequest): Promise<Answer> {
  const { clock, sizes } = deps
  const { counter, listeners, changes } = view.ranges
  // The listener below must get every write to the rows that it has counted.
  if (changes.since(request.positions[0] as number) === null) return refusal(request, "later")
  const partsNow = (): RangeTotals[] => request.sections.flatMap(({ range }) => view.ranges.tiling(range) ?? [])
  const unmatched = new UnmatchedCount(
    counter,
    request.sections.flatMap(unmatchedRanges),
    partsNow(),
    request.nowSeconds,
  )
  const { scan, add, changed: listener } = unmatched
  let startMs = clock.monotonicMs()
  const deadlineMs = startMs + request.timeoutMs
  listeners.add(listener)
  try {
    while (scan.token !== null) {
      await scan.prefetch(deps.store(), sizes.totalsLeafRows)
      scan.step(deps.store(), sizes.totalsStepRows).forEachRow(add)
      if (!clock.isSliceOver(startMs)) continue
      await clock.nextSlice()
      if ((startMs = clock.monotonicMs()) > deadlineMs) return refusal(request, "later")
    }
    const parts = request.prefix === "" ? partsNow() : []
    for (const _ of view.ranges.sums.prepare(parts.map(({ totals }) => totals))) {
      if (!clock.isSliceOver(startMs)) continue
      await clock.nextSlice()
      startMs = clock.monotonicMs()
    }
    return sumWithout(unmatched.totals, deps, view, request)
  } finally {
    listeners.delete(listener)
  }
}

function sumWithout(
  minus: GroupTotals,
  deps: ServerDeps,
  view: ViewCounting,
  request: TotalsRequest & SumRequest,
): Answer {
  const { ranges } = view
  const sections = sectionsOf(deps, view, request)
  const changes = ranges.changes.since(request.positions[0] as number)
  if (changes === null || sections.some((each) => typeof each === "string")) return refusal(request, "later")
  const plus = ranges.counter.empty()
  undo(changes, ranges.counter, request, { plus, minus })
  const all = (sections as RangeTotals[][]).flat()
  const wanted = (terms: readonly GroupTotals[]): GroupTotals => {
    const totals = ranges.counter.empty()
    for (const term of terms) totals.addAll(term, request.prefix, groupDepth(ranges.counter.view) === 0)
    return totals
  }
  const terms =
    request.prefix === ""
      ? [ranges.sums.of(all.map(({ totals }) => totals)), plus, minus]
      : [all.map(({ totals }) => totals), [plus], [minus]].map(wanted)
  const parts = terms.map((totals) => totals.encoded())
  if (parts.reduce((bytes, { length }) => bytes + length, 0) > MAX_MESSAGE_SIZE / 2) {
    view.overflow()
    return refusal(request, "overflowed")
  }
  const untilSeconds = minOf(all.map(({ expiring }) => expiring.nextSeconds))
  return { states: sections.map(stateOf), parts, ...(untilSeconds < Infinity && { untilSeconds }) }
}

/** Takes back the changes that each leaf has had since it matched. */
function undo(
  changes: readonly Change[],
  counter: RowCounter,
  { sections, positions, nowSeconds }: TotalsRequest & SumRequest,
  { plus, minus }: Record<"plus" | "minus", GroupTotals>,
): void {
  const ranges = sections.map(({ range }) => range)
  const count = (into: GroupTotals, copy: RowCopy | null, position: number): void => {
    const section = copy && sections[indexOfRange(ranges, copy)]
    const row = section && livePart(counter.base, rowOfCopy(copy), nowSeconds)
    if (!section || !row) return
    const late = section.branches.find(({ branch }) => branch === branchOf(row))
    const round =
      late === undefined
        ? 0
        : Buffer.from(late.rounds, "base64")[late.isByKey ? keyLeafOf(row) - FANOUT : tokenLeafOf(row)]
    // An unmatched leaf has no position: its present rows are subtracted already.
    if (position >= (positions[round as number] ?? Infinity)) counter.count(into, row, nowSeconds, 1)
  }
  for (const { position, before, after } of changes) {
    count(plus, before, position)
    count(minus, after, position)
  }
}
