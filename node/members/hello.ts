// What two members tell each other before they exchange anything else. Each side judges the other's hello
// (peer-checks.ts) and reports its verdict in its own hello. It travels as JSON: over the link as VERB.hello, or inside
// the question and answer of member-question.ts where there is no link.
import type { History } from "../metadata/history.ts"
import type { DiskRun } from "./disk-age.ts"

export interface Hello {
  readonly hostId: string
  /** The sender's internode address and port. */
  readonly endpoint: string
  /** The latest starts on the sender's disk. The last one is the running process. */
  readonly runs: readonly DiskRun[]
  readonly history: History
  /** The sender knows a leader of the metadata log. */
  readonly hasLeader: boolean
  /** How many nodes vote on that log. */
  readonly voters: number
  /** For how long the sender has been in service without interruption (attendance.ts). */
  readonly servedSeconds: number
  /** The operator chose to serve from this disk even if it is stale. */
  readonly isKept: boolean
  /** Once the sender has judged the receiver: its refusal, or the id of the run that it admits. */
  readonly verdict?: Verdict
  readonly admittedRun?: number
}

/**
 * left: the node was removed. diverged: its metadata log is a different one. old: its disk is an earlier copy.
 * away: deletions that it missed may have been purged.
 */
export type Staleness = "left" | "diverged" | "old" | "away"

export interface Verdict {
  readonly why: Staleness
  /** The id of the receiver's run that was judged. */
  readonly run: number
  /** All other owners are up and store writes, and have a leader, so that a replacement can join and copy every range. */
  readonly areOthersUp: boolean
}

/** Null: the text is not a hello. */
export function parseHello(text: unknown): Hello | null {
  try {
    const hello = JSON.parse(String(text)) as Hello
    const {
      hostId,
      endpoint,
      runs,
      history: { epoch, term, timelines = [] },
      servedSeconds,
    } = hello
    const numbers = [
      epoch,
      term,
      servedSeconds,
      ...runs.flatMap(({ id, startAge }) => [id, startAge]),
      ...timelines.map(({ id }) => id),
    ]
    const isComplete = typeof hostId === "string" && typeof endpoint === "string" && runs.length > 0
    return isComplete && numbers.every(Number.isFinite) ? hello : null
  } catch {
    return null
  }
}

export function runOf({ runs }: Hello): DiskRun {
  return runs.at(-1) as DiskRun
}

/** This node's hello to a peer that it has judged. */
export function answerTo(peer: Hello, own: Hello, verdict: Verdict | null): Hello {
  return verdict === null ? { ...own, admittedRun: runOf(peer).id } : { ...own, verdict }
}
