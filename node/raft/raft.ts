// One order for the changes of the cluster's metadata, kept by a majority of the voters: Raft (Ongaro and Ousterhout, "In Search of an
// Understandable Consensus Algorithm", 2014), with trial votes and leaders that give up without a majority (Ongaro's thesis, 9.6 and 6.2).
//
//   role        what it does                                       what comes next
//   follower    takes entries from the leader of its term          the leader is silent, and this node votes: canvasser
//   canvasser   asks whether others would vote for it              a majority would: candidate. Silence: canvasser again
//   candidate   has begun a term, and asks for votes               a majority gives them: leader. Silence: canvasser
//   leader      appends, and commits what a majority has saved     no majority is heard any more: follower
//
// Each becomes a follower when it hears of a newer term. Members that do not vote follow for ever.
//
// Pure: messages, heartbeats and ticks go in; `take` says what to save and to send. Time is counted in ticks, so that a process that
// was stopped for a while does not take the others for dead.
//
// INVARIANT: entries up to `commit` are the same on all nodes, and never change. Restored disks and forced recoveries
// can break it; metadata/history.ts detects that.
import { assert } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import { type LogEntry, type LogStart, RaftLog } from "./raft-log.ts"
import { Followers } from "./raft-followers.ts"
import type { Addressed, HardState, RaftMessage, RaftOutput, RaftPulse } from "./raft-messages.ts"

/** A leader that was silent for so long may be replaced; no follower waits for more than twice as long. */
export const ELECTION_TICKS = 10
/** Where silence need not be waited for. */
const SOON_TICKS = 4
/** In units of ELECTION_TICKS. */
const MOST_PATIENCE = 10

export type Role = "follower" | "canvasser" | "candidate" | "leader"

