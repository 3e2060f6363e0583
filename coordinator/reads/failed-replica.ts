// Records which replica caused a merged read to fail. Protocol errors cannot carry this: a timeout names no node.
import type { RequestError } from "../../cql/errors.ts"
import type { NodeId } from "../../runtime/network.ts"

const failedReplicas = new WeakMap<RequestError, NodeId>()

/** Associates a replica with the error, and returns the error. */
export function withFailedReplica(error: RequestError, node: NodeId | undefined): RequestError {
  if (node !== undefined) failedReplicas.set(error, node)
  return error
}

export function failedReplicaOf(error: RequestError): NodeId | null {
  return failedReplicas.get(error) ?? null
}
