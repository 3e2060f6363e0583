// Parses fault commands: the arguments of `belvedere fault`. Tests and the buttons of the admin page use the same
// syntax.
//
//     partition node1 node2,node3     one argument per group; a single group is cut off from all other nodes
//     delay 50ms±20ms node1-node2     delays messages on one link, or on every link; "+-" means "±"
//
// FAULT_USAGE lists all commands. Nodes are named as in the local cluster, where node1 has the first address. A data
// centre's name is accepted wherever a node's is. A parsed fault keeps that name, so that the fault also covers a node
// that joins the data centre later.
import { MAX_BYTES_PER_SECOND, MIN_BYTES_PER_SECOND } from "../../runtime/real/link-faults.ts"
import { ALL_VIEWS } from "../../coordinator/views/outbox/view-lag.ts"
import type { DiskFault, DiskFaultKind } from "../../runtime/real/faulty-disk.ts"
import { MAX_MS } from "./node-faults.ts"
import { type NamedNode, dataCentersOf, nodesNamed } from "./node-names.ts"
import {
  DISCONNECT_TIMES,
  REPLY_ERRORS,
  type ReplyRule,
  appliesWrite,
  conflictIn,
  consistencyOf,
} from "./reply-rule.ts"

/** The links between two nodes or data centres, or null for all links. */
type Link = readonly [string, string] | null

/** Damage to one SSTable of a table. Unlike the other faults, it happens once and cannot be healed. */
export interface FileFault {
  readonly kind: "file"
  readonly damage: "corrupt" | "lose"
  readonly node: string
  readonly keyspace: string
  readonly table: string
}

export type Fault =
  | FileFault
  | { readonly kind: "partition"; readonly groups: readonly (readonly string[])[]; readonly isOneWay: boolean }
  | { readonly kind: "delay"; readonly link: Link; readonly delayMs: number; readonly jitterMs: number }
  | { readonly kind: "drop"; readonly link: Link; readonly fraction: number }
  | { readonly kind: "bandwidth"; readonly link: Link; readonly bytesPerSecond: number }
  | { readonly kind: "clock"; readonly node: string; readonly offsetMs: number }
  | { readonly kind: "advance"; readonly ms: number }
  | { readonly kind: "disk"; readonly node: string; readonly faults: readonly DiskFault[] }
  | { readonly kind: "view-lag"; readonly view: string }
  | { readonly kind: "reply"; readonly node: string | null; readonly rule: Omit<ReplyRule, "id"> }

/** Help text: an example of each fault command, and what it does. */
export const FAULT_USAGE: readonly (readonly [string, string])[] = [
  ["partition node1 node2,node3", "cut every link between the groups; one group alone is cut off from all others"],
  ["partition datacenter1 datacenter2", "every fault takes a data centre in place of a node, and covers all its nodes"],
  ["partition node1 node2 --one-way", "drop only the messages from the first group to the others"],
  ["delay 50ms±20ms [node1-node2]", "delay messages, on one link or on all (±: also +-)"],
  ["drop 5% [node1-node2]", "drop a percentage of messages"],
  ["bandwidth 2Mbit [node1-node2]", "limit each direction to this many bits per second, from 100kbit to 1Gbit"],
  ["clock node2 +3s", "skew a node's clock"],
  ["clock advance 1h", "let time pass for all nodes: TTLs, hints, tombstones and timeouts follow"],
  ["disk-full node2", "fail writes (--path TEXT: only to such files)"],
  ["disk-error node2", "fail writes, syncs and reads (--operation sync: only those)"],
  ["disk-slow node2 [100ms]", "delay syncs and reads"],
  ["corrupt node2 ks.t", "flip a bit in one SSTable of the table; heal does not undo it"],
  ["lose node2 ks.t", "delete one SSTable of the table; heal does not undo it"],
  [
    "view-lag [ks.v]",
    "hold back the updates of one asynchronous view, or of all, until a wait needs them or 30 s pass",
  ],
  [
    "reply --table ks.t --error WriteTimeout --once",
    "fail statements with an error; also --statement TEXT, --consistency LEVEL, --node node2, --delay 200ms",
  ],
  ["reply --applied", "apply writes, and then answer with a timeout"],
  ["reply --applied-on 1", "the same, but a write reaches only one replica; skips conditional updates"],
  ["reply --disconnect after", "close the client's connection after (or before) the statement runs"],
  ["reply --applied --rate 5% [--seed 7]", "apply any reply rule to a percentage of the matching requests"],
  ["reply --applied --suspect", "apply any reply rule only to writes that may be unsafe to repeat or abandon"],
]

