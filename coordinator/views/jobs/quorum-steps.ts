// The steps of a wait for a quorum (quorum-wait.ts): what the coordinator asks each node in them, and how a node responds.
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { isResult } from "../../cluster/view-chain.ts"
import type { Ticket, WaitRequest, WaitResponse } from "../stages/stages.ts"
import type { Broadcast, ReportDeps } from "./node-reports.ts"
import { MAX_PAUSE_MS } from "./view-wait.ts"

/** This and the next type are serialized as JSON; property names are part of the format. */
export interface DeliveryRequest {
  readonly view: TableId
  /** Names an outbox version. A node without a valid ticket issues one for its current obligations. */
  readonly ticket: Ticket | null
}

export interface StepResponse extends WaitResponse {
  /** The nodes to which this one has yet to deliver view updates that the ticket covers. */
  readonly lacking?: readonly number[]
}

/** Resolves with null if the node does not respond. */
export type Step = (node: number, ticket: Ticket | null) => Promise<StepResponse | null>

export interface StepRequests {
  readonly deliveries: Broadcast<DeliveryRequest, StepResponse>
  readonly stages: Broadcast<WaitRequest, WaitResponse>
}

/** A stage takes two steps, because the updates that end in the first one mark the other replicas. */
export function stepsOf(chain: readonly TableSchema[], { deliveries, stages }: StepRequests): Step[] {
  return chain.flatMap((table): Step[] => {
    if (!isResult(table)) return [(node, ticket) => deliveries.askOne(node, { view: table.id, ticket })]
    const step: Step = (node, ticket) =>
      stages.askOne(node, { result: table.id, tickets: { [node]: ticket }, holdMs: ticket === null ? 0 : MAX_PAUSE_MS })
    return [step, step]
  })
}

export function deliveryState(deps: ReportDeps, request: DeliveryRequest): StepResponse {
  const { self, incarnation, metadata, store, views, scrubber } = deps
  const view = metadata.current().schema.tableById(request.view)
  if (view === null) return { ticket: null, obstacle: "does not know the view" }
  const instance = String(incarnation)
  const known = request.ticket?.instance === instance ? request.ticket : null
  // A large deletion gets its obligations after it has been acknowledged.
  if (known === null && (store.deferredDeletionCount?.() ?? 0) > 0)
    return { ticket: null, obstacle: "has pending updates" }
  const ticket = known ?? { instance, number: views.lastVersion }
  if ((views.dirty.of(view.id).dirty | views.gaps.of(view)) === 0n)
    return { ticket, obstacle: null, lacking: views.nodesLacking(view, ticket.number) }
  scrubber.dirty.hurry(self, view.id)
  return { ticket, obstacle: "has dirty ranges" }
}
