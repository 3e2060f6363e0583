// Implements WAIT FOR VIEW ... USING CONSISTENCY QUORUM (docs/internals/views.md, 4.9).
//
// The wait follows the view's chain in steps (quorum-steps.ts), with a set of nodes, its members. A step ends when some
// members have finished it, have delivered their view updates to each other, and are a quorum of every token range.
// Only those remain members.
//
// INVARIANT: the members are a quorum of every range, and each has finished all earlier steps. A write at QUORUM has
// reached a member, and a read at QUORUM asks one.
import { CONSISTENCY, type Consistency, InvalidRequestError, type UnavailableError } from "../../../cql/errors.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { isImmediate } from "../../../data/view-maintenance.ts"
import { ClusterView } from "../../cluster/cluster-view.ts"
import { FEATURE_LEVEL, outdatedMessage } from "../../cluster/features.ts"
import { ownersOf } from "../../cluster/range-ownership.ts"
import { isResult } from "../../cluster/view-chain.ts"
import { isReached, ownersQuorum, quorumsOfMove, unavailableForMove } from "../../writes/moving-ranges.ts"
import type { OwnersQuorum } from "../../writes/moving-ranges.ts"
import type { Ticket } from "../stages/stages.ts"
import { buildState, isCatchingUp, storedChain } from "../state/view-state.ts"
import type { TaskDeps } from "./job-task.ts"
import { type Step, type StepRequests, type StepResponse, stepsOf } from "./quorum-steps.ts"
import { FIRST_PAUSE_MS, MAX_PAUSE_MS, deferredError, droppedError, waitTimeoutError } from "./view-wait.ts"

/**
 * The fastest nodes in one step may be stuck in the next. If a step takes this long without some live nodes, the wait
 * starts again with them. The time then doubles, and steps use a part of it to wait for members that they do not need.
 */
const FIRST_STEP_TIMEOUT_MS = 1000
const GRACE_FRACTION = 1 / 8

/** A member's part in the current step. */
interface Progress {
  ticket: Ticket | null
  obstacle: string | null
  lacking: readonly number[] | null
  isAsked: boolean
}

export class QuorumWait {
  readonly #deps: TaskDeps
  readonly #cluster: ClusterView
  readonly #view: TableSchema
  readonly #chain: readonly TableSchema[]
  readonly #steps: readonly Step[]
  /** A data centre can update a stage on its own, so each needs a quorum that has the write. */
  readonly #level: Consistency
  readonly #deadlineMs: number
  #quorums: readonly OwnersQuorum[] = []

  constructor(deps: TaskDeps, requests: StepRequests, view: TableSchema, timeoutMs: number) {
    const snapshot = deps.metadata.current()
    this.#deps = deps
    this.#cluster = new ClusterView(deps.self, deps.metadata, deps.liveness)
    this.#view = view
    this.#chain = storedChain(snapshot, view)
    this.#steps = stepsOf(this.#chain, requests)
    const isSpread = this.#chain.some(isResult) && snapshot.replication(view.keyspace).dataCenters.size > 1
    this.#level = isSpread ? CONSISTENCY.eachQuorum : CONSISTENCY.quorum
    this.#deadlineMs = deps.clock.monotonicMs() + timeoutMs
  }

