// The complete set of faults injected into one node. Each update replaces the previous set, so updates are idempotent,
// and a node that missed one is correct again after the next.
//
//     PUT /faults    on the node's admin port, with a NodeFaults as JSON
//     --faults JSON  on the node's command line: the faults that it starts with
import { DISK_FAULT_KINDS, type DiskFault } from "../../runtime/real/faulty-disk.ts"
import {
  type LinkFault,
  MAX_BYTES_PER_SECOND,
  MIN_BYTES_PER_SECOND,
  NO_LINK_FAULT,
} from "../../runtime/real/link-faults.ts"
import { DISCONNECT_TIMES, REPLY_ERRORS, type ReplyRule, conflictIn, consistencyOf } from "./reply-rule.ts"
import { formatEndpoint, splitEndpoint } from "../../runtime/endpoint.ts"

/** Serialized as JSON; property names are part of the format. */
export interface NodeFaults {
  /** Keyed by the peer's internode "address:port". */
  readonly links: Readonly<Record<string, LinkFault>>
  readonly disk: readonly DiskFault[]
  /** The offset of the wall clock, and the total time by which both clocks were advanced (see movable-clock.ts). */
  readonly clock: { readonly wallMs: number; readonly advancedMs: number }
  readonly replies: readonly ReplyRule[]
  /** Each is "keyspace.view", or "*" for all views. Absent if none lags. */
  readonly laggingViews?: readonly string[]
}

export const NO_FAULTS: NodeFaults = {
  links: {},
  disk: [],
  clock: { wallMs: 0, advancedMs: 0 },
  replies: [],
}

const FIELDS = [...Object.keys(NO_FAULTS), "laggingViews"]

/**
 * Parses and validates untrusted JSON. Throws an Error that names the invalid field. An omitted field means no fault.
 */
export function readNodeFaults(text: string): NodeFaults {
  const given = recordOf(JSON.parse(text), "faults")
  for (const name of Object.keys(given)) if (!FIELDS.includes(name)) throw new Error(`unknown fault: ${name}`)
  const clock = recordOf(given["clock"] ?? {}, "clock")
  return {
    links: Object.fromEntries(
      Object.entries(recordOf(given["links"] ?? {}, "links")).map(([endpoint, fault]) => [
        linkKey(endpoint),
        readLink(endpoint, fault),
      ]),
    ),
    disk: listOf(given["disk"] ?? [], "disk").map(readDisk),
    clock: {
      wallMs: numberOf(clock["wallMs"] ?? 0, "wallMs", -MAX_MS),
      advancedMs: numberOf(clock["advancedMs"] ?? 0, "advancedMs"),
    },
    replies: listOf(given["replies"] ?? [], "replies").map(readReply),
    ...(given["laggingViews"] === undefined
      ? {}
      : { laggingViews: listOf(given["laggingViews"], "laggingViews").map(readView) }),
  }
}

/** The longest duration of a fault: a hundred years. Within it, times stay exact and in the range of CQL's types. */
export const MAX_MS = 100 * 365.25 * 86_400_000

function linkKey(endpoint: string): string {
  const { address, port } = splitEndpoint(endpoint)
  return formatEndpoint(address, port)
}

function readLink(endpoint: string, value: unknown): LinkFault {
  if (!/:\d+$/.test(endpoint)) throw new Error(`links are keyed by "address:port", not ${endpoint}`)
  const { losesSent, losesReceived, delayMs, jitterMs, dropShare, bytesPerSecond } = {
    ...NO_LINK_FAULT,
    ...recordOf(value, endpoint),
  }
  return {
    losesSent: losesSent === true,
    losesReceived: losesReceived === true,
    delayMs: numberOf(delayMs, "delayMs"),
    jitterMs: numberOf(jitterMs, "jitterMs"),
    dropShare: numberOf(dropShare, "dropShare", 0, 1),
    ...(bytesPerSecond !== undefined && {
      bytesPerSecond: numberOf(bytesPerSecond, "bytesPerSecond", MIN_BYTES_PER_SECOND, MAX_BYTES_PER_SECOND),
    }),
  }
}

