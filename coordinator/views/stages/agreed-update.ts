// Updates the marked groups of many partitions with one claim, one write and one evaluation on each replica.
//
// The proposer compares its groups, and sends them with its claim to the other live replicas, which compare them too
// (stage-voter.ts). Where all have the same inputs and differences, merging their inputs would change nothing, so the
// proposer writes its own rows. The release of the claim then clears the marks on every replica. All other groups are
// left to an update from merged inputs (stage-pages.ts).
//
// INVARIANT: each replica's evaluation has the inputs that it held when it opened the claim, or later ones.
import { maxOf, pushAll } from "../../../data/support/arrays.ts"
import type { Mark } from "./dirty-marks.ts"
import { EVALUATIONS_PER_TURN, Evaluation, runEvaluations } from "./evaluation.ts"
import { type GroupId, partitionOf } from "./group-id.ts"
import { type RowClaim, rowId } from "./row-claims.ts"
import type { Difference } from "./row-differences.ts"
import type { UpdateReplicas } from "./stage-pages.ts"
import { type StageParts, differingGroups } from "./stage-parts.ts"
import type { StageReplicas } from "./stage-replicas.ts"

/** The other replicas must repeat the evaluations well within the timeout of a claim. */
const MAX_EVALUATION_MS = 50
/** A few large partitions can overrun that limit. Beyond this time their votes would come too late. */
const MAX_VOTE_MS = 1000

/** Marks of one partition that are compared together. */
export type Read = readonly Mark[]

interface Member {
  readonly read: Read
  readonly evaluation: Evaluation
  isDone: boolean
}

export class AgreedUpdate {
  readonly #parts: StageParts
  readonly #replicas: StageReplicas
  readonly #epoch: number
  readonly #members: Member[] = []

  constructor(parts: StageParts, replicas: StageReplicas) {
    this.#parts = parts
    this.#replicas = replicas
    this.#epoch = parts.deps.metadata.current().epoch
  }

