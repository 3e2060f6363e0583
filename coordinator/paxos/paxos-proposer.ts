// Conditional updates and serial reads: Paxos over the replicas of one partition.
//
// 1. Prepare with a ballot later than any seen. What older proposers left unfinished is finished first.
// 2. Read at a quorum, and see whether the conditions hold.
// 3. Propose the update; of a condition that does not hold, and of a read, an empty one: it shows that nothing that might
//    have been read was still under way.
// 4. Once a quorum has accepted, commit: an ordinary write (with hints, read repair and views) of the update together with
//    the note that it is committed.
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
  CONSISTENCY, CasWriteUnknownError, type Consistency, ReadTimeoutError, RequestError, UnavailableError, WriteTimeoutError, casTimeout,
} from "../../cql/errors.ts"
import type { CasRequest } from "../../cql/plan.ts"
import { ByteReader } from "../../data/bytes.ts"
import type { RowSink } from "../../data/local-store.ts"
import { MutationWriter } from "../../data/mutation.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import { highOf, lowOf } from "../../data/timestamp.ts"
import { tokenOf } from "../../data/token.ts"
import { Buffer, assert } from "../../runtime/pure.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { onceCaughtUp } from "../requests/catch-up.ts"
import type { Completion, Coordinator } from "../requests/coordinator.ts"
import { CAS_CONTENTION_MS, type CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE, failureCodeOf, reportUnexpected } from "../requests/failure.ts"
import { type Message, VERB } from "../requests/messages.ts"
import { oversizedMutation } from "../requests/mutation-size.ts"
import { tableEpoch } from "../requests/mutation-tables.ts"
import { PartitionQueue } from "../requests/partition-queue.ts"
import type { Trace } from "../requests/trace.ts"
import { ResponseWriter, replayResponse } from "../reads/read-response.ts"
import type { WriteTimestamps } from "../requests/write-timestamps.ts"
import type { RequestTable } from "../requests/request-table.ts"
import { checkDerivedKeys } from "../views/key-limits.ts"
import { isVoid } from "../writes/local-writes.ts"
import type { WritePath } from "../writes/write-path.ts"
import { type Proposal, proposalAfter } from "./acceptor.ts"
import { type Ballot, ballotText, isAfter } from "./ballot.ts"
import { readAccept, readPromise, writeContent, writeHead } from "./paxos-codec.ts"
import { OwnProposals } from "./own-proposals.ts"
import { PaxosExchange, type PaxosQuestion } from "./paxos-exchange.ts"
import type { PaxosReplica } from "./paxos-replica.ts"
import { commitMutation } from "./paxos-table.ts"
import { type Effect, ProposerRound } from "./proposer-round.ts"
import { untilDurable } from "./until-durable.ts"
import { isAlone, ownedSince, participantsOf, placementOf } from "./voters.ts"

const MAX_BACKOFF_MS = 100

/** How a round may end. */
type LastEffect = Extract<Effect, { readonly kind: "finished" | "decided" | "contended" | "uncertain" }> | Outrun

/** What the update is to replace has a later time than the ballot: a plain write came through a node whose clock is ahead. */
interface Outrun {
  readonly kind: "outrun"
  readonly newest: Ballot
}

interface Decided {
  readonly proposal: Proposal
  readonly isCommitted: boolean
}

/** One conditional update or serial read on its way. */
interface Attempt {
  readonly table: TableSchema
  readonly key: Buffer
  readonly serial: Consistency
  /** Of the commit; null: a read. */
  readonly commit: Consistency | null
  /** What to propose once the round is ready; called once a round. A ballot: the update would be lost, unless the next one is later. */
  decide(ballot: Ballot): Promise<Buffer | Ballot>
  /** Proposed, but decided or not: finding out comes first. */
  readonly own: OwnProposals
  newest: Ballot | null
  contentions: number
  required: number
  /** No round begins later. */
  untilMs: number
  readonly trace: Trace | null
}

export class PaxosProposer {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #requests: RequestTable
  readonly #writes: WritePath
  readonly #coordinator: Coordinator
  readonly #replica: PaxosReplica
  readonly #timestamps: WriteTimestamps
  readonly #queue = new PartitionQueue()
  #lastMicros = 0
  /** In every ballot of this process: one that started anew with a clock that went back must not repeat an older one's ballots. */
  readonly #proposer: number

