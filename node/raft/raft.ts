// Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014), which orders the changes of
// the cluster's metadata. It includes pre-vote, and a leader steps down when it loses its majority (Ongaro's thesis,
// 9.6 and 6.2).
//
//   role           what it does                          next role
//   follower       accepts entries from the leader       election timeout, if it is a voter: pre-candidate
//   pre-candidate  requests pre-votes; keeps its term    a majority grants them: candidate. Timeout: tries again
//   candidate      starts a term and requests votes      a majority grants them: leader. Timeout: pre-candidate
//   leader         appends and commits entries           no majority is reachable: follower
//
// A node becomes a follower whenever it sees a higher term. Members that are not voters (learners) are always
// followers.
//
// The class is a pure state machine: messages, heartbeats and ticks go in, and `takeOutput` returns what to save and
// send. Time is counted in ticks, so that a process that was paused does not conclude that its peers are down.
//
// INVARIANT: entries up to `commit` are the same on all nodes, and never change. Restored disks and forced recoveries
// can break it; metadata/history.ts detects that.
import { assert } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import { type LogEntry, type LogStart, RaftLog } from "./raft-log.ts"
import { Followers } from "./raft-followers.ts"
import type { Addressed, HardState, RaftMessage, RaftOutput, RaftHeartbeat } from "./raft-messages.ts"

/** The minimum election timeout. Each follower draws its own between this and twice as much. */
export const ELECTION_TICKS = 10
/** The maximum random delay of an election when it is already known that there is no leader. */
const SOON_TICKS = 4
/** The upper limit of the factor by which failed elections multiply the election timeout. */
const MAX_ELECTION_BACKOFF = 10

export type Role = "follower" | "preCandidate" | "candidate" | "leader"

/** The node's id, its source of randomness, and the state restored from its disk. */
export interface RaftOptions<Data> {
  readonly self: number
  readonly random: Random
  readonly hardState: HardState
  readonly start: LogStart
  readonly entries: readonly LogEntry<Data>[]
  readonly commit: number
}

export class Raft<Data> {
  readonly self: number
  readonly log: RaftLog<Data>
  /** Blocks campaigning. Set while a peer may have applied entries that this node would overwrite, or it is ailing. */
  isBehind = false
  readonly #random: Random
  readonly #timelineIds: Random
  readonly #followers: Followers<Data>
  #term: number
  #vote: number
  #role: Role = "follower"
  /** The current leader, or 0 if none is known. */
  #leader = 0
  #commit: number
  /** How far the log is known to match that of this term's leader. */
  #verified = 0
  #members: readonly number[] = []
  readonly #votes = new Set<number>()
  #round = 0
  #tick = 0
  #leaderHeardAt = 0
  /** The tick at which this node campaigns, unless it hears from a leader first. */
  #electionAt = Infinity
  /** The number of elections that this node has started since it last knew a leader. */
  #candidacies = 0
  /** The last durable log index, and the last durable term. */
  #saved: number
  #savedTerm: number
  #isHardStateNew = false
  #isStartNew = false
  #unsavedFrom: number
  #out: Addressed<Data>[] = []

