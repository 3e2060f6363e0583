// Sends a proposer's requests to the acceptors, including this node's own, and feeds their responses to the round.
import { ByteReader, type ByteWriter } from "../../data/bytes.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { encodeReadCommand } from "../reads/read-command-codec.ts"
import { onceCaughtUp } from "../requests/catch-up.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE, failureCodeOf } from "../requests/failure.ts"
import { type Message, VERB } from "../requests/messages.ts"
import { tableEpoch } from "../requests/mutation-tables.ts"
import type { RequestTable } from "../requests/request-table.ts"
import type { Offer, PrepareAnswer, Proposal, ProposeAnswer } from "./acceptor.ts"
import type { Attempt } from "./attempt.ts"
import { type Ballot, isAfter, laterBallot } from "./ballot.ts"
import { type OfferEffect, OfferRound } from "./offer-round.ts"
import { type PaxosHead, readAccept, readPromise, writeContent, writeHead, writeOffer } from "./paxos-codec.ts"
import { type AskedRound, PaxosExchange, type PaxosQuestion } from "./paxos-exchange.ts"
import type { PaxosReplica } from "./paxos-replica.ts"
import type { Effect, ProposerRound } from "./proposer-round.ts"
import { ownedSince } from "./voters.ts"

const NOT_ASKED: ProposeAnswer = { accepted: false, superseded: false, ballot: null }

export class PaxosQuestions {
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #requests: RequestTable
  readonly #replica: PaxosReplica

  constructor(deps: CoordinatorDeps, view: ClusterView, requests: RequestTable, replica: PaxosReplica) {
    this.#deps = deps
    this.#view = view
    this.#requests = requests
    this.#replica = replica
    deps.router.handle(VERB.paxosPromise, (message) => this.#answered(message))
    deps.router.handle(VERB.paxosAccept, (message) => this.#answered(message))
    deps.router.handle(VERB.paxosFailed, (message) => this.#failed(message))
  }

  prepare(attempt: Attempt, round: ProposerRound): Promise<Effect> {
    const head = this.#head(attempt, round.ballot)
    return this.#ask(attempt, round, {
      ask: (node, requestId, patienceMs) => {
        if (node === this.#view.self)
          this.#here(requestId, this.#replica.prepare(attempt.table, attempt.key, round.ballot), (answer) =>
            round.prepared(node, answer),
          )
        else {
          this.#begin(VERB.paxosPrepare, head, requestId, patienceMs)
          this.#deps.router.send(node)
        }
      },
      take: ({ from, bytes, at }) => round.prepared(from, readPromise(new ByteReader(bytes, at))),
    })
  }

  propose(attempt: Attempt, round: ProposerRound, proposal: Proposal): Promise<Effect> {
    const head = this.#head(attempt, round.ballot)
    return this.#ask(attempt, round, {
      ask: (node, requestId, patienceMs) => {
        if (node === this.#view.self)
          this.#here(requestId, this.#replica.propose(attempt.table, attempt.key, proposal), (answer) =>
            round.proposed(node, answer),
          )
        else {
          writeContent(proposal, this.#begin(VERB.paxosPropose, head, requestId, patienceMs))
          this.#deps.router.send(node)
        }
      },
      take: ({ from, bytes, at }) => round.proposed(from, readAccept(new ByteReader(bytes, at))),
    })
  }

