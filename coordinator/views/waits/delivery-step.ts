// The step in which base replicas deliver the view updates that they have.
import type { TableId, TableSchema } from "../../../data/schema.ts"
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
  /** More views. Releases before 0.6.0 ignore them, and respond at once. */
  readonly others?: readonly TableId[]
  readonly holdMs?: number
  /** A node without a valid ticket issues one for its current obligations. */
  readonly ticket: Ticket | null
}

export interface DeliveryResponse extends StepState {
  readonly ticket: Ticket | null
}

export function deliveryStep(
  requests: Broadcast<DeliveryRequest, DeliveryResponse>,
  views: readonly TableSchema[],
): Step {
  const [view, ...others] = views.map(({ id }) => id) as [TableId, ...TableId[]]
  const tickets = new Map<number, Ticket>()
  return {
    async ask(node, holdMs) {
      const response = await requests.askOne(node, { view, others, holdMs, ticket: tickets.get(node) ?? null })
      if (response?.ticket) tickets.set(node, response.ticket)
      return response
    },
  }
}

export async function serveDelivery(deps: WaitDeps, request: DeliveryRequest): Promise<DeliveryResponse> {
  const { self, incarnation, metadata, clock, store, views, scrubber } = deps
  const { others = [], holdMs = 0 } = request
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
  const ticket = { ...given, number }
  for (const isSending = views.sending(ids, number); isSending() && clock.monotonicMs() < untilMs;)
    await clock.sleep(POLL_MS)
  const tables = known()
  if (tables.length < ids.length) return unknown
  const dirty = tables.filter((view) => (views.dirty.of(view.id).dirty | views.gaps.of(view)) !== 0n)
  for (const { id } of dirty) scrubber.dirty.hurry(self, id)
  if (dirty.length > 0) return { ticket, obstacle: DIRTY }
  return { ticket, obstacle: null, lacking: [...new Set(tables.flatMap((view) => views.nodesLacking(view, number)))] }
}
