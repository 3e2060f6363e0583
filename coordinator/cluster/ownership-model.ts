// The share of the ring that each node replicates under one replication setting, kept up to date while token-balance.ts
// tries positions for a new node's tokens. A token changes the replicas of only a few ranges before it, so a trial does
// not depend on the size of the ring.
import { type Candidate, ReplicaWalk, type Site } from "./replica-walk.ts"
import type { Replication } from "./replication.ts"

/** A token in a circular list. It stands for the range that it ends. */
export interface Slot {
  readonly id: number
  readonly owner: Site
  /** The range's size, as a fraction of the ring. */
  size: number
  previous: Slot
  next: Slot
}

/** The cost of giving the first `x` of a range to a new token is `square * x * x + linear * x + constant`. */
export interface Cost {
  square: number
  linear: number
  constant: number
}

export class OwnershipModel {
  readonly #walk: ReplicaWalk
  readonly #weight: number
  /** By slot id. */
  readonly #replicas: (readonly Candidate[])[] = []
  /** By candidate index: the share that the node has, and the share that its number of tokens calls for. */
  readonly #owned: Float64Array
  readonly #fair: Float64Array
  /** The changes of `#owned` in the current trial. */
  readonly #changes = new Map<number, number>()

  /** `slots` are in token order. Only the nodes that satisfy `isIncluded` are on this model's ring. */
  constructor(
    slots: readonly Slot[],
    replication: Replication,
    weight: number,
    isIncluded: (site: Site) => boolean = () => true,
  ) {
    const owners = slots.map(({ owner }) => owner).filter(isIncluded)
    const walk = (this.#walk = new ReplicaWalk(owners, replication))
    this.#weight = weight
    this.#owned = new Float64Array(walk.candidates.size)
    this.#fair = new Float64Array(walk.candidates.size)
    for (const owner of owners) {
      const candidate = walk.candidates.get(owner)
      if (candidate !== undefined) add(this.#fair, candidate.index, walk.first.length / owners.length)
    }
    this.#replicas.length = slots.length
    let replicas = walk.first
    for (const slot of slots.toReversed()) this.#assign(slot, (replicas = walk.before(slot.owner, replicas)))
  }

  /** The largest relative difference between a node's share and its fair share. */
  get imbalance(): number {
    return this.#owned.reduce((most, owned, at) => Math.max(most, Math.abs(owned / (this.#fair[at] as number) - 1)), 0)
  }

  /** Stops counting the slot's range, whose size is about to change. */
  release(slot: Slot): void {
    for (const { index } of this.#replicasOf(slot)) add(this.#owned, index, -slot.size)
    this.#replicas[slot.id] = []
  }

  /** Recomputes the replicas from the released slot backwards, for as long as they change. */
  update(released: Slot): void {
    for (let slot = released; ; slot = slot.previous) {
      const replicas = this.#walk.before(slot.owner, this.#replicasOf(slot.next))
      if (areEqual(replicas, this.#replicasOf(slot))) return
      this.release(slot)
      this.#assign(slot, replicas)
    }
  }

  /**
   * Adds to `cost` how the sum of the squared relative imbalances would change if `owner` had a token in the slot's
   * range. REQUIRES: `owner` has another token.
   */
  addCost(cost: Cost, owner: Site, split: Slot): void {
    const changes = this.#changes
    const inSplit = this.#walk.before(owner, this.#replicasOf(split))
    const loser = displaced(this.#replicasOf(split), inSplit)
    const gainer = (inSplit[0] as Candidate).index
    changes.clear()
    for (let slot = split.previous, replicas = inSplit; slot !== split; slot = slot.previous) {
      replicas = this.#walk.before(slot.owner, replicas)
      if (areEqual(replicas, this.#replicasOf(slot))) break
      const index = displaced(this.#replicasOf(slot), replicas)
      if (index < 0) continue
      changes.set(index, (changes.get(index) ?? 0) - slot.size).set(gainer, (changes.get(gainer) ?? 0) + slot.size)
    }
    if (loser >= 0) changes.set(loser, changes.get(loser) ?? 0).set(gainer, changes.get(gainer) ?? 0)
    for (const [index, change] of changes) {
      const fair = this.#fair[index] as number
      const excess = (this.#owned[index] as number) - fair
      const slope = index === loser ? -1 : index === gainer && loser >= 0 ? 1 : 0
      const weight = this.#weight / (fair * fair)
      cost.square += weight * slope * slope
      cost.linear += weight * 2 * slope * (excess + change)
      cost.constant += weight * change * (2 * excess + change)
    }
  }

  #replicasOf({ id }: Slot): readonly Candidate[] {
    return this.#replicas[id] as readonly Candidate[]
  }

  #assign(slot: Slot, replicas: readonly Candidate[]): void {
    this.#replicas[slot.id] = replicas
    for (const { index } of replicas) add(this.#owned, index, slot.size)
  }
}

/** The index of the replica that a new token pushes out, or -1. */
function displaced(before: readonly Candidate[], after: readonly Candidate[]): number {
  for (const replica of before) if (!after.includes(replica)) return replica.index
  return -1
}

function areEqual(a: readonly Candidate[], b: readonly Candidate[]): boolean {
  if (a.length !== b.length) return false
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false
  return true
}

function add(sums: Float64Array, index: number, amount: number): void {
  sums[index] = (sums[index] as number) + amount
}
