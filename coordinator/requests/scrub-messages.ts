// A small request/response protocol between nodes, used by view builds, view scrubs (comparisons with base tables),
// view jobs such as verify and refresh, and back pressure. The messages are big-endian and use the envelope of
// messages.ts. The file names below are in coordinator/views/.
//
// VERB.scrub
//   0       u8   kind           see SCRUB_REQUEST
//   1       payload             depends on the kind, to the end
//
// VERB.scrubAnswer has the same request id and contains only the response's payload.
//
//   kind        request                                     response
//   sync        empty                                       empty, once all that the node has applied is durable
//   compare     u8 flags, expected entries as mutations     ScrubCounts as JSON (scrub-walk.ts)
//   hasPending  empty                                       u8: 1 if the node has any pending view update
//   report      JSON                                        JSON (jobs/view-jobs.ts)
//   findings    JSON                                        JSON (jobs/view-jobs.ts)
//   written     JSON                                        JSON (jobs/refresh-marks.ts); so is writtenTokens
//   pressure    f32: the sender's level (pressure.ts)       empty
//               then u32 table, f32 level
//   dirty       JSON (dirty-scrubs.ts)                      "open", "done" or "failed"
//   locate      JSON (entry-locator.ts)                     keys of view entries
//   fence       empty                                       f64: the node's clock in microseconds (dirty-scrubs.ts)
//   hurry       u32: the view that WAIT FOR VIEW awaits     empty
//   stage       JSON: the id of a result table              JSON (stages/stage-replicas.ts)
//   stageWait   JSON                                        JSON (stages/stages.ts)
//   stageClaim  JSON                                        JSON (stages/stage-claims.ts)
//   delivered   JSON                                        JSON (waits/delivery-step.ts)
//   dirtyRound  JSON (dirty-scrubs.ts)                      "open", "done" or "failed"
//   omittedRows JSON (omission-reports.ts)                  empty
//   stalls      JSON (jobs/view-stalls.ts)                  null as JSON
//   operations  JSON (node/operations)                      JSON; so is cancelOperation
//   transfer    see backfill/transfer-messages.ts
//   buildLeaves see backfill/leaf-comparison.ts
//   digest...   see scrub/digest-protocol.ts
//
// The envelope of a response carries the responder's metadata epoch. A request that fails on the receiver gets no
// response.
//
// Versions: negotiated by the transport's handshake. This is version 1.
//
// Drawback: the infrequent requests use JSON.
import { reportIfBug } from "../../runtime/bugs.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import { type CallDeps, type CallOptions, Calls } from "./calls.ts"
import { type Message, VERB } from "./messages.ts"

export const SCRUB_REQUEST = {
  sync: 1,
  compare: 2,
  hasPending: 4,
  report: 5,
  findings: 6,
  written: 7,
  writtenTokens: 24,
  pressure: 8,
  dirty: 9,
  locate: 10,
  fence: 11,
  hurry: 12,
  stage: 13,
  stageWait: 14,
  stageClaim: 15,
  delivered: 16,
  dirtyRound: 17,
  digestsWanted: 18,
  digestStep: 19,
  digestSums: 20,
  omittedRows: 25,
  stalls: 26,
  operations: 27,
  cancelOperation: 28,
  transfer: 29,
  buildLeaves: 30,
  health: 31,
  fetched: 32,
} as const
export type ScrubRequestKind = (typeof SCRUB_REQUEST)[keyof typeof SCRUB_REQUEST]

export interface ScrubResponse {
  readonly epoch: number
  readonly payload: Buffer
}

/** Computes the response to a request from another node or from this one. The handler may keep `payload`. */
export type RequestHandler = (payload: Buffer, from: NodeId) => Promise<Buffer>

export class ScrubMessages {
  readonly #deps: CallDeps
  readonly #epoch: () => number
  readonly #calls: Calls<ScrubResponse>
  readonly #handlers = new Map<number, RequestHandler>()
  /** The number of times that the link to each peer has come up. */
  readonly #connections = new Map<NodeId, number>()

  /** `epoch` returns this node's metadata epoch. REQUIRES: the router has not started. */
  constructor(deps: CallDeps, epoch: () => number) {
    this.#deps = deps
    this.#epoch = epoch
    this.#calls = new Calls(deps, VERB.scrubAnswer, (response) => ({
      epoch: response.epoch,
      payload: Buffer.from(response.bytes.subarray(response.at)),
    }))
    deps.router.handle(VERB.scrub, (message) => this.#handleRequest(message))
    deps.router.onLink((peer, isUp) => {
      if (isUp) this.#connections.set(peer, (this.#connections.get(peer) ?? 0) + 1)
    })
  }

  /** Registers the handler for one kind of request. */
  answer(kind: ScrubRequestKind, handler: RequestHandler): void {
    this.#handlers.set(kind, handler)
  }

  /**
   * Sends a request to `node`, and resolves with null if it gets no response in time or before the link is replaced,
   * as after a restart. The request may still take effect. A request to this node calls the handler directly:
   * it has no timeout, and rejects if the handler does.
   */
  ask(
    node: NodeId,
    kind: ScrubRequestKind,
    payload: Buffer,
    timeoutMs: number,
    options: Pick<CallOptions<ScrubResponse>, "lane" | "hasFixedDeadline"> = {},
  ): Promise<ScrubResponse | null> {
    const { router } = this.#deps
    if (node === router.self) return this.#askSelf(kind, payload)
    const write = (requestId: number): void => {
      const out = router.begin(VERB.scrub, 0, requestId, timeoutMs)
      out.uint8(kind)
      out.bytes(payload)
    }
    const connection = this.#connections.get(node)
    const isHopeless = (): boolean => this.#connections.get(node) !== connection
    return this.#calls.call(node, timeoutMs, write, { ...options, isHopeless })
  }

  async #askSelf(kind: ScrubRequestKind, payload: Buffer): Promise<ScrubResponse | null> {
    const answer = await (this.#handlers.get(kind) as RequestHandler)(payload, this.#deps.router.self)
    return { epoch: this.#epoch(), payload: answer }
  }

  #handleRequest({ from, requestId, bytes, at }: Message): void {
    const answer = this.#handlers.get(bytes[at] ?? 0)
    // Ignore an unknown kind of request, which comes from a newer release.
    if (answer === undefined) return
    const { router, reportBug } = this.#deps
    answer(Buffer.from(bytes.subarray(at + 1)), from).then(
      (payload) => {
        router.begin(VERB.scrubAnswer, 0, requestId).bytes(payload)
        router.send(from)
      },
      (error: unknown) => reportIfBug(error, reportBug, `a request about views from node ${from}`),
    )
  }
}
