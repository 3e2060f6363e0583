// Collects the current state of a local cluster for `belvedere watch` and the console. It combines each node's own
// report (node/admin/node-watch.ts) with what the supervising process knows. Counters are cumulative since the node's
// start; the viewer computes rates from them.
//
// The exported interfaces are serialized as JSON by the control server; property names are part of the format.
import type { MoveKind } from "../../coordinator/cluster/move.ts"
import type { JournalLine } from "./journal.ts"
import { isNamed } from "../../node/faults/node-names.ts"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import type { LocalNode } from "../../node/local/local-node.ts"
import type { NodeWatch } from "../../node/admin/node-watch.ts"

/** The consistency levels that are displayed, in the order in which they become unavailable as nodes go down. */
export const WATCHED_LEVELS = ["ALL", "QUORUM", "ONE"] as const

export interface WatchedNode {
  readonly name: string
  readonly address: string
  readonly nativePort: number
  readonly dataCenter: string
  /** The URL of the node's admin port, which serves the console. */
  readonly admin: string
  readonly state: "stopped" | "starting" | "running" | "stopping" | "paused" | "failed"
  /** The active faults of the node's own clock, disk and replies. */
  readonly faults: readonly string[]
  /** Set while the node's ranges move. `waitsFor` names the down nodes that block the movement. */
  readonly movement: { readonly activity: string; readonly waitsFor: readonly string[] } | null
  /** The node's statistics, or null if it does not respond or has failed. */
  readonly figures:
    | (Omit<NodeWatch, "ring" | "move"> & {
        /**
         * The consistency levels at which the node can read and write every key, assuming a replication factor of 3 (or the
         * number of nodes, if that is less).
         */
        readonly levels: readonly string[]
      })
    | null
}

export interface WatchedLink {
  readonly from: string
  readonly to: string
  readonly isCut: boolean
  readonly delayMs: number
  /** The fraction of messages that are dropped, from 0 to 1. */
  readonly dropShare: number
  readonly bytesPerSecond?: number | undefined
}

export interface FaultReport {
  /** The fault's number, or null for a paused node, which `resume` or `heal` resumes. */
  readonly number: number | null
  /** The fault, written as the arguments of `belvedere fault`. */
  readonly words: string
}

export interface ClusterWatch {
  readonly atMs: number
  readonly nodes: readonly WatchedNode[]
  /** Only the links that have an injected fault. */
  readonly links: readonly WatchedLink[]
  /** Each token's position on the ring, from 0 to 1, with the name of the node that owns it. */
  readonly ring: readonly (readonly [number, string])[]
  readonly faults: readonly FaultReport[]
  /** The command lines that start and resume all nodes. The console needs a running node to send a command itself. */
  readonly commands: { readonly start: string; readonly resume: string }
  /** The cluster's events after the one whose number the request passed in `?after=`. */
  readonly events: readonly JournalLine[]
}

/** The timeout of a request to a node. It is long enough that a node on a busy machine is not shown as unresponsive. */
const NODE_TIMEOUT_MS = 2000
const ASSUMED_REPLICATION_FACTOR = 3
const ACTIVITIES: Readonly<Record<MoveKind, string>> = {
  join: "joining",
  replace: "replacing a node",
  leave: "leaving",
  remove: "being removed",
  tokens: "moving",
  replication: "changing its replicas",
}

