// The token ring, which maps a token to its replicas. It is built once per metadata snapshot and queried once per
// request.
//
// 1. A node owns several tokens. Each token ends the range that starts after the previous token.
// 2. There are two rings: the current one (normal and leaving nodes) and the future one (normal and joining nodes).
//    Reads use the current ring. A replica that is only on the future ring is pending: it receives every write but is
//    not read. A write must meet its consistency level on both rings, so that a read from either finds it; a replica
//    that is on both counts for both. After ALTER KEYSPACE, the current ring uses the previous replication options. In
//    the switch step of a move (a range movement), reads use the future ring, and the current owners still receive
//    writes (moves.ts).
// 3. The replicas of every range are precomputed for each keyspace, and keyspaces with equal options share the result.
//    A lookup is one binary search over two typed arrays and allocates nothing.
//
// SimpleStrategy takes the next nodes clockwise on the ring. NetworkTopologyStrategy takes, for each data centre, the
// next nodes on racks not seen yet, and repeats a rack only when there are fewer racks than replicas (Cassandra's
// rule).
//
// `Placement.since` is the epoch of the last change to the whole ring or to the keyspace's options; it is not tracked
// per range. After a topology change, a coordinator with older metadata therefore has to retry even for ranges that did
// not move, which costs one round trip.
import type { Epoch } from "../../data/schema.ts"
import { compareInt64 } from "../../data/timestamp.ts"
import { parseToken } from "../../data/token.ts"
import type { NodeDescriptor, Placement } from "../../data/topology.ts"
import { assert } from "../../runtime/pure.ts"
import { weakensQuorums } from "./consistency.ts"
import { LOCAL_REPLICATION, type Replication } from "./replication.ts"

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

/** Sorted tokens and, at the same index, the placement of the range that the token ends. */
interface KeyspaceRing {
  readonly replication: Replication
  readonly high: Int32Array
  readonly low: Uint32Array
  readonly placements: readonly Placement[]
  /** The placement if all tokens have the same one, as on a single node. Lookups then skip the search. */
  readonly only: Placement | null
}

/** A token, as its high and low 32 bits, and the node that owns it. */
interface OwnedToken {
  readonly high: number
  readonly low: number
  readonly node: NodeDescriptor
  /** Whether the token is on the current ring (`isCurrent`) and on the future ring (`isFuture`). */
  readonly isCurrent: boolean
  readonly isFuture: boolean
}

/** The precomputed replicas of every token range of every keyspace. Immutable. */
export class TokenRing {
  readonly #rings = new Map<string, KeyspaceRing>()
  /** The same rings, keyed by all of their inputs except the nodes, so that equal rings are built only once. */
  readonly #shared = new Map<string, KeyspaceRing>()

  /**
   * `replications` is keyed by keyspace name. `ringEpoch` is the epoch of the last change to any node's tokens, state,
   * data centre or rack. `isSwitched` means that reads use the future owners. `previousRing` is an earlier TokenRing
   * with the same nodes, whose rings are reused where their other inputs match.
   */
  constructor(
    nodes: Iterable<NodeDescriptor>,
    replications: ReadonlyMap<string, Replication>,
    ringEpoch: Epoch,
    isSwitched = false,
    previousRing: TokenRing | null = null,
  ) {
    const earlier = previousRing === null ? null : previousRing.#shared
    let owned: OwnedToken[] | null = null
    for (const [keyspace, replication] of replications) {
      const options = [replication, replication.readers].map(
        (one) => one && [one.kind, one.factor, [...one.dataCenters].sort(), one.since],
      )
      const signature = JSON.stringify([ringEpoch, isSwitched, options])
      let ring = this.#shared.get(signature) ?? earlier?.get(signature)
      if (ring === undefined) {
        owned ??= sortedTokens(nodes)
        ring = buildRing(owned, replication, Math.max(ringEpoch, replication.since), isSwitched)
      }
      this.#shared.set(signature, ring)
      this.#rings.set(keyspace, ring)
    }
  }

  placement(keyspace: string, tokenHigh: number, tokenLow: number): Placement {
    const ring = this.#rings.get(keyspace)
    if (ring === undefined) return NO_PLACEMENT
    if (ring.replication.kind === "local") return LOCAL_PLACEMENT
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
    const ring = this.#rings.get(keyspace)
    if (ring === undefined || ring.replication.kind === "local") return []
    const { high, low, placements } = ring
    const count = placements.length
    return placements.map((placement, index) => {
      const before = index === 0 ? count - 1 : index - 1
      return {
        startHigh: high[before] as number,
        startLow: low[before] as number,
        endHigh: high[index] as number,
        endLow: low[index] as number,
        placement,
      }
    })
  }

  replication(keyspace: string): Replication {
    return this.#rings.get(keyspace)?.replication ?? LOCAL_REPLICATION
  }
}

