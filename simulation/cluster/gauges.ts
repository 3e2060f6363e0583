// The figures of a simulated node that must stay bounded while a fault lasts. Hints and view updates for a node that is
// down or cannot store are not among them, because they go to disk.
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import type { SimulatedNode } from "./simulated-node.ts"

export interface Gauge {
  readonly name: string
  readonly value: number
  /** The growth that may be chance. */
  readonly slack: number
  /** Far more than a few requests a second need. */
  readonly limit: number
  /** Whether the increase between two readings is judged, instead of the value. */
  readonly isCounter?: boolean
}

export function gaugesOf({ node, coordinator, views, process, parts }: SimulatedNode): Gauge[] {
  // A shrunken window carries about one update for each round trip, which on a bad link is less than any load.
  const queueSlack = parts.sizes.viewWindowBytes < DEFAULT_SIZES.viewWindowBytes ? Infinity : 10
  const gauges = [
    { name: "open requests", value: coordinator.inFlight, slack: 10, limit: 1000 },
    { name: "view updates queued for live replicas", value: views.liveBacklog, slack: queueSlack, limit: 5000 },
    { name: "view updates rejected by live replicas", value: views.liveRetries, slack: 10, limit: 5000 },
    { name: "timers", value: process.clock.scheduler.pendingOf(process.clock), slack: 30, limit: 5000 },
    { name: "messages a round", value: process.network.sentCount, slack: 100, limit: 10_000, isCounter: true },
  ]
  return gauges.map((gauge) => ({ ...gauge, name: `${gauge.name} on node${node}` }))
}
