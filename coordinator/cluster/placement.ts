// The token ring, which maps a token to its replicas. It is queried once per request.
//
// 1. A node owns several tokens. Each token ends the range that starts after the previous token.
// 2. There are two rings: the current one (normal and leaving nodes) and the future one (normal and joining nodes).
//    Reads use the current ring. A replica that is only on the future ring is pending: it receives every write but is
//    not read. A write must meet its consistency level on both rings, so that a read from either finds it; a replica
//    that is on both counts for both. After ALTER KEYSPACE, the current ring uses the previous replication options. In
//    the switch step of a move (a range movement), reads use the future ring, and the current owners still receive
//    writes (moves.ts).
// 3. The replicas of all ranges of a keyspace are computed at the first lookup (replica-walk.ts). Keyspaces with equal
//    options share the result, and so do later snapshots until the ring changes. A lookup is one binary search over two
//    typed arrays and allocates nothing.
//
// `Placement.since` is the epoch of the last change to the whole ring or to the keyspace's options; it is not tracked
// per range. After a topology change, a coordinator with older metadata therefore has to retry even for ranges that did
// not move, which costs one round trip.
import type { Epoch } from "../../data/schema/schema.ts"
import type { NodeDescriptor, Placement, TokenRange } from "../../data/ring/topology.ts"
import { weakensQuorums } from "./consistency.ts"
import { replicasByToken } from "./replica-walk.ts"
import { LOCAL_REPLICATION, type Replication } from "./replication.ts"
import { type RingTokens, haveSameRing, ringTokens } from "./ring-tokens.ts"

/** The placement of keyspaces that are local to each node (LocalStrategy and virtual). Compare it by identity. */
export const LOCAL_PLACEMENT: Placement = { read: [], write: [], pending: [], next: [], since: 0 }
/** The placement when the keyspace does not exist or the ring has no nodes yet. */
export const NO_PLACEMENT: Placement = { read: [], write: [], pending: [], next: [], since: 0 }

export interface PlacedRange {
  readonly startHigh: number
  readonly startLow: number
  readonly endHigh: number
  readonly endLow: number
  readonly placement: Placement
}

export function rangeOfPlaced({ startHigh, startLow, endHigh, endLow }: PlacedRange): TokenRange {
  return { start: { high: startHigh, low: startLow }, end: { high: endHigh, low: endLow } }
}

const NO_RANGES: readonly PlacedRange[] = []

/** Sorted tokens and, at the same index, the placement of the range that the token ends. */
interface KeyspaceRing {
  readonly high: Int32Array
  readonly low: Uint32Array
  readonly placements: readonly Placement[]
  /** The placement if all tokens have the same one, as on a single node. Lookups then skip the search. */
  readonly only: Placement | null
  ranges: readonly PlacedRange[] | null
}

/** The replicas of every token range of every keyspace. Its answers never change. */
export class TokenRing {
  readonly #nodes: readonly NodeDescriptor[]
  readonly #replications: Map<string, Replication>
  readonly #ringEpoch: Epoch
  readonly #isSwitched: boolean
  #tokens: RingTokens | null = null
  readonly #rings = new Map<string, KeyspaceRing>()
  /** The same rings, keyed by all of their inputs except the nodes, so that equal rings are built only once. */
  readonly #shared = new Map<string, KeyspaceRing>()

