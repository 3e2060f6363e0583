// Why a replica could not do what it was asked. Payload of VERB.writeFailed and VERB.readFailed: u16 code.
import { type Consistency, type RequestError, WriteFailureError, WriteTimeoutError } from "../../cql/errors.ts"
import { UnexpectedError, requestErrorOf } from "../../cql/unexpected.ts"
import { CorruptionError } from "../../data/bytes.ts"
import { type ReportBug, kindOfError } from "../../runtime/bugs.ts"
import { MetadataUnavailableError } from "../cluster/cluster-metadata.ts"

/** The first ones are the protocol's (RequestFailureReason); the others stay between nodes. */
export const FAILURE = {
  unknown: 0,
  timeout: 2,
  incompatibleSchema: 3,
  /** The sender's metadata is older than the last change of the range or the table: fetch it and send again. */
  staleEpoch: 0x100,
  /** The table is gone. */
  unknownTable: 0x101,
  /** Of the mutation what a TRUNCATE or DROP has made void since it was made was left out; the rest is applied. */
  voided: 0x102,
  /** These bytes are no mutation: nobody will ever take them. */
  corrupt: 0x103,
  /** Too much waits there already: nothing was done, and may be asked again later. */
  overloaded: 0x104,
  /** The mutation is applied, but too few owners of a synchronous view have answered in time. */
  viewTimeout: 0x110,
} as const

/** The code that a client may see. */
export function clientFailureCode(code: number): number {
  if (code === FAILURE.staleEpoch || code === FAILURE.unknownTable || code === FAILURE.voided)
    return FAILURE.incompatibleSchema
  if (code === FAILURE.overloaded || code === FAILURE.viewTimeout) return FAILURE.timeout
  return code < 0x100 ? code : FAILURE.unknown
}

/** All of them had no time for it, or were not reached: the client is told of a timeout, as if it had waited for one. */
export function areTimeouts(failures: readonly { readonly code: number }[]): boolean {
  return failures.length > 0 && failures.every(({ code }) => clientFailureCode(code) === FAILURE.timeout)
}

/** Thrown to refuse a request of another node with a failure code. */
export class Refusal extends Error {
  override readonly name = "Refusal"
  readonly code: number
  constructor(code: number) {
    super(`refused with code ${code}`)
    this.code = code
  }
}

/** What the sender of a request is told of an error. A bug is reported; throws on what ends the process. */
export function failureCodeOf(error: unknown, reportBug: ReportBug, doing: string): number {
  if (error instanceof Refusal) return error.code
  if (error instanceof ViewTimeoutError) return FAILURE.viewTimeout
  if (error instanceof MetadataUnavailableError) return FAILURE.incompatibleSchema
  if (isOverload(error)) return FAILURE.overloaded
  const kind = kindOfError(error)
  if (kind === "sharedState") throw error
  if (kind === "request") reportBug(error, doing)
  return error instanceof CorruptionError ? FAILURE.corrupt : FAILURE.unknown
}

/** The store has no room for a write now: it has changed nothing. */
export function isOverload(error: unknown): boolean {
  return error instanceof Error && (error.name === "MemtablesFullError" || error.name === "CompactionBehindError")
}

/**
 * For this node as one replica of several: what the client is to be told at once; null: this replica has failed, and others may do.
 * A bug is a failure like that of any other replica, and reported.
 */
export function refusalHere(error: unknown, reportBug: ReportBug, doing: string): RequestError | null {
  const refused = requestErrorOf(error)
  if (!(refused instanceof UnexpectedError)) return refused
  reportBug(error, doing)
  return null
}

/** For whoever asks on nobody's behalf: a bug that no client is told of is reported all the same. */
export function reportUnexpected(error: RequestError | null, reportBug: ReportBug, doing: string): void {
  if (error instanceof UnexpectedError) reportBug(error.cause, doing)
}

/** A node refuses a mutation, and always will. */
export class UndeliverableError extends WriteFailureError {}

/** The base table has the write, and a synchronous view will get it, but has not in time. */
export class ViewTimeoutError extends WriteTimeoutError {
  constructor(consistency: Consistency, received: number, required: number) {
    super(
      consistency,
      received,
      required,
      "VIEW",
      0,
      "Operation timed out - too few replicas of a synchronous view have acknowledged the write.",
    )
  }
}
