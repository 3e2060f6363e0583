// The response to GET /watch (cli/local/cluster-watch.ts), and values derived from it.
import type { Ailment } from "../../data/ring/ailments.ts"

export interface NodeStats {
  readonly incomplete: readonly string[]
  /** The number of client requests since the node started. */
  readonly requests: number
  /** The number of messages sent to each other node. */
  readonly sent: Readonly<Record<string, number>>
  readonly up: readonly string[]
  readonly ailments: Readonly<Record<string, Ailment>>
  /** The nodes that are up, but cannot store writes. */
  readonly notStoring: readonly string[]
  readonly levels: readonly string[]
  readonly hintBytes: number
  readonly viewUpdates: number
}

export interface WatchedNode {
  readonly name: string
  readonly address: string
  readonly nativePort: number
  readonly dataCenter: string
  readonly admin: string
  /** The page sets "unknown" for all nodes while its polls fail. */
  readonly state: "stopped" | "starting" | "running" | "stopping" | "paused" | "failed" | "unknown"
  /** The active faults of the node's own clock, disk and replies. */
  readonly faults: readonly string[]
  readonly movement: { readonly activity: string; readonly waitsFor: readonly string[] } | null
  /** Null if the node does not respond. */
  readonly figures: NodeStats | null
}

export interface WatchedLink {
  readonly from: string
  readonly to: string
  readonly isCut: boolean
  readonly delayMs: number
  readonly dropShare: number
  readonly bytesPerSecond?: number
}

export interface Watch {
  readonly atMs: number
  readonly nodes: readonly WatchedNode[]
  /** Only the links that have a fault. */
  readonly links: readonly WatchedLink[]
  /** Each token's position from 0 to 1, in ascending order, with its owner. */
  readonly ring: readonly (readonly [number, string])[]
  /** The active faults. A paused node is listed without a number. */
  readonly faults: readonly { readonly number: number | null; readonly words: string }[]
  /** The command lines that start and resume all nodes. */
  readonly commands: { readonly start: string; readonly resume: string }
  /** The events since the previous poll. */
  readonly events: readonly {
    readonly number: number
    readonly atMs: number
    readonly node: string | null
    readonly text: string
  }[]
}

/** A range of tokens, as fractions of the ring. The range that wraps around has a negative start. */
export interface Range {
  readonly from: number
  readonly to: number
  readonly owner: string
}

export const LEVELS = ["ONE", "QUORUM", "ALL"] as const
const COLORS = ["#3d7eea", "#12a594", "#9a5cf0", "#7a9a1f", "#c2559b", "#3aa0c9", "#8a7356", "#5b6ee0"]

/** The colour depends only on the node's name, so it does not change when another node is removed. */
export function colorOf(node: string): string {
  // The nodes of a deployment are named by address and port.
  const number = (node.match(/\d+/g) ?? []).reduce((sum, digits) => 3 * sum + Number(digits), 0)
  return COLORS[(number - 1) % COLORS.length] ?? "gray"
}

/** Returns the names of the data centres, or none if all nodes are in the same one, which the page then does not name. */
export function severalDataCenters({ nodes }: Watch): string[] {
  const names = [...new Set(nodes.map(({ dataCenter }) => dataCenter))]
  return names.length > 1 ? names : []
}

export function rangesOf(ring: Watch["ring"]): Range[] {
  const wrapped = (ring.at(-1)?.[0] ?? 0) - 1
  return ring.map(([to, owner], index) => ({ from: ring[index - 1]?.[0] ?? wrapped, to, owner }))
}

/** Returns the per-second increase of one of a node's counters between two polls. */
export function rateOf(
  before: Watch | null,
  now: Watch,
  node: string,
  read: (figures: NodeStats) => number | undefined,
): number {
  const [old, fresh] = [before, now].map((watch) => watch?.nodes.find(({ name }) => name === node)?.figures)
  if (before === null || !old || !fresh || now.atMs <= before.atMs) return 0
  return Math.max(0, ((read(fresh) ?? 0) - (read(old) ?? 0)) / ((now.atMs - before.atMs) / 1000))
}

export function shortCount(count: number): string {
  if (count >= 1e6) return `${(count / 1e6).toFixed(1)}M`
  return count >= 1e4 ? `${Math.round(count / 1e3)}k` : String(Math.round(count))
}
