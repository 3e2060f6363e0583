// The figures that a replica keeps of one group: of spans of its entries, on four levels, like the lanes of a skip list.
//
//   level 3   |-----------------------------------------------|    the group
//   level 2   |---------------------|-------------------------|    131,072 entries on average
//   level 1   |-------|-------------|           |-------------|    4,096
//   level 0   |---|---|--|     |----|----|---|--|------|------|    128
//
// A hash of an entry's clustering gives its rank, and an entry of rank r ends a span on the levels below r. So replicas cut a group
// at the same places without talking, and their spans can be compared.
//
// INVARIANT: the spans of a level are disjoint, and each has the figures of exactly the entries stored in it. No span depends on
// another, so any may be missing or dropped: a read makes it again from the level below, or from the entries (span-walk.ts).
import { murmur3Token, tokenLow } from "../../../data/murmur3.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { type FigureSizes, GROUP_LEVEL } from "../../../data/view-groups.ts"
import type { Figures } from "./figures.ts"

export const FIGURE_SIZES: FigureSizes = { leafBits: 7, fanoutBits: 5, entriesPerRead: 4096, mostBytes: 64 << 20 }

/** The place behind the entry with this clustering, in key form. Null: the start or the end of the group. */
export type Boundary = Uint8Array | null

export interface Span {
  readonly start: Boundary
  readonly end: Boundary
  readonly figures: Figures
}

interface KeptSpan extends Span {
  /** As it was last weighed. */
  bytes: number
}

/** Of a clustering in key form: from 0 to GROUP_LEVEL. */
export function rankOf(clustering: Uint8Array, { leafBits, fanoutBits }: FigureSizes): number {
  murmur3Token(clustering, 0, clustering.length)
  const zeros = Math.clz32(tokenLow)
  return zeros < leafBits ? 0 : Math.min(GROUP_LEVEL, 1 + Math.floor((zeros - leafBits) / fanoutBits))
}

/** Orders two ends of spans. */
export function compareEnds(view: TableSchema, a: Boundary, b: Boundary): number {
  if (a === null || b === null) return Number(a === null) - Number(b === null)
  return view.compareClustering(a, 0, a.length, b, 0, b.length)
}

export class GroupSpans {
  /** An estimate of the memory of all spans; 0: there is none. */
  bytes = 0
  /** The time of the last reader. Entries that are written are judged at it. */
  nowSeconds = 0
  readonly #view: TableSchema
  readonly #levels: KeptSpan[][] = Array.from({ length: GROUP_LEVEL + 1 }, () => [])

  constructor(view: TableSchema) {
    this.#view = view
  }

  startingAt(level: number, start: Boundary): Span | null {
    const spans = this.#levels[level] as Span[]
    const span = spans[this.#firstEnding(spans, start, false)]
    return span !== undefined && compareEnds(this.#view, span.start, start) === 0 ? span : null
  }

  /** In the place of those that it overlaps. */
  keep(level: number, span: Span): void {
    const spans = this.#levels[level] as KeptSpan[]
    const first = this.#firstEnding(spans, span.start, false)
    let end = first
    while (this.#startsBefore(spans[end], span.end)) end++
    const kept = { start: span.start, end: span.end, figures: span.figures, bytes: bytesOf(span) }
    for (const old of spans.splice(first, end - first, kept)) this.bytes -= old.bytes
    this.bytes += kept.bytes
  }

  /** Calls `follow` for each span that the entry lies in, and drops those for which it returns false. `mayGrow`: they are weighed again. */
  change(clustering: Uint8Array, follow: (figures: Figures, level: number) => boolean, mayGrow: boolean): void {
    for (let level = 0; level <= GROUP_LEVEL; level++) {
      const spans = this.#levels[level] as KeptSpan[]
      const index = this.#firstEnding(spans, clustering, true)
      const span = spans[index]
      if (span === undefined || !this.#startsBefore(span, clustering)) continue
      const isKept = follow(span.figures, level)
      if (!isKept) spans.splice(index, 1)
      const bytes = !isKept ? 0 : mayGrow ? bytesOf(span) : span.bytes
      this.bytes += bytes - span.bytes
      span.bytes = bytes
    }
  }

  drop(isUnwanted: (figures: Figures, level: number) => boolean): void {
    this.#levels.forEach((spans, level) => {
      this.#levels[level] = spans.filter(({ figures }) => !isUnwanted(figures, level))
    })
    this.bytes = this.#levels.flat().reduce((sum, span) => sum + span.bytes, 0)
  }

  #startsBefore(span: Span | undefined, end: Boundary): boolean {
    return span !== undefined && (span.start === null || compareEnds(this.#view, span.start, end) < 0)
  }

  /** The index of the first span that ends behind `place` (null: the group's start), or also at it. */
  #firstEnding(spans: readonly Span[], place: Boundary, orAt: boolean): number {
    let low = 0
    for (let high = place === null ? 0 : spans.length; low < high;) {
      const middle = (low + high) >>> 1
      const order = compareEnds(this.#view, (spans[middle] as Span).end, place)
      if (order > 0 || (orAt && order === 0)) high = middle
      else low = middle + 1
    }
    return low
  }
}

function bytesOf({ end, figures }: Span): number {
  return 250 + (end?.length ?? 0) + figures.bytes
}