export async function watchCluster(
  cluster: LocalCluster,
): Promise<Omit<ClusterWatch, "faults" | "events" | "commands">> {
  // Nodes may be added or removed during the requests.
  const members = [...cluster.nodes]
  const answers = await Promise.all(members.map((node) => fetchNodeWatch(node)))
  const nameOf = nameLookup(members)
  const byName = <Value>(byPlace: Readonly<Record<string, Value>>): Record<string, Value> =>
    Object.fromEntries(Object.entries(byPlace).map(([place, value]) => [nameOf(place), value]))
  // A node that is cut off misses changes of the ring.
  const [best] = answers.filter((answer) => answer !== null).toSorted((a, b) => b.up.length - a.up.length)
  const { ring = [], move = null } = best ?? {}
  const nodes = members.map((node, index): WatchedNode => {
    const { name, address, nativePort, dataCenter, adminPort, state, isPaused } = node
    const report = answers[index] ?? null
    const common = {
      name,
      address,
      nativePort,
      dataCenter,
      admin: `http://${address}:${adminPort}`,
      state: isPaused ? ("paused" as const) : state,
      faults: cluster.faults.list.flatMap(({ fault, words }) =>
        "node" in fault && fault.node !== null && isNamed(node, fault.node) ? words : [],
      ),
      movement:
        move?.nodes.map(nameOf).includes(name) === true
          ? { activity: ACTIVITIES[move.kind], waitsFor: move.waitsFor.map(nameOf).filter((each) => each !== name) }
          : null,
    }
    if (report === null) return { ...common, figures: null }
    if (report.stoppedBy !== null) return { ...common, state: "failed", figures: null }
    const { ring: tokens, move: _, ...stats } = report
    // A node that is being added is no replica until it has tokens.
    const owners = new Set(tokens.map(([, owner]) => owner))
    const levels = levelsOf(
      owners.size,
      stats.up.filter((place) => owners.has(place) && !stats.notStoring.includes(place)).length,
    )
    const up = stats.up.map(nameOf)
    const ailing = stats.ailing.map(nameOf)
    const notStoring = stats.notStoring.map(nameOf)
    const [ailments, sent] = [byName(stats.ailments), byName(stats.sent)]
    return { ...common, figures: { ...stats, up, ailing, ailments, notStoring, sent, levels } }
  })
  return {
    atMs: Date.now(),
    nodes,
    links: linksOf(cluster),
    ring: ring.map(([place, owner]) => [place, nameOf(owner)]),
  }
}

/**
 * Returns the consistency levels that are available with `up` of `nodes` nodes up. It assumes the worst case: a key
 * whose replicas are the nodes that are down.
 */
export function levelsOf(nodes: number, up: number): readonly string[] {
  const copies = Math.min(ASSUMED_REPLICATION_FACTOR, nodes)
  const left = copies - (nodes - up)
  const needed = { ALL: copies, QUORUM: Math.floor(copies / 2) + 1, ONE: 1 }
  return WATCHED_LEVELS.filter((level) => left >= needed[level])
}

function linksOf({ nodes, faults }: LocalCluster): readonly WatchedLink[] {
  const nameOf = nameLookup(nodes)
  return nodes.flatMap((node) =>
    Object.entries(faults.of(node)?.links ?? {})
      .filter(
        ([, { losesSent, delayMs, jitterMs, dropShare, bytesPerSecond = 0 }]) =>
          losesSent || delayMs + jitterMs + dropShare + bytesPerSecond > 0,
      )
      .map(([peer, { losesSent, delayMs, dropShare, bytesPerSecond }]) => ({
        from: node.name,
        to: nameOf(peer),
        isCut: losesSent,
        delayMs,
        dropShare,
        bytesPerSecond,
      })),
  )
}

/** Returns a function that maps a node's "address:port" to its name. */
export function nameLookup(nodes: readonly LocalNode[]): (place: string) => string {
  const byPlace = new Map(nodes.map(({ address, listenPort, name }) => [`${address}:${listenPort}`, name]))
  return (place) => byPlace.get(place) ?? place
}

/**
 * Returns why the node rejects clients although its process is running, or null if it is serving or does not respond.
 */
export async function failureOf(node: LocalNode): Promise<string | null> {
  return (await fetchNodeWatch(node))?.stoppedBy ?? null
}

/** Fetches the node's own report. Returns null if the node is not running or does not respond. */
async function fetchNodeWatch(node: LocalNode): Promise<NodeWatch | null> {
  if (node.state !== "running" || node.isPaused) return null
  return (await getFromNode(node, "/watch").catch(() => null)) as NodeWatch | null
}

/** Fetches JSON from the node's admin port. Throws the node's error message if the request is rejected. */
export async function getFromNode({ address, adminPort }: LocalNode, path: string): Promise<unknown> {
  const response = await fetch(`http://${address}:${adminPort}${path}`, {
    signal: AbortSignal.timeout(NODE_TIMEOUT_MS),
  })
  const answer = (await response.json()) as { error?: string }
  if (!response.ok) throw new Error(answer.error)
  return answer
}
