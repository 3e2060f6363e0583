// A local cluster at one moment, for `belvedere watch` and the page: what each node says of itself (admin/node-watch.ts), put together
// with what the process that runs them knows. Counters grow since each node's start; whoever watches makes rates of them.
import type { JournalLine } from "./journal.ts"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import type { LocalNode } from "../../node/local/local-node.ts"
import type { KeyPlace, NodeWatch } from "../../node/admin/node-watch.ts"

/** Levels in the order in which they are lost. */
export const WATCHED_LEVELS = ["ALL", "QUORUM", "ONE"] as const

export interface WatchedNode {
  readonly name: string
  readonly address: string
  readonly nativePort: number
  /** Of its admin port, where the page is. */
  readonly admin: string
  readonly state: "stopped" | "starting" | "running" | "stopping" | "paused" | "failed"
  /** Null when it does not answer. */
  readonly figures:
    | (Omit<NodeWatch, "ring"> & {
        /** What it can serve for every key, with three copies, or as many as there are nodes. */
        readonly levels: readonly string[]
      })
    | null
}

export interface WatchedLink {
  readonly from: string
  readonly to: string
  readonly isCut: boolean
  readonly delayMs: number
  readonly dropShare: number
}

export interface FaultReport {
  /** Null for a node that is paused: `resume` and `heal` end that. */
  readonly number: number | null
  readonly words: string
}

export interface ClusterWatch {
  readonly atMs: number
  readonly nodes: readonly WatchedNode[]
  /** Those with a fault. */
  readonly links: readonly WatchedLink[]
  readonly ring: readonly (readonly [number, string])[]
  readonly faults: readonly FaultReport[]
  /** What happened behind the line asked for. */
  readonly events: readonly JournalLine[]
}

/** A busy machine is no broken node. */
const NODE_TIMEOUT_MS = 2000
const COPIES = 3
const MOST_VIEW_KEYS = 3

export async function watchCluster(cluster: LocalCluster): Promise<Omit<ClusterWatch, "faults" | "events">> {
  const answers = await Promise.all(cluster.nodes.map((node) => askNode(node)))
  const nameOf = names(cluster.nodes)
  const nodes = cluster.nodes.map((node, index): WatchedNode => {
    const { name, address, nativePort, adminPort, state, isPaused } = node
    const given = answers[index] ?? null
    const shown = {
      name,
      address,
      nativePort,
      admin: `http://${address}:${adminPort}`,
      state: isPaused ? ("paused" as const) : state,
    }
    if (given === null) return { ...shown, figures: null }
    if (given.stoppedBy !== null) return { ...shown, state: "failed", figures: null }
    const { ring: _, ...figures } = given
    const up = figures.up.map(nameOf)
    const sent = Object.fromEntries(Object.entries(figures.sent).map(([place, count]) => [nameOf(place), count]))
    return { ...shown, figures: { ...figures, up, sent, levels: levelsOf(cluster.nodes.length, up.length) } }
  })
  const ring = answers.find((answer) => answer !== null)?.ring ?? []
  return {
    atMs: Date.now(),
    nodes,
    links: linksOf(cluster),
    ring: ring.map(([place, owner]) => [place, nameOf(owner)]),
  }
}

/** With the worst keys in mind: those whose copies are just where nobody answers. */
export function levelsOf(nodes: number, up: number): readonly string[] {
  const copies = Math.min(COPIES, nodes)
  const left = copies - (nodes - up)
  const needed = { ALL: copies, QUORUM: Math.floor(copies / 2) + 1, ONE: 1 }
  return WATCHED_LEVELS.filter((level) => left >= needed[level])
}

