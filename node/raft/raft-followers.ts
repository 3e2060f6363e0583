// What a leader knows of each other node's log, and what it sends them: the leader's half of raft.ts.
//
//   state        what is sent                                           what comes next
//   probed       one message at a time, to find where the logs part     "appended": replicated. "mismatch": probed further back
//   replicated   every entry at once, without waiting for answers       "mismatch", or no answer: probed
//
// A node that lacks entries which the log here has no more is `behind`: it needs a whole metadata state.
import { assert } from "../../runtime/pure.ts"
import type { RaftLog } from "./raft-log.ts"
import type { RaftMessage } from "./raft-messages.ts"

/** After these a message is taken for lost. */
const LOST_TICKS = 3
const MAX_ENTRIES_PER_MESSAGE = 64
/**
 * An entry may hold the whole schema, and so many of those do not fit in a message. Measured as JSON, as they are sent.
 */
const MAX_CHARACTERS_PER_MESSAGE = 1 << 20

interface Follower {
  /** The log there is this one's, and durable, up to here. */
  match: number
  /** The next entry to send. */
  next: number
  isProbed: boolean
  /** The tick in which something went out that is still unanswered; null: nothing is. */
  sentAt: number | null
  heardAt: number
  confirmedRound: number
}

export interface FollowersOptions<Data> {
  readonly log: RaftLog<Data>
  say(to: number, message: RaftMessage<Data>): void
  /** The term and what is committed, as they are now. */
  now(): { readonly tick: number; readonly term: number; readonly commit: number }
}

export class Followers<Data> {
  readonly #options: FollowersOptions<Data>
  readonly #followers = new Map<number, Follower>()
  readonly behind = new Set<number>()

  constructor(options: FollowersOptions<Data>) {
    this.#options = options
  }

  clear(): void {
    this.#followers.clear()
    this.behind.clear()
  }

  /** From now on these get the log, and nobody else. */
  set(nodes: ReadonlySet<number>): void {
    for (const node of this.#followers.keys()) if (!nodes.has(node)) this.#followers.delete(node)
    const { log, now } = this.#options
    for (const node of nodes) {
      if (this.#followers.has(node)) continue
      this.#followers.set(node, {
        match: 0,
        next: log.lastIndex + 1,
        isProbed: true,
        sentAt: null,
        heardAt: now().tick,
        confirmedRound: 0,
      })
      this.#send(node)
    }
  }

  matchOf(node: number): number {
    return this.#followers.get(node)?.match ?? 0
  }
  confirmedRoundOf(node: number): number {
    return this.#followers.get(node)?.confirmedRound ?? 0
  }
  heardAt(node: number): number {
    return this.#followers.get(node)?.heardAt ?? -Infinity
  }

  /** Sends each node what it lacks, or, when it lacks nothing, what is committed. */
  sendAll(): void {
    for (const node of this.#followers.keys()) this.#send(node)
  }

  /** A heartbeat says how far the node's log is this one's; null: the node follows nobody, or somebody else. */
  heartbeat(from: number, match: number | null): void {
    const follower = this.#followers.get(from)
    if (follower === undefined) return
    const { log, now } = this.#options
    follower.heardAt = now().tick
    if (match === null) return
    follower.match = Math.max(follower.match, match)
    if (match >= log.lastIndex || (follower.sentAt !== null && now().tick - follower.sentAt < LOST_TICKS)) return
    // What was sent is lost, or the node was started anew and does not know yet that its log is this one's.
    this.#probe(from, follower)
  }

  /** The way to the node is open: what was sent before is lost, and need not be waited for. */
  reached(node: number): void {
    const follower = this.#followers.get(node)
    if (follower !== undefined && follower.match < this.#options.log.lastIndex) this.#probe(node, follower)
  }

  #probe(node: number, follower: Follower): void {
    // Of a log that nothing is known of most is likely to be there.
    follower.next = (follower.match === 0 ? this.#options.log.lastIndex : follower.match) + 1
    follower.isProbed = true
    follower.sentAt = null
    this.#send(node)
  }

  answered(from: number, message: RaftMessage<Data> & { readonly kind: "appended" | "mismatch" | "confirmed" }): void {
    const follower = this.#followers.get(from)
    if (follower === undefined) return
    follower.heardAt = this.#options.now().tick
    switch (message.kind) {
      case "confirmed":
        follower.confirmedRound = Math.max(follower.confirmedRound, message.round)
        return
      case "appended":
        follower.match = Math.max(follower.match, message.match)
        follower.next = Math.max(follower.next, follower.match + 1)
        follower.isProbed = false
        follower.sentAt = null
        if (follower.next <= this.#options.log.lastIndex) this.#send(from)
        return
      case "mismatch":
        // The answer to an earlier question, which came late.
        if (
          message.previousIndex <= follower.match ||
          (follower.isProbed && message.previousIndex !== follower.next - 1)
        )
          return
        follower.next = Math.max(follower.match, Math.min(message.hint, message.previousIndex - 1)) + 1
        follower.isProbed = true
        follower.sentAt = null
        this.#send(from)
    }
  }

  #send(node: number): void {
    const follower = this.#followers.get(node)
    assert(follower !== undefined, "only who follows gets entries")
    if (follower.isProbed && follower.sentAt !== null) return
    const { log, say, now } = this.#options
    const previousIndex = follower.next - 1
    const previousTerm = log.termAt(previousIndex)
    follower.sentAt ??= now().tick
    if (previousTerm === null) {
      follower.isProbed = true
      this.behind.add(node)
      return
    }
    const entries = firstThatFit(log.from(follower.next, MAX_ENTRIES_PER_MESSAGE))
    const { term, commit } = now()
    say(node, { kind: "append", term, previousIndex, previousTerm, entries, commit })
    if (!follower.isProbed) follower.next += entries.length
  }
}

/** The first entry is sent however large it is. */
function firstThatFit<Entry>(entries: Entry[]): Entry[] {
  if (entries.length <= 1) return entries
  let characters = 0
  const end = entries.findIndex((entry) => (characters += JSON.stringify(entry).length) > MAX_CHARACTERS_PER_MESSAGE)
  return end < 0 ? entries : entries.slice(0, Math.max(1, end))
}
