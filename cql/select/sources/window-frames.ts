// Moves the frames of a window's functions through one partition. Each frame has a cursor at its end.
//
// A read resumes inside a partition in two ways. A frame that starts at UNBOUNDED PRECEDING continues from a snapshot,
// which has for each such frame the clustering of its last row and its state, both with a u32 size. A moving frame is
// filled again from the rows before the position, which a reversed read finds.
import { ByteReader, ByteWriter, CorruptionError, copyOf } from "../../../data/support/bytes.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { readSized, writeSized } from "../../functions/accumulators.ts"
import type { Bound, FramePlan, FrameScope } from "./frame-plan.ts"
import { type FrameState, MovingFrame } from "./frame-states.ts"
import { invalidPagingState } from "../run/paging-state.ts"
import { type Link, type PartitionRows, type WindowRow, compareRows, linkAfter } from "./partition-rows.ts"
import type { RankingPlan } from "./ranking-plan.ts"
import type { Reads } from "../run/row-source.ts"

/** Without a snapshot, the next page starts at the head of the partition. */
const MAX_SNAPSHOT_BYTES = 16 << 10
const snapshots = new ByteWriter()

interface Scope extends FrameScope {
  readonly plan: RankingPlan
}

interface Frame {
  readonly plan: FramePlan
  readonly state: FrameState | MovingFrame
  cursor: Link
  /** The clustering of the last row that was added. */
  last: Buffer | null
  /** True while the cursor has yet to pass the rows that the snapshot included. */
  isBehind: boolean
}

export class WindowFrames {
  readonly #scope: Scope
  readonly #rows: PartitionRows
  readonly #frames: readonly Frame[]

  /** The frames are empty, and start at `cursor`. */
  constructor(scope: Scope, rows: PartitionRows, cursor: Link) {
    this.#scope = scope
    this.#rows = rows
    this.#frames = scope.plan.frames.map((plan) => {
      const state = plan.start === null ? plan.newState() : new MovingFrame(plan.newState, plan.merges)
      return { plan, state, cursor, last: null, isBehind: false }
    })
  }

  /** Continues after the row at `clustering`, and returns the link that precedes the next row. Throws InvalidRequestError. */
  *resume(clustering: Buffer, snapshot: Buffer): Reads<Link> {
    const { plan } = this.#scope
    const from = yield* this.#lookBack(clustering)
    let link = linkAfter(plan, from)
    for (const frame of this.#frames) frame.cursor = link
    this.#restore(snapshot)
    for (const frame of this.#frames) {
      const { last } = frame
      if (frame.plan.start !== null || frame.plan.countsToEnd) continue
      const isNear =
        (from === null || (last !== null && compareRows(plan, last, from) >= 0)) &&
        (last === null || compareRows(plan, last, clustering) <= 0)
      if (!isNear) frame.cursor = linkAfter(plan, last)
    }
    for (;;) {
      const next = link.next === undefined ? yield* this.#rows.load(link) : link.next
      if (next === null || compareRows(plan, next.row.clustering, clustering) > 0) return link
      link = next
    }
  }

  /** Makes the frames those of the row. Throws InvalidRequestError. REQUIRES: it follows the previous one. */
  *moveTo(current: WindowRow): Reads {
    const scope = this.#scope
    for (const frame of this.#frames) {
      const { plan, state } = frame
      const [toStart, toEnd] = [plan.start?.(current, scope), plan.end?.(current, scope)]
      if (state instanceof MovingFrame && toStart !== undefined)
        while (state.first !== undefined && toStart(state.first) < 0) state.removeFirst()
      for (;;) {
        const next = frame.cursor.next === undefined ? yield* this.#rows.load(frame.cursor) : frame.cursor.next
        if (next === null || (next.row.isMember && toEnd !== undefined && toEnd(next.row) > 0)) break
        frame.cursor = next
        const { row } = next
        frame.isBehind &&= compareRows(scope.plan, row.clustering, frame.last as Buffer) <= 0
        if (frame.isBehind || !row.isMember || (toStart !== undefined && toStart(row) < 0)) continue
        if (state instanceof MovingFrame) state.add(row, plan.argumentsOf(row, scope))
        else state.add(plan.argumentsOf(row, scope))
        frame.last = row.clustering
      }
    }
  }

  /** Returns the result of each function. */
  values(): (Uint8Array | null)[] {
    return this.#frames.map(({ plan, state }) => plan.resultOf(state))
  }

  /** Returns null if a state is too large, or has no serialized form. */
  snapshot(): Buffer | null {
    const out = snapshots
    out.reset()
    for (const { state, last } of this.#frames) {
      if (state instanceof MovingFrame) continue
      if (state.write === undefined || (state.extraBytes ?? 0) > MAX_SNAPSHOT_BYTES) return null
      writeSized(last ?? new Uint8Array(0), out)
      const sizeAt = out.grow(4)
      state.write(out)
      out.patchUint32(sizeAt, out.view(sizeAt + 4).length)
    }
    return out.view().length > MAX_SNAPSHOT_BYTES ? null : copyOf(out.view(), 0, out.view().length)
  }

  #restore(snapshot: Buffer): void {
    const reader = new ByteReader(snapshot)
    try {
      for (const frame of this.#frames) {
        if (frame.state instanceof MovingFrame) continue
        const last = readSized(reader)
        if (last.length > 0) checkClustering(last, this.#scope.plan)
        if (frame.state.read === undefined) throw invalidPagingState()
        frame.state.read(new ByteReader(readSized(reader)))
        frame.isBehind = last.length > 0
        frame.last = frame.isBehind ? last : null
      }
    } catch (error) {
      throw error instanceof CorruptionError ? invalidPagingState() : error
    }
    if (reader.remaining > 0) throw invalidPagingState()
  }

  /** Returns a clustering that precedes all rows that the frames need after this one, or null for the partition's head. */
  *#lookBack(clustering: Buffer): Reads<Buffer | null> {
    const scope = this.#scope
    const bounds = scope.plan.frames.flatMap(({ lookBack }): Bound | [] => lookBack ?? [])
    if (bounds.length === 0) return clustering
    let tests: ReturnType<Bound>[] | undefined
    for (let link = linkAfter(scope.plan, clustering); ;) {
      const next = link.next === undefined ? yield* this.#rows.load(link, true) : link.next
      if (next === null) return null
      link = next
      if (!next.row.isMember) continue
      // Frames only move forwards, so those of the row before the position start early enough.
      tests ??= bounds.map((bound) => bound(next.row, scope))
      if (tests.every((test) => test(next.row) < 0)) return next.clustering
    }
  }
}

/** Throws CorruptionError unless the bytes have a value, or a null, for each clustering column. */
function checkClustering(bytes: Buffer, { table }: RankingPlan): void {
  const reader = new ByteReader(bytes)
  // Key forms and joins add components.
  for (let left = table.clustering.length; left > 0 || reader.remaining > 0; left--)
    reader.skip(Math.max(reader.int32("size"), 0), "value")
}
