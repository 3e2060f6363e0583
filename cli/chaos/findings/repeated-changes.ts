// Finds read-modify-write loops that started again after an unknown outcome, read their own write, and made the same
// change on top of it. The attempts have different values, so they are compared by what they add to the previous value.
import { CUT_SUFFIX, type RecordedPartition } from "../../../node/recording/request-record.ts"
import type { ClientClocks } from "./client-clocks.ts"
import type { Occurrence } from "./finding.ts"
import { type History, type Request, finalWrites, firstFrom, isResetBetween, partitionId } from "./history.ts"
import { findRetries, writesByShape } from "./retries.ts"
import {
  type ColumnValue,
  amountOf,
  columnValues,
  difference,
  isCurrentTime,
  looksGenerated,
  sizeOf,
} from "./values.ts"

/** How many of a partition's latest reads are searched for the previous value. */
const MAX_READS = 16

interface Change {
  readonly operation: string
  readonly hasGeneratedValue: boolean
  /** The ids that the request assigns, if its only other change is to increment a version. Otherwise empty. */
  readonly assignedIds: string
  readonly partition: RecordedPartition
  /** A column that the request added to. */
  readonly before: ColumnValue
  readonly after: ColumnValue
}

export function findRepeatedChanges(history: History, clocks: ClientClocks): Occurrence[] {
  return writesByShape(history.requests.filter(({ isCounter }) => !isCounter)).flatMap((group) => {
    if (!group.some((request) => clocks.isUncertain(request))) return []
    const changes = new Map(group.map((request) => [request, changeOf(history, request)]))
    const of = (request: Request): Change => changes.get(request) as Change
    return findRetries(group, clocks, {
      operationOf: (request) => changes.get(request)?.operation ?? null,
      isHarmful: (first, next) =>
        first.fingerprint !== next.fingerprint &&
        of(next).before.timestamp >= of(first).after.timestamp &&
        (of(first).assignedIds === "" || of(first).assignedIds !== of(next).assignedIds),
      isAmbiguous: [...changes].some(([{ tested }, change]) => tested === undefined || change?.hasGeneratedValue),
    })
      .filter(({ first, retry }) => !isResetBetween(history, of(first).partition.table, first, retry))
      .map(({ first, retry }) => describe(first, retry, of))
  })
}

function changeOf(history: History, request: Request): Change | null {
  const [partition] = finalWrites(request)
  if (partition === undefined || request.effect !== "applied") return null
  const { reads = [] } = history.partitions.get(partitionId(partition)) ?? {}
  const end = firstFrom(reads, request.startMicros)
  const earlier = reads.slice(Math.max(0, end - MAX_READS), end).map((read) => read.partition)
  const known = [...earlier, ...(request.reads ?? [])].flatMap(columnValues)
  const written = columnValues(partition)
  // An id that is generated for each attempt does not tell operations apart.
  const columns = written
    .filter(({ text, row }) => !isCurrentTime(text, request) && !isNewId(text, row, known, request))
    .map((after) => {
      const before = known.findLast(({ id, timestamp }) => id === after.id && timestamp < after.timestamp)
      return { after, before, added: before === undefined ? null : addedTo(before, after) }
    })
  // Incrementing a version twice does no harm.
  const growing = columns.filter(({ added }) => added !== null)
  const isVersion = ({ after, added }: (typeof columns)[number]): boolean =>
    added === "1" && request.tested?.includes(after.column) === true
  const main = growing.find((each) => columns.length === 1 || !isVersion(each))
  if (main?.before === undefined) return null
  const parts = columns.map(({ after, added }) => `${after.id} ${added === null ? `= ${after.text}` : `+ ${added}`}`)
  const ids = written.filter((each) => each !== main.after && !isCurrentTime(each.text, request))
  return {
    operation: [partitionId(partition), ...parts].join("\0"),
    hasGeneratedValue: columns.length < written.length,
    assignedIds: isVersion(main) ? ids.map(({ text }) => text).join() : "",
    partition,
    before: main.before,
    after: main.after,
  }
}

function isNewId(text: string, row: string, known: readonly ColumnValue[], request: Request): boolean {
  if (looksGenerated(row, request) && !known.some((each) => each.row === row)) return true
  return !text.includes(",") && looksGenerated(text, request)
}

/** Returns the amount or the suffix that was added, or null if the new value does not build on the old one. */
function addedTo(before: ColumnValue, after: ColumnValue): string | null {
  if (!after.isWhole || before.text === after.text) return null
  const amount = difference(amountOf(after), amountOf(before))
  if (!Number.isNaN(amount)) return String(amount)
  if (CUT_SUFFIX.test(after.text) || sizeOf(after) <= sizeOf(before)) return null
  const start = before.text.replace(/[\]}"]+$/, "")
  return after.text.startsWith(start) ? after.text.slice(start.length).replace(/^\W+/, "") : null
}

function describe(first: Request, retry: Request, of: (request: Request) => Change): Occurrence {
  return {
    kind: "change-repeated",
    title: "An update was computed again after an unknown outcome, and applied twice",
    isInferred: true,
    request: retry,
    example: ({ step, rowName, columnText }) => {
      const text = ({ partition, before, after }: Change): string =>
        `${columnText(before)} became ${columnText(after)} in ${rowName(partition, after.row)}`
      return [
        step(first, `The update was applied: ${text(of(first))}.`),
        step(retry, `The same change was made again: ${text(of(retry))}.`),
      ]
    },
    advice:
      "An update that timed out may have been applied. Give each operation one id, store it with a conditional " +
      "update, and look for it with a SERIAL read before starting again.",
  }
}