export class FaultWordsError extends Error {}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const DISK_SLOW_MS = 100

/** Parses one fault command. Throws FaultWordsError if the arguments are invalid or have an unknown name. */
export function parseFault(args: readonly string[], nodes: readonly NamedNode[]): Fault {
  const cursor = new FaultArgs(args, nodes)
  const verb = cursor.next("a fault")
  const parse = Object.hasOwn(PARSERS, verb) ? PARSERS[verb] : undefined
  if (parse === undefined)
    throw new FaultWordsError(`unknown fault "${verb}"; the faults are ${Object.keys(PARSERS).join(", ")}`)
  const fault = parse(cursor)
  cursor.end()
  return fault
}

const PARSERS: Readonly<Record<string, (cursor: FaultArgs) => Fault>> = {
  partition(cursor) {
    const isOneWay = cursor.flag("one-way")
    const groups: (readonly string[])[] = [cursor.group()]
    while (cursor.hasMore) groups.push(cursor.group())
    const all = groups.flat().flatMap((name) => cursor.nodesNamed(name))
    if (new Set(all).size < all.length) throw new FaultWordsError("a node can be on one side only")
    if (groups.length === 1) {
      // The other side of whole data centres is the other data centres, including the nodes that join them later.
      const others = cursor.nodes.filter((node) => !all.includes(node))
      const isByDataCenter = groups.flat().every((name) => dataCentersOf(all).includes(name))
      groups.push(isByDataCenter ? dataCentersOf(others) : others.map(({ name }) => name))
    }
    if (groups.some((group) => group.length === 0)) throw new FaultWordsError("no node is left on the other side")
    return { kind: "partition", groups, isOneWay }
  },
  delay(cursor) {
    const [delay, jitter, ...rest] = cursor.next("a time such as 50ms or 50ms±20ms").split(/±|\+-/)
    if (rest.length > 0) throw new FaultWordsError("a time may have only one ±")
    return {
      kind: "delay",
      delayMs: parseDuration(delay as string),
      jitterMs: jitter === undefined ? 0 : parseDuration(jitter),
      link: cursor.link(),
    }
  },
  drop(cursor) {
    return { kind: "drop", fraction: parseFraction(cursor.next("a percentage such as 5%")), link: cursor.link() }
  },
  bandwidth(cursor) {
    return { kind: "bandwidth", bytesPerSecond: parseRate(cursor.next("a rate such as 2Mbit")), link: cursor.link() }
  },
  clock(cursor) {
    if (cursor.peek === "advance") {
      cursor.next("advance")
      return { kind: "advance", ms: parseDuration(cursor.next("how long, such as 1h")) }
    }
    const node = cursor.node()
    const word = cursor.next("by how much, such as +3s or -3s")
    if (!/^[+-]/.test(word)) throw new FaultWordsError(`expected + or - before the time, not "${word}"`)
    return { kind: "clock", node, offsetMs: parseDuration(word.slice(1)) * (word.startsWith("-") ? -1 : 1) }
  },
  "disk-full": (cursor) => disk(cursor, ["write"], "ENOSPC", 0),
  "disk-error": (cursor) => disk(cursor, ["write", "sync", "read"], "EIO", 0),
  "disk-slow": (cursor) => disk(cursor, ["sync", "read"], null, DISK_SLOW_MS),
  corrupt: (cursor) => file(cursor, "corrupt"),
  lose: (cursor) => file(cursor, "lose"),
  "view-lag"(cursor) {
    if (!cursor.hasMore) return { kind: "view-lag", view: ALL_VIEWS }
    const { keyspace, table } = parseTable(cursor.next("a view"))
    return { kind: "view-lag", view: `${keyspace}.${table}` }
  },
  reply,
}

