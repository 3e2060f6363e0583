// Serves one request for the partial aggregates of a range of entries, on a replica. Cached spans (spans.ts) are used
// as they are. A missing span is summed from the level below, or on level 0 computed from the stored entries.
//
// The walk is synchronous, so that no write can arrive between computing a span and caching it.
import { lastingCopy } from "../../../data/bytes.ts"
import { clusteringEnd, clusteringStart } from "../../../data/row-format.ts"
import { type EntryStore, type FigureSizes, GROUP_LEVEL } from "../../../data/view-groups.ts"
import { type Stretch, sliceOf } from "./figure-messages.ts"
import type { EntryCounter } from "./figures.ts"
import { type Boundary, type GroupSpans, type Span, compareEnds, rankOf } from "./spans.ts"

export class SpanWalk {
  /** The number of entries read from storage so far. */
  counted = 0
  readonly #store: EntryStore
  readonly #counter: EntryCounter
  readonly #group: GroupSpans
  readonly #stretch: Stretch
  readonly #sizes: FigureSizes

  constructor(store: EntryStore, counter: EntryCounter, group: GroupSpans, stretch: Stretch, sizes: FigureSizes) {
    this.#store = store
    this.#counter = counter
    this.#group = group
    this.#stretch = stretch
    this.#sizes = sizes
  }

  /**
   * Returns consecutive spans of `level` from the start of the range, as of the group's `nowSeconds`. There is at least
   * one. The last one ends before the range does if the limit on entries per request was reached.
   */
  spans(level: number): Span[] {
    return this.#run(level, this.#stretch.start, GROUP_LEVEL)
  }

  /** Collects spans of `level` up to the next boundary of level `within`, the end of the range, or the work limit. */
  #run(level: number, from: Boundary, within: number): Span[] {
    const spans: Span[] = []
    for (let start = from; ;) {
      const span = this.#span(level, start)
      spans.push(span)
      const isLast = compareEnds(this.#counter.view, span.end, this.#stretch.end) >= 0
      if (isLast || this.#bounds(span.end, within) || this.counted >= this.#sizes.entriesPerRead) return spans
      start = span.end
    }
  }

  #span(level: number, start: Boundary): Span {
    const group = this.#group
    const kept = group.startingAt(level, start)
    const fits = kept !== null && compareEnds(this.#counter.view, kept.end, this.#stretch.end) <= 0
    if (fits && kept.figures.holdsAt(group.nowSeconds)) return kept
    const span = level === 0 ? this.#count(start) : this.#addUp(level, start)
    // A span that does not begin and end on boundaries of its level is only used for this request, and is not cached.
    if (this.#bounds(start, level) && this.#bounds(span.end, level)) group.keep(level, span)
    return span
  }

  #addUp(level: number, start: Boundary): Span {
    const parts = this.#run(level - 1, start, level)
    const figures = this.#counter.empty()
    for (const part of parts) figures.merge(part.figures, 1)
    return { start, end: (parts.at(-1) as Span).end, figures }
  }

  #count(start: Boundary): Span {
    const counter = this.#counter
    const { id, keyForms } = counter.view
    const { token, key } = this.#stretch
    const figures = counter.empty()
    let { end } = this.#stretch
    this.#store.scan(id, token, key, sliceOf({ ...this.#stretch, start }), (bytes, at) => {
      counter.add(figures, key, bytes, at, this.#group.nowSeconds)
      const written = bytes.subarray(clusteringStart(at), clusteringEnd(bytes, at))
      const clustering = keyForms.clustering?.(written) ?? written
      // A client could choose keys so that none is a boundary, so the scan also stops at a hard limit.
      if (++this.counted < 2 * this.#sizes.entriesPerRead && !this.#bounds(clustering, 0)) return true
      end = lastingCopy(clustering)
      return false
    })
    return { start, end, figures }
  }

  /** Whether `place` is a boundary between spans of `level`. */
  #bounds(place: Boundary, level: number): boolean {
    return place === null || rankOf(place, this.#sizes) > level
  }
}
