// Collects what every node stores for a key (node/admin/stored-rows.ts). It asks the nodes' admin ports, which cut links
// do not affect.
//
// Diverged base replicas place a row at different view keys, so all nodes are asked for the view keys of all replicas.
// The keys of the previous lookup are asked for too: a lagging view can hold a row that no base replica produces now.
import { deserialize, serialize } from "node:v8"
import type { StoredPartition, StoredRows, StoredRowsRequest, ViewKey } from "../../../node/admin/stored-rows.ts"
import { readControlEndpoint } from "../../../node/local/control-endpoint.ts"
import type { LocalNode } from "../../../node/local/local-node.ts"
import { formatEndpoint } from "../../../runtime/endpoint.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { textField, textListField } from "./body-fields.ts"
import { comparePartition, compareViewRow } from "./compare-replicas.ts"
import type { ComparedGroup, ReplicasResponse } from "./query-responses.ts"
import { credentialsOf, isRunning } from "./user-connection.ts"

interface Answers {
  readonly stored: ReadonlyMap<string, StoredRows>
  /** The response with the latest metadata, which decides the schema and the replicas. */
  readonly newest: StoredRows
  readonly problems: ReadonlyMap<string, string>
}

const NODE_TIMEOUT_MS = 10_000
const MAX_VIEW_ROWS = 40
const MAX_LINES = 400
const MAX_REMEMBERED_LOOKUPS = 16
const rememberedKeys = new Map<string, readonly ViewKey[]>()

export async function readReplicas(context: RouteContext): Promise<ReplicasResponse> {
  const { body, cluster } = context
  const [keyspace, table, key] = [textField(body, "keyspace"), textField(body, "table"), textListField(body, "key")]
  const request = { credentials: credentialsOf(body), keyspace, table, key }
  const first = await askNodes(context, { ...request, viewKeys: [] })
  const lookup = JSON.stringify([first.newest.base.table.uuid, key])
  const produced = [...first.stored.values()].flatMap((each) => each.viewKeys)
  const known = first.newest.masked.length > 0 ? [] : [...produced, ...(rememberedKeys.get(lookup) ?? [])]
  const distinct = [...new Map(known.map((each) => [idOf(each), each])).values()]
  const viewKeys = distinct.slice(0, MAX_VIEW_ROWS).toSorted((a, b) => (idOf(a) < idOf(b) ? -1 : 1))
  const answers = viewKeys.length === 0 ? first : await askNodes(context, { ...request, viewKeys })
  const { newest, problems } = answers

  const base = locate(cluster.nodes, answers, newest.base, (each) => each.base)
  const { lines, keyText, isCut } = comparePartition(newest.base.table, key, base.held)
  const groups: ComparedGroup[] = [{ ...base.group, id: "base", key: keyText, lines: lines.slice(0, MAX_LINES) }]
  // The base rows may have changed since the first round.
  const current = new Set([...answers.stored.values()].flatMap((each) => each.viewKeys.map(idOf)))
  const keptKeys: ViewKey[] = []
  for (const [index, viewKey] of viewKeys.entries()) {
    const partition = newest.views[index]
    if (!partition) continue
    const { group, held } = locate(cluster.nodes, answers, partition, (each) => each.views[index])
    const derived = base.group.replicas.flatMap((name) => answers.stored.get(name)?.views[index]?.derived ?? [])
    const row = compareViewRow({ ...partition, rows: derived }, viewKey.values, held)
    if (row.isVisible || held.size < group.replicas.length) keptKeys.push(viewKey)
    if (row.isVisible || current.has(idOf(viewKey)))
      groups.push({ ...group, id: idOf(viewKey), key: row.keyText, lines: row.lines.slice(0, MAX_LINES) })
  }
  if (newest.masked.length === 0) remember(lookup, keptKeys)

  const masked = newest.base.table.columns.filter(({ id }) => newest.masked.includes(id)).map(({ name }) => name)
  const notes: string[] = []
  if (masked.length > 0) notes.push(`Views and masked columns (${masked.join(", ")}) need the UNMASK permission.`)
  if (newest.views.some((each) => each?.table.view?.ranking !== undefined))
    notes.push("A top-N view stores every row. Queries return only the rows within its limit.")
  if (isCut || lines.length > MAX_LINES || distinct.length > MAX_VIEW_ROWS)
    notes.push("Only the start of this partition is compared. Enter clustering values to see other rows.")
  const nodes = cluster.nodes
    .filter(({ name }) => groups.some(({ replicas }) => replicas.includes(name)))
    .map(({ name }) => ({ name, problem: problems.get(name) ?? null }))
  return { nodes, groups, notes }
}

