import { Buffer, type MaybePromise } from "../../../runtime/pure.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import type { ScrubMessages, ScrubRequestKind } from "../../requests/scrub-messages.ts"
import { memoized } from "../../../data/schema/schema-changes.ts"
import type { SchemaDescriptor } from "../../../data/schema/schema.ts"
import { maxOf } from "../../../data/support/arrays.ts"

const REQUEST_TIMEOUT_MS = 2000

export interface BroadcastDeps {
  readonly self: number
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly messages: ScrubMessages
}

/** Responses by node id. The value is null for a node that did not respond. */
export type Responses<T> = ReadonlyMap<number, T | null>

/**
 * Sends one kind of JSON request to all nodes and collects their responses. It also serves that request on this node.
 */
export class Broadcast<TRequest, TResponse> {
  readonly #deps: BroadcastDeps
  readonly #kind: ScrubRequestKind

  /** `answer` computes this node's response to a request. */
  constructor(deps: BroadcastDeps, kind: ScrubRequestKind, answer: (asked: TRequest) => MaybePromise<TResponse>) {
    this.#deps = deps
    this.#kind = kind
    deps.messages.answer(kind, async (payload) =>
      Buffer.from(JSON.stringify(await answer(JSON.parse(payload.toString()) as TRequest))),
    )
  }

  async ask(asked: TRequest): Promise<Responses<TResponse>> {
    const nodes = [...this.#deps.metadata.current().nodes.keys()]
    return new Map(await Promise.all(nodes.map(async (node) => [node, await this.askOne(node, asked)] as const)))
  }

  /** Resolves with null if the node is down or does not respond. */
  askOne(node: number, asked: TRequest): Promise<TResponse | null> {
    return this.#ask(node, asked, () => true)
  }

  /**
   * Also resolves with null unless the node has responded under the range ownership that this node knows. A node that is
   * ahead counts only if its response has a `changeEpoch` that this node has reached.
   */
  askInSameRing(node: number, asked: TRequest): Promise<TResponse | null> {
    const { metadata } = this.#deps
    return this.#ask(node, asked, (epoch, response) => {
      const { changeEpoch = epoch } = response as { readonly changeEpoch?: number }
      return metadata.current().ringEpoch <= epoch && changeEpoch <= metadata.current().epoch
    })
  }

  async #ask(
    node: number,
    asked: TRequest,
    isValidAt: (epoch: number, response: TResponse) => boolean,
  ): Promise<TResponse | null> {
    const { self, liveness, messages } = this.#deps
    if (node !== self && !liveness.isAlive(node)) return null
    const answer = await messages.ask(node, this.#kind, Buffer.from(JSON.stringify(asked)), REQUEST_TIMEOUT_MS, {
      hasFixedDeadline: true,
    })
    if (answer === null) return null
    const response = JSON.parse(answer.payload.toString()) as TResponse
    return isValidAt(answer.epoch, response) ? response : null
  }
}

/** Adds the epoch of the last change of the ring, the schema or a table's rows. An election, for one, changes none of them. */
export function withChangeEpoch<T extends object>(response: T, snapshot: Snapshot): T {
  const { ringEpoch, schemaEpoch, schemaDescriptor } = snapshot
  return { ...response, changeEpoch: Math.max(ringEpoch, schemaEpoch, lastTruncationIn(schemaDescriptor)) }
}

const lastTruncationIn = memoized(({ keyspaces }: SchemaDescriptor) =>
  maxOf(
    keyspaces.flatMap(({ tables }) => tables.map(({ truncationEpoch }) => truncationEpoch)),
    0,
  ),
)
