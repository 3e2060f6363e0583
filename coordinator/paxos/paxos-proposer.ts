// Conditional updates and serial reads: Paxos over the replicas of one partition.
//
// 1. Prepare with a ballot later than any seen. What older proposers left unfinished is finished first.
// 2. Read at a quorum, and see whether the conditions hold.
// 3. Propose the update; of a condition that does not hold, and of a read, an empty one: it shows that nothing that might
//    have been read was still under way.
// 4. Once a quorum has accepted, commit: an ordinary write (with hints, read repair and views) of the update together with
//    the note that it is committed.
//
// Where this node and one more are a majority, 1 to 3 are first tried in one round trip (offer-round.ts).
//
// Updates of one partition through one node queue up. Proposers of different nodes that get in each other's way wait for a
// random while and start again, until the contention timeout. Who has proposed something whose fate is not known finds out first
// (own-proposals.ts). So a client is told
//
//   applied, or not                 for certain
//   WriteTimeoutError, type CAS     not applied, for certain: too many others were at it, or replicas were too slow
//   CasWriteUnknownError            it may be applied, now or later
//   WriteTimeoutError, type SIMPLE  applied: every serial operation sees it, but too few replicas have said that they have it
//
// LOCAL_SERIAL asks the replicas of this data centre only.
//
// Where this node is the only replica it reads, decides and commits in one step, between two messages of other proposers: a promise
// to oneself and an acceptance by oneself would each wait for the disk. The commit has a later ballot than all that was promised, so
// that what others were about to propose is refused, as after a whole round. One sync before the answer covers all that was read.
import {
  CONSISTENCY,
  CasWriteUnknownError,
  type Consistency,
  ReadFailureError,
  ReadTimeoutError,
  RequestError,
  WriteTimeoutError,
  casTimeout,
} from "../../cql/errors.ts"
import type { CasRequest } from "../../cql/plan.ts"
import type { RowSink } from "../../data/local-store.ts"
import { MutationWriter } from "../../data/mutation.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import { highOf, lowOf } from "../../data/timestamp.ts"
import { tokenOf } from "../../data/token.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import { Buffer, type Maybe, assert, isPromise } from "../../runtime/pure.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import type { Coordinator } from "../requests/coordinator.ts"
import { CAS_CONTENTION_MS, type CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE, reportUnexpected } from "../requests/failure.ts"
import { oversizedMutation } from "../requests/mutation-size.ts"
import { PartitionQueue } from "../requests/partition-queue.ts"
import { ResponseWriter, digestResponse, replayResponse } from "../reads/read-response.ts"
import type { WriteTimestamps } from "../requests/write-timestamps.ts"
import type { RequestTable } from "../requests/request-table.ts"
import { checkDerivedKeys, checkLongClusterings } from "../views/entries/key-limits.ts"
import { isVoid } from "../writes/local-writes.ts"
import type { WritePath } from "../writes/write-path.ts"
import { type Proposal, isUnfinished, proposalAfter } from "./acceptor.ts"
import type { Attempt, Wish } from "./attempt.ts"
import { type Ballot, ballotText, equalBallots, laterBallot } from "./ballot.ts"
import { Ballots } from "./ballots.ts"
import { Commits } from "./commits.ts"
import { readOfferedRows } from "./offered-rows.ts"
import { OwnProposals } from "./own-proposals.ts"
import { PaxosQuestions } from "./paxos-questions.ts"
import type { PaxosReplica } from "./paxos-replica.ts"
import { type Effect, ProposerRound } from "./proposer-round.ts"
import type { Reconciler } from "./stale-commit.ts"
import { isAlone, mayOffer, ownedSince, participantsOf, placementOf, quorumOf } from "./voters.ts"
import { andThen, completed, untilDurable, within } from "./waits.ts"

const MAX_BACKOFF_MS = 100
/** In one round. A replica whose clock is far ahead of this node's may forget a commit as soon as it gets it. */
const MAX_REPAIRS = 16
/** An offer needs this node's disk. When that takes longer, the others may decide without it. */
const OWN_DISK_MS = 250
const NO_UPDATE = Buffer.alloc(0)