  /**
   * Removes reads from the queue, finishes the marks of those on which the replicas agree, and resolves with the others.
   * REQUIRES: the reads have the same replicas.
   */
  async run(queue: Read[]): Promise<Read[]> {
    const { deps, pages, marks } = this.#parts
    try {
      const { token } = (queue[0] as Read)[0] as Mark
      const [hasVoters, startMs] = [pages.placementAt(token).read.length > 1, deps.clock.monotonicMs()]
      await this.#evaluate(queue, hasVoters)
      const isTooSlow = hasVoters && deps.clock.monotonicMs() - startMs > MAX_VOTE_MS
      const rows = new Set(this.#members.flatMap(differencesOf).map(({ position }) => rowId(position)))
      const hasWork = this.#members.some(({ evaluation, isDone }) => !isDone && evaluation.comparison !== null)
      if (hasWork && !isTooSlow) await this.#update(rows, await pages.replicasAt(token, this.#replicas))
    } catch (error) {
      // The reads that remain are updated one by one, which isolates the cause.
      pages.failed(error)
    }
    for (const { read, evaluation, isDone } of this.#members) {
      if (isDone) marks.finish(read, evaluation.comparison?.inputRows ?? 0)
      evaluation.close()
    }
    return this.#members.filter(({ isDone }) => !isDone).map(({ read }) => read)
  }

  async #evaluate(queue: Read[], needsFingerprints: boolean): Promise<void> {
    const { deps, pages } = this.#parts
    const { clock, sizes } = deps
    const untilMs = clock.monotonicMs() + MAX_EVALUATION_MS
    const partitions = new Set<GroupId>()
    for (let bytes = 0; bytes <= sizes.stagePageBytes && clock.monotonicMs() < untilMs; await clock.nextSlice()) {
      const some: Member[] = []
      for (const read of queue.slice(0, EVALUATIONS_PER_TURN)) {
        // Two reads of a partition could write different values to one row, at the same timestamp.
        const partition = partitionOf((read[0] as Mark).id)
        if (partitions.has(partition)) break
        partitions.add(partition)
        const groups = read.map(({ id }) => id)
        some.push({ read, evaluation: new Evaluation(this.#parts, groups), isDone: false })
      }
      queue.splice(0, some.length)
      pushAll(this.#members, some)
      await Promise.all(some.map(({ evaluation }) => evaluation.run(needsFingerprints)))
      for (const member of some) {
        // This replica may lack inputs, and a filled row cannot wait for them.
        member.isDone = member.evaluation.comparison?.differences.length === 0 && !(needsFingerprints && pages.fill)
        bytes += member.evaluation.bytes
      }
      if (some.length < EVALUATIONS_PER_TURN) return
    }
  }

  async #update(rows: ReadonlySet<GroupId>, replicas: UpdateReplicas): Promise<void> {
    const { deps, pages, claims, marks, depth } = this.#parts
    const { id } = pages.result
    if (rows.size >= deps.sizes.stageYieldRows) await pages.yieldWhile(() => claims.of(id).hasOpen(rows, Infinity))
    const members = this.#members.filter(({ evaluation }) => evaluation.comparison !== null)
    const storedUpTo = maxOf(members.map(({ evaluation }) => evaluation.comparison?.maxTimestamp ?? 0))
    const claim = { node: deps.self, timestamp: pages.timestampAbove(storedUpTo, replicas), rows: [...rows] }
    const isClaimed = ({ position }: Difference): boolean => rows.has(rowId(position))
    const settled: number[] = []
    let isOutcomeKnown = true
    try {
      const agreed = await this.#propose(members, claim, replicas)
      const differences = [...agreed].flatMap(differencesOf).filter(isClaimed)
      const write = pages.writer(differences, { timestamp: claim.timestamp, epoch: this.#epoch }, replicas)
      isOutcomeKnown = false
      // Each replica of a filled table must note its own work on a local quorum (fills/isolated-work.ts).
      const isEverywhere = (differences.length === 0 || (await write())) && !(pages.fill && replicas.quorum.isLocal)
      isOutcomeKnown = true
      for (const [index, member] of members.entries()) {
        const { comparison } = member.evaluation
        if (comparison === null || !agreed.has(member)) continue
        member.isDone = true
        if (isEverywhere && comparison.differences.every(isClaimed)) settled.push(index)
        else for (const group of differingGroups(comparison, depth)) marks.differed(group)
      }
      for (const index of settled) members[index]?.evaluation.settle()
    } finally {
      if (isOutcomeKnown) claims.release(id, claim, replicas.nodes, settled)
      else claims.of(id).abandon(claim.timestamp)
    }
  }

  /** Opens the claim, and resolves with the members on which all replicas agree. */
  async #propose(members: readonly Member[], claim: RowClaim, { nodes }: UpdateReplicas): Promise<Set<Member>> {
    const { deps, pages, claims } = this.#parts
    const evaluations = members.map(({ evaluation }) => evaluation)
    const proposal = { epoch: this.#epoch, reads: evaluations.map(({ groups }) => groups) }
    const touched = evaluations.filter(({ isTouched }) => isTouched)
    const [votes] = await Promise.all([
      claims.propose(pages.result.id, claim, nodes, proposal),
      runEvaluations(deps, touched, nodes.length > 1),
    ])
    if (votes === null || !this.#parts.isComplete || deps.metadata.current().epoch !== this.#epoch) return new Set()
    for (const each of evaluations) each.expect(claim.timestamp)
    const isAgreed = ({ evaluation }: Member, index: number): boolean => {
      const own = votes.length === 0 ? null : evaluation.fingerprint
      return evaluation.comparison !== null && votes.every((vote) => vote[index] === own)
    }
    return new Set(members.filter(isAgreed))
  }
}

function differencesOf({ evaluation }: Member): readonly Difference[] {
  return evaluation.comparison?.differences ?? []
}
