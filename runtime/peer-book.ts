// Where each peer is. The cluster's metadata say so, and so does the peer itself, in every handshake. What came last counts: a node
// that has moved is found through anybody it can reach, before the metadata follow.
import type { NodeId, PeerAddress } from "./network.ts"

export class PeerBook {
  /** As the metadata had it last. */
  #told: ReadonlyMap<NodeId, PeerAddress> = new Map()
  readonly #current = new Map<NodeId, PeerAddress>()

  get peers(): Iterable<PeerAddress> {
    return this.#current.values()
  }
  get(node: NodeId): PeerAddress | null {
    return this.#current.get(node) ?? null
  }

  /** All peers by the metadata. */
  tell(peers: readonly PeerAddress[]): void {
    const told = new Map(peers.map((peer) => [peer.node, peer]))
    for (const node of this.#current.keys()) if (!told.has(node)) this.#current.delete(node)
    for (const peer of peers) {
      const before = this.#told.get(peer.node)
      // An old word, told again for somebody else's sake, does not take back what the peer has said since.
      if (before === undefined || !isSame(before, peer)) this.#current.set(peer.node, peer)
    }
    this.#told = told
  }

  /** A peer has said where it is. True when that is news. */
  heard({ node, hostId, address, port }: PeerAddress): boolean {
    const known = this.#current.get(node)
    if (known === undefined || known.hostId !== hostId || (known.address === address && known.port === port))
      return false
    this.#current.set(node, { node, hostId, address, port })
    return true
  }
}

function isSame(one: PeerAddress, other: PeerAddress): boolean {
  return one.address === other.address && one.port === other.port && one.hostId === other.hostId
}