/** How a round may end. */
type LastEffect = Extract<Effect, { readonly kind: "finished" | "decided" | "contended" | "uncertain" }> | Outrun

/** What the update is to replace has a later time than the ballot: it came through a node whose clock is ahead. */
interface Outrun {
  readonly kind: "outrun"
  readonly newest: Ballot
}

const NOT_OFFERED: LastEffect = { kind: "contended", newest: null }

interface Decided {
  readonly proposal: Proposal
  /** This node has decided and committed it by itself; its disk may not have it yet. */
  readonly isAlone: boolean
  /** Null: none is under way. */
  readonly commit: Promise<void> | null
}

export class PaxosProposer {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #requests: RequestTable
  readonly #commits: Commits
  readonly #coordinator: Coordinator
  readonly #replica: PaxosReplica
  readonly #timestamps: WriteTimestamps
  readonly #questions: PaxosQuestions
  readonly #queue = new PartitionQueue()
  readonly #ballots: Ballots

  constructor(
    deps: CoordinatorDeps,
    view: ClusterView,
    requests: RequestTable,
    writes: WritePath,
    coordinator: Coordinator & Reconciler,
    replica: PaxosReplica,
    timestamps: WriteTimestamps,
  ) {
    this.#deps = deps
    this.#timestamps = timestamps
    this.#view = view
    this.#requests = requests
    this.#commits = new Commits(deps, view, writes, coordinator)
    this.#coordinator = coordinator
    this.#replica = replica
    this.#ballots = new Ballots(timestamps, view.self, deps.random.child("ballots"))
    this.#questions = new PaxosQuestions(deps, view, requests, replica)
  }