  constructor({ self, random, hardState, start, entries, commit }: RaftOptions<Data>) {
    this.self = self
    this.#random = random
    this.#timelineIds = random.child("timelines")
    this.log = new RaftLog(start, entries)
    this.#term = Math.max(hardState.term, this.log.lastTerm)
    this.#vote = hardState.term === this.#term ? hardState.vote : 0
    this.#commit = Math.max(commit, start.index)
    assert(this.#commit <= this.log.lastIndex, "every committed entry is in the log")
    this.#saved = this.log.lastIndex
    this.#savedTerm = this.#term
    this.#unsavedFrom = this.log.lastIndex + 1
    this.#followers = new Followers({
      log: this.log,
      send: (to, message) => this.#send(to, message),
      now: () => ({ tick: this.#tick, term: this.#term, commit: this.#commit }),
    })
    this.#campaignSoon()
    // The only voter can elect itself immediately.
    if (this.#isVoter && this.voters.length === 1) this.#becomeCandidate()
  }

  get role(): Role {
    return this.#role
  }
  get leader(): number {
    return this.#leader
  }
  get term(): number {
    return this.#term
  }
  get commit(): number {
    return this.#commit
  }
  /** The index of the last entry that is both committed and durable on this node. */
  get savedCommit(): number {
    return Math.min(this.#commit, this.#saved)
  }
  get voters(): readonly number[] {
    return this.log.voters
  }
  /** Whether this node leads and has committed an entry of its own term, so that its commit index is up to date. */
  get isReadyLeader(): boolean {
    return this.#role === "leader" && this.log.termAt(this.#commit) === this.#term
  }
  /** Voters change one at a time: the previous change must be committed first. */
  get canChangeVoters(): boolean {
    return this.isReadyLeader && this.log.votersIndex <= this.#commit
  }
  get isElectionNear(): boolean {
    // In a large cluster, the leader sends no regular heartbeats to learners.
    return !this.#isLedWithin(ELECTION_TICKS / 2) && (this.#leader === 0 || this.#mayCampaign)
  }
  get #isVoter(): boolean {
    return this.voters.includes(this.self)
  }

  get raftHeartbeat(): RaftHeartbeat {
    // Committed entries count as matching, because every leader has them.
    const matched = this.#savedTerm === this.#term ? Math.min(Math.max(this.#verified, this.#commit), this.#saved) : 0
    return { term: this.#term, leader: this.#leader, index: this.#role === "leader" ? this.#commit : matched }
  }

  /** Sets all members of the cluster. The leader replicates the log to them whether or not they are voters. */
  setMembers(members: readonly number[]): void {
    this.#members = members
    if (this.#role === "leader") this.#updateFollowers()
  }

  /** Returns the node's match index: how far its durable log is known to equal this leader's. */
  matchOf(node: number): number {
    return node === this.self ? this.#saved : this.#followers.matchOf(node)
  }

  tick(): void {
    this.#tick++
    if (this.#role === "leader") {
      // Step down if no majority has been heard from for an election timeout, since another leader may be elected.
      if (
        !this.#isMajority((node) => node === this.self || this.#tick - this.#followers.heardAt(node) <= ELECTION_TICKS)
      )
        this.resign()
    } else if (this.#tick >= this.#electionAt && this.#mayCampaign && !this.isBehind) this.#becomePreCandidate()
  }

  /** Called when a peer is marked as up or down, so that Raft can react without waiting for a timeout. */
  peerChanged(node: number, isUp: boolean): void {
    if (this.#role === "leader") {
      if (isUp) this.#followers.onNodeUp(node)
      return
    }
    if (!isUp && node === this.#leader) this.#leader = 0
    if (this.#leader === 0) this.#campaignSoon()
  }

  /** Steps down if this node is the leader. */
  resign(): void {
    if (this.#role === "leader") this.#becomeFollower(this.#term, 0)
  }

  /** Makes this node the leader and only voter without an election. Entries that only other nodes have are lost. */
  forceLeadership(lost: readonly number[]): void {
    this.#becomeFollower(this.#term + 1, 0)
    this.#vote = this.self
    this.#becomeLeader({ voters: [this.self], forcedWithout: lost })
  }

  /** Appends an entry and returns its index. REQUIRES: this node leads, and `canChangeVoters` if `voters` is given. */
  propose(data: Data | null, voters: readonly number[] | null = null): number {
    assert(
      this.#role === "leader" && (voters === null || this.canChangeVoters),
      "only a leader appends, and voters change one at a time",
    )
    const index = this.log.lastIndex + 1
    this.log.append({ index, term: this.#term, voters, data })
    if (voters !== null) this.#updateFollowers()
    this.#followers.sendAll()
    return index
  }

  /**
   * Starts a round in which the voters confirm this node's leadership, and returns the round's number. Leadership is
   * confirmed once `confirmedRound` reaches it. REQUIRES: this node's role is leader.
   */
  confirm(): number {
    assert(this.#role === "leader", "only a leader confirms its leadership")
    this.#round++
    for (const node of this.voters)
      if (node !== this.self) this.#send(node, { kind: "confirm", term: this.#term, round: this.#round })
    return this.#round
  }
  get confirmedRound(): number {
    return this.#reachedByMajority((node) =>
      node === this.self ? this.#round : this.#followers.confirmedRoundOf(node),
    )
  }

  /** Processes a peer's heartbeat. Followers learn the leader and the commit index; the leader detects lost appends. */
  heartbeat(from: number, { term, leader, index }: RaftHeartbeat): void {
    if (term > this.#term) this.#becomeFollower(term, 0)
    if (term === this.#term && leader === from) {
      this.#hearLeader(from)
      this.#commitTo(Math.min(index, this.#verified))
    } else if (term === this.#term && from === this.#leader && !this.#mayCampaign) {
      // The leader has stepped down. A non-voter has no election timeout that would make it forget the leader.
      this.#leader = 0
    }
    if (this.#role !== "leader") return
    // A follower that was restored from a newer copy than this leader can claim more entries than there are.
    const isFollowing = term === this.#term && leader === this.self && index <= this.log.lastIndex
    this.#followers.heartbeat(from, isFollowing ? index : null)
    this.#advanceCommit()
  }

  receive(from: number, message: RaftMessage<Data>): void {
    // Ignore vote requests while the leader is alive, so that a node that was cut off cannot disrupt it.
    if (message.kind === "vote" && this.#isLedWithin(ELECTION_TICKS)) return
    // A pre-vote request or grant carries a term that has not started yet, so it must not advance this node's term.
    const isTrial =
      (message.kind === "vote" && message.isTrial) || (message.kind === "voted" && message.isTrial && message.isGranted)
    if (message.term > this.#term && !isTrial) this.#becomeFollower(message.term, 0)
    switch (message.kind) {
      case "vote":
        return this.#handleVoteRequest(from, message)
      case "voted":
        return this.#handleVoteResponse(from, message)
      case "append":
        return this.#handleAppend(from, message)
      case "confirm":
        if (message.term === this.#term)
          this.#send(from, { kind: "confirmed", term: message.term, round: message.round })
        return
      case "appended":
      case "mismatch":
      case "confirmed":
        if (this.#role !== "leader" || message.term !== this.#term) return
        this.#followers.onResponse(from, message)
        this.#advanceCommit()
    }
  }

  /**
   * Called when a metadata state from another node is durable here (Raft's InstallSnapshot). Everything up to `start`
   * is then committed, regardless of the local log.
   */
  stateInstalled(start: LogStart): void {
    if (start.index <= this.#commit && !this.#conflicts(start)) return
    if (start.term > this.#term) this.#becomeFollower(start.term, 0)
    if (this.log.termAt(start.index) !== start.term) {
      // A leader can lack a committed entry only after disks were restored.
      this.resign()
      this.log.reset(start)
      this.#verified = 0
      this.#isStartNew = true
      this.#unsavedFrom = start.index + 1
      this.#saved = start.index
    }
    this.#verified = Math.max(this.#verified, start.index)
    this.#commit = start.index
  }

  get hasOutput(): boolean {
    return (
      this.#out.length + this.#followers.behind.size > 0 ||
      this.#unsavedFrom <= this.log.lastIndex ||
      this.#isHardStateNew ||
      this.#isStartNew
    )
  }

  /** Returns the work accumulated since the last call, or null. REQUIRES: the previous output has been processed. */
  takeOutput(): RaftOutput<Data> | null {
    if (!this.hasOutput) return null
    const entries = this.#unsavedFrom > this.log.lastIndex ? [] : this.log.from(this.#unsavedFrom)
    const behind = [...this.#followers.behind]
    const hardState = this.#isHardStateNew ? { term: this.#term, vote: this.#vote } : null
    // Appends may be sent while the leader is still saving the same entries, but only if its term is already durable.
    const isEarly = ({ message }: Addressed<Data>): boolean => hardState === null && message.kind === "append"
    const output = {
      early: this.#out.filter(isEarly),
      start: this.#isStartNew ? this.log.start : null,
      hardState,
      entries,
      messages: this.#out.filter((one) => !isEarly(one)),
      behind,
      term: this.#term,
      lastIndex: this.log.lastIndex,
    }
    this.#out = []
    this.#followers.behind.clear()
    this.#isHardStateNew = false
    this.#isStartNew = false
    this.#unsavedFrom = this.log.lastIndex + 1
    return output
  }

  /** Reports that the output's hard state and entries are durable. The caller may send its messages afterwards. */
  saved({ term, lastIndex }: RaftOutput<Data>): void {
    this.#savedTerm = term
    // Entries that were truncated during the write do not count as saved.
    this.#saved = Math.min(lastIndex, this.#unsavedFrom - 1)
    if (this.#role === "leader") this.#advanceCommit()
  }

  /** Asserts the invariants. Tests call it after every step. */
  check(): void {
    assert(
      this.#commit >= this.log.start.index && this.#commit <= this.log.lastIndex,
      "every committed entry is in the log",
    )
    assert(this.log.lastTerm <= this.#term, "no entry is of a later term")
    assert(
      (this.#role === "leader") === (this.#leader === this.self),
      "a node names itself as leader exactly when its role is leader",
    )
    assert(
      this.#role === "follower" || this.#role === "leader" || this.#leader === 0,
      "a candidate or pre-candidate knows no leader",
    )
    assert(
      this.#saved < this.#unsavedFrom && this.#unsavedFrom <= this.log.lastIndex + 1,
      "saved entries precede unsaved ones",
    )
  }

  // -- elections

  #isLedWithin(ticks: number): boolean {
    return this.#role === "leader" || (this.#leader !== 0 && this.#tick - this.#leaderHeardAt < ticks)
  }

  /**
   * A voter that is being removed may campaign until the removal is committed. It may be the only node that has that
   * entry, in which case no other node could win an election.
   */
  get #mayCampaign(): boolean {
    return this.#isVoter || this.log.votersAt(this.#commit).includes(this.self)
  }

  #campaignSoon(): void {
    this.#electionAt = Math.min(this.#electionAt, this.#tick + 1 + this.#random.below(SOON_TICKS))
  }
  /**
   * Backs off after each failed election. An election takes two syncs, which on slow disks can exceed any fixed
   * timeout.
   */
  #resetElectionTimer(): void {
    const ticks = ELECTION_TICKS * Math.min(Math.max(1, this.#candidacies), MAX_ELECTION_BACKOFF)
    this.#electionAt = this.#tick + ticks + this.#random.below(ticks)
  }

  #becomePreCandidate(): void {
    this.#role = "preCandidate"
    this.#leader = 0
    this.#askForVotes(this.#term + 1, true)
    if (this.#hasVotes) this.#becomeCandidate()
  }

  #becomeCandidate(): void {
    this.#role = "candidate"
    this.#leader = 0
    this.#term++
    this.#candidacies++
    this.#vote = this.self
    this.#isHardStateNew = true
    this.#verified = 0
    this.#askForVotes(this.#term, false)
    if (this.#hasVotes) this.#becomeLeader()
  }

  #askForVotes(term: number, isTrial: boolean): void {
    this.#resetElectionTimer()
    this.#votes.clear()
    this.#votes.add(this.self)
    const { lastIndex, lastTerm } = this.log
    for (const node of this.voters)
      if (node !== this.self) this.#send(node, { kind: "vote", term, isTrial, lastIndex, lastTerm })
  }
  get #hasVotes(): boolean {
    return this.#isMajority((node) => this.#votes.has(node))
  }

  #handleVoteRequest(from: number, { term, isTrial, lastIndex, lastTerm }: RaftMessage<Data> & { kind: "vote" }): void {
    const isUpToDate =
      lastTerm > this.log.lastTerm || (lastTerm === this.log.lastTerm && lastIndex >= this.log.lastIndex)
    const isFree = isTrial ? term > this.#term : term === this.#term && (this.#vote === 0 || this.#vote === from)
    const isGranted = isUpToDate && isFree
    if (isGranted && !isTrial) {
      this.#vote = from
      this.#isHardStateNew = true
      this.#resetElectionTimer()
    }
    // Two pre-candidates that grant each other's pre-vote both become candidates and split the vote. On slow links this
    // repeats, so break the tie by node id: the higher id steps down.
    if (isGranted && isTrial && this.#role === "preCandidate" && from < this.self) this.#becomeFollower(this.#term, 0)
    this.#send(from, { kind: "voted", term: isGranted ? term : this.#term, isTrial, isGranted })
  }

  #handleVoteResponse(from: number, { term, isTrial, isGranted }: RaftMessage<Data> & { kind: "voted" }): void {
    const isForThisElection = isTrial
      ? this.#role === "preCandidate" && term === this.#term + 1
      : this.#role === "candidate" && term === this.#term
    if (!isForThisElection) return
    if (!isGranted) {
      // The vote may be split, so retry soon. If another candidate has won, its first append normally arrives before
      // that.
      if (!isTrial) this.#campaignSoon()
      return
    }
    this.#votes.add(from)
    if (!this.#hasVotes) return
    if (isTrial) this.#becomeCandidate()
    else this.#becomeLeader()
  }

  #becomeLeader(first: Pick<LogEntry<Data>, "voters" | "forcedWithout"> = { voters: null }): void {
    this.#role = "leader"
    this.#leader = this.self
    this.#round = 0
    this.#candidacies = 0
    this.#followers.clear()
    this.#updateFollowers()
    // Append an empty entry: entries of earlier terms commit only together with one of this term (figure 8 of the Raft
    // paper).
    const timeline = 1 + this.#timelineIds.below(2 ** 31)
    this.log.append({ ...first, index: this.log.lastIndex + 1, term: this.#term, data: null, timeline })
    this.#followers.sendAll()
  }

  #becomeFollower(term: number, leader: number): void {
    if (term > this.#term) {
      this.#term = term
      this.#vote = 0
      this.#isHardStateNew = true
      this.#verified = 0
    }
    if (this.#role !== "follower") this.#resetElectionTimer()
    this.#role = "follower"
    this.#leader = leader
  }

  // -- entries

  #hearLeader(from: number): void {
    assert(this.#role !== "leader", "a term has one leader")
    this.#becomeFollower(this.#term, from)
    this.#leaderHeardAt = this.#tick
    this.#candidacies = 0
    this.#resetElectionTimer()
  }

  #handleAppend(
    from: number,
    { term, previousIndex, previousTerm, entries, commit }: RaftMessage<Data> & { kind: "append" },
  ): void {
    if (term < this.#term) {
      // Respond with the current term, so that the stale leader steps down.
      this.#send(from, { kind: "mismatch", term: this.#term, previousIndex, hint: 0 })
      return
    }
    // If the leader contradicts an entry that this node has committed, the logs have diverged. Ignore the message,
    // since appending the leader's later entries would splice two histories together.
    if ([{ index: previousIndex, term: previousTerm }, ...entries].some((entry) => this.#conflicts(entry))) return
    this.#hearLeader(from)
    // Entries up to the commit index need no consistency check, because the leader has them too.
    if (previousIndex > this.#commit && this.log.termAt(previousIndex) !== previousTerm) {
      this.#send(from, { kind: "mismatch", term, previousIndex, hint: this.#lastCommon(previousIndex, previousTerm) })
      return
    }
    for (const entry of entries) {
      if (entry.index <= this.#commit || this.log.termAt(entry.index) === entry.term) continue
      if (entry.index <= this.log.lastIndex) this.#cutFrom(entry.index)
      this.log.append(entry)
    }
    this.#verified = Math.max(this.#verified, previousIndex + entries.length)
    this.#commitTo(Math.min(commit, this.#verified))
    this.#send(from, { kind: "appended", term, match: this.#verified })
  }

  /**
   * Whether this node has committed a different entry at the index. That takes a restored disk or a forced recovery.
   */
  #conflicts({ index, term }: Pick<LogStart, "index" | "term">): boolean {
    if (index > this.#commit) return false
    return index < this.log.start.index ? term > this.log.start.term : this.log.termAt(index) !== term
  }

  /** Truncates uncommitted entries of an earlier leader. */
  #cutFrom(index: number): void {
    this.log.cutFrom(index)
    this.#unsavedFrom = Math.min(this.#unsavedFrom, index)
    this.#saved = Math.min(this.#saved, index - 1)
  }

  /**
   * Returns the last index before `index` at which the logs may match. It skips entries with a term above `term`, that
   * of the leader's entry at `index`, because the leader cannot have them.
   */
  #lastCommon(index: number, term: number): number {
    let last = Math.min(index - 1, this.log.lastIndex)
    while (last > this.#commit && (this.log.termAt(last) ?? 0) > term) last--
    return last
  }

  #commitTo(index: number): void {
    this.#commit = Math.max(this.#commit, Math.min(index, this.log.lastIndex))
  }

  #updateFollowers(): void {
    const others = new Set([...this.#members, ...this.voters])
    others.delete(this.self)
    this.#followers.set(others)
  }

  /** Advances the leader's commit index to the last entry that a majority has saved, if that entry is of this term. */
  #advanceCommit(): void {
    if (this.#commit === this.log.lastIndex) return
    const reached = this.#reachedByMajority((node) => this.matchOf(node))
    if (reached <= this.#commit || this.log.termAt(reached) !== this.#term) return
    this.#commit = reached
    this.#followers.sendAll()
    // A leader that has removed itself from the voters steps down once that change is committed.
    if (!this.#isVoter && this.log.votersIndex <= this.#commit) this.resign()
  }

  #send(to: number, message: RaftMessage<Data>): void {
    this.#out.push({ to, message })
  }
  #isMajority(isAmong: (node: number) => boolean): boolean {
    return this.voters.filter(isAmong).length * 2 > this.voters.length
  }
  /** Returns the highest value of `numberOf` that a majority of the voters has reached. */
  #reachedByMajority(numberOf: (node: number) => number): number {
    return this.voters.map(numberOf).sort((a, b) => b - a)[Math.floor(this.voters.length / 2)] ?? 0
  }
}