  /** Rejects with InvalidRequestError, UnavailableError, or a ReadTimeoutError that names the cause of the delay. */
  async run(): Promise<void> {
    const refusal = this.#refusal()
    if (refusal !== null) throw refusal
    for (let cause = this.#unready(), pauseMs = FIRST_PAUSE_MS; cause !== null; cause = this.#unready()) {
      await this.#pause(pauseMs, () => cause as string)
      pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)
    }
    for (let stepTimeoutMs = FIRST_STEP_TIMEOUT_MS; !(await this.#attempt(stepTimeoutMs));) stepTimeoutMs *= 2
  }

  #refusal(): InvalidRequestError | UnavailableError | null {
    const { metadata } = this.#deps
    const view = this.#view
    const outdated = metadata.outdatedMember(FEATURE_LEVEL.purgeProof)
    if (outdated !== null) return new InvalidRequestError(outdatedMessage(outdated, "WAIT FOR VIEW at QUORUM"))
    if (buildState(metadata.current(), view) === "deferred") return deferredError(view)
    if (!isImmediate(view))
      return new InvalidRequestError(
        `Cannot wait at QUORUM for ${view.keyspace}.${view.name}: writes reach it only through a refresh, which needs all replicas`,
      )
    return unavailableForMove(this.#cluster, this.#requiredQuorums(), this.#level)
  }

  /** Returns why the view may lack writes that no obligation covers, or null. */
  #unready(): string | null {
    const snapshot = this.#deps.metadata.current()
    if (this.#chain.some((each) => !isResult(each) && buildState(snapshot, each) !== "built"))
      return "it is being built"
    return this.#chain.some((each) => isCatchingUp(snapshot, each)) ? "it is catching up" : null
  }

  /** Resolves with false if the wait must start again. */
  async #attempt(stepTimeoutMs: number): Promise<boolean> {
    const { metadata, clock } = this.#deps
    const { ringEpoch } = metadata.current()
    const owners = ownersOf(metadata.current(), this.#view.keyspace)
    this.#quorums = this.#requiredQuorums()
    let members: readonly number[] | null = owners
    for (const step of this.#steps) {
      const startMs = clock.monotonicMs()
      const graceMs = stepTimeoutMs === FIRST_STEP_TIMEOUT_MS ? 0 : GRACE_FRACTION * stepTimeoutMs
      const others: number[] = owners.filter((node) => members?.includes(node) === false)
      const isUseful = (): boolean =>
        metadata.current().ringEpoch === ringEpoch &&
        (clock.monotonicMs() < startMs + stepTimeoutMs || !others.some((node) => this.#cluster.isAlive(node)))
      members = await this.#runStep(step, members, startMs + graceMs, isUseful)
      if (members === null) return false
    }
    return true
  }

  /**
   * Resolves with the remaining members, or with null once `isUseful` returns false. From `narrowAtMs` on, it does not
   * wait for members that the quorum can do without.
   */
  async #runStep(
    step: Step,
    members: readonly number[],
    narrowAtMs: number,
    isUseful: () => boolean,
  ): Promise<number[] | null> {
    const progress = new Map<number, Progress>(
      members.map((node) => [node, { ticket: null, obstacle: NO_RESPONSE.obstacle, lacking: null, isAsked: false }]),
    )
    const finished = (): number[] | null => {
      const nodes = this.#quorumAmong(progress)
      return nodes?.length === members.length || this.#deps.clock.monotonicMs() >= narrowAtMs ? nodes : null
    }
    let wake = Promise.withResolvers<void>()
    const ask = async (node: number, own: Progress): Promise<void> => {
      own.isAsked = true
      record(own, (await step(node, own.ticket)) ?? NO_RESPONSE)
      own.isAsked = false
      if (finished() !== null) wake.resolve()
    }
    for (let pauseMs = FIRST_PAUSE_MS; isUseful(); pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
      const nodes = finished()
      if (nodes !== null) return nodes
      wake = Promise.withResolvers()
      for (const [node, own] of progress)
        if (!own.isAsked && own.lacking?.length !== 0) ask(node, own).catch((error: unknown) => wake.reject(error))
      await Promise.race([wake.promise, this.#pause(pauseMs, () => this.#causes(progress))])
    }
    return null
  }

  /** Returns members that have finished and have each other's updates, if they are a quorum. */
  #quorumAmong(progress: ReadonlyMap<number, Progress>): number[] | null {
    const nodes = new Set([...progress].filter(([, { lacking }]) => lacking !== null).map(([node]) => node))
    const lacks = (from: number, to: number): number => Number(progress.get(from)?.lacking?.includes(to))
    // Of two nodes with a gap between them, the receiver is more likely to be at fault.
    const gapsOf = (node: number): number =>
      [...nodes].reduce((sum, other) => sum + 2 * lacks(node, other) + 3 * lacks(other, node), 0)
    while (this.#quorums.every((each) => isReached(this.#cluster, each, this.#level, (node) => nodes.has(node)))) {
      const [worst] = [...nodes].map((node) => ({ node, gaps: gapsOf(node) })).sort((a, b) => b.gaps - a.gaps)
      if (worst === undefined || worst.gaps === 0) return [...nodes]
      nodes.delete(worst.node)
    }
    return null
  }

  #requiredQuorums(): OwnersQuorum[] {
    const cluster = this.#cluster
    const { keyspace } = this.#view
    const placements = new Set(
      cluster
        .snapshot()
        .ranges(keyspace)
        .map(({ placement }) => placement),
    )
    return [...placements].flatMap(
      (placement) =>
        quorumsOfMove(cluster, keyspace, placement, this.#level) ??
        ownersQuorum(cluster, placement.read, cluster.readReplication(keyspace), this.#level),
    )
  }

  #causes(progress: ReadonlyMap<number, Progress>): string {
    const addressOf = (node: number): string => this.#cluster.addressOf(node)
    const causes = [...progress].flatMap(([node, { obstacle, lacking }]) => {
      if (lacking === null) return `${addressOf(node)} ${obstacle}`
      return lacking.length === 0
        ? []
        : `${addressOf(node)} has pending updates for ${lacking.map(addressOf).join(" and ")}`
    })
    return causes.join(", ")
  }

  /** Sleeps, but rejects if the deadline has passed or the view was dropped. */
  async #pause(pauseMs: number, cause: () => string): Promise<void> {
    const { metadata, clock } = this.#deps
    await clock.sleep(Math.max(0, Math.min(pauseMs, this.#deadlineMs - clock.monotonicMs())))
    if (metadata.current().schema.tableById(this.#view.id) === null) throw droppedError(this.#view)
    if (this.#deadlineMs - clock.monotonicMs() < 1) throw waitTimeoutError(this.#view, this.#level, cause())
  }
}

const NO_RESPONSE: StepResponse = { ticket: null, obstacle: "does not respond" }

/** What a member has once finished or delivered stays so, whatever it reports later. */
function record(own: Progress, { ticket, obstacle, lacking = [] }: StepResponse): void {
  own.ticket = ticket ?? own.ticket
  own.obstacle = obstacle
  if (obstacle === null) own.lacking = own.lacking?.filter((node) => lacking.includes(node)) ?? lacking
}