  /**
   * Runs a fast-path round. `command` is the read that the request's digest covers. REQUIRES: this node's promise of
   * the ballot is durable.
   */
  offer(attempt: Attempt, participants: readonly number[], offer: Offer, command: ReadCommand): Promise<OfferEffect> {
    const { router } = this.#deps
    const { self } = this.#view
    const { proposal } = offer
    const head = this.#head(attempt, proposal.ballot)
    const since = ownedSince(this.#view, attempt)
    const round = new OfferRound(proposal, self, participants)
    const take = (from: number, answer: ProposeAnswer, requestId: number): OfferEffect | null => {
      const effect = round.answered(from, answer)
      if (effect !== "confirmed") return effect
      // The owners have changed. A new owner may already have copied this acceptor's state and would miss a later
      // acceptance, so do not accept locally.
      if (ownedSince(this.#view, attempt) !== since) return take(self, NOT_ASKED, requestId)
      const own = router.tracing.run(attempt.trace, () => this.#replica.propose(attempt.table, attempt.key, proposal))
      this.#here(requestId, own, (given) => take(self, given, requestId))
      return null
    }
    return this.#ask(attempt, round, {
      ask: (node, requestId, patienceMs) => {
        const out = this.#begin(VERB.paxosPrepare, head, requestId, patienceMs)
        writeOffer(offer, out)
        encodeReadCommand(command, head.requiredEpoch, out)
        router.send(node)
      },
      take: ({ verb, from, bytes, at, requestId }) => {
        const reader = new ByteReader(bytes, at)
        return take(
          from,
          verb === VERB.paxosAccept ? readAccept(reader) : declined(readPromise(reader), proposal.ballot),
          requestId,
        )
      },
    })
  }

  #head(attempt: Attempt, ballot: Ballot): PaxosHead {
    const { table, key } = attempt
    return {
      requiredEpoch: Math.max(ownedSince(this.#view, attempt), tableEpoch(this.#view.snapshot(), table.id)),
      table: table.id,
      ballot,
      key,
    }
  }

  #begin(verb: number, head: PaxosHead, requestId: number, patienceMs: number): ByteWriter {
    const out = this.#deps.router.begin(verb, 0, requestId, patienceMs)
    writeHead(head, out)
    return out
  }

  #ask<E extends Effect>({ trace }: Attempt, round: AskedRound<E>, question: PaxosQuestion<E>): Promise<E> {
    const { tracing } = this.#deps.router
    const traced = (): PaxosQuestion<E> => ({
      ...question,
      ask: (node, id, patienceMs) => tracing.run(trace, () => question.ask(node, id, patienceMs)),
    })
    return new Promise((resolve) => {
      new PaxosExchange(round, trace === null ? question : traced(), this.#view.self, this.#requests, resolve).start(
        this.#deps.timeouts.writeMs,
      )
    })
  }

  /**
   * Feeds the local acceptor's response to the exchange. A disk error counts as a participant that does not respond.
   */
  #here<T>(requestId: number, answer: Promise<T>, take: (answer: T) => Effect | null): void {
    const taken = answer.then((given) => this.#exchange(requestId)?.finish(take(given)))
    taken.catch((error: unknown) => failureCodeOf(error, this.#deps.reportBug, "a step of a conditional update"))
  }

  #exchange(requestId: number): PaxosExchange<Effect> | null {
    const exchange = this.#requests.get(requestId)
    return exchange instanceof PaxosExchange ? exchange : null
  }

  #answered(message: Message): void {
    const exchange = this.#exchange(message.requestId)
    exchange?.finish(exchange.question.take(message))
  }

  /**
   * Handles a failure response. If the replica has newer metadata, this node catches up and ends the round so that a
   * new one starts. After any other failure the request is simply resent.
   */
  #failed({ requestId, bytes, at, epoch }: Message): void {
    const exchange = this.#exchange(requestId)
    if (exchange === null || bytes.readUInt16BE(at) !== FAILURE.staleEpoch) return
    const again = (): void => {
      if (exchange.requestId !== 0) exchange.finish(exchange.round.expire())
    }
    onceCaughtUp(this.#deps, epoch, this.#deps.timeouts.writeMs, again, again)
  }
}

/**
 * Converts a promise into a declined fast path. Releases without the fast path treat the request as a plain prepare.
 */
function declined({ ballot, accepted, committed }: PrepareAnswer, offered: Ballot): ProposeAnswer {
  return {
    accepted: false,
    superseded: !isAfter(offered, laterBallot(accepted?.ballot ?? null, committed?.ballot ?? null)),
    ballot,
  }
}
