// The step in which base replicas deliver the view updates that they have.
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import type { Broadcast } from "../state/broadcast.ts"
import {
  DIRTY,
  PENDING,
  type Step,
  type StepState,
  type WaitDeps,
  type Deletions,
  anyRemain,
  deletionsOf,
} from "./step.ts"
import { assert } from "../../../runtime/pure.ts"

const POLL_MS = 2

/** Only the node that issues it reads it. This and the next types are serialized as JSON. */
interface Ticket {
  readonly instance: string
  /** As of the first request. */
  readonly deletions: Deletions
  /** The outbox version once those had their obligations. */
  readonly number: number | null
}

export interface DeliveryRequest {
  readonly view: TableId
  /** More views. */
  readonly others: readonly TableId[]
  readonly holdMs: number
  /** Only acknowledged writes matter, so dirty ranges count only for the nodes that may lack those. */
  readonly isQuorum: boolean
  /** A node without a valid ticket issues one for its current obligations. */
  readonly ticket: Ticket | null
}

export interface DeliveryResponse extends StepState {
  readonly ticket: Ticket | null
}

export function deliveryStep(
  requests: Broadcast<DeliveryRequest, DeliveryResponse>,
  views: readonly TableSchema[],
  isQuorum: boolean,
): Step {
  const [view, ...others] = views.map(({ id }) => id) as [TableId, ...TableId[]]
  const tickets = new Map<number, Ticket>()
  return {
    async ask(node, holdMs) {
      const response = await requests.askInSameRing(node, {
        view,
        others,
        holdMs,
        isQuorum,
        ticket: tickets.get(node) ?? null,
      })
      if (response?.ticket) tickets.set(node, response.ticket)
      return response
    },
  }
}

export async function serveDelivery(deps: WaitDeps, request: DeliveryRequest): Promise<DeliveryResponse> {
  const { self, incarnation, metadata, liveness, clock, store, views, scrubber } = deps
  const { others, holdMs, isQuorum } = request
  const ids = [request.view, ...others]
  const known = (): TableSchema[] => ids.flatMap((id) => metadata.current().schema.tableById(id) ?? [])
  const unknown = { ticket: null, obstacle: "does not know the view" }
  if (known().length < ids.length) return unknown
  const [instance, untilMs] = [String(incarnation), clock.monotonicMs() + holdMs]
  const given =
    request.ticket?.instance === instance
      ? request.ticket
      : { instance, deletions: deletionsOf(store, known()), number: null }
  while (anyRemain(given.deletions, deletionsOf(store, known()))) {
    if (clock.monotonicMs() >= untilMs) return { ticket: given, obstacle: PENDING }
    await clock.sleep(POLL_MS)
  }
  const number = given.number ?? views.lastVersion
  assert(number <= views.lastVersion, "a ticket names a version of this process")
  const ticket = { ...given, number }
  views.release(ids, number)
  for (const isSending = views.sending(ids, number); isSending() && clock.monotonicMs() < untilMs;)
    await clock.sleep(POLL_MS)
  const tables = known()
  if (tables.length < ids.length) return unknown
  const lacking = tables.map((view) => {
    const withGaps = isQuorum || views.dirty.of(view.id).dirty === 0n ? views.nodesWithGaps(view) : null
    if (withGaps?.length !== 0) scrubber.dirty.hurry(self, view.id)
    return withGaps && [...withGaps, ...views.nodesLacking(view, number)]
  })
  if (!lacking.every((nodes) => nodes !== null)) return { ticket, obstacle: DIRTY }
  const nodes = [...new Set(lacking.flat())]
  const distant = nodes.filter((node) => node !== self && (!liveness.isAlive(node) || liveness.isAiling(node)))
  return { ticket, obstacle: null, lacking: nodes, distant }
}
