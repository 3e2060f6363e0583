// Decides which peers a node of a large cluster probes. A probe is a heartbeat that the peer answers with its own. It is
// repeated at every tick until the answer arrives, so both nodes then know each other's current state.
//
//   who is probed     when
//   the next peer     at every tick, in rotation
//   one peer          its link comes up, it is down, another node suspects it, or this node waits for its state
//   every peer        this node's announced state changes, or it is the first to suspect a peer
//
// A peer is suspected once its heartbeat is overdue, and heartbeats list the sender's suspects. A suspicion only makes
// the receiver probe: every node marks peers as down by its own failure detector.

const MAX_SUSPECTS = 64
const CLOCK_JUMP_MS = 250

/** The part of a heartbeat that all peers must learn as soon as it changes. */
export interface AnnouncedState {
  readonly age: number
  readonly disk: number
  readonly canStore: boolean
  /** The wall clock minus the monotonic clock. */
  readonly clockOffsetMs: number
}

export class Probes {
  /** The request id for outgoing probes. An answer with a lower id than a probe's first one predates that probe. */
  requestId = 1
  /** The peers that this node's heartbeats list as suspects. */
  suspects: readonly number[] = []
  readonly #onStart: (peer: number) => void
  /** The first request id of each unanswered probe. */
  readonly #pending = new Map<number, number>()
  /** The peers that some node has announced as suspects since their last heartbeat. */
  readonly #reported = new Set<number>()
  #announced: AnnouncedState | null = null
  #turn: number

  /** `onStart` is called for a peer that was not being probed. */
  constructor(self: number, onStart: (peer: number) => void) {
    this.#turn = self
    this.#onStart = onStart
  }

  get peers(): number[] {
    return [...this.#pending.keys()]
  }
  has(peer: number): boolean {
    return this.#pending.has(peer)
  }

  add(peer: number): void {
    if (this.#pending.has(peer)) return
    this.#onStart(peer)
    this.#pending.set(peer, this.requestId)
  }

  /** Called instead of `tick` while this node sends no probes. The next tick announces its state again. */
  reset(): void {
    this.#pending.clear()
    this.suspects = []
    this.#announced = null
  }

  /** Records a heartbeat. `answeredId` is 0 unless it answers a probe. */
  onHeartbeat(peer: number, answeredId: number): void {
    this.#reported.delete(peer)
    if (answeredId >= (this.#pending.get(peer) ?? Infinity)) this.#pending.delete(peer)
  }

  onSuspect(peer: number): void {
    this.#reported.add(peer)
    this.add(peer)
  }

  /** `overdue` are the peers that count as up although their heartbeats are overdue. */
  tick(peers: readonly number[], overdue: readonly number[], state: AnnouncedState): void {
    for (const peer of this.#pending.keys()) if (!peers.includes(peer)) this.#pending.delete(peer)
    this.suspects = overdue.slice(0, MAX_SUSPECTS)
    if (hasChanged(this.#announced, state) || overdue.some((peer) => !this.#reported.has(peer))) {
      this.#announced = state
      this.requestId++
      for (const peer of overdue) this.#reported.add(peer)
      for (const peer of this.#pending.keys()) this.#pending.set(peer, this.requestId)
      for (const peer of peers) this.add(peer)
    }
    this.add(peers[this.#turn++ % peers.length] as number)
  }
}

function hasChanged(before: AnnouncedState | null, now: AnnouncedState): boolean {
  return (
    before === null ||
    before.age !== now.age ||
    before.disk !== now.disk ||
    before.canStore !== now.canStore ||
    Math.abs(before.clockOffsetMs - now.clockOffsetMs) >= CLOCK_JUMP_MS
  )
}