function linksOf({ nodes, faults }: LocalCluster): readonly WatchedLink[] {
  const nameOf = names(nodes)
  return nodes.flatMap((node) =>
    Object.entries(faults.of(node)?.links ?? {})
      .filter(([, { losesSent, delayMs, jitterMs, dropShare }]) => losesSent || delayMs + jitterMs + dropShare > 0)
      .map(([peer, { losesSent, delayMs, dropShare }]) => ({
        from: node.name,
        to: nameOf(peer),
        isCut: losesSent,
        delayMs,
        dropShare,
      })),
  )
}

function names(nodes: readonly LocalNode[]): (place: string) => string {
  const byPlace = new Map(nodes.map(({ address, listenPort, name }) => [`${address}:${listenPort}`, name]))
  return (place) => byPlace.get(place) ?? place
}

/** Why the node serves nobody though its process runs. Null: it serves, or does not answer. */
export async function failureOf(node: LocalNode): Promise<string | null> {
  return (await askNode(node))?.stoppedBy ?? null
}

/** Null when it does not answer. */
async function askNode(node: LocalNode): Promise<NodeWatch | null> {
  if (node.state !== "running" || node.isPaused) return null
  return (await get(node, "/watch").catch(() => null)) as NodeWatch | null
}

/** Throws an Error with what the node says is wrong. */
async function get({ address, adminPort }: LocalNode, path: string): Promise<unknown> {
  const response = await fetch(`http://${address}:${adminPort}${path}`, {
    signal: AbortSignal.timeout(NODE_TIMEOUT_MS),
  })
  const answer = (await response.json()) as { error?: string }
  if (!response.ok) throw new Error(answer.error)
  return answer
}

export interface FoundKey {
  readonly table: string
  readonly key: string
  readonly place: number
  readonly replicas: readonly string[]
}

/** The replicas of a partition, and those of its rows in each view. `key`: as people write it, see findKey. Throws an Error for the user. */
export async function findCopies(cluster: LocalCluster, table: string, key: string): Promise<readonly FoundKey[]> {
  const node = cluster.nodes.find(({ state, isPaused }) => state === "running" && !isPaused)
  if (node === undefined) throw new Error("no node runs")
  const nameOf = names(cluster.nodes)
  const find = async (
    of: string,
    given: readonly string[] | string,
  ): Promise<KeyPlace & { readonly found: FoundKey }> => {
    const asked =
      typeof given === "string"
        ? [["text", given] as [string, string]]
        : given.map((column): [string, string] => ["key", column])
    const place = (await get(node, `/replicas?${new URLSearchParams([["table", of], ...asked])}`)) as KeyPlace
    return {
      ...place,
      found: {
        table: of,
        key: place.key.map((column) => column.replace(/^"(.*)"$/, "$1")).join(":"),
        place: place.place,
        replicas: place.replicas.map(nameOf),
      },
    }
  }
  const base = await find(table, key)
  if (base.views.length === 0) return [base.found]
  const { Client, types } = await import("cassandra-driver")
  const client = new Client({
    contactPoints: [`${node.address}:${node.nativePort}`],
    localDataCenter: "datacenter1",
    queryOptions: { consistency: types.consistencies.one },
  })
  try {
    const found = [base.found]
    const where = base.keyColumns
      .map((column, index) => `${quoted(column)} = fromJson('${(base.key[index] as string).replaceAll("'", "''")}')`)
      .join(" AND ")
    for (const { name, keySelectors } of base.views) {
      const { rows } = await client.execute(
        `SELECT ${keySelectors.map((each) => `toJson(${each})`).join(", ")} FROM ${table.split(".").map(quoted).join(".")} WHERE ${where} LIMIT 100`,
      )
      const keys = new Set(rows.map((row) => JSON.stringify(row.values())))
      for (const viewKey of [...keys].slice(0, MOST_VIEW_KEYS)) {
        const values = JSON.parse(viewKey) as string[]
        // A row without a value for a key column is not in the view.
        if (!values.includes("null")) found.push((await find(name, values)).found)
      }
    }
    return found
  } finally {
    await client.shutdown()
  }
}

function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
