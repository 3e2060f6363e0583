// The hello: the handshake message that two members exchange before anything else. Each side checks the other's hello
// for stale data (peer-checks.ts) and reports its verdict in its own hello.
//
// A hello is sent over the link as VERB.hello or, where there is no link, inside the request and response of
// member-request.ts. Hello and Verdict are serialized as JSON; property names are part of the format.
import type { History } from "../metadata/history.ts"
import type { DiskRun } from "./disk-age.ts"

export interface Hello {
  readonly hostId: string
  /** The sender's internode address and port. */
  readonly endpoint: string
  /** The number of the sender's release. */
  readonly release: number
  /**
   * The latest runs (starts of the node, see disk-age.ts) on the sender's disk. The last one is the running process.
   */
  readonly runs: readonly DiskRun[]
  /** A summary of the sender's metadata log (the Raft log of schema and membership), to detect diverged logs. */
  readonly history: History
  /** The sender knows a leader of the metadata log. */
  readonly hasLeader: boolean
  /** The number of voters of the sender's metadata log. */
  readonly voters: number
  /** The sender was started with --on-stale-data keep, so it serves from its disk even if that is stale. */
  readonly isKept: boolean
  /**
   * Once the sender has checked the receiver, it sets either `verdict` (a rejection) or `admittedRun` (the id of the
   * receiver's run that it admits).
   */
  readonly verdict?: Verdict
  readonly admittedRun?: number
}

/**
 * Why a node's data directory is rejected.
 *
 * - "left": the node was removed from the cluster.
 * - "diverged": its metadata log has diverged from the peer's.
 * - "old": its disk is an earlier copy.
 * - "away": its peers may have purged tombstones that it missed (../migrations/stale-at-upgrade.ts).
 */
export type Staleness = "left" | "diverged" | "old" | "away"

export interface Verdict {
  readonly why: Staleness
  /** The id of the receiver's run that was judged. */
  readonly run: number
  /** Set if the receiver is a duplicate (duplicate.ts): the address and port at which its host id still answers. */
  readonly holder?: string
}

/** Returns null if the text is not a valid hello. */
export function parseHello(text: unknown): Hello | null {
  try {
    const hello = JSON.parse(String(text)) as Hello
    const {
      hostId,
      endpoint,
      runs,
      history: { epoch, term, timelines = [] },
    } = hello
    const numbers = [
      epoch,
      term,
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

/** Returns this node's hello with its verdict on the peer attached. A null verdict admits the peer. */
export function helloWithVerdict(peer: Hello, own: Hello, verdict: Verdict | null): Hello {
  return verdict === null ? { ...own, admittedRun: runOf(peer).id } : { ...own, verdict }
}