function readView(value: unknown): string {
  if (typeof value !== "string" || !/^(\*|[^.]+\.[^.]+)$/.test(value))
    throw new Error('laggingViews: expected "keyspace.view" or "*"')
  return value
}

function readDisk(value: unknown): DiskFault {
  const given = recordOf(value, "a disk fault")
  const kind = DISK_FAULT_KINDS.find((each) => each === given["kind"])
  if (kind === undefined) throw new Error(`kind of a disk fault: ${DISK_FAULT_KINDS.join(", ")}`)
  const code = textOf(given["code"], "code")
  return { kind, code, delayMs: numberOf(given["delayMs"] ?? 0, "delayMs"), path: textOf(given["path"], "path") ?? "" }
}

function readReply(value: unknown): ReplyRule {
  const given = recordOf(value, "a reply")
  const [error, consistency] = [textOf(given["error"], "error"), textOf(given["consistency"], "consistency")]
  const isKnown = error === null || REPLY_ERRORS.some((name) => name === error)
  if (!isKnown) throw new Error(`known errors: ${REPLY_ERRORS.join(", ")}`)
  if (consistency !== null && consistencyOf(consistency) === null)
    throw new Error(`unknown consistency level ${consistency}`)
  const rule: ReplyRule = {
    id: numberOf(given["id"] ?? 0, "id"),
    table: textOf(given["table"], "table"),
    statement: textOf(given["statement"], "statement"),
    consistency,
    error: error as ReplyRule["error"],
    delayMs: numberOf(given["delayMs"] ?? 0, "delayMs"),
    isOnce: given["isOnce"] === true,
    ...readOptionalEffects(given),
  }
  const conflict = conflictIn(rule)
  if (conflict !== null) throw new Error(conflict)
  return rule
}

function readOptionalEffects(given: Record<string, unknown>): Partial<ReplyRule> {
  const has = (name: string): boolean => (given[name] ?? null) !== null
  const disconnect = DISCONNECT_TIMES.find((time) => time === given["disconnect"])
  if (has("disconnect") && disconnect === undefined) throw new Error("disconnect: expected before or after")
  const salt = textOf(given["salt"], "salt")
  return {
    ...(given["isApplied"] === true ? { isApplied: true } : {}),
    ...(given["isSuspectOnly"] === true ? { isSuspectOnly: true } : {}),
    ...(has("appliedOn") ? { appliedOn: integerOf(given["appliedOn"], "appliedOn", 1) } : {}),
    ...(disconnect === undefined ? {} : { disconnect }),
    ...(has("rate") ? { rate: numberOf(given["rate"], "rate", 0, 1) } : {}),
    ...(has("seed") ? { seed: integerOf(given["seed"], "seed", 0) } : {}),
    ...(salt === null ? {} : { salt }),
  }
}

function recordOf(value: unknown, what: string): Record<string, unknown> {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new Error(`${what}: expected an object`)
  return value as Record<string, unknown>
}
function listOf(value: unknown, what: string): readonly unknown[] {
  if (!Array.isArray(value)) throw new Error(`${what}: expected a list`)
  return value
}
function numberOf(value: unknown, what: string, min = 0, max = MAX_MS): number {
  if (typeof value !== "number" || !(value >= min && value <= max))
    throw new Error(`${what}: expected a number from ${min} to ${max}`)
  return value
}
function integerOf(value: unknown, what: string, min: number): number {
  if (!Number.isSafeInteger(value) || (value as number) < min)
    throw new Error(`${what}: expected a whole number of at least ${min}`)
  return value as number
}
function textOf(value: unknown, what: string): string | null {
  if (value === undefined || value === null) return null
  if (typeof value !== "string") throw new Error(`${what}: expected a string`)
  return value
}
