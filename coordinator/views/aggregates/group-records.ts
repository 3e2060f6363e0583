// Group records, each of which holds the results of one whole group of an aggregate view on one replica. Replicas cache
// and send them in the same form, back to back in scan order. Big-endian:
//
//   position   i64 token, u16 keySize, key, size (data/rows/clustering-size.ts), clustering prefix
//   u32        untilSeconds: the results hold for reads before this time
//   u32        size of the results; 0 if the group is unresolved, and the coordinator must read it separately
//   results    16 fingerprint, u64 rows, and for each aggregate of the view: i32 size (-1 for null), value
//
// A page is the response to a ReadCommand with the level SCAN_LEVEL. It is a read response (reads/read-response.ts)
// with one row:
//
//   u32 size of the row, u32 size of the records, records, [position]
//
// The position is the last group that the page covers. Without it, the page covers the rest of the requested interval.
// A covered group without a record has no visible entries. An empty group has a record while an expiry is pending.
//
// Drawback: every replica sends its results, although the coordinator uses those of only one.
import { readCount, writeCount } from "../../../cql/functions/accumulators.ts"
import type { AggregateResult, GroupAggregates } from "../../../cql/select/run/view-aggregates.ts"
import { ByteReader, ByteWriter } from "../../../data/support/bytes.ts"
import { readClusteringSize, writeClusteringSize } from "../../../data/rows/clustering-size.ts"
import type { RowSink } from "../../../data/store/local-store.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { replayResponse } from "../../reads/read-response.ts"
import { liveRows } from "./aggregate-messages.ts"
import { type GroupPosition, NO_PREFIX } from "./group-position.ts"
import { FINGERPRINT_BYTES, type PartialAggregate } from "./partial-aggregate.ts"

const FOREVER = 0xffffffff

export interface GroupRecord {
  readonly group: GroupPosition
  readonly untilSeconds: number
  /** The record is `bytes[from, to)`, and its results are `bytes[resultsAt, to)`. */
  readonly bytes: Buffer
  readonly from: number
  readonly resultsAt: number
  readonly to: number
}

export interface GroupPage {
  readonly records: Buffer
  readonly last: GroupPosition | null
}

/** Collects records, and the times [fromSeconds, untilSeconds) at which all of them hold. */
export class RecordWriter {
  readonly out = new ByteWriter()
  count = 0
  fromSeconds = 0
  untilSeconds = Infinity

  /** Adds the group, unless it is empty and no expiry can change that. A null aggregate holds at no time. */
  add(group: GroupPosition, aggregate: PartialAggregate | null): void {
    const { out } = this
    this.fromSeconds = Math.max(this.fromSeconds, aggregate?.fromSeconds ?? 0)
    if (aggregate?.rows === 0 && aggregate.untilSeconds === Infinity) return
    const untilSeconds = Math.min(aggregate?.untilSeconds ?? 0, FOREVER)
    this.#note(untilSeconds)
    writePosition(group, out)
    out.uint32(untilSeconds)
    out.uint32(0)
    const values = aggregate === null ? null : valuesOf(aggregate)
    if (aggregate === null || values === null) return
    const resultsAt = out.length
    for (const lane of aggregate.fingerprint) out.int32(lane)
    writeCount(aggregate.rows, out)
    for (const value of values) {
      out.int32(value?.length ?? -1)
      if (value !== null) out.bytes(value)
    }
    out.patchUint32(resultsAt - 4, out.length - resultsAt)
  }

  copy({ untilSeconds, bytes, from, to }: GroupRecord): void {
    this.#note(untilSeconds)
    this.out.copy(bytes, from, to)
  }

  #note(untilSeconds: number): void {
    this.count++
    this.untilSeconds = Math.min(this.untilSeconds, untilSeconds)
  }
}

/** Decodes records, which point into `bytes`. Throws CorruptionError. */
export function readRecords(bytes: Buffer): GroupRecord[] {
  const records: GroupRecord[] = []
  for (const reader = new ByteReader(bytes); reader.remaining > 0;) {
    const from = reader.at
    const group = readPosition(reader)
    const untilSeconds = reader.uint32("expiry")
    const size = reader.uint32("size of the results")
    reader.skip(size, "results")
    records.push({ group, untilSeconds, bytes, from, resultsAt: reader.at - size, to: reader.at })
  }
  return records
}

/** Decodes a record's results, or returns null if it is unresolved. Throws CorruptionError. */
export function resultsOf({ bytes, resultsAt, to, untilSeconds }: GroupRecord): GroupAggregates | null {
  if (resultsAt === to) return null
  const reader = new ByteReader(bytes, resultsAt, to)
  const fingerprint: number[] = []
  while (reader.at < resultsAt + FINGERPRINT_BYTES) fingerprint.push(reader.int32("fingerprint"))
  const rows = readCount(reader)
  const states: AggregateResult[] = []
  while (reader.remaining > 0) {
    const size = reader.int32("size of a result")
    const { at } = reader
    reader.skip(Math.max(size, 0), "result")
    states.push({ compute: () => (size < 0 ? null : bytes.subarray(at, at + size)) })
  }
  return {
    rows,
    states,
    fingerprint,
    bytes: to - resultsAt,
    untilSeconds: untilSeconds === FOREVER ? Infinity : untilSeconds,
  }
}

/** Compares the results, which include the fingerprints. */
export function haveEqualResults(a: GroupRecord, b: GroupRecord): boolean {
  return a === b || a.bytes.compare(b.bytes, b.resultsAt, b.to, a.resultsAt, a.to) === 0
}

export function sendPage({ records, last }: GroupPage, sink: RowSink): void {
  const out = new ByteWriter(records.length + 256)
  out.uint32(0)
  out.uint32(records.length)
  out.bytes(records)
  if (last !== null) writePosition(last, out)
  out.patchUint32(0, out.length)
  sink.row(out.buffer, 0, out.length, true)
}

/** Decodes a page, which points into `response`. Throws CorruptionError. */
export function receivedPage(response: Buffer): GroupPage {
  const pages: GroupPage[] = []
  const sink = liveRows((bytes, from, to) => {
    const reader = new ByteReader(bytes, from + 4, to)
    const records = reader.bytes(reader.uint32("size of the records"), "records")
    pages.push({ records, last: reader.remaining === 0 ? null : readPosition(reader) })
  })
  replayResponse(response, sink)
  return pages[0] ?? new ByteReader(response).fail("a page of groups")
}

/** Returns the results, or null if one of them fails. */
function valuesOf({ failures, states }: Pick<PartialAggregate, "failures" | "states">): (Uint8Array | null)[] | null {
  try {
    return failures > 0 ? null : states.map((state) => state.compute())
  } catch {
    // A sum can fail. The coordinator computes it again if the query needs it, and handles the error.
    return null
  }
}

function writePosition({ token, key, prefix }: GroupPosition, out: ByteWriter): void {
  out.timestamp(token.high, token.low)
  out.uint16(key.length)
  out.bytes(key)
  writeClusteringSize(out, prefix.length)
  out.bytes(prefix)
}

function readPosition(reader: ByteReader): GroupPosition {
  const token = { high: reader.int32("token"), low: reader.uint32("token") }
  const key = reader.bytes(reader.uint16("key size"), "key")
  const size = readClusteringSize(reader, "prefix size")
  return { token, key, prefix: size === 0 ? NO_PREFIX : reader.bytes(size, "prefix"), side: 1 }
}
