// Fetches the whole metadata state from a peer that is ahead, if the entries do not arrive through the log.
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import type { Clock } from "../../runtime/clock.ts"

/** How long to wait for a newer epoch to arrive through the log. */
const FETCH_AFTER_MS = 200

export interface StateFetcherDeps {
  readonly clock: Clock
  /** Returns the epoch that this node has applied. */
  readonly epoch: () => Epoch
  /** Whether the peer is in this node's data centre, in a cluster that has several. */
  readonly isAtHome: (peer: number) => boolean
  /** Whether this node is applying entries of its log. */
  readonly isApplying: () => boolean
  /** Asks the peer for its state, if that is newer than `epoch`. The response is passed to `onState`. */
  readonly ask: (peer: number, epoch: Epoch) => void
  readonly install: (state: MetadataState) => Promise<void>
}

export class StateFetcher {
  /** The last state that has arrived. This node may be unable to save it. */
  last: MetadataState | null = null
  readonly #deps: StateFetcherDeps
  /** The peer that is about to be asked. */
  #due: { peer: number; peerEpoch: Epoch } | null = null
  #isInstalling = false

  constructor(deps: StateFetcherDeps) {
    this.#deps = deps
  }

  /** Called when a peer reports an epoch above this node's. */
  onPeerAhead(peer: number, peerEpoch: Epoch): void {
    const { clock, epoch, isApplying, isAtHome, ask } = this.#deps
    if (this.#due !== null) {
      // A node may hear another data centre without reaching it.
      if (isAtHome(peer) && !isAtHome(this.#due.peer)) Object.assign(this.#due, { peer, peerEpoch })
      return
    }
    const due = (this.#due = { peer, peerEpoch })
    clock.after(FETCH_AFTER_MS, () => {
      this.#due = null
      const known = Math.max(epoch(), this.#isInstalling ? (this.last?.epoch ?? 0) : 0)
      if (due.peerEpoch > known && !isApplying()) ask(due.peer, known)
    })
  }

  /** Installs one state at a time, so that a hung disk does not queue them up. A skipped state is fetched again. */
  async onState(state: MetadataState): Promise<void> {
    this.last = state
    if (this.#isInstalling) return
    this.#isInstalling = true
    await this.#deps.install(state)
    this.#isInstalling = false
  }
}
