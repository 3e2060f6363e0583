// Finds the writes that were sent again after the client could not know their outcome.
//
// The protocol does not mark retries, so the next request for the same operation is only a candidate: an application
// that adds 1 to a counter sends the same request again without retrying anything. A candidate counts if
// 1. it has the same client timestamp, which drivers keep when they retry (an inference if other requests share
//    timestamps too, but far less often); or
// 2. the application never repeats an operation after a success, but does so at once, or usually, after this error
//    (an inference if there are too few successes to compare with); or
// 3. repeats follow failures so much more often than successes that chance does not explain it. This is an inference.
//
// Distances are counted in requests and not in time, because an application may pause after an error without retrying.
import { shapeOf } from "../../../node/faults/statement-shape.ts"
import { chanceOfScores } from "./chance.ts"
import type { ClientClocks } from "./client-clocks.ts"
import { type Request, isAnswered } from "./history.ts"

export interface Retry {
  readonly first: Request
  readonly retry: Request
  readonly isInferred: boolean
}

export interface RetryRule {
  /** Whether the second of two requests for one operation would show the mistake, if it were a retry. */
  readonly isHarmful: (first: Request, next: Request) => boolean
  /** What all attempts of an operation have in common, or null to skip the request. The default is the fingerprint. */
  readonly operationOf?: (request: Request) => string | null
  /** True if two different operations easily look alike, so that case 2 needs several successes to compare with. */
  readonly isAmbiguous?: boolean
}

const MAX_RETRY_DELAY_MICROS = 60_000_000
/** The accepted bound on the probability of taking a statement's ordinary repeats for retries. Wider windows get less. */
const MAX_CHANCE = 1e-3
/** The numbers of following requests in which repeats are counted. Concurrency and backoff push a retry further away. */
const WINDOWS = [1, 2, 4, 8, 16, 32]
const MAX_WINDOW = 32
const MAX_IN_FLIGHT = 256
const MIN_SUCCESSES = 6
const MIN_EXPECTED_OVERLAPS = 1

interface Attempt {
  readonly request: Request
  readonly operation: string
  readonly hasFailed: boolean
  /** The next attempt at the same operation if it is harmful, and how many requests later it came. */
  next: Request | null
  distance: number
}

/** Groups the writes that were executed by their statement. */
export function writesByShape(requests: readonly Request[]): Request[][] {
  const executed = requests.filter(({ writes, reads, selected }) => (writes ?? reads) && selected === undefined)
  return [...Map.groupBy(executed, ({ statement }) => shapeOf(statement)).values()]
}

/** REQUIRES: `group` is one of `writesByShape`. */
export function findRetries(group: readonly Request[], clocks: ClientClocks, rule: RetryRule): Retry[] {
  const attempts = attemptsOf(group, clocks, rule)
  const failed = attempts.filter((each) => isApplied(each) && each.hasFailed)
  if (!failed.some(isRepeated)) return []
  const succeeded = attempts.filter((each) => isApplied(each) && !each.hasFailed)
  // Clients with coarse clocks give different requests the same timestamp.
  const areTimestampsUnique = !succeeded.some(keepsTimestamp)
  const areTimestampsKept =
    chanceOfScores(
      attempts.filter(isApplied).map((each) => ({ hasFailed: each.hasFailed, score: Number(resendsTimestamp(each)) })),
    ) < MAX_CHANCE
  const isOnlyAfterFailure = !succeeded.some(isRepeated) && (!rule.isAmbiguous || succeeded.length >= MIN_SUCCESSES)
  const isContended = group.some(({ response }) => response === "not applied")
  const isSystematic = followsFailures(attempts, rule, !isContended && hasOneSenderEach(attempts))
  return [...Map.groupBy(failed, ({ request }) => request.response).values()].flatMap((sameError) => {
    const repeated = sameError.filter(isRepeated)
    const isUsual = 2 * repeated.length >= sameError.length
    return repeated.flatMap((attempt) => {
      const [first, retry] = [attempt.request, attempt.next as Request]
      if (retry.startMicros - first.endMicros > MAX_RETRY_DELAY_MICROS) return []
      const isResentAtOnce = attempt.distance === 1 && first.fingerprint === retry.fingerprint
      const isLikely = isSystematic || (isOnlyAfterFailure && (isUsual || isResentAtOnce))
      const hasEnoughSuccesses = succeeded.length >= (isResentAtOnce ? 1 : MIN_SUCCESSES)
      const isEvident =
        (areTimestampsUnique && keepsTimestamp(attempt)) || (isLikely && isOnlyAfterFailure && hasEnoughSuccesses)
      const isRetry = isEvident || isLikely || (areTimestampsKept && resendsTimestamp(attempt))
      return isRetry ? [{ first, retry, isInferred: !isEvident }] : []
    })
  })
}

