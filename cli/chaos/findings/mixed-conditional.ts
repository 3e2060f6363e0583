// Finds plain writes to data that conditional updates also use. Plain writes bypass Paxos and have timestamps from
// another clock, so either kind can silently undo the other.
//
// Only mixing that can conflict counts. The plain write must change a column that a nearby conditional update of the
// same row tests or writes, and must fall between conditional updates of that row, or overlap one. Seeding a row before
// the first conditional update, and cleaning up after the last, are therefore not findings.
import { ROW_RANGE, type RecordedCell, STATIC_ROW } from "../../../node/recording/request-record.ts"
import type { Occurrence } from "./finding.ts"
import { type Access, type History, type Request, firstFrom, isResetBetween } from "./history.ts"

/** Writes that are further apart than this are ordered correctly by any reasonable clocks. */
const MAX_DISTANCE_MICROS = 10_000_000
/** How many conditional updates on each side of a plain write are compared with it. */
const MAX_NEIGHBOURS = 100

export function findMixedWrites(history: History): Occurrence[] {
  const found: Occurrence[] = []
  for (const { reads, writes } of history.partitions.values()) {
    const conditionals = reads.filter(({ request }) => request.tested !== undefined)
    if (conditionals.length === 0) continue
    for (const write of writes) {
      if (write.request.tested !== undefined || write.request.effect !== "applied") continue
      const occurrence = mixingOf(history, write, conditionals)
      if (occurrence !== null) found.push(occurrence)
    }
  }
  return found
}

function mixingOf(history: History, { request, partition }: Access, conditionals: Access[]): Occurrence | null {
  const at = firstFrom(conditionals, request.endMicros)
  const neighbours = conditionals.slice(Math.max(0, at - MAX_NEIGHBOURS), at + MAX_NEIGHBOURS)
  const isNear = ({ startMicros }: Request): boolean =>
    Math.abs(startMicros - request.startMicros) < MAX_DISTANCE_MICROS
  for (const cell of partition.cells.toReversed()) {
    const rivals = neighbours.filter((each) => conflicts(cell, each)).map((each) => each.request)
    const before = rivals.findLast(({ startMicros }) => startMicros < request.endMicros)
    const after = rivals.find(({ endMicros }) => endMicros > request.startMicros)
    if (before === undefined || after === undefined || !(isNear(before) || isNear(after))) continue
    if (isResetBetween(history, partition.table, before, after)) continue
    return {
      kind: "mixed-conditional",
      title: "Conditional and plain writes were mixed on one row",
      request,
      isInferred: false,
      example: ({ step, rowName, cellText }) => [
        step(before, `This conditional update used ${rowName(partition, cell.row)}.`),
        step(request, `This plain write bypassed Paxos with ${cellText(cell)}.`),
        ...(after === before ? [] : [step(after, "This conditional update used the same row.")]),
      ],
      advice:
        "A plain write is not ordered with conditional updates, so it can undo one or be lost to one. Give every " +
        "write to these columns a condition, such as IF EXISTS or IF owner = ?.",
    }
  }
  return null
}

function conflicts(cell: RecordedCell, { request, partition }: Access): boolean {
  const { row, column } = cell
  if (row === undefined) return true
  if (row === ROW_RANGE) return false
  const written = request.writes?.flatMap(({ cells }) => cells) ?? []
  const isWritten = written.some(
    (each) => (each.row ?? row) === row && (column === undefined || (each.column ?? column) === column),
  )
  if (isWritten) return true
  const isRead =
    partition.cells.some((each) => each.row === row) ||
    (partition.covered === "all" ? row === "" || row === STATIC_ROW : partition.covered?.includes(row) === true)
  if (!isRead) return false
  return column === undefined || request.tested?.includes(column) === true
}
