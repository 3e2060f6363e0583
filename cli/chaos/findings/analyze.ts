// Turns the requests that the nodes recorded (--record-requests) into findings about the application. Each rule is in a
// file of its own, and marks as inferred what the records do not prove.
import { shapeOf } from "../../../node/faults/statement-shape.ts"
import { findAppliedTwice } from "./applied-twice.ts"
import { ClientClocks } from "./client-clocks.ts"
import { findConditionalRetries } from "./conditional-retried.ts"
import { findEarlyViewReads } from "./early-view-reads.ts"
import { type Finding, type Occurrence, Wording } from "./finding.ts"
import { FollowUps } from "./follow-ups.ts"
import { type Request, isAnswered, loadHistory } from "./history.ts"
import { findLostUpdates } from "./lost-updates.ts"
import { findLostWrites } from "./lost-writes.ts"
import { findMixedWrites } from "./mixed-conditional.ts"
import { findNewIds } from "./new-ids.ts"
import { findPartialWrites } from "./partial-writes.ts"
import { findRepeatedChanges } from "./repeated-changes.ts"
import { Secrets } from "./secrets.ts"
import { findStaleReads } from "./stale-reads.ts"

export type { Finding }

const MAX_ERRORS = 1000
const MAX_FINDINGS_PER_KIND = 20

export interface ClientError {
  /** The time of the response, in milliseconds since 1970. */
  readonly atMs: number
  /** The name of the node's data directory, such as node2. */
  readonly node: string
  /** The error's name, such as WriteTimeout, or NoResponse if the connection closed first. */
  readonly type: string
  readonly statement: string
}

export interface Analysis {
  readonly requests: number
  /** False if a file reached its size limit or a request was too large to record, so that findings may be missing. */
  readonly isComplete: boolean
  /** The errors in order of time. If there are too many, an even sample of them. */
  readonly errors: readonly ClientError[]
  /** The number of all errors, by type. */
  readonly errorCounts: Readonly<Record<string, number>>
  readonly findings: readonly Finding[]
  /** The writes that were applied twice if the requests that followed their failures were retries, which is not known. */
  readonly undecided: readonly Pick<Finding, "statement" | "count">[]
  /** The reads of asynchronous views that came right after a write to their tables, without a wait. */
  readonly earlyViewReads: readonly (Pick<Finding, "statement" | "count"> & { readonly view: string })[]
}

/** Analyzes the requests that arrived from `sinceMs` on. REQUIRES: all nodes ran on this machine. */
export async function analyze(
  dataDirectories: readonly string[],
  sinceMs = 0,
  secrets = new Secrets(),
): Promise<Analysis> {
  const history = await loadHistory(dataDirectories, sinceMs)
  const clocks = new ClientClocks(history.requests)
  const followUps = new FollowUps(history.requests)
  secrets.learn(history.requests)
  const appliedTwice = findAppliedTwice(history, clocks)
  const occurrences = [
    appliedTwice.occurrences,
    findNewIds(history, clocks),
    findRepeatedChanges(history, clocks),
    findConditionalRetries(history, clocks, followUps),
    findLostUpdates(history, clocks),
    findPartialWrites(history, followUps),
    findStaleReads(history),
    findMixedWrites(history),
    findLostWrites(history, clocks),
  ]
  return {
    requests: history.requests.length,
    isComplete: history.isComplete,
    ...errorsOf(history.requests, secrets),
    findings: occurrences.flatMap((each) => findingsOf(each, secrets)),
    undecided: findingsOf(appliedTwice.undecided.flat(), secrets).map(({ statement, count }) => ({ statement, count })),
    earlyViewReads: findEarlyViewReads(history.requests)
      .slice(0, MAX_FINDINGS_PER_KIND)
      .map(({ view, reads }) => ({ view, statement: secrets.statement(reads[0] as Request), count: reads.length })),
  }
}

/** Merges the occurrences of each statement into one finding, whose example is the earliest of the most certain. */
function findingsOf(occurrences: readonly Occurrence[], secrets: Secrets): Finding[] {
  const inOrder = occurrences.toSorted(
    (a, b) => Number(a.isInferred) - Number(b.isInferred) || a.request.startMicros - b.request.startMicros,
  )
  const groups = Map.groupBy(inOrder, ({ title, request }) => `${title}\0${shapeOf(request.statement)}`)
  return [...groups.values()]
    .map((group) => {
      const { kind, title, isInferred, request, example, advice } = group[0] as Occurrence
      const count = new Set(group.map((each) => each.request)).size
      const statement = secrets.statement(request)
      return { kind, title, isInferred, statement, count, example: example(new Wording(secrets)), advice }
    })
    .toSorted((a, b) => Number(a.isInferred) - Number(b.isInferred) || b.count - a.count)
    .slice(0, MAX_FINDINGS_PER_KIND)
}

function errorsOf(requests: readonly Request[], secrets: Secrets): Pick<Analysis, "errors" | "errorCounts"> {
  const failed = requests.filter((request) => !isAnswered(request))
  const stride = Math.ceil(failed.length / MAX_ERRORS)
  const errorCounts: Record<string, number> = {}
  for (const { response = "NoResponse" } of failed) errorCounts[response] = (errorCounts[response] ?? 0) + 1
  const errors = failed
    .filter((_, index) => index % stride === 0)
    .map((request) => ({
      atMs: request.atMs + Math.round((request.endMicros - request.startMicros) / 1000),
      node: request.node,
      type: request.response ?? "NoResponse",
      statement: secrets.statement(request),
    }))
    .toSorted((a, b) => a.atMs - b.atMs)
  return { errors, errorCounts }
}
