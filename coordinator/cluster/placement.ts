// The token ring: which nodes hold a token. Built once per snapshot, asked once per request.
//
// 1. A node owns a number of tokens; each token ends the range that starts after the token before it.
// 2. Two rings are laid over each other: today's (normal and leaving nodes), which is read, and tomorrow's (normal and
//    joining nodes). Replicas of tomorrow that are none today are pending: they get every write and are not read. A write
//    needs the acknowledgements of its level from either ring, so that a read of either finds it; one answer counts for both.
//    Where ALTER KEYSPACE has changed a factor, today's ring has the replicas there were before. Once tomorrow's owners have the data they
//    are read, and those of today get writes for a while yet (moves.ts).
// 3. For each keyspace the replicas of every range are computed in advance; keyspaces with equal options share them.
//    A lookup is one binary search over two typed arrays and allocates nothing.
//
// SimpleStrategy takes the next nodes round the ring. NetworkTopologyStrategy takes for each data centre the next nodes
// on racks not seen yet, and repeats a rack only when there are fewer racks than replicas (Cassandra's rule).
//
// `since` is kept for the ring as a whole and for each keyspace's options, not for each range: a change of topology
// makes coordinators that are behind ask again also where nothing moved. That costs one round trip each.
import type { Epoch } from "../../data/schema.ts"
import { compareInt64 } from "../../data/timestamp.ts"
import { parseToken } from "../../data/token.ts"
import type { NodeDescriptor, Placement } from "../../data/topology.ts"
import { assert } from "../../runtime/pure.ts"
import { weakensQuorums } from "./consistency.ts"
import { LOCAL_REPLICATION, type Replication } from "./replication.ts"

/** The placement of keyspaces that every node keeps for itself (LocalStrategy, virtual): compare by identity. */
export const LOCAL_PLACEMENT: Placement = { read: [], write: [], pending: [], next: [], since: 0 }
/** No such keyspace, or no node yet. */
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
  /** Of all tokens alike, as on a node by itself: then nothing is searched. */
  readonly only: Placement | null
}

interface Owned {
  readonly high: number
  readonly low: number
  readonly node: NodeDescriptor
  /** On today's ring, and on tomorrow's. */
  readonly isNow: boolean
  readonly isLater: boolean
}

export class TokenRing {
  readonly #rings = new Map<string, KeyspaceRing>()
  /** The same, by all that a ring is made from but the nodes. */
  readonly #shared = new Map<string, KeyspaceRing>()

  /**
   * `replications`: by keyspace. `ringEpoch`: of the last change of any node's tokens, state or place. `isSwitched`: tomorrow's owners are read.
   * `ofSameNodes`: an earlier one, whose rings are taken over where they fit.
   */
  constructor(
    nodes: Iterable<NodeDescriptor>,
    replications: ReadonlyMap<string, Replication>,
    ringEpoch: Epoch,
    isSwitched = false,
    ofSameNodes: TokenRing | null = null,
  ) {
    const earlier = ofSameNodes === null ? null : ofSameNodes.#shared
    let owned: Owned[] | null = null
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
    // The first token that is not below the one asked for.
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

function sortedTokens(nodes: Iterable<NodeDescriptor>): Owned[] {
  const owned: Owned[] = []
  for (const node of nodes) {
    if (node.state === "left") continue
    const { state, tokens, nextTokens = tokens } = node
    for (const text of new Set([...tokens, ...nextTokens])) {
      const token = parseToken(text)
      assert(token !== null, `node ${node.node} has a token ${text}`)
      owned.push({
        ...token,
        node,
        isNow: state !== "joining" && tokens.includes(text),
        isLater: state !== "leaving" && nextTokens.includes(text),
      })
    }
  }
  // Two nodes with one token cannot be told apart by the ring; the node's number decides, on every node alike.
  return owned.sort((a, b) => compareInt64(a.high, a.low, b.high, b.low) || a.node.node - b.node.node)
}

function buildRing(owned: readonly Owned[], replication: Replication, since: Epoch, isSwitched: boolean): KeyspaceRing {
  const [now, later] = [owned.filter(({ isNow }) => isNow), owned.filter(({ isLater }) => isLater)]
  const [readRing, otherRing] = isSwitched ? [later, now] : [now, later]
  const { readers } = replication
  const moving = readers !== null || now.length !== owned.length || later.length !== owned.length
  const placements: Placement[] = []
  const interned = new Map<string, Placement>()
  // Two nodes have the same tokens while one takes the other's place.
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
      // One array for both says at a glance that nothing moves.
      const next = others.length === 0 && owners.length === read.length ? read : owners
      placement = { read, write: others.length === 0 ? read : [...read, ...others], pending, next, since }
      interned.set(name, placement)
    }
    placements.push(placement)
  }
  const [first = null] = interned.size === 1 ? placements : []
  // Where there are as few nodes as before, the replicas are the same: the new number counts at once, unless
  // its smaller quorums could miss a write.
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
function replicasOf(ring: readonly Owned[], high: number, low: number, replication: Replication): number[] {
  let first = ring.findIndex((owner) => compareInt64(owner.high, owner.low, high, low) >= 0)
  if (first < 0) first = 0
  const walk =
    replication.kind === "simple" ? new SimpleWalk(replication.factor) : new NetworkTopologyWalk(ring, replication)
  for (let step = 0; step < ring.length && !walk.done; step++)
    walk.visit((ring[(first + step) % ring.length] as Owned).node)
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
  /** By data centre: replicas still to be found, racks that may yet be used again, racks that have one. */
  readonly #left = new Map<string, { missing: number; repeats: number; racks: Set<string> }>()

  constructor(ring: readonly Owned[], replication: Replication) {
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
