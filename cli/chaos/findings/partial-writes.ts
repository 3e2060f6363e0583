// Finds operations that write two tables with separate requests, and that an error left with only one of them written.
// Nothing is reported if any request may have completed the operation, or if the written row was changed afterwards.
import type { Occurrence } from "./finding.ts"
import type { FollowUp, FollowUps } from "./follow-ups.ts"
import { type History, type Request, finalWrites, isAnswered, laterWritesTo } from "./history.ts"
import { keyParts, plainText, termsOf } from "./values.ts"

/** Whether a request may have written all of the values to one of the tables that `like` writes. */
type IsWritten = (like: Request, values: readonly string[], sinceMicros: number) => boolean

export function findPartialWrites(history: History, followUps: FollowUps): Occurrence[] {
  if (history.requests.every(isAnswered)) return []
  const isWritten = writtenValues(history)
  const reported = new Set<Request>()
  return history.requests.flatMap((request) =>
    followUps.of(request).flatMap((followUp) => {
      const half = halfOf(request, followUp, isWritten)
      if (half === null || reported.has(half.stored)) return []
      const { stored } = half
      if (finalWrites(stored).some((written) => laterWritesTo(history, stored, written).length > 0)) return []
      reported.add(stored)
      return [describe(half)]
    }),
  )
}

interface Half {
  readonly stored: Request
  /** The failed attempt at the other write or, if there was none, a request from another operation. */
  readonly missing: Request
  readonly wasAttempted: boolean
}

function halfOf(request: Request, followUp: FollowUp, isWritten: IsWritten): Half | null {
  const { sample, mayBeUnrelated } = followUp
  // A counter cannot be in a batch with other writes, and cannot be retried safely either.
  if ([request, sample].some(({ isCounter, isTransaction }) => isCounter || isTransaction)) return null
  if (mayBeUnrelated || sample.targets?.some((table) => request.targets?.includes(table))) return null
  const [peers, partners] = [followUp.peersOf(request), followUp.partnersOf(request)]
  if (peers.at(-1) !== request) return null
  const [first, second] = [peers, partners].map((attempts) => attempts.findLast(({ effect }) => effect === "applied"))
  const stored = first ?? second
  const others = first === undefined ? peers : partners
  if (stored === undefined || others.some(mayHaveWritten)) return null
  // Without an error, the application chose to leave out the other write.
  if ((others.length === 0 ? peers : others).some(isAnswered)) return null
  const missing = others.at(-1) ?? sample
  if (isWritten(missing, followUp.valuesOf(request), (peers[0] as Request).startMicros)) return null
  return { stored, missing, wasAttempted: others.length > 0 }
}

function mayHaveWritten({ effect, writes }: Request): boolean {
  return effect === undefined ? writes !== undefined : effect !== "none"
}

function writtenValues({ requests }: History): IsWritten {
  const entries = requests.filter(mayHaveWritten).flatMap((request) => {
    // The terms of a large batch are incomplete, but its cells are not.
    const stored = finalWrites(request).flatMap(({ key, cells }) => [
      ...[key, ...new Set(cells.map(({ row = "" }) => row))].flatMap(keyParts).map(([, value]) => value),
      ...cells.flatMap(({ value }) => value ?? []),
    ])
    const terms = new Set([...termsOf(request), ...stored.map(plainText)])
    return (request.isPartial ? [null] : [...terms]).map((term) => ({ term, terms, request }))
  })
  const byTerm = Map.groupBy(entries, ({ term }) => term)
  return (like, values, sinceMicros) =>
    [...(byTerm.get(values[0] ?? "") ?? []), ...(byTerm.get(null) ?? [])].some(
      ({ request, terms }) =>
        request.startMicros > sinceMicros &&
        request.targets?.some((table) => like.targets?.includes(table)) &&
        (request.isPartial || values.every((value) => terms.has(value))),
    )
}

function describe({ stored, missing, wasAttempted }: Half): Occurrence {
  const tables = missing.targets?.join(" and ")
  return {
    kind: "partial-write",
    title: "An error left only one of two related tables written",
    isInferred: true,
    request: stored,
    example: ({ step }) =>
      wasAttempted
        ? [step(stored, "The write was applied."), step(missing, `The matching write to ${tables} was never applied.`)]
        : [step(stored, `The write was applied, but the write to ${tables} that usually follows it was never sent.`)],
    advice:
      "Put both writes in a logged batch, retry each until it succeeds, or replace the second table with a " +
      "materialized view.",
  }
}
