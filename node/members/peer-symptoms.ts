// What the heartbeats of one peer show about its health, for ailing-peers.ts.
import type { Ailment } from "../../data/ring/ailments.ts"
import type { ByteReader, ByteWriter } from "../../data/support/bytes.ts"
import { LinkMeter } from "./link-meter.ts"

/** A quarter of the write timeout, and more than a round trip between continents. */
export const LATE_MS = 500

/** The flags of a heartbeat that concern health. heartbeats.ts has the others. */
export const HEALTH_FLAG = {
  cannotStore: 2,
  // 8 is retired.
  slowDisk: 16,
  /** The sender has marked the receiver as down, or has lost heartbeats from it since the last of its own. */
  unheard: 32,
  /** The sender finds the receiver ailing, and a majority of the voters well. */
  avoided: 64,
  /** The sender stops its heartbeats on purpose, so its other messages must not keep it up. */
  withdrawn: 128,
} as const

const DEAF_AFTER_HEARTBEATS = 5
const LOSSY_AFTER_GAPS = 3

export class PeerSymptoms {
  /** Whether a heartbeat has arrived since the last `take`. */
  hasNews = false
  readonly #meter = new LinkMeter()
  #flags = 0
  #hasUnreportedGap = false
  #unheardInARow = 0
  #gapsInARow = 0

  /** Whether the peer keeps saying that it does not hear this node. The first heartbeats on a new link say so too. */
  get isDeaf(): boolean {
    return this.#unheardInARow >= DEAF_AFTER_HEARTBEATS
  }

  /** Whether heartbeats keep arriving with gaps. A link that is only slow has none, and one that was down has one. */
  get isLossy(): boolean {
    return this.#gapsInARow >= LOSSY_AFTER_GAPS
  }

  get isMeasured(): boolean {
    return this.#meter.roundTripMs !== null
  }

  /** Whether the peer's last heartbeat had the flag. */
  reports(flag: number): boolean {
    return (this.#flags & flag) !== 0
  }

  /** Records a heartbeat. `payload` is positioned at the fields of the meter. */
  read(flags: number, payload: ByteReader, nowMs: number): void {
    this.#flags = flags
    this.#unheardInARow = this.reports(HEALTH_FLAG.unheard) ? this.#unheardInARow + 1 : 0
    this.#meter.read(payload, nowMs)
    this.hasNews = true
  }

  /** The flags for the next heartbeat to the peer. */
  get flags(): number {
    return this.#hasUnreportedGap ? HEALTH_FLAG.unheard : 0
  }

  write(out: ByteWriter, nowMs: number): void {
    this.#hasUnreportedGap = false
    this.#meter.write(out, nowMs)
  }

  /** Returns the symptom at this tick, or null. `isSilent` means that the next heartbeat is late. */
  take(isSilent: boolean): Ailment | null {
    const hasGap = this.#meter.takeLoss()
    // Only the last heartbeat counts, because the first one on a new link is sent before the peer has heard this node.
    const hasLoss = hasGap || (this.hasNews && this.reports(HEALTH_FLAG.unheard))
    this.#hasUnreportedGap ||= hasGap
    if (this.hasNews) this.#gapsInARow = hasGap ? this.#gapsInARow + 1 : 0
    this.hasNews = false
    if (this.reports(HEALTH_FLAG.cannotStore)) return "cannot_store"
    if (this.reports(HEALTH_FLAG.slowDisk)) return "slow_disk"
    if (hasLoss) return "loss"
    return isSilent || (this.#meter.roundTripMs ?? 0) > LATE_MS ? "late" : null
  }
}
