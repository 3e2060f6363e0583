// Finds acknowledged writes that had no effect, because an earlier write carried a later timestamp from a client's clock.
//
// A write that was merely delayed or retried also arrives with an old timestamp, but it is concurrent with the write
// that supersedes it. So there must be evidence against a clock: the earlier write's timestamp was still in the future when
// the later one arrived, or the later one's connection is behind in all its requests. USING TIMESTAMP is deliberate.
import { ROW_MARKER, type RecordedCell } from "../../../node/recording/request-record.ts"
import { type ClientClocks, apparentOffsetMs } from "./client-clocks.ts"
import type { Occurrence } from "./finding.ts"
import { type Access, type History, type Request, cellId, enclosingIds, isResetBetween } from "./history.ts"

/** Arrival times are rounded to milliseconds, and drivers count up within a millisecond. */
const ROUNDING_MS = 5
/** A clock that seems less far behind than this may only be a slow connection. */
const MIN_LAG_MS = 250

interface Version extends Access {
  readonly cell: RecordedCell
}

export function findLostWrites(history: History, clocks: ClientClocks): Occurrence[] {
  const found: Occurrence[] = []
  for (const { writes } of history.partitions.values()) {
    const versions = writes.filter(({ request }) => isClientTimed(request)).flatMap(clientTimedCells)
    const pending = versions.toSorted((a, b) => b.request.endMicros - a.request.endMicros)
    const newest = new Map<string, Version>()
    for (const version of versions) {
      while ((pending.at(-1)?.request.endMicros ?? Infinity) < version.request.startMicros) {
        const done = pending.pop() as Version
        const places = done.cell.value === undefined ? [cellId(done.cell)] : enclosingIds(done.cell).map(liveId)
        for (const id of places)
          if ((newest.get(id)?.cell.timestamp ?? -Infinity) < done.cell.timestamp) newest.set(id, done)
      }
      const winner = rivalIds(version.cell)
        .map((id) => newest.get(id))
        .find((rival) => rival !== undefined && supersedes(rival, version, clocks))
      if (winner !== undefined && !isResetBetween(history, version.partition.table, winner.request, version.request))
        found.push(describe(winner, version))
    }
  }
  return found
}

/** The key under which the newest live cell in or below a place is kept. Tombstones are kept under their own place. */
function liveId(id: string): string {
  return `live ${id}`
}

/** A live cell loses to a live cell in its place and to the tombstones above it. A tombstone loses to live cells. */
function rivalIds(cell: RecordedCell): string[] {
  return [liveId(cellId(cell)), ...(cell.value === undefined ? [] : enclosingIds(cell))]
}

function isClientTimed(request: Request): boolean {
  return request.response === "ok" && !request.tested && !request.isCounter && apparentOffsetMs(request) !== null
}

/** An assignment to a collection deletes the old elements one microsecond before the request's timestamp. */
function clientTimedCells({ request, partition }: Access): Version[] {
  return partition.cells
    .filter(({ timestamp, value }) => [0, value === undefined ? 1 : 0].includes((request.timestamp ?? NaN) - timestamp))
    .toSorted((a, b) => Number(a.column === ROW_MARKER) - Number(b.column === ROW_MARKER))
    .map((cell) => ({ request, partition, cell }))
}

function supersedes(earlier: Version, later: Version, clocks: ClientClocks): boolean {
  if (earlier.cell.timestamp <= later.cell.timestamp || earlier.cell.value === later.cell.value) return false
  if (earlier.request.fingerprint === later.request.fingerprint) return false
  if (earlier.cell.timestamp / 1000 > later.request.atMs + ROUNDING_MS) return true
  const sentMicros = later.request.startMicros - clocks.delayMs(later.request) * 1000
  return (clocks.offsetMs(later.request) ?? 0) < -MIN_LAG_MS && sentMicros > earlier.request.endMicros
}

function describe(winner: Version, { request, partition, cell }: Version): Occurrence {
  const clockText = (each: Request): string => {
    const offsetMs = Math.round(apparentOffsetMs(each) ?? 0)
    return `a timestamp ${Math.abs(offsetMs)} ms ${offsetMs > 0 ? "ahead of" : "behind"} the real time`
  }
  return {
    kind: "client-clock",
    title: "A write was lost to an earlier one because of client clocks",
    request,
    isInferred: false,
    example: ({ step, rowName, cellText }) => [
      step(
        winner.request,
        `It wrote ${cellText(winner.cell)} in ${rowName(partition, winner.cell.row)}, with ${clockText(winner.request)}.`,
      ),
      step(request, `It came later, but with ${clockText(request)}, so ${cellText(cell)} was lost.`),
    ],
    advice:
      "The write with the highest timestamp wins, and drivers take timestamps from the client's clock. Synchronize " +
      "the clients' clocks, or use conditional updates where the order of writes matters.",
  }
}