  /**
   * `replications` is keyed by keyspace name. `ringEpoch` is the epoch of the last change to any node's tokens, state,
   * data centre or rack. `isSwitched` means that reads use the future owners. Whatever `previous` has computed from the
   * same inputs is reused.
   */
  constructor(
    nodes: readonly NodeDescriptor[],
    replications: ReadonlyMap<string, Replication>,
    ringEpoch: Epoch,
    isSwitched = false,
    previous: TokenRing | null = null,
  ) {
    this.#nodes = nodes
    this.#replications = new Map(replications)
    this.#ringEpoch = ringEpoch
    this.#isSwitched = isSwitched
    if (previous !== null && haveSameRing(previous.#nodes, nodes)) this.#inherit(previous)
    for (const [keyspace, replication] of replications) {
      if (!this.#appliesAtOnce(keyspace, replication)) continue
      this.#replications.set(keyspace, { ...replication, readers: null })
      this.#rings.delete(keyspace)
    }
  }

  placement(keyspace: string, tokenHigh: number, tokenLow: number): Placement {
    const ring = this.#ringOf(keyspace)
    if (ring === null) return this.#replications.has(keyspace) ? LOCAL_PLACEMENT : NO_PLACEMENT
    if (ring.only !== null) return ring.only
    const { high, low, placements } = ring
    const count = placements.length
    if (count === 0) return NO_PLACEMENT
    // Find the first ring token that is greater than or equal to the requested one.
    let from = 0
    let to = count
    while (from < to) {
      const middle = (from + to) >>> 1
      const h = high[middle] as number
      if (h < tokenHigh || (h === tokenHigh && (low[middle] as number) < tokenLow)) from = middle + 1
      else to = middle
    }
    return placements[from === count ? 0 : from] as Placement
  }

  ranges(keyspace: string): readonly PlacedRange[] {
    const ring = this.#ringOf(keyspace)
    return ring === null ? NO_RANGES : (ring.ranges ??= rangesOf(ring))
  }

  replication(keyspace: string): Replication {
    return this.#replications.get(keyspace) ?? LOCAL_REPLICATION
  }

  ownersEpoch(keyspace: string): Epoch {
    const replication = this.replication(keyspace)
    return replication.kind === "local" ? 0 : this.#since(replication)
  }

  #inherit(previous: TokenRing): void {
    this.#tokens = previous.#tokens
    for (const replication of this.#replications.values()) {
      const signature = this.#signature(replication)
      const ring = previous.#shared.get(signature)
      if (ring !== undefined) this.#shared.set(signature, ring)
    }
  }

  /** Returns null for a local or unknown keyspace. */
  #ringOf(keyspace: string): KeyspaceRing | null {
    return this.#rings.get(keyspace) ?? this.#build(keyspace)
  }

  #build(keyspace: string): KeyspaceRing | null {
    const replication = this.replication(keyspace)
    if (replication.kind === "local") return null
    this.#tokens ??= ringTokens(this.#nodes)
    const signature = this.#signature(replication)
    const ring =
      this.#shared.get(signature) ?? buildRing(this.#tokens, replication, this.#since(replication), this.#isSwitched)
    this.#shared.set(signature, ring)
    this.#rings.set(keyspace, ring)
    return ring
  }

  #since(replication: Replication): Epoch {
    return Math.max(this.#ringEpoch, replication.since)
  }

  #signature(replication: Replication): string {
    const options = [replication, replication.readers].map(
      (one) => one && [one.kind, one.factor, one.isSpread, one.shrinksCentre, [...one.dataCenters].sort()],
    )
    return JSON.stringify([this.#since(replication), this.#isSwitched, options])
  }

  /**
   * If ALTER KEYSPACE changes no replica set, as in a cluster with few nodes, the new factor applies to reads
   * immediately, unless its smaller quorums could miss a write.
   */
  #appliesAtOnce(keyspace: string, replication: Replication): boolean {
    const { readers } = replication
    if (readers === null || this.#isSwitched) return false
    const dataCenters = new Map(this.#nodes.map(({ node, dataCenter }) => [node, dataCenter]))
    const dataCenterOf = (node: number): string => dataCenters.get(node) ?? ""
    return (this.#ringOf(keyspace)?.placements ?? []).every(
      ({ read, next }) => next === read && !weakensQuorums(readers, replication, read.map(dataCenterOf)),
    )
  }
}

function buildRing(tokens: RingTokens, replication: Replication, since: Epoch, isSwitched: boolean): KeyspaceRing {
  const { high, low, firsts, current, future } = tokens
  const [readRing, otherRing] = isSwitched ? [future, current] : [current, future]
  const reads = replicasByToken(readRing, replication.readers ?? replication)
  const others = replication.readers === null && current === future ? reads : replicasByToken(otherRing, replication)
  const interned = new Map<string, Placement>()
  const placements = firsts.map((index) => {
    const read = reads[index] as readonly number[]
    const other = others[index] as readonly number[]
    // If the range is not moving, `next` is the same array as `read`, so that callers can compare them by identity.
    const next = other.length === read.length && other.every((node) => read.includes(node)) ? read : other
    const name = next === read ? read.join() : `${read.join()}/${next.join()}`
    let placement = interned.get(name)
    if (placement === undefined) interned.set(name, (placement = placementOf(read, next, since, isSwitched)))
    return placement
  })
  return { high, low, placements, only: interned.size === 1 ? (placements[0] as Placement) : null, ranges: null }
}

function placementOf(read: readonly number[], next: readonly number[], since: Epoch, isSwitched: boolean): Placement {
  const added = next === read ? NO_PLACEMENT.pending : next.filter((node) => !read.includes(node))
  return { read, write: added.length === 0 ? read : [...read, ...added], pending: isSwitched ? [] : added, next, since }
}

function rangesOf({ high, low, placements }: KeyspaceRing): PlacedRange[] {
  return placements.map((placement, index) => {
    const before = (index === 0 ? placements.length : index) - 1
    return {
      startHigh: high[before] as number,
      startLow: low[before] as number,
      endHigh: high[index] as number,
      endLow: low[index] as number,
      placement,
    }
  })
}