  /** Resolves with whether the conditions held. Rejects with RequestErrors. */
  async update(request: CasRequest, serial: Consistency, commit: Consistency, nowSeconds: number): Promise<boolean> {
    const { table, key } = request
    const { trace } = this.#deps.router.tracing
    let applied = false
    const attempt = this.#attempt(table, key, serial, commit, {
      read: () => {
        trace?.event("Reading existing values for CAS precondition")
        return request.read()
      },
      decide: (ballot) => {
        applied = request.applies()
        trace?.event(
          applied
            ? "CAS precondition is met; proposing client-requested updates"
            : "CAS precondition does not match current values; proposing empty update",
        )
        return applied ? this.#encode(request, ballot, nowSeconds) : NO_UPDATE
      },
    })
    const decided = await this.#run(attempt)
    if (decided.proposal.update.length === 0) return applied
    if (decided.commit !== null) await decided.commit
    trace?.event("CAS successful")
    return true
  }

  /** As Wish.decide. REQUIRES: the conditions hold. */
  #encode(request: CasRequest, ballot: Ballot, nowSeconds: number): Buffer | Ballot {
    const micros = request.newestMicros()
    if (micros >= ballot.micros && this.#timestamps.isNear(micros)) return { ...ballot, micros }
    const writer = new MutationWriter(256)
    const count = request.encode({
      writer,
      timestampHigh: highOf(ballot.micros),
      timestampLow: lowOf(ballot.micros),
      nowSeconds,
    })
    const update = writer.out.view()
    const { schema } = this.#deps.metadata.current()
    const oversized = oversizedMutation(update, count, schema, this.#deps.maxMutationBytes)
    if (oversized !== null) throw oversized
    checkLongClusterings(update, count, this.#deps.metadata)
    checkDerivedKeys(update, count, schema)
    return update
  }

  /** A read of one partition that sees every update decided before. Rejects with RequestErrors. */
  async read(command: ReadCommand, serial: Consistency, sink: RowSink): Promise<void> {
    const { table, target } = command
    assert(target.kind === "partition", "a serial read is of one partition")
    const key = Buffer.from(target.key)
    const response = new ResponseWriter(1024)
    const read: Wish["read"] = () => {
      response.reset()
      return { command, sink: response }
    }
    try {
      await this.#run(this.#attempt(table, key, serial, null, { read, decide: () => NO_UPDATE }))
    } catch (error) {
      if (error instanceof WriteTimeoutError) throw new ReadTimeoutError(serial, error.received, error.required, false)
      throw error
    }
    replayResponse(response.out.take(), sink)
  }

  #attempt(table: TableSchema, key: Buffer, serial: Consistency, commit: Consistency | null, wish: Wish): Attempt {
    const {
      clock,
      timeouts,
      router: {
        tracing: { trace },
      },
    } = this.#deps
    const untilMs = clock.monotonicMs() + (timeouts.casContentionMs ?? CAS_CONTENTION_MS)
    return {
      table,
      key,
      token: tokenOf(key),
      serial,
      commit,
      wish,
      own: new OwnProposals(),
      newest: null,
      contentions: 0,
      required: 0,
      untilMs,
      trace,
    }
  }

  /** Proposers of this node do not contend with each other: they wait. Resolves with what was decided for this one. */
  async #run(attempt: Attempt): Promise<Decided> {
    try {
      const deciding = this.#queue.run(attempt.table.id, attempt.key, () => {
        return andThen(
          isAlone(this.#view, attempt) ? this.#decideAlone(attempt) : null,
          (alone) => alone ?? this.#rounds(attempt),
        )
      })
      const decided = isPromise(deciding) ? await deciding : deciding
      // The next of the partition goes on meanwhile. It waits for the disk as well, so nobody is told of this one early.
      if (decided.isAlone && !(await untilDurable(this.#deps, this.#requests)))
        throw casTimeout(attempt.serial, 0, 1, 0)
      return decided
    } catch (error) {
      // Whatever ended the attempt: what it has proposed may be decided one day.
      if (!(error instanceof RequestError) || !attempt.own.areOpen) throw error
      reportUnexpected(error, this.#deps.reportBug, "a conditional update whose fate is open")
      throw new CasWriteUnknownError(attempt.serial, attempt.own.accepted, attempt.required)
    }
  }

  /** All in one step. Null: it takes rounds, since something is unfinished, or others have a vote by now. REQUIRES: isAlone. */
  #decideAlone(attempt: Attempt): Maybe<Decided | null> {
    const { table, key } = attempt
    const heldBack = this.#replica.heldBack(table, key)
    if (heldBack !== null) {
      if (this.#deps.clock.monotonicMs() >= attempt.untilMs) throw casTimeout(attempt.serial, 0, 1, 0)
      return within(this.#requests, OWN_DISK_MS, heldBack).then(() =>
        isAlone(this.#view, attempt) ? this.#decideAlone(attempt) : null,
      )
    }
    return this.#replica.alone(table, key, (state) => {
      if (isUnfinished(state)) return null
      const since = ownedSince(this.#view, attempt)
      const { epoch } = this.#view.snapshot()
      // Plain writes through this node come after it from now on, as after a promise.
      const ballot = this.#ballots.next(state.promised)
      return andThen(this.#read(attempt), () => {
        const update = attempt.wish.decide(ballot)
        if (this.#hasChanged(attempt, epoch, since) || !isAlone(this.#view, attempt)) return null
        if (!Buffer.isBuffer(update)) {
          attempt.newest = update
          return null
        }
        const decided: Decided = {
          proposal: proposalAfter(state.committed, ballot, epoch, update),
          isAlone: true,
          commit: null,
        }
        if (update.length === 0) return decided
        // From here on it may be applied, whatever fails.
        attempt.required = 1
        attempt.own.add(decided.proposal, 0)
        const committing = this.#commits.commit(attempt, decided.proposal, CONSISTENCY.one)
        if (!isPromise(committing)) return decided
        return committing.then(
          () => decided,
          (error: unknown) => {
            this.#replica.holdBack(table, key)
            throw error
          },
        )
      })
    })
  }

  /** What was read at `epoch` is void, or others than those who gave their promises may own the partition by now. */
  #hasChanged(attempt: Attempt, epoch: number, since: number): boolean {
    const { id } = attempt.table
    return (
      this.#deps.voided.isEmptied(id) ||
      isVoid(id, epoch, this.#view.snapshot()) ||
      ownedSince(this.#view, attempt) !== since
    )
  }

  /** Rounds until one is decided. */
  async #rounds(attempt: Attempt): Promise<Decided> {
    const { clock, random, timeouts } = this.#deps
    let hasDoubted = false
    let witnesses: readonly number[] = []
    let previous: Ballot | null = null
    for (let isFirst = true; ; isFirst = false) {
      const { read, next, write } = placementOf(this.#view, attempt)
      if (!attempt.own.areOpen) witnesses = write
      // Owners that have come since know the latest proposal, but not what became of this attempt's.
      else if (![read, next].some((owners) => owners.every((node) => witnesses.includes(node)))) {
        throw casTimeout(attempt.serial, 0, attempt.required, attempt.contentions)
      }
      const participants = participantsOf(this.#view, attempt)
      attempt.required = participants.required
      const begunMs = clock.monotonicMs()
      if (begunMs >= attempt.untilMs) throw casTimeout(attempt.serial, 0, participants.required, attempt.contentions)
      const ballot = this.#ballots.next(laterBallot(attempt.newest, previous))
      previous = ballot
      const isOffer = isFirst && mayOffer(this.#view, attempt, participants)
      const effect = await (isOffer
        ? this.#offer(attempt, ballot, participants.contacts)
        : this.#round(attempt, new ProposerRound(ballot, participants.contacts, participants.required)))
      if (effect.kind === "decided") return this.#decided(attempt, effect.proposal)
      // Over slow links an offer that is declined would use up the time of the round that must follow it.
      const tookMs = clock.monotonicMs() - begunMs
      if (isOffer && tookMs < timeouts.writeMs) attempt.untilMs += tookMs
      if (effect.kind === "finished") continue
      if (effect.kind === "outrun") {
        attempt.newest = effect.newest
        continue
      }
      if (effect.kind === "uncertain") {
        // The time for finding out begins with the first doubt.
        if (!hasDoubted) attempt.untilMs = clock.monotonicMs() + timeouts.writeMs
        hasDoubted = true
        if (isOffer) attempt.own.addOffer(effect.proposal, effect.accepted)
        else attempt.own.add(effect.proposal, effect.accepted)
      }
      attempt.newest = effect.newest
      // Replicas differ, but nobody is in the way.
      if (isOffer && (effect.newest === null || equalBallots(effect.newest, ballot))) continue
      attempt.contentions++
      attempt.trace?.event("Some replicas have already promised a higher ballot than ours; retrying")
      await clock.sleep(random.float() * MAX_BACKOFF_MS)
    }
  }

  /** The commit leaves before the next attempt on the partition begins, which would otherwise find this one unfinished. */
  #decided(attempt: Attempt, proposal: Proposal): Decided {
    const level = proposal.update.length === 0 ? null : attempt.commit
    const commit = level === null ? null : this.#commits.commitOwn(attempt, proposal, level)
    return { proposal, isAlone: false, commit }
  }

  /** One ballot in one round trip. "Contended" by no other ballot: it takes a whole round. REQUIRES: mayOffer. */
  async #offer(attempt: Attempt, ballot: Ballot, participants: readonly number[]): Promise<LastEffect> {
    const { table, key, wish, trace } = attempt
    const {
      store,
      router: { tracing },
    } = this.#deps
    const since = ownedSince(this.#view, attempt)
    const { epoch } = this.#view.snapshot()
    trace?.event(`Preparing ${ballotText(ballot)}`)
    try {
      const promise = await within(
        this.#requests,
        OWN_DISK_MS,
        tracing.run(trace, () => this.#replica.prepare(table, key, ballot)),
      )
      if (promise === null) return NOT_OFFERED
      if (!promise.promised) return promise.ballot === null ? NOT_OFFERED : { kind: "outrun", newest: promise.ballot }
      if (isUnfinished(promise)) return NOT_OFFERED
      const { command, sink } = wish.read()
      const reading = tracing.run(trace, () => readOfferedRows(store, command))
      const rows = isPromise(reading) ? await within(this.#requests, OWN_DISK_MS, reading) : reading
      if (rows === null || this.#hasChanged(attempt, epoch, since)) return NOT_OFFERED
      replayResponse(rows, sink)
      const update = wish.decide(ballot)
      if (!Buffer.isBuffer(update)) return { kind: "outrun", newest: update }
      const { committed } = promise
      const offer = {
        proposal: proposalAfter(committed, ballot, epoch, update),
        committed: committed?.ballot ?? null,
        digest: digestResponse(rows, table),
      }
      // Not awaited: what is caught below has happened before anything was sent.
      return this.#questions.offer(attempt, participants, offer, command)
    } catch (error) {
      // This replica's disk may fail, or its rows be stale and lack the element of a list. Only a quorum can refuse the update.
      if (kindOfError(error) !== "expected") throw error
      return NOT_OFFERED
    }
  }

  /** One ballot, up to its last effect. */
  async #round(attempt: Attempt, round: ProposerRound): Promise<LastEffect> {
    const since = ownedSince(this.#view, attempt)
    let effect = await this.#prepare(attempt, round)
    for (let repairs = 0; ;) {
      switch (effect.kind) {
        case "repair":
          if (++repairs > MAX_REPAIRS) return { kind: "contended", newest: round.ballot }
          attempt.trace?.event("Repairing replicas that missed the most recent commit")
          if (!(await this.#commits.repair(attempt, effect))) return { kind: "contended", newest: round.ballot }
          effect = await this.#prepare(attempt, round)
          break
        case "ready": {
          // The update is worked out from what is read now: of the epoch before the read, and never made anew.
          const { epoch } = this.#view.snapshot()
          if (!(await this.#readInRound(attempt))) return { kind: "contended", newest: round.ballot }
          const update = attempt.wish.decide(round.ballot)
          if (this.#hasChanged(attempt, epoch, since)) return { kind: "contended", newest: round.ballot }
          if (!Buffer.isBuffer(update)) return { kind: "outrun", newest: update }
          effect = round.propose(update, epoch)
          break
        }
        case "propose":
          if (ownedSince(this.#view, attempt) !== since) return { kind: "contended", newest: round.ballot }
          effect = await this.#questions.propose(attempt, round, effect.proposal)
          break
        case "finished":
          return this.#finished(attempt, round, effect)
        case "decided":
        case "contended":
        case "uncertain":
          return effect
      }
    }
  }

  /** Asks for promises; they may tell the fate of what this attempt proposed before. */
  async #prepare(attempt: Attempt, round: ProposerRound): Promise<Effect> {
    attempt.trace?.event(`Preparing ${ballotText(round.ballot)}`)
    const effect = await this.#questions.prepare(attempt, round)
    const fate = attempt.own.fate(round.committed, round.unfinished)
    if (fate === "overtaken") throw casTimeout(attempt.serial, 0, attempt.required, attempt.contentions)
    return fate === "not decided" ? effect : { kind: "decided", proposal: fate }
  }

  /** A proposal that an earlier round left behind is decided: one of this attempt, or somebody else's. */
  async #finished(
    attempt: Attempt,
    round: ProposerRound,
    effect: LastEffect & { readonly kind: "finished" },
  ): Promise<LastEffect> {
    const { serial, own, trace } = attempt
    if (own.has(effect.proposal)) return { kind: "decided", proposal: effect.proposal }
    own.areVoid()
    trace?.event(`Finishing incomplete paxos round ${ballotText(effect.proposal.ballot)}`)
    try {
      await this.#commits.commit(attempt, effect.proposal, quorumOf(serial))
      return effect
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      reportUnexpected(error, this.#deps.reportBug, "a conditional update that another left unfinished")
      // Its client's trouble, not ours. The next round sees it again.
      return { kind: "contended", newest: round.ballot }
    }
  }

  #read({ wish, serial, trace }: Attempt): Maybe<void> {
    const { command, sink } = wish.read()
    return this.#deps.router.tracing.run(trace, () =>
      completed((completion) =>
        this.#coordinator.read({ ...command, isSerial: true }, quorumOf(serial), sink, completion),
      ),
    )
  }

  /** False: replicas are emptying the table, and a later round will know of that. */
  async #readInRound(attempt: Attempt): Promise<boolean> {
    try {
      await this.#read(attempt)
      return true
    } catch (error) {
      if (error instanceof ReadFailureError && error.failures.some(({ code }) => code === FAILURE.incompatibleSchema))
        return false
      throw error
    }
  }
}
