// Finds retried conditional updates that were answered "not applied" because of their own first attempt. The proof is
// that the retry read a cell with the first attempt's ballot as its timestamp.
//
// The cluster cannot see what the application concludes, only signs that it checked the outcome: a serial read of the
// partition, or a later conditional update that names an id which the first attempt wrote. An update that only deletes
// is exempt, because what it was to delete is gone either way.
import type { ClientClocks } from "./client-clocks.ts"
import { type Occurrence, cellText, rowName, step } from "./finding.ts"
import { type History, type Request, cellId, firstFrom, partitionId } from "./history.ts"
import type { RecordedCell, RecordedPartition } from "../../../node/recording/request-record.ts"
import { type Retry, findRetries } from "./retries.ts"

/** A later serial read is not taken as a check of the outcome. A paused node may hold the read for seconds. */
const CHECK_WINDOW_MICROS = 15_000_000

/** Identical requests by fingerprint, in the order of arrival. */
type Attempts = ReadonlyMap<string, readonly Request[]>

export function findConditionalRetries(history: History, clocks: ClientClocks): Occurrence[] {
  const conditionals = history.requests.filter(({ tested }) => tested !== undefined)
  const attempts = Map.groupBy(history.requests, ({ fingerprint }) => fingerprint)
  const isHarmful = (first: Request, next: Request): boolean => ownCell(first, next) !== undefined
  return findRetries(conditionals, clocks, isHarmful).flatMap((pair): Occurrence[] => {
    const { first, retry } = pair
    const cell = ownCell(first, retry)
    const partition = first.writes?.[0]
    if (cell === undefined || partition === undefined) return []
    if (isReadSerially(history, attempts, partition, pair) || continuesAsOwner(history, partition, pair)) return []
    return [
      {
        kind: "conditional-retried",
        title: 'A conditional update was retried, and its own write answered "not applied"',
        request: retry,
        example: [
          step(first, `The update was applied: it wrote ${cellText(cell)} in ${rowName(partition, cell.row)}.`),
          step(retry, "The condition failed on the first attempt's own write, and no SERIAL read followed."),
        ],
        advice:
          'After a timeout, "not applied" does not mean that the update failed. Write a unique id with the update, ' +
          "and after an unknown outcome read the row at SERIAL to see whose id it holds. If the application already " +
          'compares the id in the "not applied" row, it is correct; the cluster cannot see that comparison.',
      },
    ]
  })
}

/** Returns a live cell of `first` that the "not applied" `retry` read, preferably one with a value to show. */
function ownCell(first: Request, retry: Request): RecordedCell | undefined {
  if (retry.response !== "not applied") return undefined
  const version = (cell: RecordedCell): string => `${cellId(cell)} ${cell.timestamp}`
  const read = new Set(retry.reads?.flatMap(({ cells }) => cells.map(version)))
  const own = first.writes?.flatMap(({ cells }) => cells).filter((cell) => read.has(version(cell))) ?? []
  // Text, which is in quotes, usually names the owner.
  return own.find(({ value }) => value?.startsWith('"')) ?? own.findLast(({ value }) => value !== undefined)
}

/**
 * Whether the application tried a serial read soon after its last attempt at the update. During an outage, both can fail
 * for a long time. A failed attempt has no partition in its record, so it is recognized by its fingerprint.
 */
function isReadSerially(
  history: History,
  attempts: Attempts,
  partition: RecordedPartition,
  { first, retry }: Retry,
): boolean {
  const attemptsOf = (fingerprint: string): readonly Request[] => attempts.get(fingerprint) ?? []
  let untilMicros = retry.endMicros + CHECK_WINDOW_MICROS
  for (const { startMicros, endMicros } of attemptsOf(retry.fingerprint))
    if (startMicros < untilMicros) untilMicros = Math.max(untilMicros, endMicros + CHECK_WINDOW_MICROS)
  const { reads = [] } = history.partitions.get(partitionId(partition)) ?? {}
  const isSerialRead = ({ tested, consistency }: Request): boolean =>
    tested === undefined && consistency.endsWith("SERIAL")
  const fingerprints = new Set(
    reads.filter(({ request }) => isSerialRead(request)).map(({ request }) => request.fingerprint),
  )
  return [...fingerprints]
    .flatMap(attemptsOf)
    .some((read) => isSerialRead(read) && read.startMicros >= first.startMicros && read.startMicros < untilMicros)
}

function continuesAsOwner(history: History, partition: RecordedPartition, { first, retry }: Retry): boolean {
  const { writes = [] } = history.partitions.get(partitionId(partition)) ?? {}
  // Text and UUIDs are in quotes. Numbers are left out, because any client can read a version and name it.
  const ids = partition.cells.flatMap(({ value = "" }) => (/^".+"$/s.test(value) ? [value] : []))
  const next = writes
    .slice(firstFrom(writes, retry.endMicros))
    .find(({ request }) => request.tested !== undefined && request.fingerprint !== first.fingerprint)?.request
  const tested = partition.cells.filter(
    ({ column = "", value = "" }) => next?.tested?.includes(column) && ids.includes(value),
  )
  return tested.some(({ value = "" }) => next?.values.includes(value) || next?.statement.includes(value.slice(1, -1)))
}
