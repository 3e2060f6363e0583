// Finds the writes that were sent again after the client could not know their outcome.
//
// The protocol does not mark retries, so the next request with the same text and values is only a candidate: an
// application that adds 1 to a counter sends the same request again without retrying anything. A candidate counts if
// 1. it has the same client timestamp, which drivers keep when they retry; or
// 2. the application never repeats the statement with the same values after a success; or
// 3. repeats follow failures so much sooner than they follow successes that chance does not explain it.
import type { ClientClocks } from "./client-clocks.ts"
import type { Request } from "./history.ts"

export interface Retry {
  readonly first: Request
  readonly retry: Request
}

/** The shortest default request timeout of the common drivers. A later response may have found no one waiting. */
const CLIENT_TIMEOUT_MS = 2000
const MAX_RETRY_DELAY_MICROS = 60_000_000
/** The accepted probability of taking a statement's ordinary repeats for retries. */
const MAX_CHANCE = 1e-5

/** A request, the next identical one that was executed, and the number of the statement's requests between them. */
interface Repeat {
  readonly first: Request
  readonly next: Request | null
  readonly distance: number
}

/** Returns the statement with its literals replaced by `?`, which groups the requests of unprepared statements. */
export function shapeOf(statement: string): string {
  return statement.replaceAll(
    /("(?:[^"]|"")*")|'(?:[^']|'')*'?|\$\$.*?\$\$|\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b|-?\b\d[\w.]*/gis,
    (_, name?: string) => name ?? "?",
  )
}

/** `isHarmful` says whether the second of two identical requests would show the mistake, if it were a retry. */
export function findRetries(
  requests: readonly Request[],
  clocks: ClientClocks,
  isHarmful: (first: Request, next: Request) => boolean,
): Retry[] {
  const isUncertain = (request: Request): boolean =>
    (request.response !== "ok" && request.response !== "not applied") ||
    clocks.delayMs(request) + (request.endMicros - request.startMicros) / 1000 >= CLIENT_TIMEOUT_MS
  const executed = requests.filter(({ writes, reads, selected }) => (writes ?? reads) && selected === undefined)
  const sentMicros = (request: Request): number => request.startMicros - clocks.delayMs(request) * 1000
  return [...Map.groupBy(executed, ({ statement }) => shapeOf(statement)).values()].flatMap((group) => {
    const repeats = repeatsOf(inSendingOrder(group, sentMicros)).map((repeat) =>
      repeat.next !== null && isHarmful(repeat.first, repeat.next)
        ? repeat
        : { ...repeat, next: null, distance: Infinity },
    )
    const applied = repeats.filter(({ first }) => first.effect !== "none")
    return chooseRetries(
      applied.filter(({ first }) => isUncertain(first)),
      applied.filter(({ first }) => !isUncertain(first)),
    )
  })
}

/** Requests with the same timestamp are attempts of one request, and stay in the order of their arrival. */
function inSendingOrder(requests: readonly Request[], sentMicros: (request: Request) => number): Request[] {
  const attempts = Map.groupBy(requests, ({ id, fingerprint, timestamp }) => `${fingerprint} ${timestamp ?? id}`)
  return [...attempts.values()].toSorted(([a], [b]) => sentMicros(a as Request) - sentMicros(b as Request)).flat()
}

function repeatsOf(requests: readonly Request[]): Repeat[] {
  const nextIndexes = new Map<string, number>()
  const repeats: Repeat[] = []
  for (let index = requests.length - 1; index >= 0; index--) {
    const first = requests[index] as Request
    const nextIndex = nextIndexes.get(first.fingerprint) ?? Infinity
    repeats.push({ first, next: requests[nextIndex] ?? null, distance: nextIndex - index })
    // An attempt that was rejected, as with Unavailable, is skipped in favour of the attempt after it.
    if (first.effect !== "none" || first.response === "not applied") nextIndexes.set(first.fingerprint, index)
  }
  return repeats.toReversed()
}

function chooseRetries(failed: readonly Repeat[], succeeded: readonly Repeat[]): Retry[] {
  const keepsTimestamp = ({ first, next }: Repeat): boolean =>
    first.timestamp !== undefined && first.timestamp === next?.timestamp
  // Clients with coarse clocks give different requests the same timestamp.
  const areTimestampsUnique = !succeeded.some(keepsTimestamp)
  const distances = succeeded.map(({ distance }) => distance).filter((distance) => distance !== Infinity)
  const chanceOf = ({ distance }: Repeat): number =>
    distance === Infinity ? 1 : (distances.filter((each) => each <= distance).length + 1) / (succeeded.length + 1)
  const isSystematic = distances.length > 0 && combinedChance(failed.map(chanceOf)) < MAX_CHANCE
  return failed.flatMap((repeat) => {
    const { first, next } = repeat
    if (next === null || next.startMicros - first.endMicros > MAX_RETRY_DELAY_MICROS) return []
    const isRetry =
      distances.length === 0 ||
      (areTimestampsUnique && keepsTimestamp(repeat)) ||
      (isSystematic && chanceOf(repeat) < 0.5)
    return isRetry ? [{ first, retry: next }] : []
  })
}

/** Combines independent probabilities by Fisher's method, using the Chernoff bound on the gamma distribution's tail. */
function combinedChance(chances: readonly number[]): number {
  const count = chances.length
  const sum = chances.reduce((total, chance) => total - Math.log(chance), 0)
  return sum <= count ? 1 : Math.exp(count * Math.log(sum / count) + count - sum)
}