  constructor(
    deps: CoordinatorDeps, view: ClusterView, requests: RequestTable, writes: WritePath, coordinator: Coordinator, replica: PaxosReplica, timestamps: WriteTimestamps,
  ) {
    this.#deps = deps
    this.#timestamps = timestamps
    this.#view = view
    this.#requests = requests
    this.#writes = writes
    this.#coordinator = coordinator
    this.#replica = replica
    this.#proposer = deps.random.child("ballots").below(1 << 16) * 65_536 + (view.self & 0xffff)
    deps.router.handle(VERB.paxosPromise, (message) => this.#answered(message))
    deps.router.handle(VERB.paxosAccept, (message) => this.#answered(message))
    deps.router.handle(VERB.paxosFailed, (message) => this.#failed(message))
  }

  /** Resolves with whether the conditions held. Rejects with RequestErrors. */
  async update(request: CasRequest, serial: Consistency, commit: Consistency, nowSeconds: number): Promise<boolean> {
    const { table, key } = request
    const { trace } = this.#deps.router.tracing
    const writer = new MutationWriter(256)
    let applied = false
    const decide = async (ballot: Ballot): Promise<Buffer | Ballot> => {
      const { command, sink } = request.read()
      trace?.event("Reading existing values for CAS precondition")
      await this.#read(command, serial, sink, trace)
      applied = request.applies()
      trace?.event(applied ? "CAS precondition is met; proposing client-requested updates" : "CAS precondition does not match current values; proposing empty update")
      writer.reset()
      if (!applied) return Buffer.alloc(0)
      const micros = request.newestMicros()
      if (micros >= ballot.micros && this.#timestamps.isNear(micros)) return { ...ballot, micros }
      const count = request.encode({ writer, timestampHigh: highOf(ballot.micros), timestampLow: lowOf(ballot.micros), nowSeconds })
      const { schema } = this.#deps.metadata.current()
      const oversized = oversizedMutation(writer.out.view(), count, schema, this.#deps.maxMutationBytes)
      if (oversized !== null) throw oversized
      checkDerivedKeys(writer.out.view(), count, schema)
      return Buffer.from(writer.out.view())
    }
    const { proposal, isCommitted } = await this.#run(table, key, serial, commit, decide, trace)
    if (proposal.update.length === 0) return applied
    if (!isCommitted) await this.#commitOwn(table, key, proposal, commit, trace)
    trace?.event("CAS successful")
    return true
  }

  /** A read of one partition that sees every update decided before. Rejects with RequestErrors. */
  async read(command: ReadCommand, serial: Consistency, sink: RowSink): Promise<void> {
    const { table, target } = command
    assert(target.kind === "partition", "a serial read is of one partition")
    const key = Buffer.from(target.key)
    const { trace } = this.#deps.router.tracing
    const response = new ResponseWriter(1024)
    const decide = async (): Promise<Buffer> => {
      response.reset()
      await this.#read(command, serial, response, trace)
      return Buffer.alloc(0)
    }
    try {
      await this.#run(table, key, serial, null, decide, trace)
    } catch (error) {
      if (error instanceof WriteTimeoutError) throw new ReadTimeoutError(serial, error.received, error.required, false)
      throw error
    }
    replayResponse(response.out.take(), sink)
  }

  /** Proposers of this node do not contend with each other: they wait. Resolves with what was decided for this one. */
  #run(table: TableSchema, key: Buffer, serial: Consistency, commit: Consistency | null, decide: Attempt["decide"], trace: Trace | null): Promise<Decided> {
    const untilMs = this.#deps.clock.monotonicMs() + (this.#deps.timeouts.casContentionMs ?? CAS_CONTENTION_MS)
    const attempt: Attempt = { table, key, serial, commit, decide, own: new OwnProposals(), newest: null, contentions: 0, required: 0, untilMs, trace }
    return this.#queue.run(table.id, key, async () => {
      try {
        const alone = isAlone(this.#view, attempt) ? await this.#decideAlone(attempt) : null
        return alone ?? { proposal: await this.#rounds(attempt), isCommitted: false }
      } catch (error) {
        // Whatever ended the attempt: what it has proposed may be decided one day.
        if (!(error instanceof RequestError) || !attempt.own.areOpen) throw error
        reportUnexpected(error, this.#deps.reportBug, "a conditional update whose fate is open")
        throw new CasWriteUnknownError(serial, attempt.own.accepted, attempt.required)
      }
    })
  }

  /** All in one step. Null: it takes rounds, since something is unfinished, or others have a vote by now. REQUIRES: isAlone. */
  async #decideAlone(attempt: Attempt): Promise<Decided | null> {
    const { table, key, trace } = attempt
    const proposal = await this.#replica.alone(table, key, async ({ promised, accepted, committed }) => {
      if (accepted !== null && accepted.update.length > 0 && isAfter(accepted.ballot, committed?.ballot ?? null)) return null
      const since = ownedSince(this.#view, attempt)
      const { epoch } = this.#view.snapshot()
      const ballot = this.#nextBallot(promised)
      // Plain writes through this node come after it from now on, as after a promise.
      this.#timestamps.follow(ballot.micros)
      const update = await attempt.decide(ballot)
      if (isVoid(table.id, epoch, this.#view.snapshot()) || ownedSince(this.#view, attempt) !== since || !isAlone(this.#view, attempt)) return null
      if (!Buffer.isBuffer(update)) {
        attempt.newest = update
        return null
      }
      const decided = proposalAfter(committed, ballot, epoch, update)
      if (update.length === 0) return decided
      // From here on it may be applied, whatever fails.
      attempt.required = 1
      attempt.own.add(decided, 0)
      await this.#commit(table, key, decided, CONSISTENCY.one, trace)
      return decided
    })
    if (proposal === null) return null
    if (!(await untilDurable(this.#deps, this.#requests))) throw casTimeout(attempt.serial, 0, 1, 0)
    return { proposal, isCommitted: true }
  }

  /** Rounds until one is decided. */
  async #rounds(attempt: Attempt): Promise<Proposal> {
    const { clock, random, timeouts } = this.#deps
    let hasDoubted = false
    let witnesses: readonly number[] = []
    for (;;) {
      const { read, next, write } = placementOf(this.#view, attempt)
      if (!attempt.own.areOpen) witnesses = write
      // Owners that have come since know the latest proposal, but not what became of this attempt's.
      else if (![read, next].some((owners) => owners.every((node) => witnesses.includes(node)))) {
        throw casTimeout(attempt.serial, 0, attempt.required, attempt.contentions)
      }
      const participants = participantsOf(this.#view, attempt)
      attempt.required = participants.required
      if (clock.monotonicMs() >= attempt.untilMs) throw casTimeout(attempt.serial, 0, participants.required, attempt.contentions)
      const round = new ProposerRound(this.#nextBallot(attempt.newest), participants.contacts, participants.required)
      const effect = await this.#round(attempt, round)
      if (effect.kind === "decided") return effect.proposal
      if (effect.kind === "finished") continue
      if (effect.kind === "outrun") {
        attempt.newest = effect.newest
        continue
      }
      if (effect.kind === "uncertain") {
        // The time for finding out begins with the first doubt.
        if (!hasDoubted) attempt.untilMs = clock.monotonicMs() + timeouts.writeMs
        hasDoubted = true
        attempt.own.add(effect.proposal, effect.accepted)
      }
      attempt.newest = effect.newest
      attempt.contentions++
      attempt.trace?.event("Some replicas have already promised a higher ballot than ours; retrying")
      await clock.sleep(random.float() * MAX_BACKOFF_MS)
    }
  }

  /** One ballot, up to its last effect. */
  async #round(attempt: Attempt, round: ProposerRound): Promise<LastEffect> {
    const since = ownedSince(this.#view, attempt)
    let effect = await this.#prepare(attempt, round)
    for (;;) {
      switch (effect.kind) {
        case "repair":
          attempt.trace?.event("Repairing replicas that missed the most recent commit")
          if (!(await this.#repair(attempt, effect.commit, effect.nodes))) return { kind: "contended", newest: round.ballot }
          effect = await this.#prepare(attempt, round)
          break
        case "ready": {
          // The update is worked out from what is read now: of the epoch before the read, and never made anew.
          const { epoch } = this.#view.snapshot()
          const update = await attempt.decide(round.ballot)
          // Others than those who gave their promises may own the partition by now.
          if (isVoid(attempt.table.id, epoch, this.#view.snapshot()) || ownedSince(this.#view, attempt) !== since) return { kind: "contended", newest: round.ballot }
          if (!Buffer.isBuffer(update)) return { kind: "outrun", newest: update }
          effect = round.propose(update, epoch)
          break
        }
        case "propose":
          if (ownedSince(this.#view, attempt) !== since) return { kind: "contended", newest: round.ballot }
          effect = await this.#ask(attempt, round, this.#proposeQuestion(attempt, round, effect.proposal))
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
    const effect = await this.#ask(attempt, round, this.#prepareQuestion(attempt, round))
    const fate = attempt.own.fate(round.committed)
    if (fate === "overtaken") throw casTimeout(attempt.serial, 0, attempt.required, attempt.contentions)
    return fate === "not decided" ? effect : { kind: "decided", proposal: fate }
  }

  /** A proposal that an earlier round left behind is decided: one of this attempt, or somebody else's. */
  async #finished({ table, key, serial, own, trace }: Attempt, round: ProposerRound, effect: LastEffect & { readonly kind: "finished" }): Promise<LastEffect> {
    if (own.has(effect.proposal)) return { kind: "decided", proposal: effect.proposal }
    own.areVoid()
    trace?.event(`Finishing incomplete paxos round ${ballotText(effect.proposal.ballot)}`)
    try {
      await this.#commit(table, key, effect.proposal, serial === CONSISTENCY.localSerial ? CONSISTENCY.localQuorum : CONSISTENCY.quorum, trace)
      return effect
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      reportUnexpected(error, this.#deps.reportBug, "a conditional update that another left unfinished")
      // Its client's trouble, not ours. The next round sees it again.
      return { kind: "contended", newest: round.ballot }
    }
  }

  #nextBallot(newest: Ballot | null): Ballot {
    this.#lastMicros = Math.max(this.#lastMicros + 1, this.#timestamps.nextMicros(), (newest?.micros ?? 0) + 1)
    return { micros: this.#lastMicros, node: this.#proposer }
  }

  #requiredEpoch({ table, key }: Attempt): number {
    const snapshot = this.#view.snapshot()
    const token = tokenOf(key)
    return Math.max(snapshot.placement(table.keyspace, token.high, token.low).since, tableEpoch(snapshot, table.id))
  }

  #prepareQuestion(attempt: Attempt, round: ProposerRound): PaxosQuestion {
    const head = { requiredEpoch: this.#requiredEpoch(attempt), table: attempt.table.id, ballot: round.ballot, key: attempt.key }
    return {
      ask: (node, requestId, patienceMs) => {
        if (node === this.#view.self) this.#here(requestId, this.#replica.prepare(attempt.table, attempt.key, round.ballot), (answer) => round.prepared(node, answer))
        else {
          writeHead(head, this.#deps.router.begin(VERB.paxosPrepare, 0, requestId, patienceMs))
          this.#deps.router.send(node)
        }
      },
      take: (from, bytes, at) => round.prepared(from, readPromise(new ByteReader(bytes, at))),
    }
  }

  #proposeQuestion(attempt: Attempt, round: ProposerRound, proposal: Proposal): PaxosQuestion {
    const head = { requiredEpoch: this.#requiredEpoch(attempt), table: attempt.table.id, ballot: round.ballot, key: attempt.key }
    return {
      ask: (node, requestId, patienceMs) => {
        if (node === this.#view.self) this.#here(requestId, this.#replica.propose(attempt.table, attempt.key, proposal), (answer) => round.proposed(node, answer))
        else {
          const out = this.#deps.router.begin(VERB.paxosPropose, 0, requestId, patienceMs)
          writeHead(head, out)
          writeContent(proposal, out)
          this.#deps.router.send(node)
        }
      },
      take: (from, bytes, at) => round.proposed(from, readAccept(new ByteReader(bytes, at))),
    }
  }

  #ask({ trace }: Attempt, round: ProposerRound, question: PaxosQuestion): Promise<Effect> {
    const { tracing } = this.#deps.router
    const traced = (): PaxosQuestion => ({ ...question, ask: (node, id, patienceMs) => tracing.run(trace, () => question.ask(node, id, patienceMs)) })
    return new Promise((resolve) => {
      new PaxosExchange(round, trace === null ? question : traced(), this.#view.self, this.#requests, resolve).start(this.#deps.timeouts.writeMs)
    })
  }

  /** This node is a participant. A disk that fails is a participant that does not answer. */
  #here<T>(requestId: number, answer: Promise<T>, take: (answer: T) => Effect | null): void {
    const taken = answer.then((given) => this.#exchange(requestId)?.finish(take(given)))
    taken.catch((error: unknown) => failureCodeOf(error, this.#deps.reportBug, "a step of a conditional update"))
  }

  #exchange(requestId: number): PaxosExchange | null {
    const exchange = this.#requests.get(requestId)
    return exchange instanceof PaxosExchange ? exchange : null
  }

  #answered({ requestId, from, bytes, at }: Message): void {
    const exchange = this.#exchange(requestId)
    exchange?.finish(exchange.question.take(from, bytes, at))
  }

  /** A replica that is ahead of this node: catch up, then begin a new round. Others that fail are asked again. */
  #failed({ requestId, bytes, at, epoch }: Message): void {
    const exchange = this.#exchange(requestId)
    if (exchange === null || bytes.readUInt16BE(at) !== FAILURE.staleEpoch) return
    const again = (): void => {
      if (exchange.requestId !== 0) exchange.finish(exchange.round.expire())
    }
    onceCaughtUp(this.#deps, epoch, this.#deps.timeouts.writeMs, again, again)
  }

  #read(command: ReadCommand, serial: Consistency, sink: RowSink, trace: Trace | null): Promise<void> {
    const consistency = serial === CONSISTENCY.localSerial ? CONSISTENCY.localQuorum : CONSISTENCY.quorum
    return this.#deps.router.tracing.run(trace, () => completed((completion) => this.#coordinator.read(command, consistency, sink, completion)))
  }

  /** Rejects with a WriteTimeoutError when too few replicas are up: "unavailable" would say that nothing has changed. */
  async #commitOwn(table: TableSchema, key: Buffer, proposal: Proposal, consistency: Consistency, trace: Trace | null): Promise<void> {
    try {
      await this.#commit(table, key, proposal, consistency, trace)
    } catch (error) {
      if (!(error instanceof UnavailableError)) throw error
      // Those who are up get it, for the others there are hints. Nobody waits.
      this.#coordinator.write(table.keyspace, this.#commitMutation(table, key, proposal), 1, CONSISTENCY.any, "SIMPLE", { done: () => undefined }, proposal.epoch)
      throw new WriteTimeoutError(consistency, error.alive, error.required, "SIMPLE")
    }
  }

  async #commit(table: TableSchema, key: Buffer, proposal: Proposal, consistency: Consistency, trace: Trace | null): Promise<void> {
    // It came before the DROP, and is void like everything else in the table.
    if (this.#view.snapshot().schema.tableById(table.id) === null) return
    const mutation = this.#commitMutation(table, key, proposal)
    trace?.event(`Committing proposal ${ballotText(proposal.ballot)}`)
    const write = (): Promise<void> => completed((completion) => this.#coordinator.write(table.keyspace, mutation, 1, consistency, "SIMPLE", completion, proposal.epoch))
    await this.#deps.router.tracing.run(trace, write)
  }

  /** True when all of them have the commit. */
  async #repair({ table, key, trace }: Attempt, proposal: Proposal, nodes: readonly number[]): Promise<boolean> {
    if (this.#view.snapshot().schema.tableById(table.id) === null) return false
    const mutation = this.#commitMutation(table, key, proposal)
    const tell = (node: number): Promise<void> => completed((completion) => this.#writes.deliver(VERB.paxosCommit, table.keyspace, mutation, proposal.epoch, node, completion))
    const told = this.#deps.router.tracing.run(trace, () => nodes.map(tell))
    try {
      await Promise.all(told)
      return true
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      reportUnexpected(error, this.#deps.reportBug, "a conditional update that another left unfinished")
      return false
    }
  }

  #commitMutation(table: TableSchema, key: Buffer, proposal: Proposal): Buffer {
    return commitMutation(this.#view.snapshot().schema, table, key, proposal, Math.floor(this.#deps.clock.nowMicros() / 1_000_000))
  }
}

function completed(start: (completion: Completion) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    start({ done: (error) => (error === null ? resolve() : reject(error)) })
  })
}