function file(cursor: FaultArgs, damage: FileFault["damage"]): Fault {
  return { kind: "file", damage, node: cursor.node(), ...parseTable(cursor.next("a table, as in ks.t")) }
}

function parseTable(word: string): { keyspace: string; table: string } {
  const [, keyspace, table] = /^([^.]+)\.([^.]+)$/.exec(word) ?? []
  if (keyspace === undefined || table === undefined)
    throw new FaultWordsError(`a table is named with its keyspace, as in ks.t, not "${word}"`)
  return { keyspace, table }
}

function reply(cursor: FaultArgs): Fault {
  const [table, statement, level, error, delay, node] = [
    "table",
    "statement",
    "consistency",
    "error",
    "delay",
    "node",
  ].map((name) => cursor.option(name))
  if (table !== undefined) parseTable(table)
  if (level !== undefined && consistencyOf(level) === null)
    throw new FaultWordsError(`unknown consistency level ${level}`)
  const known = REPLY_ERRORS.find((name) => name.toLowerCase() === error?.toLowerCase())
  if (error !== undefined && known === undefined)
    throw new FaultWordsError(`unknown error ${error}; the errors are ${REPLY_ERRORS.join(", ")}`)
  const rule = {
    table: table ?? null,
    statement: statement ?? null,
    consistency: level ?? null,
    error: known ?? null,
    delayMs: delay === undefined ? 0 : parseDuration(delay),
    ...optionalEffects(cursor),
    isOnce: cursor.flag("once"),
  }
  if (error === undefined && delay === undefined && rule.disconnect === undefined && !appliesWrite(rule))
    throw new FaultWordsError(
      "specify the reply: --error WriteTimeout, --applied, --applied-on 1, --disconnect after, or --delay 200ms",
    )
  const conflict = conflictIn(rule)
  if (conflict !== null) throw new FaultWordsError(conflict)
  return { kind: "reply", node: node === undefined ? null : cursor.checkedNode(node), rule }
}

function optionalEffects(
  cursor: FaultArgs,
): Pick<ReplyRule, "isApplied" | "isSuspectOnly" | "appliedOn" | "disconnect" | "rate" | "seed"> {
  const [replicas, rate, seed] = ["applied-on", "rate", "seed"].map((name) => cursor.option(name))
  const time = cursor.option("disconnect", "before or after")
  const disconnect = DISCONNECT_TIMES.find((each) => each === time)
  if (time !== undefined && disconnect === undefined)
    throw new FaultWordsError(`--disconnect needs before or after, not "${time}"`)
  return {
    ...(cursor.flag("applied") ? { isApplied: true } : {}),
    ...(cursor.flag("suspect") ? { isSuspectOnly: true } : {}),
    ...(replicas === undefined ? {} : { appliedOn: parseInteger(replicas, "--applied-on", 1) }),
    ...(disconnect === undefined ? {} : { disconnect }),
    ...(rate === undefined ? {} : { rate: parseFraction(rate) }),
    ...(seed === undefined ? {} : { seed: parseInteger(seed, "--seed", 0) }),
  }
}

/** Converts a percentage such as "5%" to a fraction. */
function parseFraction(word: string): number {
  const percent = /^\d+(\.\d+)?%$/.test(word) ? Number(word.slice(0, -1)) : NaN
  if (!(percent > 0 && percent <= 100))
    throw new FaultWordsError(`expected a percentage from 0% to 100%, not "${word}"`)
  return percent / 100
}

/** Converts a rate in bits per second, such as "2Mbit", to bytes per second. */
export function parseRate(word: string): number {
  const [, number, prefix = ""] = /^(\d+(?:\.\d+)?)([kmg])bit(?:\/s)?$/.exec(word.toLowerCase()) ?? []
  const bytesPerSecond = (Number(number) * 1000 ** ("kmg".indexOf(prefix) + 1)) / 8
  if (!(bytesPerSecond >= MIN_BYTES_PER_SECOND && bytesPerSecond <= MAX_BYTES_PER_SECOND))
    throw new FaultWordsError(`expected a rate from 100kbit to 1Gbit, such as 2Mbit, not "${word}"`)
  return bytesPerSecond
}

