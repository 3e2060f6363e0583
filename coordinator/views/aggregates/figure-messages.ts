// Figures travel as ordinary reads do, with their timeouts, spare replicas and epochs.
//
// The question is a ReadCommand with `figures`, the level of the spans wanted, and one slice: a stretch of one group. A bound of the
// slice is the group's prefix where the stretch reaches the group's edge, else the clustering of a boundary.
//
// The answer is a read response (reads/read-response.ts) without partitions. Its rows are spans, one behind the other from the start of
// the stretch. There is at least one; the last ends early when the replica has done enough for one request. Big-endian:
//
//   u32  size           of the span, this field included
//   u16  endSize, end   its last clustering; empty: the group's end
//   16   fingerprint
//   u64  rows, u64 failures
//        a state for each aggregate of the view (cql/functions/accumulators.ts)
//
// Versions: the transport's handshake fixes them. A release without figures refuses the command, and the group's rows are read.
// What is bad about it: every replica sends figures, though those of one are used.
import { prefixOf } from "../../../cql/select/select-groups.ts"
import { ByteReader, ByteWriter, lastingCopy } from "../../../data/bytes.ts"
import { readClusteringSize, writeClusteringSize } from "../../../data/clustering-size.ts"
import { componentCount } from "../../../data/comparator.ts"
import type { RowSink } from "../../../data/local-store.ts"
import type { ClusteringSlice, ReadCommand } from "../../../data/read-command.ts"
import type { Token } from "../../../data/topology.ts"
import { groupDepth } from "../../../data/view-groups.ts"
import { Buffer, assert } from "../../../runtime/pure.ts"
import { replayResponse } from "../../reads/read-response.ts"
import type { Boundary, Span } from "./spans.ts"

/** Consecutive entries of one group. */
export interface Stretch {
  readonly token: Token
  readonly key: Buffer
  /** The clustering values that the group's entries share. */
  readonly prefix: Buffer
  readonly start: Boundary
  readonly end: Boundary
}

export interface SentSpan {
  readonly end: Boundary
  /** For EntryCounter.read. They begin with the fingerprint. */
  readonly figures: Buffer
}

/** Copies what it returns. REQUIRES: a command for figures. */
export function stretchOf({ table, target, slices }: ReadCommand): Stretch {
  const slice = slices?.[0]
  assert(target.kind === "partition" && slice !== undefined, "figures are asked of a slice of one partition")
  const depth = groupDepth(table)
  const boundary = (bound: Uint8Array): Boundary =>
    componentCount(bound, 0, bound.length) > depth ? lastingCopy(bound) : null
  const prefix = prefixOf(Buffer.from(slice.start), 0, depth)
  return {
    token: target.token,
    key: Buffer.from(target.key),
    prefix,
    start: boundary(slice.start),
    end: boundary(slice.end),
  }
}

export function sliceOf({ prefix, start, end }: Stretch): ClusteringSlice {
  return {
    start: Buffer.from(start ?? prefix),
    startInclusive: start === null,
    end: Buffer.from(end ?? prefix),
    endInclusive: true,
  }
}

export function sendSpans(spans: readonly Span[], sink: RowSink): void {
  const out = new ByteWriter()
  for (const { end, figures } of spans) {
    out.reset()
    out.uint32(0)
    writeClusteringSize(out, end?.length ?? 0)
    if (end !== null) out.bytes(end)
    figures.write(out)
    out.patchUint32(0, out.length)
    if (!sink.row(out.buffer, 0, out.length, true)) return
  }
}

/** Views of the response. Throws CorruptionError. */
export function receivedSpans(response: Buffer): SentSpan[] {
  const spans: SentSpan[] = []
  replayResponse(
    response,
    liveRows((bytes, from, to) => {
      const reader = new ByteReader(bytes, from + 4, to)
      const end = reader.bytes(readClusteringSize(reader, "size of a boundary"), "boundary")
      spans.push({ end: end.length === 0 ? null : end, figures: reader.bytes(reader.remaining, "figures") })
    }),
  )
  if (spans.length === 0) new ByteReader(response).fail("a span")
  return spans
}

/** A sink that wants nothing else. */
export function liveRows(take: (bytes: Buffer, from: number, to: number) => void): RowSink {
  return {
    ignoresRangeTombstones: true,
    partition() {},
    rangeTombstone() {},
    partitionEnd() {},
    row(bytes, from, to, live) {
      if (live) take(bytes as Buffer, from, to)
      return true
    },
  }
}
