// Decides from the replicas' responses whether a write has reached its consistency level or can no longer reach it,
// and builds the error for the client.
import { type RequestError, WriteFailureError, WriteTimeoutError } from "../../cql/errors.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { FAILURE, UndeliverableError, ViewTimeoutError, areTimeouts, clientFailureCode } from "../requests/failure.ts"
import { type OwnersQuorum, isReached } from "./moving-ranges.ts"
import { REPLICA, type WriteRecord } from "./write-record.ts"

export function isSatisfied(view: ClusterView, record: WriteRecord): boolean {
  return record.quorums === null
    ? record.isSatisfied()
    : areReached(view, record, record.quorums, (state) => state === REPLICA.acknowledged)
}

/** Whether the write cannot reach its consistency level even if every outstanding replica acknowledges. */
export function isHopeless(view: ClusterView, record: WriteRecord): boolean {
  if (record.quorums === null) return record.candidates - record.failures.length < record.required
  return !areReached(
    view,
    record,
    record.quorums,
    (state) => state === REPLICA.acknowledged || state === REPLICA.waiting,
  )
}

function areReached(
  view: ClusterView,
  { nodes, states, consistency }: WriteRecord,
  quorums: readonly OwnersQuorum[],
  counts: (state: number) => boolean,
): boolean {
  return quorums.every((owners) =>
    isReached(view, owners, consistency, (node) => counts(states[nodes.indexOf(node)] as number)),
  )
}

export function failure(view: ClusterView, record: WriteRecord): RequestError {
  if (areTimeouts(record.failures)) return timeout(record)
  const failures = record.failures.map(({ node, code }) => ({
    address: view.addressOf(node),
    code: clientFailureCode(code),
  }))
  const ErrorOfKind = record.failures.some(({ code }) => code === FAILURE.corrupt)
    ? UndeliverableError
    : WriteFailureError
  return new ErrorOfKind(record.consistency, record.received, record.required, failures, record.writeType)
}

export function timeout(record: WriteRecord): RequestError {
  const received = Math.min(record.received, record.required - 1)
  if (record.failures.some(({ code }) => code === FAILURE.viewTimeout))
    return new ViewTimeoutError(record.consistency, received, record.required)
  return new WriteTimeoutError(record.consistency, received, record.required, record.writeType)
}
