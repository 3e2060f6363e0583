// Counts the time in which peers miss writes (absences.ts), and the time in which this node misses none.
//
// A node is in service while it knows a leader of the metadata log and stores writes. It counts its peers' absence only
// then: a node that is cut off must not blame the majority, and nothing is deleted while the whole cluster is off.
// A count ends when the peer has been repaired, not when it returns, so that a short return does not hide a long absence.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Absences } from "./absences.ts"

/** Shorter absences are forgotten on return: the next scheduled repair covers them in time. */
const SHORT_SECONDS = 3600
/** A peer that has been present for so long has had its turn of scheduled repair. */
const CATCH_UP_SECONDS = 86_400
/** A longer time between two ticks means that this process was suspended. */
const SUSPENDED_SECONDS = 60

export interface AttendanceOptions {
  readonly clock: Clock
  readonly absences: Absences
  snapshot(): Snapshot
  isInService(): boolean
  /** The node is up and stores writes. */
  isPresent(node: number): boolean
  /** Every table of this node was repaired, with all replicas, after that second. */
  isRepairedSince(seconds: number): boolean
}

export class Attendance {
  /** For how long this node has been in service without interruption. */
  servedSeconds = 0
  readonly #options: AttendanceOptions
  readonly #returns = new Map<number, { readonly atSeconds: number; presentSeconds: number }>()

  constructor(options: AttendanceOptions) {
    this.#options = options
  }

  /** So many seconds have passed. */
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
