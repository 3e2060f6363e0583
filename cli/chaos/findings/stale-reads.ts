// Finds reads that missed a write which had been acknowledged before they arrived.
//
// A read is stale only if the client could tell: it selected the column, and got something other than the newest
// acknowledged write. What it got must also not be explained by a later write (acknowledged or not), a TTL or a TRUNCATE.
import { ROW_MARKER, ROW_RANGE, type RecordedCell } from "../../../node/recording/request-record.ts"
import type { Occurrence, Wording } from "./finding.ts"
import { type Access, type History, type Request, cellId, encloses, enclosingIds, isResetBetween } from "./history.ts"

interface Version {
  readonly request: Request
  readonly cell: RecordedCell
}

const QUORUMS = new Set(["QUORUM", "SERIAL"])

export function findStaleReads(history: History): Occurrence[] {
  const found: Occurrence[] = []
  for (const { reads, writes } of history.partitions.values()) {
    const selects = reads.filter(({ request }) => request.selected && request.response === "ok" && !request.isCounter)
    if (selects.length === 0) continue
    const versions = new PartitionVersions(writes)
    for (const read of selects) {
      const missed = missedWrite(history, versions, read)
      if (missed !== null) found.push(describe(read, missed))
    }
  }
  return found
}

/** The writes to one partition, as they stand at a time that only moves forward. */
class PartitionVersions {
  /** The acknowledged write with the highest timestamp, by row and place. Partition deletions have no row. */
  readonly newest = new Map<string | undefined, Map<string, Version>>()
  /** All writes by place, highest timestamp first. */
  readonly #all: Map<string, Version[]>
  /** The acknowledged writes that are not yet in `newest`, last response first. */
  readonly #pending: Version[]

  constructor(writes: readonly Access[]) {
    const versions = writes.flatMap(({ request, partition }) => partition.cells.map((cell) => ({ request, cell })))
    const byTimestamp = versions.toSorted((a, b) => b.cell.timestamp - a.cell.timestamp)
    this.#all = Map.groupBy(byTimestamp, ({ cell }) => cellId(cell))
    this.#pending = versions
      .filter(({ request, cell }) => request.response === "ok" && isFinal(request, cell))
      .toSorted((a, b) => b.request.endMicros - a.request.endMicros)
  }

  advanceTo(micros: number): void {
    while ((this.#pending.at(-1)?.request.endMicros ?? Infinity) < micros) {
      const version = this.#pending.pop() as Version
      const { cell } = version
      const places = this.newest.get(cell.row) ?? new Map<string, Version>()
      this.newest.set(cell.row, places)
      if ((places.get(cellId(cell))?.cell.timestamp ?? -Infinity) <= cell.timestamp) places.set(cellId(cell), version)
    }
  }

  /** Whether a write with at least this timestamp, which `read` may have seen, makes `value` right for the place. */
  explains(place: RecordedCell, value: string | undefined, timestamp: number, read: Request): boolean {
    for (const id of [...enclosingIds(place), cellId({ row: ROW_RANGE, timestamp })]) {
      for (const { request, cell } of this.#all.get(id) ?? []) {
        if (cell.timestamp < timestamp) break
        if (request.startMicros < read.endMicros && liveValue(cell, read) === value) return true
      }
    }
    return false
  }
}

/** False for the cells of a conditional update's earlier rounds, which may not have been decided. */
function isFinal({ tested, writes = [] }: Request, cell: RecordedCell): boolean {
  return tested === undefined || writes.at(-1)?.cells.includes(cell) === true
}

function liveValue({ value, expiresAt = Infinity }: RecordedCell, { nowSeconds = 0 }: Request): string | undefined {
  return expiresAt > nowSeconds ? value : undefined
}

interface Miss {
  readonly write: Version
  /** The live cell that the read returned instead, if any. */
  readonly seen: RecordedCell | undefined
}

function missedWrite(history: History, versions: PartitionVersions, { request, partition }: Access): Miss | null {
  versions.advanceTo(request.startMicros)
  const byRow = Map.groupBy(partition.cells, ({ row }) => row)
  const { covered = [] } = partition
  const rows = new Set([...byRow.keys(), ...(covered === "all" ? versions.newest.keys() : covered)])
  for (const row of rows) {
    if (row === undefined || row === ROW_RANGE) continue
    const cells = [...(byRow.get(row) ?? []), ...(byRow.get(undefined) ?? [])]
    const written = [row, undefined].flatMap((each) => [...(versions.newest.get(each)?.values() ?? [])])
    for (const write of written.toReversed()) {
      const miss = compare(versions, write, cells, request)
      if (miss === null || mustOverlap(write.request, request)) continue
      if (!isResetBetween(history, partition.table, write.request, request)) return miss
    }
  }
  return null
}

/** Compares one acknowledged write with the cells that a read found in its row. */
function compare(versions: PartitionVersions, write: Version, cells: RecordedCell[], read: Request): Miss | null {
  const { cell } = write
  if (cells.some((each) => encloses(each, cell) && each.timestamp >= cell.timestamp)) return null
  const live = cells.filter(
    (each) =>
      liveValue(each, read) !== undefined &&
      !cells.some((other) => other.value === undefined && encloses(other, each) && other.timestamp >= each.timestamp),
  )
  const isVisible = ({ column = "" }: RecordedCell): boolean =>
    column === ROW_MARKER || !!read.selected?.includes(column)
  const older = live.filter((each) => encloses(cell, each) && each.timestamp < cell.timestamp && isVisible(each))
  if (cell.column === ROW_MARKER && live.length > 0) return null
  // A marker that should be gone shows only if no newer write keeps the row alive.
  const stale = older.filter(
    ({ column }) => column !== ROW_MARKER || live.every((each) => each.timestamp < cell.timestamp),
  )
  const seen = stale.findLast((each) => !versions.explains(each, each.value, cell.timestamp, read))
  if (seen !== undefined) return { write, seen }
  const isMissing = older.length === 0 && isVisible(cell) && liveValue(cell, read) !== undefined
  return isMissing && !versions.explains(cell, undefined, cell.timestamp, read) ? { write, seen: undefined } : null
}

/** If the two levels share a replica, a missed write was lost by the cluster, which is not the application's mistake. */
function mustOverlap({ consistency: written }: Request, { consistency: read }: Request): boolean {
  return written === "ALL" || (read === "ALL" && written !== "ANY") || (QUORUMS.has(written) && QUORUMS.has(read))
}

function describe({ request, partition }: Access, { write, seen }: Miss): Occurrence {
  const delayMs = Math.round((request.startMicros - write.request.endMicros) / 1000)
  const result = (cellText: Wording["cellText"]): string =>
    seen === undefined ? "did not find it" : `still returned ${cellText(seen)}`
  return {
    kind: "stale-read",
    title: `A read at ${request.consistency} returned older data than a write acknowledged at ${write.request.consistency}`,
    request,
    isInferred: false,
    example: ({ step, rowName, cellText }) => [
      step(write.request, `It wrote ${cellText(write.cell)} in ${rowName(partition, write.cell.row)}.`),
      step(request, `The read arrived ${delayMs} ms after that response, and ${result(cellText)}.`),
    ],
    advice:
      "A read sees every acknowledged write only if the replicas of the two consistency levels must overlap. Write " +
      "and read at QUORUM, or at LOCAL_QUORUM within one data centre.",
  }
}
