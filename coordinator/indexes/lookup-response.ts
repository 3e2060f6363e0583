// A replica's response to a batch of lookups (`ReadCommand.lookups`). It is a read response (reads/read-response.ts)
// that has one record in place of a row for each lookup, in order. Big-endian.
//
//   u32  size of the record
//   u32  status            0: complete, 1: the lookup examined more than `indexLookupBytes`, and its rows are omitted
//   the lookup's own read response
//
// The replica may stop early to bound bytes and time, but it always sends the first record.
import { ByteWriter } from "../../data/support/bytes.ts"
import type { RowSink } from "../../data/store/local-store.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import type { RangeTombstone } from "../../data/rows/row.ts"
import { type Buffer, isPromise } from "../../runtime/pure.ts"
import { INDEX_TURN_MS, TurnBudget } from "../../runtime/turn-budget.ts"
import { ResponseWriter, isCutResponse, replayResponse } from "../reads/read-response.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"

const HEADER_BYTES = 8
const STATUS = { complete: 0, tooLarge: 1 } as const
/** A replica starts no more lookups after this fraction of the read timeout, which only a slow disk reaches. */
const TIMEOUT_FRACTION = 1 / 10

/** Buffers a lookup's response. It stops the read rather than exceed its capacity. */
export class LookupBuffer extends ResponseWriter {
  readonly ignoresRangeTombstones: boolean
  readonly #capacity: number

  constructor(capacity: number, ignoresRangeTombstones: boolean) {
    super(512)
    this.#capacity = capacity
    this.ignoresRangeTombstones = ignoresRangeTombstones
  }

  override rangeTombstone(tombstone: RangeTombstone): void {
    if (this.ignoresRangeTombstones) return
    if (this.out.length > this.#capacity) this.stop()
    else super.rangeTombstone(tombstone)
  }

  override row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    if (this.out.length + to - from > this.#capacity) this.stop()
    return !this.isStopped && super.row(bytes, from, to, live)
  }
}

/** Serves a batch from the local store. REQUIRES: the lookups refer to no borrowed buffers. */
export async function serveLookups(
  { store, sizes, clock, timeouts }: CoordinatorDeps,
  lookups: readonly ReadCommand[],
  sink: RowSink,
): Promise<void> {
  const budget = new TurnBudget(clock, sizes.rowsPerChunk, INDEX_TURN_MS)
  const endMs = clock.monotonicMs() + timeouts.readMs * TIMEOUT_FRACTION
  const record = new ByteWriter(512)
  let bytesLeft = sink.maxBytes ?? sizes.indexBatchBytes
  let next = 0
  do {
    // Lookups that wait for the disk run concurrently.
    const buffers: LookupBuffer[] = []
    const waiting: Promise<void>[] = []
    do {
      const buffer = new LookupBuffer(sizes.indexLookupBytes, false)
      // Rows that a tombstone shadows never reach the buffer. An ordinary read passes them page by page.
      buffer.maxBytes = sizes.indexLookupBytes
      buffers.push(buffer)
      const reading = store.read(lookups[next++] as ReadCommand, buffer)
      if (!isPromise(reading)) continue
      waiting.push(reading)
      // If a later lookup throws, this one is never awaited.
      reading.catch(() => undefined)
    } while (waiting.length > 0 && next < lookups.length && buffers.length < sizes.indexConcurrentReads)
    if (waiting.length > 0) await Promise.all(waiting)
    const bytesBefore = bytesLeft
    for (const { out, isStopped } of buffers) {
      const isComplete = !isStopped && !isCutResponse(out.view())
      record.reset()
      record.uint32(HEADER_BYTES + (isComplete ? out.length : 0))
      record.uint32(isComplete ? STATUS.complete : STATUS.tooLarge)
      if (isComplete) record.copy(out.buffer, 0, out.length)
      bytesLeft -= record.length
      if (!sink.row(record.buffer, 0, record.length, true) || isStopped || bytesLeft <= 0) return
    }
    const pause = budget.spend(buffers.length, bytesBefore - bytesLeft)
    if (isPromise(pause)) await pause
  } while (next < lookups.length && clock.monotonicMs() < endMs)
}

/** Splits a response into those of its lookups, with null for one that was too large. Throws CorruptionError. */
export function lookupResponses(response: Buffer): (Buffer | null)[] {
  const responses: (Buffer | null)[] = []
  replayResponse(response, {
    partition: () => undefined,
    rangeTombstone: () => undefined,
    partitionEnd: () => undefined,
    row: (_, from, to) => {
      const isComplete = response.readUInt32BE(from + 4) === STATUS.complete
      responses.push(isComplete ? response.subarray(from + HEADER_BYTES, to) : null)
      return true
    },
  })
  return responses
}