/** Finds the replicas of a partition, and what those that responded hold. */
function locate(
  nodes: readonly LocalNode[],
  { stored }: Answers,
  { table, place, replicas: endpoints }: StoredPartition,
  pick: (rows: StoredRows) => StoredPartition | null | undefined,
): { group: Omit<ComparedGroup, "id" | "key" | "lines">; held: Map<string, StoredPartition> } {
  const replicas = nodes
    .filter(({ address, listenPort }) => endpoints.includes(formatEndpoint(address, listenPort)))
    .map(({ name }) => name)
  const held = new Map<string, StoredPartition>()
  for (const [name, rows] of stored) {
    const partition = pick(rows)
    if (partition && replicas.includes(name)) held.set(name, partition)
  }
  return { group: { table: `${table.keyspace}.${table.name}`, isView: table.view !== null, place, replicas }, held }
}

async function askNodes({ cluster, directory }: RouteContext, request: StoredRowsRequest): Promise<Answers> {
  const token = readControlEndpoint(directory)?.token ?? ""
  const results = await Promise.all(
    cluster.nodes.map(async (node) => [node.name, await askNode(node, token, request)] as const),
  )
  const errors = results.flatMap(([, result]) => (result instanceof ControlError ? [result] : []))
  // One refusal is enough, because a node that is cut off may have missed a REVOKE.
  const refusal = errors.find(({ status }) => status === 401 || status === 403)
  // Status 403 would tell the forwarding node that the page's origin is foreign.
  if (refusal !== undefined) throw new ControlError(refusal.status === 401 ? 401 : 400, refusal.message)
  const [newest] = results
    .flatMap(([, result]) => (result instanceof ControlError ? [] : [result]))
    .toSorted((a, b) => b.epoch - a.epoch)
  if (newest === undefined)
    throw errors.find(({ status }) => status === 400) ?? new ControlError(409, "no node responds")
  const stored = new Map<string, StoredRows>()
  const problems = new Map<string, string>()
  for (const [name, result] of results) {
    if (result instanceof ControlError) problems.set(name, result.message)
    else if (result.base.table.id !== newest.base.table.id || result.masked.join() !== newest.masked.join())
      problems.set(name, "outdated schema or roles")
    else stored.set(name, result)
  }
  return { stored, newest, problems }
}

async function askNode(node: LocalNode, token: string, request: StoredRowsRequest): Promise<StoredRows | ControlError> {
  if (!isRunning(node)) return new ControlError(409, node.isPaused ? "paused" : node.state)
  try {
    const response = await fetch(`http://${node.address}:${node.adminPort}/stored-rows`, {
      method: "POST",
      headers: { "x-cluster-token": token },
      body: serialize(request),
      signal: AbortSignal.timeout(NODE_TIMEOUT_MS),
    })
    const bytes = Buffer.from(await response.arrayBuffer())
    return response.ok ? (deserialize(bytes) as StoredRows) : new ControlError(response.status, bytes.toString())
  } catch {
    return new ControlError(409, "not responding")
  }
}

function idOf({ view, values }: ViewKey): string {
  return `${view}:${values.map((value) => value.toString("hex")).join(":")}`
}

function remember(lookup: string, keys: readonly ViewKey[]): void {
  rememberedKeys.delete(lookup)
  // Copy the values, which are slices of whole responses.
  rememberedKeys.set(
    lookup,
    keys.map(({ view, source, values }) => ({
      view,
      source: Buffer.from(source),
      values: values.map((value) => Buffer.from(value)),
    })),
  )
  const [oldest = ""] = rememberedKeys.keys()
  if (rememberedKeys.size > MAX_REMEMBERED_LOOKUPS) rememberedKeys.delete(oldest)
}
