// A reply rule: which client requests it selects, and what happens to them. reply-faults.ts applies the rules.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"

/** The errors that a rule can return, under the names that drivers use. */
export const REPLY_ERRORS = [
  "WriteTimeout",
  "ReadTimeout",
  "Unavailable",
  "WriteFailure",
  "ReadFailure",
  "Overloaded",
  "ServerError",
  "IsBootstrapping",
  "TruncateError",
  "CasWriteUnknown",
] as const
export type ReplyError = (typeof REPLY_ERRORS)[number]

export const DISCONNECT_TIMES = ["before", "after"] as const

/** Serialized as JSON within NodeFaults; property names are part of the format. */
export interface ReplyRule {
  readonly id: number
  /** Matches "keyspace.table". Null matches any table outside the system keyspaces. */
  readonly table: string | null
  /** Matches a substring of the statement, ignoring case. Null matches any statement. */
  readonly statement: string | null
  /** Matches a consistency level, named as in cqlsh. Null matches any level. */
  readonly consistency: string | null
  /** The error to return. If null, a rule that applies the write returns a timeout, and others return no error. */
  readonly error: ReplyError | null
  readonly delayMs: number
  readonly isOnce: boolean
  /** Executes the write before the client gets the error. Such a rule does not match reads. */
  readonly isApplied?: boolean
  /** Like `isApplied`, but each partition's write reaches only this many replicas. */
  readonly appliedOn?: number
  /** Closes the client's connection instead of responding, before or after the statement is executed. */
  readonly disconnect?: (typeof DISCONNECT_TIMES)[number]
  /** Matches only the writes that suspect-writes.ts selects. */
  readonly isSuspectOnly?: boolean
  /** The fraction of the matching requests for which the rule fires. The default is 1. */
  readonly rate?: number
  /** Determines which requests `rate` selects. The default is 0. */
  readonly seed?: number
  /** Differs between nodes, so that a request and its retry on another node do not fail together. */
  readonly salt?: string
}

/** These errors tell the client that the statement has changed nothing. */
const UNAPPLIED_ERRORS: readonly ReplyError[] = [
  "Unavailable",
  "Overloaded",
  "IsBootstrapping",
  "ReadTimeout",
  "ReadFailure",
]

export function appliesWrite({ isApplied, appliedOn }: Omit<ReplyRule, "id">): boolean {
  return isApplied === true || appliedOn !== undefined
}

/** Returns why the rule's effects contradict each other, or null if they do not. */
export function conflictIn(rule: Omit<ReplyRule, "id">): string | null {
  const { error, disconnect } = rule
  if (rule.isApplied === true && rule.appliedOn !== undefined) return "specify either --applied or --applied-on"
  if (disconnect !== undefined && error !== null) return "a closed connection carries no error; omit --error"
  if (rule.seed !== undefined && rule.rate === undefined) return "--seed needs --rate"
  if (!appliesWrite(rule)) return null
  if (disconnect === "before") return "--disconnect before applies nothing; use --disconnect after"
  if (error !== null && UNAPPLIED_ERRORS.includes(error)) return `a write that was applied cannot fail with ${error}`
  return null
}

/** Returns the consistency level with this cqlsh name, or null if there is none. */
export function consistencyOf(name: string): Consistency | null {
  const known = Object.entries(CONSISTENCY).find(
    ([each]) => each.toLowerCase() === name.replaceAll("_", "").toLowerCase(),
  )
  return known === undefined ? null : known[1]
}
