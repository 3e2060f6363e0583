// Carries the reports that nodes have finished a step of a move (a range movement) to the metadata leader.
//
// A log entry costs every node a sync, so an entry per report would make a step quadratic in the size of the cluster.
// The leader instead collects reports in memory. It ends the step when it has them all, and logs those of a long step in
// batches. A node repeats its report until the log shows it or the step has ended, so a new leader misses none.
//
//   VERB.stepReport   u32 the epoch at which the step started
import type { Clock } from "../../runtime/clock.ts"
import { LANE, type NodeId } from "../../runtime/network.ts"
import type { Move } from "../cluster/move.ts"
import { type MessageRouter, VERB } from "../requests/messages.ts"

/** How long the leader collects reports before it logs them. */
const COLLECT_MS = 1000

export interface StepReportsOptions {
  readonly router: MessageRouter
  readonly clock: Clock
  /** The leader of the metadata log, or 0 if none is known. */
  leader(): NodeId
}

export class StepReports {
  readonly #options: StepReportsOptions
  readonly #onReport: () => void
  /** The nodes that have reported the step that started at `since`, and when each first did. */
  #collected = { since: 0, atMs: new Map<NodeId, number>() }

  constructor(options: StepReportsOptions, onReport: () => void) {
    this.#options = options
    this.#onReport = onReport
    options.router.handle(VERB.stepReport, ({ from, bytes, at }) => {
      if (bytes.length >= at + 4) this.#receive(from, bytes.readUInt32BE(at))
    })
  }

  /** Reports that this node has finished the step. The report may be lost. */
  send({ since }: Move): void {
    const { router } = this.#options
    const leader = this.#options.leader()
    if (leader === 0) return
    if (leader === router.self) return this.#receive(leader, since)
    router.begin(VERB.stepReport, 0, 0).uint32(since)
    router.send(leader, LANE.control)
  }

  hasFinished({ since, done }: Move, node: NodeId): boolean {
    return (this.#collected.since === since && this.#collected.atMs.has(node)) || done.includes(node)
  }

  /** The nodes whose reports are not in the log, once the oldest of those is due. */
  due({ since, done }: Move): NodeId[] {
    if (this.#collected.since !== since) return []
    const unlogged = [...this.#collected.atMs].filter(([node]) => !done.includes(node))
    const dueMs = this.#options.clock.monotonicMs() - COLLECT_MS
    return unlogged.some(([, atMs]) => atMs <= dueMs) ? unlogged.map(([node]) => node) : []
  }

  #receive(node: NodeId, since: number): void {
    const { clock } = this.#options
    if (since < this.#collected.since) return
    if (since > this.#collected.since) this.#collected = { since, atMs: new Map() }
    if (this.#collected.atMs.has(node)) return
    this.#collected.atMs.set(node, clock.monotonicMs())
    this.#onReport()
  }
}
