// The current address of each peer. Addresses come from the cluster metadata and from the peer's own handshakes, and
// the most recent report wins. A node that has changed its address is therefore found by every peer that it can reach,
// before the metadata is updated.
import type { NodeId, PeerAddress } from "./network.ts"

export class PeerBook {
  /** The addresses in the latest cluster metadata. */
  #fromMetadata: ReadonlyMap<NodeId, PeerAddress> = new Map()
  readonly #current = new Map<NodeId, PeerAddress>()

  get peers(): Iterable<PeerAddress> {
    return this.#current.values()
  }
  get(node: NodeId): PeerAddress | null {
    return this.#current.get(node) ?? null
  }

  /** Sets the complete list of peers from the cluster metadata. */
  updateFromMetadata(peers: readonly PeerAddress[]): void {
    const fromMetadata = new Map(peers.map((peer) => [peer.node, peer]))
    for (const node of this.#current.keys()) if (!fromMetadata.has(node)) this.#current.delete(node)
    for (const peer of peers) {
      const before = this.#fromMetadata.get(peer.node)
      // An unchanged metadata entry, repeated because another peer changed, must not override an address that the peer
      // itself has reported since.
      if (before === undefined || !isSame(before, peer)) this.#current.set(peer.node, peer)
    }
    this.#fromMetadata = fromMetadata
  }

  /** Records the address from a peer's handshake. Returns true if the address of a known peer changed. */
  updateFromHandshake({ node, hostId, address, port }: PeerAddress): boolean {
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
