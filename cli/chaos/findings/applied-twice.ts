// Finds retried writes of which both attempts took effect. Idempotence is judged by the cells, not by the statement: a
// retry is harmless if it overwrites what the first attempt wrote, even with another value of now().
import type { Occurrence, Wording } from "./finding.ts"
import type { RecordedCell, RecordedPartition } from "../../../node/recording/request-record.ts"
import type { ClientClocks } from "./client-clocks.ts"
import {
  type History,
  type Request,
  cellId,
  enclosingIds,
  finalWrites,
  isResetBetween,
  partitionId,
} from "./history.ts"
import { OperationCounts } from "./operation-counts.ts"
import { type Retry, findRetries, possibleRetries, writesByShape } from "./retries.ts"

interface WrittenCell {
  readonly partition: RecordedPartition
  readonly cell: RecordedCell
}

export interface AppliedTwice {
  readonly occurrences: Occurrence[]
  /** For each statement without an occurrence, the repeats that may be either retries or new operations. */
  readonly undecided: Occurrence[][]
}

export function findAppliedTwice(history: History, clocks: ClientClocks): AppliedTwice {
  const rule = { isHarmful: (first: Request, next: Request): boolean => duplicateOf(first, next) !== null }
  const describe = (retry: Retry): Occurrence[] => describeAppliedTwice(history, retry)
  const counts = new OperationCounts(history.requests)
  const undecided: Occurrence[][] = []
  const occurrences = writesByShape(history.requests).flatMap((group) => {
    const retries = findRetries(group, clocks, rule).flatMap(describe)
    if (retries.length > 0) return retries
    const repeats = possibleRetries(group, clocks, rule).flatMap(describe)
    if (repeats.length === 0 || counts.succeedsOnceEach(group)) return repeats
    undecided.push(repeats)
    return []
  })
  return { occurrences, undecided }
}

/** Returns an occurrence if both attempts took effect. */
export function describeAppliedTwice(history: History, { first, retry, isInferred }: Retry): Occurrence[] {
  const duplicate = duplicateOf(first, retry)
  if (duplicate === null || first.effect !== "applied" || retry.effect !== "applied") return []
  const [original, copy] = duplicate
  if (isResetBetween(history, copy.partition.table, first, retry)) return []
  const describe = ({ partition, cell }: WrittenCell, { rowName, cellText, valueText }: Wording): string =>
    `${first.isCounter ? `added ${valueText(cell)} to ${cell.column}` : `wrote ${cellText(cell)}`} in ${rowName(partition, cell.row)}`
  const lateness = first.response === "ok" ? "The response came late. " : ""
  return [
    {
      kind: "applied-twice",
      title: "A write that is not idempotent was retried and applied twice",
      request: retry,
      isInferred,
      example: (wording) => [
        wording.step(first, `${lateness}The write was applied: it ${describe(original, wording)}.`),
        wording.step(retry, `The retry was applied too: it ${describe(copy, wording)}.`),
      ],
      advice:
        "A write that timed out or lost its connection may have been applied. Do not retry it, or make it " +
        "idempotent: generate ids in the application, and use a set or one row per event instead of a list or counter.",
    },
  ]
}

/** Returns a cell of each request that adds to the other's effect instead of replacing it, or null if there is none. */
function duplicateOf(first: Request, second: Request): readonly [WrittenCell, WrittenCell] | null {
  const [firstCells, secondCells] = [cellsOf(first), cellsOf(second)]
  const isIncrement = ({ cell }: WrittenCell): boolean => cell.value !== undefined && cell.value !== "0"
  const original = first.isCounter ? firstCells.find(isIncrement) : survivor(firstCells, secondCells, true)
  const copy = first.isCounter ? secondCells.find(isIncrement) : survivor(secondCells, firstCells, false)
  return original === undefined || copy === undefined ? null : [original, copy]
}

function cellsOf(request: Request): WrittenCell[] {
  return finalWrites(request).flatMap((partition) => partition.cells.map((cell) => ({ partition, cell })))
}

/** Returns one of `cells` in a place that `others` do not write or, if `canBeDeleted`, do not delete either. */
function survivor(
  cells: readonly WrittenCell[],
  others: readonly WrittenCell[],
  canBeDeleted: boolean,
): WrittenCell | undefined {
  const places = new Set(others.map(({ partition, cell }) => partitionId(partition) + cellId(cell)))
  return cells.find(({ partition, cell }) => {
    const ids = canBeDeleted ? enclosingIds(cell) : [cellId(cell)]
    return !ids.some((id) => places.has(partitionId(partition) + id))
  })
}