/** Pairs each failed request with the next one for the same operation, whether or not that is a retry. */
export function possibleRetries(group: readonly Request[], clocks: ClientClocks, rule: RetryRule): Retry[] {
  return attemptsOf(group, clocks, rule).flatMap(({ request, hasFailed, next }) =>
    hasFailed && next !== null && next.startMicros - request.endMicros <= MAX_RETRY_DELAY_MICROS
      ? [{ first: request, retry: next, isInferred: true }]
      : [],
  )
}

const isApplied = ({ request }: Attempt): boolean => request.effect !== "none"
const isRepeated = ({ next }: Attempt): boolean => next !== null
const keepsTimestamp = ({ request, next }: Attempt): boolean =>
  request.timestamp !== undefined && request.timestamp === next?.timestamp && request.fingerprint === next.fingerprint
const resendsTimestamp = (attempt: Attempt): boolean =>
  keepsTimestamp(attempt) && (attempt.next as Request).startMicros > attempt.request.endMicros

function attemptsOf(group: readonly Request[], clocks: ClientClocks, rule: RetryRule): Attempt[] {
  const { isHarmful, operationOf = ({ fingerprint }): string => fingerprint } = rule
  const attempts = inSendingOrder(group, clocks).flatMap((request): Attempt[] => {
    // An attempt that was rejected, as with Unavailable, is skipped in favour of the attempt after it.
    const operation = request.effect === "none" && !isAnswered(request) ? null : operationOf(request)
    if (operation === null) return []
    return [{ request, operation, hasFailed: clocks.isUncertain(request), next: null, distance: Infinity }]
  })
  const lastIndexes = new Map<string, number>()
  for (const [index, { request, operation }] of attempts.entries()) {
    const lastIndex = lastIndexes.get(operation) ?? -1
    const last = attempts[lastIndex]
    lastIndexes.set(operation, index)
    if (last === undefined || !isHarmful(last.request, request)) continue
    last.next = request
    last.distance = index - lastIndex
  }
  return attempts
}

/** Requests with the same timestamp are attempts of one request, and stay in the order of their arrival. */
function inSendingOrder(requests: readonly Request[], clocks: ClientClocks): Request[] {
  const sentMicros = (request: Request): number => request.startMicros - clocks.delayMs(request) * 1000
  const attempts = Map.groupBy(requests, ({ id, fingerprint, timestamp }) => `${fingerprint} ${timestamp ?? id}`)
  return [...attempts.values()].toSorted(([a], [b]) => sentMicros(a as Request) - sentMicros(b as Request)).flat()
}

function followsFailures(attempts: readonly Attempt[], { isHarmful }: RetryRule, ignoresDistance: boolean): boolean {
  const everRepeated = attempts
    .filter(isApplied)
    .map((each) => ({ hasFailed: each.hasFailed, score: Number(isRepeated(each)) }))
  if (chanceOfScores(everRepeated) < MAX_CHANCE) return true
  if (ignoresDistance) return false
  const repeats = attempts.flatMap((attempt, index) => {
    if (!isApplied(attempt)) return []
    const { request, operation, hasFailed } = attempt
    const offsets = attempts
      .slice(index + 1, index + MAX_IN_FLIGHT)
      .filter((later) => later.request.startMicros > request.endMicros)
      .slice(0, MAX_WINDOW)
      .flatMap((later, offset) => (later.operation === operation && isHarmful(request, later.request) ? offset : []))
    return [{ hasFailed, offsets }]
  })
  return WINDOWS.some((window) => {
    const scoreOf = (offsets: number[]): number => offsets.filter((offset) => offset < window).length
    return (
      chanceOfScores(repeats.map(({ hasFailed, offsets }) => ({ hasFailed, score: scoreOf(offsets) }))) <
      MAX_CHANCE / window
    )
  })
}

/**
 * Whether each thread seems to repeat an operation of its own: requests overlap, but equal ones never do. A thread that
 * skips some work after an error then sends its next request sooner, which is no retry.
 */
function hasOneSenderEach(attempts: readonly Attempt[]): boolean {
  const groups = [...Map.groupBy(attempts, ({ operation }) => operation).values()]
  const chanceOfEqual = groups.reduce((sum, { length }) => sum + (length / attempts.length) ** 2, 0)
  const overlaps = (list: readonly Attempt[]): number =>
    list.filter(({ request }, index) => (list[index + 1]?.request.startMicros ?? Infinity) < request.endMicros).length
  return overlaps(attempts) * chanceOfEqual >= MIN_EXPECTED_OVERLAPS && groups.every((group) => overlaps(group) === 0)
}