function parseInteger(word: string, option: string, min: number): number {
  const value = /^\d+$/.test(word) ? Number(word) : NaN
  if (!Number.isSafeInteger(value) || value < min)
    throw new FaultWordsError(`${option} needs a whole number of at least ${min}, not "${word}"`)
  return value
}

function disk(cursor: FaultArgs, kinds: readonly DiskFaultKind[], code: string | null, defaultDelayMs: number): Fault {
  const [operation, path = ""] = [cursor.option("operation"), cursor.option("path")]
  const meant = operation === undefined ? kinds : kinds.filter((kind) => kind === operation)
  if (meant.length === 0) throw new FaultWordsError(`operations of this fault: ${kinds.join(", ")}`)
  const node = cursor.node()
  const delayMs = defaultDelayMs > 0 && cursor.hasMore ? parseDuration(cursor.next("a time")) : defaultDelayMs
  return { kind: "disk", node, faults: meant.map((kind) => ({ kind, code, delayMs, path })) }
}

/** Splits a line into arguments at whitespace. Double quotes keep spaces inside an argument. */
export function splitArgs(text: string): string[] {
  return (text.match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replace(/^"(.*)"$/, "$1"))
}

/** Converts a duration such as "1.5s" to milliseconds. */
export function parseDuration(word: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(word)
  const ms = match === null ? NaN : Number(match[1]) * (UNITS_MS[match[2] as string] as number)
  if (!(ms <= MAX_MS)) throw new FaultWordsError(`expected a time such as 50ms, 3s, 10m, 1h or 2d, not "${word}"`)
  return ms
}

/**
 * A cursor over a command's arguments. Callers extract the `--options` first, wherever they appear, and then read the
 * positional arguments in order.
 */
class FaultArgs {
  readonly nodes: readonly NamedNode[]
  readonly #args: string[]

  constructor(args: readonly string[], nodes: readonly NamedNode[]) {
    this.#args = [...args]
    this.nodes = nodes
  }

  get hasMore(): boolean {
    return this.#args.length > 0
  }
  get peek(): string | undefined {
    return this.#args[0]
  }

  next(expected: string): string {
    const word = this.#args.shift()
    if (word === undefined) throw new FaultWordsError(`expected ${expected}`)
    return word
  }
  end(): void {
    if (this.hasMore) throw new FaultWordsError(`unexpected arguments: ${this.#args.join(" ")}`)
  }

  flag(name: string): boolean {
    const at = this.#args.indexOf(`--${name}`)
    if (at !== -1) this.#args.splice(at, 1)
    return at !== -1
  }
  option(name: string, expected = "a value"): string | undefined {
    const at = this.#args.findIndex((word) => word === `--${name}` || word.startsWith(`--${name}=`))
    if (at === -1) return undefined
    const [word] = this.#args.splice(at, 1) as [string]
    if (word !== `--${name}`) return word.slice(name.length + 3)
    const [value] = this.#args.splice(at, 1)
    if (value === undefined || value.startsWith("--")) throw new FaultWordsError(`--${name} needs ${expected}`)
    return value
  }

  nodesNamed(name: string): NamedNode[] {
    return nodesNamed(this.nodes, name, (message) => new FaultWordsError(message))
  }
  checkedNode(name: string): string {
    this.nodesNamed(name)
    return name
  }
  node(): string {
    return this.checkedNode(this.next("a node"))
  }
  group(): readonly string[] {
    return this.next("nodes, as in node2,node3")
      .split(",")
      .map((name) => this.checkedNode(name))
  }
  link(): Link {
    if (!this.hasMore) return null
    const word = this.next("a link")
    const ends = word.split("-")
    if (ends.length !== 2 || new Set(ends.flatMap((name) => this.nodesNamed(name))).size < 2)
      throw new FaultWordsError(`expected two nodes or data centres, as in node1-node2, not "${word}"`)
    return ends as [string, string]
  }
}