function sortedTokens(nodes: Iterable<NodeDescriptor>): OwnedToken[] {
  const owned: OwnedToken[] = []
  for (const node of nodes) {
    if (node.state === "left") continue
    const { state, tokens, nextTokens = tokens } = node
    for (const text of new Set([...tokens, ...nextTokens])) {
      const token = parseToken(text)
      assert(token !== null, `node ${node.node} has a token ${text}`)
      owned.push({
        ...token,
        node,
        isCurrent: state !== "joining" && tokens.includes(text),
        isFuture: state !== "leaving" && nextTokens.includes(text),
      })
    }
  }
  // If two nodes have the same token, the node id breaks the tie, so that all nodes compute the same order.
  return owned.sort((a, b) => compareInt64(a.high, a.low, b.high, b.low) || a.node.node - b.node.node)
}

function buildRing(
  owned: readonly OwnedToken[],
  replication: Replication,
  since: Epoch,
  isSwitched: boolean,
): KeyspaceRing {
  const [now, later] = [owned.filter(({ isCurrent }) => isCurrent), owned.filter(({ isFuture }) => isFuture)]
  const [readRing, otherRing] = isSwitched ? [later, now] : [now, later]
  const { readers } = replication
  const moving = readers !== null || now.length !== owned.length || later.length !== owned.length
  const placements: Placement[] = []
  const interned = new Map<string, Placement>()
  // Remove duplicates: a replacement node has the same tokens as the node that it replaces.
  const tokens = owned.filter(
    ({ high, low }, index) => owned[index - 1]?.high !== high || owned[index - 1]?.low !== low,
  )
  for (const { high, low } of tokens) {
    const read = replicasOf(readRing, high, low, readers ?? replication)
    const owners = moving ? replicasOf(otherRing, high, low, replication) : read
    const others = owners.filter((node) => !read.includes(node))
    const pending = isSwitched ? [] : others
    const name = `${read.join()}/${owners.join()}`
    let placement = interned.get(name)
    if (placement === undefined) {
      // If the range is not moving, `next` is the same array as `read`, so that callers can compare them by identity.
      const next = others.length === 0 && owners.length === read.length ? read : owners
      placement = { read, write: others.length === 0 ? read : [...read, ...others], pending, next, since }
      interned.set(name, placement)
    }
    placements.push(placement)
  }
  const [first = null] = interned.size === 1 ? placements : []
  // If ALTER KEYSPACE changes no replica set, as in a cluster with few nodes, the new factor applies to reads
  // immediately, unless its smaller quorums could miss a write.
  if (readers !== null && !isSwitched && placements.every(({ read, next }) => next === read)) {
    const dataCenters = new Map(owned.map(({ node }) => [node.node, node.dataCenter]))
    const isWeakened = [...interned.values()].some(({ read }) =>
      weakensQuorums(
        readers,
        replication,
        read.map((node) => dataCenters.get(node) ?? ""),
      ),
    )
    if (!isWeakened) return buildRing(owned, { ...replication, readers: null }, since, false)
  }
  return {
    replication,
    high: Int32Array.from(tokens, ({ high }) => high),
    low: Uint32Array.from(tokens, ({ low }) => low),
    placements,
    only: first,
  }
}

/** The replicas of the range that holds the token, in ring order. */
function replicasOf(ring: readonly OwnedToken[], high: number, low: number, replication: Replication): number[] {
  let first = ring.findIndex((owner) => compareInt64(owner.high, owner.low, high, low) >= 0)
  if (first < 0) first = 0
  const walk =
    replication.kind === "simple" ? new SimpleWalk(replication.factor) : new NetworkTopologyWalk(ring, replication)
  for (let step = 0; step < ring.length && !walk.done; step++)
    walk.visit((ring[(first + step) % ring.length] as OwnedToken).node)
  return walk.replicas
}

class SimpleWalk {
  readonly replicas: number[] = []
  readonly #factor: number

  constructor(factor: number) {
    this.#factor = factor
  }
  get done(): boolean {
    return this.replicas.length >= this.#factor
  }
  visit(node: NodeDescriptor): void {
    if (!this.replicas.includes(node.node)) this.replicas.push(node.node)
  }
}

class NetworkTopologyWalk {
  readonly replicas: number[] = []
  /**
   * For each data centre that still needs replicas: how many are missing, how many times a rack may still be repeated,
   * and the racks that already have a replica.
   */
  readonly #left = new Map<string, { missing: number; repeats: number; racks: Set<string> }>()

  constructor(ring: readonly OwnedToken[], replication: Replication) {
    for (const [dataCenter, factor] of replication.dataCenters) {
      const nodes = new Set<number>()
      const racks = new Set<string>()
      for (const { node } of ring) {
        if (node.dataCenter !== dataCenter) continue
        nodes.add(node.node)
        racks.add(node.rack)
      }
      const missing = Math.min(factor, nodes.size)
      if (missing > 0) this.#left.set(dataCenter, { missing, repeats: factor - racks.size, racks: new Set() })
    }
  }
  get done(): boolean {
    return this.#left.size === 0
  }
  visit(node: NodeDescriptor): void {
    const left = this.#left.get(node.dataCenter)
    if (left === undefined || this.replicas.includes(node.node)) return
    if (left.racks.has(node.rack)) {
      if (left.repeats <= 0) return
      left.repeats--
    }
    left.racks.add(node.rack)
    this.replicas.push(node.node)
    if (--left.missing === 0) this.#left.delete(node.dataCenter)
  }
}
