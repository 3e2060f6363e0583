// Builds the error of a reply rule with the fields that Cassandra would send for the request, because drivers' retry
// policies decide by them.
//
//   request                     write type   level                        received
//   conditional update          CAS          the serial level             one fewer than required
//   logged batch, not applied   BATCH_LOG    TWO, or ONE with one copy    one fewer than required
//   any other write             its own      the request's                the same, or `appliedOn` if that is less
import {
  CONSISTENCY,
  CasWriteUnknownError,
  ERROR_CODE,
  OverloadedError,
  ReadFailureError,
  ReadTimeoutError,
  RequestError,
  UnavailableError,
  WriteFailureError,
  WriteTimeoutError,
  casTimeout,
  type Consistency,
} from "../../cql/errors.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { type ReplyError, type ReplyRule, appliesWrite } from "./reply-rule.ts"
import type { RequestSummary } from "./request-summary.ts"

export interface ReplicaCounts {
  /** Returns how many acknowledgements the consistency level requires in the keyspace. */
  readonly blockFor: (consistency: Consistency, keyspace: string) => number
  /** Returns the number of nodes that store a logged batch. */
  readonly batchLogCopies: () => number
}

/** Completes a request whose connection a rule has closed. The client never receives it. */
export class DisconnectedError extends RequestError {
  constructor() {
    super(ERROR_CODE.server, "The connection was closed")
  }
}

const FAILURES = [{ address: "127.0.0.1", code: 0 }]

export function injectedError(
  rule: ReplyRule,
  request: RequestSummary,
  options: QueryOptions,
  counts: ReplicaCounts,
): RequestError {
  const name = fittingError(rule, request)
  const isSerial = request.kind === "cas" && name !== "ReadTimeout" && name !== "ReadFailure"
  const level = isSerial ? options.serialConsistency : readLevel(request, options)
  const keyspace = request.tables[0]?.keyspace
  const required = keyspace === undefined ? 1 : Math.max(1, counts.blockFor(level, keyspace))
  // Cassandra never reports as many responses as it required, even if they arrived.
  const received = Math.min(rule.appliedOn ?? required, required - 1)
  switch (name) {
    case "WriteTimeout":
    case "WriteFailure": {
      const writeType = request.writeType()
      if (writeType === "BATCH" && !appliesWrite(rule)) return batchLogError(name, counts.batchLogCopies())
      if (name === "WriteFailure") return new WriteFailureError(level, received, required, FAILURES, writeType)
      if (writeType === "CAS") return casTimeout(level, received, required, 0)
      return new WriteTimeoutError(level, received, required, writeType)
    }
    case "ReadTimeout":
      return new ReadTimeoutError(level, received, required, false)
    case "ReadFailure":
      return new ReadFailureError(level, received, required, FAILURES, false)
    case "Unavailable":
      return new UnavailableError(level, required, received)
    case "CasWriteUnknown":
      return new CasWriteUnknownError(level, received, required)
    case "Overloaded":
      return new OverloadedError("Server is overloaded")
    case "IsBootstrapping":
      return new RequestError(ERROR_CODE.isBootstrapping, "Cannot read from a bootstrapping node")
    case "TruncateError":
      return new RequestError(ERROR_CODE.truncate, "Error during truncate")
    case "ServerError":
      return new RequestError(ERROR_CODE.server, "Server error")
  }
}

/** Replaces a timeout or failure that this kind of request cannot get with the one that it can. */
function fittingError({ error }: ReplyRule, { kind, readsFirst }: RequestSummary): ReplyError {
  if (error === null && kind === "truncate") return "TruncateError"
  const name = error === null || (error === "CasWriteUnknown" && kind !== "cas") ? "WriteTimeout" : error
  if (kind === "read") return name === "WriteTimeout" ? "ReadTimeout" : name === "WriteFailure" ? "ReadFailure" : name
  if (kind !== "write" || readsFirst) return name
  return name === "ReadTimeout" ? "WriteTimeout" : name === "ReadFailure" ? "WriteFailure" : name
}

/** A conditional update reads its row from a quorum, whatever the level of its commit. */
function readLevel({ kind }: RequestSummary, { consistency, serialConsistency }: QueryOptions): Consistency {
  if (kind !== "cas") return consistency
  return serialConsistency === CONSISTENCY.localSerial ? CONSISTENCY.localQuorum : CONSISTENCY.quorum
}

/** The write type BATCH would promise that the batch log completes the batch. */
function batchLogError(name: "WriteTimeout" | "WriteFailure", copies: number): RequestError {
  const level = copies === 1 ? CONSISTENCY.one : CONSISTENCY.two
  return name === "WriteTimeout"
    ? new WriteTimeoutError(level, copies - 1, copies, "BATCH_LOG")
    : new WriteFailureError(level, copies - 1, copies, FAILURES, "BATCH_LOG")
}
