// Counts how long peers have been missing writes (absences.ts), and how long this node has been in service.
//
// A node is in service while it knows a leader of the metadata log and can store writes. It counts its peers' absence
// only then: a node that is cut off must not blame the majority, and no tombstones are purged while the whole cluster
// is down. A peer's count is cleared when the peer has been repaired, not when it returns, so that a brief return does
// not hide a long absence. SHORT_SECONDS and CATCH_UP_SECONDS are the two exceptions.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Absences } from "./absences.ts"

/** Shorter absences are forgotten on return: the next scheduled repair covers them in time. */
const SHORT_SECONDS = 3600
/** After a peer has been back for this long, scheduled repair is assumed to have covered it. */
const CATCH_UP_SECONDS = 86_400
/** A longer time between two ticks means that this process was suspended. */
const SUSPENDED_SECONDS = 60

export interface AttendanceOptions {
  readonly clock: Clock
  readonly absences: Absences
  snapshot(): Snapshot
  isInService(): boolean
  /** Whether the node is up and can store writes. */
  isPresent(node: number): boolean
  /** Whether every table of this node has been repaired with all replicas since the given Unix time. */
  isRepairedSince(seconds: number): boolean
}

export class Attendance {
  /** How long this node has been in service without interruption. */
  servedSeconds = 0
  readonly #options: AttendanceOptions
  readonly #returns = new Map<number, { readonly atSeconds: number; presentSeconds: number }>()

  constructor(options: AttendanceOptions) {
    this.#options = options
  }

  /** Updates the counts. `seconds` is the time since the previous tick. */
  tick(seconds: number): void {
    const { absences, snapshot, isInService, isPresent } = this.#options
    const { nodes } = snapshot()
    this.servedSeconds = isInService() && seconds < SUSPENDED_SECONDS ? this.servedSeconds + seconds : 0
    for (const node of absences.nodes) {
      if (nodes.has(node) && !isPresent(node)) this.#returns.delete(node)
      else if (!nodes.has(node) || this.#hasCaughtUp(node, seconds)) {
        absences.forget(node)
        this.#returns.delete(node)
      }
    }
    absences.tick(seconds, isInService() ? [...nodes.keys()].filter((node) => !isPresent(node)) : [])
  }

  #hasCaughtUp(node: number, seconds: number): boolean {
    const { clock, absences, isRepairedSince } = this.#options
    if (absences.secondsOf(node) < SHORT_SECONDS) return true
    const back = this.#returns.get(node)
    if (back === undefined) {
      // The node came back at some time since the last tick.
      this.#returns.set(node, {
        atSeconds: clock.nowMicros() / 1e6 - Math.min(seconds, SUSPENDED_SECONDS) - 1,
        presentSeconds: 0,
      })
      return false
    }
    back.presentSeconds += seconds
    return back.presentSeconds >= CATCH_UP_SECONDS || isRepairedSince(back.atSeconds)
  }
}
