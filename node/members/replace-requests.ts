// Remembers the recent requests of machines that were started with --replace. Which dead node one of their nodes
// replaces depends on the endpoints of the others (join-matches.ts).
import type { Clock } from "../../runtime/clock.ts"
import type { JoinRequest } from "./join.ts"

/** Several times the interval at which a node repeats its request. */
const EXPIRY_MS = 30_000
/** Bounds the list, because requests are untrusted. */
const MAX_REQUESTS = 1000

export class ReplaceRequests {
  readonly #clock: Clock
  #recent: { readonly request: JoinRequest; readonly index: number; readonly atMs: number }[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(request: JoinRequest): void {
    const { node, slot, replaced } = request
    if (slot === null || replaced === "") return
    const atMs = this.#clock.monotonicMs()
    const others = this.#recent.filter(
      (old) => atMs - old.atMs < EXPIRY_MS && (old.request.node.machine !== node.machine || old.index !== slot.index),
    )
    this.#recent = [...others, { request, index: slot.index, atMs }].slice(-MAX_REQUESTS)
  }

  /** The latest request of each node of the requester's machine, in slot order. */
  ofMachine({ node, replaced }: JoinRequest): JoinRequest[] {
    return this.#recent
      .filter(({ request }) => request.node.machine === node.machine && request.replaced === replaced)
      .sort((a, b) => a.index - b.index)
      .map(({ request }) => request)
  }
}
