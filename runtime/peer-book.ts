// The current address of each peer. Addresses come from the cluster metadata and from the peer's own handshakes. A
// node that has changed its address is therefore found by every peer that it can reach, before the metadata is updated.
//
// INVARIANT: a host id has one holder. A process that runs on a copy of a peer's disk looks like the peer at a new
// address, so an address that the metadata does not record is accepted only if the host id no longer answers at the
// known one.
import type { NodeId, NodeNetwork, PeerAddress } from "./network.ts"

export interface PeerBookOptions extends Pick<NodeNetwork, "identify"> {
  /** Called when a peer's claim has changed its address. */
  moved(peer: PeerAddress): void
}

export class PeerBook {
  readonly #options: PeerBookOptions
  /** The checks in progress. Concurrent claims share one, so that they cannot exhaust the sockets. */
  readonly #checks = new Map<PeerAddress, ReturnType<NodeNetwork["identify"]>>()
  /** The addresses in the latest cluster metadata. */
  #fromMetadata: ReadonlyMap<NodeId, PeerAddress> = new Map()
  readonly #current = new Map<NodeId, PeerAddress>()

  constructor(options: PeerBookOptions) {
    this.#options = options
  }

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

  /** Whether this is a known peer that is known at another address. */
  isElsewhere(peer: PeerAddress): boolean {
    const known = this.#current.get(peer.node)
    return known?.hostId === peer.hostId && !isSame(known, peer)
  }

  /** Implements `NodeNetwork.claimAddress`. An address that needs no check is accepted before this returns. */
  async claim(peer: PeerAddress): Promise<PeerAddress | null> {
    if (!this.isElsewhere(peer)) return null
    const known = this.#current.get(peer.node) as PeerAddress
    if (!isSame(this.#fromMetadata.get(peer.node) as PeerAddress, peer)) {
      const found = await this.#check(known)
      if (this.#current.get(peer.node) !== known) return this.claim(peer)
      // Both addresses may lead to the same process.
      if (found?.hostId === peer.hostId && !isSame(found, peer)) return known
    }
    this.#current.set(peer.node, peer)
    this.#options.moved(peer)
    return null
  }

  #check(known: PeerAddress): ReturnType<NodeNetwork["identify"]> {
    const check =
      this.#checks.get(known) ??
      this.#options.identify(known.address, known.port).finally(() => this.#checks.delete(known))
    this.#checks.set(known, check)
    return check
  }
}

function isSame(one: Omit<PeerAddress, "node">, other: PeerAddress): boolean {
  return one.address === other.address && one.port === other.port && one.hostId === other.hostId
}