/** What was saved. */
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
  /** A peer may have applied entries that this node lacks. A leader elected now could overwrite them. */
  isBehind = false
  readonly #random: Random
  readonly #timelineIds: Random
  readonly #followers: Followers<Data>
  #term: number
  #vote: number
  #role: Role = "follower"
  /** 0: none is known. */
  #leader = 0
  #commit: number
  /** How far the log is known to be that of this term's leader. */
  #verified = 0
  #members: readonly number[] = []
  readonly #votes = new Set<number>()
  #round = 0
  #tick = 0
  #leaderHeardAt = 0
  /** The tick in which this node stands for election, unless it hears of a leader before. */
  #electionAt = Infinity
  /** Terms that this node has begun since it last knew a leader. */
  #candidacies = 0
  /** How far the log is durable here, and the newest term that is. */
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
    assert(this.#commit <= this.log.lastIndex, "what is committed is in the log")
    this.#saved = this.log.lastIndex
    this.#savedTerm = this.#term
    this.#unsavedFrom = this.log.lastIndex + 1
    this.#followers = new Followers({
      log: this.log,
      say: (to, message) => this.#say(to, message),
      now: () => ({ tick: this.#tick, term: this.#term, commit: this.#commit }),
    })
    this.#standSoon()
    // Whoever votes alone need not wait for anybody.
    if (this.#isVoter && this.voters.length === 1) this.#stand()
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
  /** The last entry that is committed and durable here. */
  get savedCommit(): number {
    return Math.min(this.#commit, this.#saved)
  }
  get voters(): readonly number[] {
    return this.log.voters
  }
  /** It leads, and knows everything that was ever committed. */
  get isReadyLeader(): boolean {
    return this.#role === "leader" && this.log.termAt(this.#commit) === this.#term
  }
  /** Entries about who votes go one at a time. */
  get canChangeVoters(): boolean {
    return this.isReadyLeader && this.log.votersIndex <= this.#commit
  }
  get isElectionNear(): boolean {
    return !this.#isLedWithin(ELECTION_TICKS / 2)
  }
  get #isVoter(): boolean {
    return this.voters.includes(this.self)
  }

  get pulse(): RaftPulse {
    // What is committed here every leader has.
    const matched = this.#savedTerm === this.#term ? Math.min(Math.max(this.#verified, this.#commit), this.#saved) : 0
    return { term: this.#term, leader: this.#leader, index: this.#role === "leader" ? this.#commit : matched }
  }

  /** All members of the cluster: they get the log, whether they vote or not. */
  setMembers(members: readonly number[]): void {
    this.#members = members
    if (this.#role === "leader") this.#followEveryone()
  }

  /** How far the node's log is this leader's. */
  matchOf(node: number): number {
    return node === this.self ? this.#saved : this.#followers.matchOf(node)
  }

  tick(): void {
    this.#tick++
    if (this.#role === "leader") {
      // Others may have elected somebody else: this one must not speak for the cluster any more.
      if (
        !this.#isMajority((node) => node === this.self || this.#tick - this.#followers.heardAt(node) <= ELECTION_TICKS)
      )
        this.resign()
    } else if (this.#tick >= this.#electionAt && this.#mayStand && !this.isBehind) this.#canvass()
  }

  /** Another node is known to be gone, or to be there: nobody need wait for silence to tell. */
  peerChanged(node: number, isUp: boolean): void {
    if (this.#role === "leader") {
      if (isUp) this.#followers.reached(node)
      return
    }
    if (!isUp && node === this.#leader) this.#leader = 0
    if (this.#leader === 0) this.#standSoon()
  }

  /** Somebody else should lead. */
  resign(): void {
    if (this.#role === "leader") this.#follow(this.#term, 0)
  }

  /** Makes this node the leader and only voter without an election. Entries that only other nodes have are lost. */
  forceLeadership(lost: readonly number[]): void {
    this.#follow(this.#term + 1, 0)
    this.#vote = this.self
    this.#lead({ voters: [this.self], forcedWithout: lost })
  }

  /** The index of the new entry. REQUIRES: this node leads; `canChangeVoters` when it is about them. */
  propose(data: Data | null, voters: readonly number[] | null = null): number {
    assert(
      this.#role === "leader" && (voters === null || this.canChangeVoters),
      "only a leader appends, and voters change one at a time",
    )
    const index = this.log.lastIndex + 1
    this.log.append({ index, term: this.#term, voters, data })
    if (voters !== null) this.#followEveryone()
    this.#followers.sendAll()
    return index
  }

  /** Asks a majority whether this node leads: it does once `confirmedRound` has reached the number returned. REQUIRES: it thinks so. */
  confirm(): number {
    assert(this.#role === "leader", "only a leader asks")
    this.#round++
    for (const node of this.voters)
      if (node !== this.self) this.#say(node, { kind: "confirm", term: this.#term, round: this.#round })
    return this.#round
  }
  get confirmedRound(): number {
    return this.#reachedByMajority((node) =>
      node === this.self ? this.#round : this.#followers.confirmedRoundOf(node),
    )
  }

  /** A heartbeat tells who leads and what is committed, and shows the leader what was lost on the way. */
  heartbeat(from: number, { term, leader, index }: RaftPulse): void {
    if (term > this.#term) this.#follow(term, 0)
    if (term === this.#term && leader === from) {
      this.#hearLeader(from)
      this.#commitTo(Math.min(index, this.#verified))
    } else if (term === this.#term && from === this.#leader && !this.#mayStand) {
      // The leader has resigned. A node without a vote has no election timeout to tell it so.
      this.#leader = 0
    }
    if (this.#role !== "leader") return
    // A follower that was restored from a newer copy than this leader can claim more entries than there are.
    const isFollowing = term === this.#term && leader === this.self && index <= this.log.lastIndex
    this.#followers.heartbeat(from, isFollowing ? index : null)
    this.#advance()
  }

  receive(from: number, message: RaftMessage<Data>): void {
    // While a leader is heard nobody needs another: a node that was cut off would only disturb it.
    if (message.kind === "vote" && this.#isLedWithin(ELECTION_TICKS)) return
    // A trial vote is about a term that nobody has begun.
    const isTrial =
      (message.kind === "vote" && message.isTrial) || (message.kind === "voted" && message.isTrial && message.isGranted)
    if (message.term > this.#term && !isTrial) this.#follow(message.term, 0)
    switch (message.kind) {
      case "vote":
        return this.#answerVote(from, message)
      case "voted":
        return this.#countVote(from, message)
      case "append":
        return this.#takeEntries(from, message)
      case "confirm":
        if (message.term === this.#term)
          this.#say(from, { kind: "confirmed", term: message.term, round: message.round })
        return
      case "appended":
      case "mismatch":
      case "confirmed":
        if (this.#role !== "leader" || message.term !== this.#term) return
        this.#followers.answered(from, message)
        this.#advance()
    }
  }

  /** A metadata state has come from another node, and is durable here: everything up to `start` is committed, whatever the log says. */
  adopted(start: LogStart): void {
    if (start.index <= this.#commit && !this.#conflicts(start)) return
    if (start.term > this.#term) this.#follow(start.term, 0)
    if (this.log.termAt(start.index) !== start.term) {
      // Only after disks were restored can a leader lack a committed entry.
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

  /** What is to be done since the last call; null: nothing. REQUIRES: the last output was worked off. */
  take(): RaftOutput<Data> | null {
    if (!this.hasOutput) return null
    const entries = this.#unsavedFrom > this.log.lastIndex ? [] : this.log.from(this.#unsavedFrom)
    const behind = [...this.#followers.behind]
    const hardState = this.#isHardStateNew ? { term: this.#term, vote: this.#vote } : null
    // A term is spoken of only once it is durable. Then others may save entries while this node still does.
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

  /** What the output said is durable. Its messages may go now. */
  saved({ term, lastIndex }: RaftOutput<Data>): void {
    this.#savedTerm = term
    // What was cut off meanwhile is to be saved anew.
    this.#saved = Math.min(lastIndex, this.#unsavedFrom - 1)
    if (this.#role === "leader") this.#advance()
  }

  /** Throws where the roles are not what they promise. For tests, after every step. */
  check(): void {
    assert(
      this.#commit >= this.log.start.index && this.#commit <= this.log.lastIndex,
      "what is committed is in the log",
    )
    assert(this.log.lastTerm <= this.#term, "no entry is of a later term")
    assert(
      (this.#role === "leader") === (this.#leader === this.self),
      "a leader knows that it leads, and nobody else leads itself",
    )
    assert(
      this.#role === "follower" || this.#role === "leader" || this.#leader === 0,
      "whoever stands for election knows of no leader",
    )
    assert(
      this.#saved < this.#unsavedFrom && this.#unsavedFrom <= this.log.lastIndex + 1,
      "what is saved is not to be saved again",
    )
  }

  // -- elections

  #isLedWithin(ticks: number): boolean {
    return this.#role === "leader" || (this.#leader !== 0 && this.#tick - this.#leaderHeardAt < ticks)
  }

  /** Also one that an entry takes the vote from, until that is committed: it may be the only one that has the entry. */
  get #mayStand(): boolean {
    return this.#isVoter || this.log.votersAt(this.#commit).includes(this.self)
  }

  #standSoon(): void {
    this.#electionAt = Math.min(this.#electionAt, this.#tick + 1 + this.#random.below(SOON_TICKS))
  }
  /** Later after each election in vain: one takes two syncs, which on slow disks outlast any fixed time. */
  #standLater(): void {
    const ticks = ELECTION_TICKS * Math.min(Math.max(1, this.#candidacies), MOST_PATIENCE)
    this.#electionAt = this.#tick + ticks + this.#random.below(ticks)
  }

  #canvass(): void {
    this.#role = "canvasser"
    this.#leader = 0
    this.#askForVotes(this.#term + 1, true)
    if (this.#hasVotes) this.#stand()
  }

  #stand(): void {
    this.#role = "candidate"
    this.#leader = 0
    this.#term++
    this.#candidacies++
    this.#vote = this.self
    this.#isHardStateNew = true
    this.#verified = 0
    this.#askForVotes(this.#term, false)
    if (this.#hasVotes) this.#lead()
  }

  #askForVotes(term: number, isTrial: boolean): void {
    this.#standLater()
    this.#votes.clear()
    this.#votes.add(this.self)
    const { lastIndex, lastTerm } = this.log
    for (const node of this.voters)
      if (node !== this.self) this.#say(node, { kind: "vote", term, isTrial, lastIndex, lastTerm })
  }
  get #hasVotes(): boolean {
    return this.#isMajority((node) => this.#votes.has(node))
  }

  #answerVote(from: number, { term, isTrial, lastIndex, lastTerm }: RaftMessage<Data> & { kind: "vote" }): void {
    const isUpToDate =
      lastTerm > this.log.lastTerm || (lastTerm === this.log.lastTerm && lastIndex >= this.log.lastIndex)
    const isFree = isTrial ? term > this.#term : term === this.#term && (this.#vote === 0 || this.#vote === from)
    const isGranted = isUpToDate && isFree
    if (isGranted && !isTrial) {
      this.#vote = from
      this.#isHardStateNew = true
      this.#standLater()
    }
    // Two that canvass at once would both stand and split the votes, over slow links again and again. The lower number goes first.
    if (isGranted && isTrial && this.#role === "canvasser" && from < this.self) this.#follow(this.#term, 0)
    this.#say(from, { kind: "voted", term: isGranted ? term : this.#term, isTrial, isGranted })
  }

  #countVote(from: number, { term, isTrial, isGranted }: RaftMessage<Data> & { kind: "voted" }): void {
    const isMeant = isTrial
      ? this.#role === "canvasser" && term === this.#term + 1
      : this.#role === "candidate" && term === this.#term
    if (!isMeant) return
    if (!isGranted) {
      // Several stood at the same time, and maybe none has a majority. Whoever has one says so before this node stands again.
      if (!isTrial) this.#standSoon()
      return
    }
    this.#votes.add(from)
    if (!this.#hasVotes) return
    if (isTrial) this.#stand()
    else this.#lead()
  }

  #lead(first: Pick<LogEntry<Data>, "voters" | "forcedWithout"> = { voters: null }): void {
    this.#role = "leader"
    this.#leader = this.self
    this.#round = 0
    this.#candidacies = 0
    this.#followers.clear()
    this.#followEveryone()
    // Entries of earlier terms are committed along with one of this term only (the paper's figure 8).
    const timeline = 1 + this.#timelineIds.below(2 ** 31)
    this.log.append({ ...first, index: this.log.lastIndex + 1, term: this.#term, data: null, timeline })
    this.#followers.sendAll()
  }

  #follow(term: number, leader: number): void {
    if (term > this.#term) {
      this.#term = term
      this.#vote = 0
      this.#isHardStateNew = true
      this.#verified = 0
    }
    if (this.#role !== "follower") this.#standLater()
    this.#role = "follower"
    this.#leader = leader
  }

  // -- entries

  #hearLeader(from: number): void {
    assert(this.#role !== "leader", "a term has one leader")
    this.#follow(this.#term, from)
    this.#leaderHeardAt = this.#tick
    this.#candidacies = 0
    this.#standLater()
  }

  #takeEntries(
    from: number,
    { term, previousIndex, previousTerm, entries, commit }: RaftMessage<Data> & { kind: "append" },
  ): void {
    if (term < this.#term) {
      // So that whoever led hears of the new term.
      this.#say(from, { kind: "mismatch", term: this.#term, previousIndex, hint: 0 })
      return
    }
    // The logs have diverged. Appending the leader's later entries would splice two histories together.
    if ([{ index: previousIndex, term: previousTerm }, ...entries].some((entry) => this.#conflicts(entry))) return
    this.#hearLeader(from)
    // What is committed here the leader has too.
    if (previousIndex > this.#commit && this.log.termAt(previousIndex) !== previousTerm) {
      this.#say(from, { kind: "mismatch", term, previousIndex, hint: this.#lastCommon(previousIndex, previousTerm) })
      return
    }
    for (const entry of entries) {
      if (entry.index <= this.#commit || this.log.termAt(entry.index) === entry.term) continue
      if (entry.index <= this.log.lastIndex) this.#cutFrom(entry.index)
      this.log.append(entry)
    }
    this.#verified = Math.max(this.#verified, previousIndex + entries.length)
    this.#commitTo(Math.min(commit, this.#verified))
    this.#say(from, { kind: "appended", term, match: this.#verified })
  }

  /** Whether this node has committed a different entry at the index. That takes a restored disk or a forced recovery. */
  #conflicts({ index, term }: Pick<LogStart, "index" | "term">): boolean {
    if (index > this.#commit) return false
    return index < this.log.start.index ? term > this.log.start.term : this.log.termAt(index) !== term
  }

  /** Another leader's entries, which no majority has. */
  #cutFrom(index: number): void {
    this.log.cutFrom(index)
    this.#unsavedFrom = Math.min(this.#unsavedFrom, index)
    this.#saved = Math.min(this.#saved, index - 1)
  }

  /** The last entry before `index` that the leader may have, too: what is of a later term than its entry at `index` it has not. */
  #lastCommon(index: number, term: number): number {
    let last = Math.min(index - 1, this.log.lastIndex)
    while (last > this.#commit && (this.log.termAt(last) ?? 0) > term) last--
    return last
  }

  #commitTo(index: number): void {
    this.#commit = Math.max(this.#commit, Math.min(index, this.log.lastIndex))
  }

  #followEveryone(): void {
    const others = new Set([...this.#members, ...this.voters])
    others.delete(this.self)
    this.#followers.set(others)
  }

  /** As leader: commits what a majority has saved, if that is of this term. */
  #advance(): void {
    if (this.#commit === this.log.lastIndex) return
    const reached = this.#reachedByMajority((node) => this.matchOf(node))
    if (reached <= this.#commit || this.log.termAt(reached) !== this.#term) return
    this.#commit = reached
    this.#followers.sendAll()
    // It has led until all knew that it votes no more.
    if (!this.#isVoter && this.log.votersIndex <= this.#commit) this.resign()
  }

  #say(to: number, message: RaftMessage<Data>): void {
    this.#out.push({ to, message })
  }
  #isMajority(isAmong: (node: number) => boolean): boolean {
    return this.voters.filter(isAmong).length * 2 > this.voters.length
  }
  /** The highest number that a majority of the voters has reached. */
  #reachedByMajority(numberOf: (node: number) => number): number {
    return this.voters.map(numberOf).sort((a, b) => b - a)[Math.floor(this.voters.length / 2)] ?? 0
  }
}
