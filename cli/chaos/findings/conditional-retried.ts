// Finds retried conditional updates that were answered "not applied" because of their own first attempt. The proof is
// that the retry read a cell with the first attempt's ballot as its timestamp.
//
// The cluster cannot see what the application concludes, only signs that it checked the outcome: a serial read of the
// partition, a later conditional update that names an id which the first attempt wrote, or the writes that usually follow
// a success. An update that only deletes is exempt, because what it was to delete is gone either way. The finding is an
// inference unless such usual writes exist and were left out. Creating a row with default values and then updating it
// is exempt too, because it does not matter which attempt created it.
import type { ClientClocks } from "./client-clocks.ts"
import type { Occurrence } from "./finding.ts"
import type { FollowUp, FollowUps } from "./follow-ups.ts"
import { type History, type Request, cellId, finalWrites, firstFrom, laterWritesTo, partitionId } from "./history.ts"
import { ROW_MARKER, type RecordedCell, type RecordedPartition } from "../../../node/recording/request-record.ts"
import { type Retry, findRetries, writesByShape } from "./retries.ts"
import { isCurrentTime, termsOf } from "./values.ts"

/** A later serial read is not taken as a check of the outcome. A paused node may hold the read for seconds. */
const CHECK_WINDOW_MICROS = 15_000_000
/** An application that goes on this often recognizes its own write. The rest may have been cut short. */
const MIN_CONTINUED_FRACTION = 0.8

/** Identical requests by fingerprint, in the order of arrival. */
type Attempts = ReadonlyMap<string, readonly Request[]>

export function findConditionalRetries(history: History, clocks: ClientClocks, followUps: FollowUps): Occurrence[] {
  const groups = writesByShape(history.requests)
  const attempts = Map.groupBy(history.requests, ({ fingerprint }) => fingerprint)
  return groups.flatMap((group) => {
    const [sample] = group as [Request]
    if (sample.tested === undefined) return []
    const usual = followUps.of(sample)
    const pairs = retriesOf(group, clocks, usual.length > 0)
    if (pairs.length === 0) return []
    if (usual.length === 0 && groups.some((other) => followsEveryWin(group, other))) return []
    const isInitialization = createsEqualRows(group)
    const abandoned = pairs
      .filter((pair) => usual.length === 0 || !usual.every((each) => isFollowed(pair, each)))
      .filter(({ first }) => !(isInitialization && isUpdatedNext(history, first)))
    if (pairs.length - abandoned.length >= MIN_CONTINUED_FRACTION * pairs.length) return []
    return abandoned.flatMap((pair) => {
      const partition = pair.first.writes?.[0] as RecordedPartition
      if (isReadSerially(history, attempts, partition, pair) || continuesAsOwner(history, partition, pair)) return []
      return [describe(pair, partition, usual.length > 0)]
    })
  })
}

/** Attempts that differ in the current time are weaker evidence, and count only if a follow-up can show the harm. */
function retriesOf(group: readonly Request[], clocks: ClientClocks, hasFollowUp: boolean): Retry[] {
  const isHarmful = (first: Request, next: Request): boolean => ownCell(first, next) !== undefined
  const identical = findRetries(group, clocks, { isHarmful })
  if (identical.length > 0 || !hasFollowUp) return identical
  const operationOf = (request: Request): string =>
    termsOf(request)
      .filter((term) => !isCurrentTime(`"${term}"`, request))
      .join("\0")
  return findRetries(group, clocks, { isHarmful, operationOf }).map(({ first, retry }) => ({
    first,
    retry,
    isInferred: true,
  }))
}

/** Whether the statement only creates rows with the same initial values, which do not say who created them. */
function createsEqualRows(group: readonly Request[]): boolean {
  if (group.some(({ tested = [] }) => tested.some((column) => column !== ROW_MARKER))) return false
  const contents = group.flatMap((request) =>
    finalWrites(request).map(({ cells }) =>
      cells.map(({ value = "" }) => (isCurrentTime(value, request) ? "" : value)).join("\0"),
    ),
  )
  return new Set(contents).size === 1
}

/** Whether the next write to the created row updates it. A lock is instead deleted, or expires and is created again. */
function isUpdatedNext(history: History, creation: Request): boolean {
  return finalWrites(creation).some((created) => {
    if (created.cells.some(({ expiresAt }) => expiresAt !== undefined)) return false
    const [next] = laterWritesTo(history, creation, created)
    return next?.partition.cells.some(({ value }) => value !== undefined) === true
  })
}

/** Whether the follow-up was sent before the next successful update that could account for it. */
function isFollowed({ first, retry }: Retry, { peersOf, partnersOf }: FollowUp): boolean {
  const partner = partnersOf(first).find(({ startMicros }) => startMicros > first.startMicros)
  const next = peersOf(first).find(({ startMicros, response }) => startMicros > retry.endMicros && response === "ok")
  if (partner !== undefined) return partner.startMicros < (next?.endMicros ?? Infinity)
  // The statement that begins each round of a loop seems to follow the previous round, but cannot follow the last one.
  const [earliest = first] = peersOf(first)
  const beginsRounds = partnersOf(first).some(({ endMicros }) => endMicros < earliest.startMicros)
  return beginsRounds && earliest !== first && next === undefined
}

/** Recognizes a follow-up that repeats none of the update's values, by its one success for each applied update. */
function followsEveryWin(updates: readonly Request[], others: readonly Request[]): boolean {
  const wins = updates.filter(({ effect }) => effect === "applied")
  const successes = others.filter(({ response }) => response === "ok")
  if (updates === others || wins.length !== successes.length) return false
  return wins.every((win, index) => win.startMicros < (successes[index] as Request).startMicros)
}

function describe({ first, retry, isInferred }: Retry, partition: RecordedPartition, hasFollowUp: boolean): Occurrence {
  const cell = ownCell(first, retry) as RecordedCell
  const sequel = hasFollowUp ? "the write that usually follows a success was not sent" : "no SERIAL read followed"
  return {
    kind: "conditional-retried",
    title: 'A conditional update was retried, and its own write answered "not applied"',
    isInferred: isInferred || !hasFollowUp,
    request: retry,
    example: ({ step, rowName, cellText }) => [
      step(first, `The update was applied: it wrote ${cellText(cell)} in ${rowName(partition, cell.row)}.`),
      step(retry, `The condition failed on the first attempt's own write, and ${sequel}.`),
    ],
    advice:
      'After a timeout, "not applied" does not mean that the update failed. Write a unique id with the update, and ' +
      'compare it with the id in the "not applied" row or in a SERIAL read.' +
      (hasFollowUp ? "" : " An application that already compares the row is correct; the cluster cannot see that."),
  }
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
