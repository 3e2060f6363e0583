// The responses to GET /watch and GET /replicas, which the console and other observers of a local cluster use.
// Nodes are identified by their internode "address:port". The types are serialized as JSON; property names are part of
// the format.
import type { MoveKind } from "../../coordinator/cluster/move.ts"
import { subjectsOf } from "../../coordinator/cluster/moves.ts"
import type { Ailment } from "../../data/ring/ailments.ts"
import { encodeJson, parseJson } from "../../cql/values/json-values.ts"
import { unwrappedName } from "../../data/schema/logical-columns.ts"
import { viewsFedBy } from "../../data/schema/logical-schema.ts"
import { murmur3Token, tokenHigh, tokenLow } from "../../data/ring/murmur3.ts"
import { partitionKeyOf } from "../../data/ring/partition-key.ts"
import { ailingPeersOf } from "../members/ailing-reports.ts"
import { type TrafficMetrics, trafficMetrics } from "../metrics/traffic-metrics.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { columnNode, expressionCql } from "../../cql/terms/expression-tree.ts"
import { overBase } from "../../cql/views/stored/source.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { awaitedDownNodes } from "./move-waits.ts"
import { typedKeyValue } from "./typed-key.ts"

export interface NodeWatch {
  /** Why the node has stopped serving: a disk failure, or its rejection by the cluster. Null if neither happened. */
  readonly stoppedBy: string | null
  /** A sentence for each table with incomplete ranges, which names the damage and what heals it. */
  readonly incomplete: readonly string[]
  /** The number of client statements that this node has executed since it started. */
  readonly requests: number
  readonly clients: number
  /** The number of view updates that this node has yet to deliver. */
  readonly viewUpdates: number
  readonly hintBytes: number
  readonly traffic: TrafficMetrics
  /** The CPU time of all the process's threads since it started. */
  readonly cpuMicros: number
  readonly residentBytes: number
  readonly uptimeMs: number
  /** The nodes that this node considers up, including itself. */
  readonly up: readonly string[]
  /** Those of them that it finds ailing. */
  readonly ailing: readonly string[]
  /** The cause for each ailing node. */
  readonly ailments: Readonly<Record<string, Ailment>>
  /** The nodes that are up, but cannot store writes. It can include this node. */
  readonly notStoring: readonly string[]
  /** The range movement in progress: the nodes that join, leave or move, and the down nodes that it waits for. */
  readonly move: {
    readonly kind: MoveKind
    readonly nodes: readonly string[]
    readonly waitsFor: readonly string[]
  } | null
  /** The number of messages sent to each peer since the node started. */
  readonly sent: Readonly<Record<string, number>>
  /** Each token's position on the ring, from 0 to 1, with its owner. */
  readonly ring: readonly (readonly [number, string])[]
}

export function watchNode({
  metadata,
  heartbeats,
  executor,
  protocol,
  views,
  hints,
  network,
  failures,
  admission,
  system,
  damage,
}: NodeParts): NodeWatch {
  const nodes = [...metadata.current().nodes.values()]
  const { move } = metadata.current()
  const endpoints = new Map(
    nodes.map(({ node, listenAddress, listenPort }) => [node, formatEndpoint(listenAddress, listenPort)]),
  )
  const endpointsOf = (ids: readonly number[]): string[] => ids.flatMap((node) => endpoints.get(node) ?? [])
  const isAlive = (node: number): boolean => heartbeats.isAlive(node)
  const up = [...endpoints.keys()].filter(isAlive)
  const ailing = ailingPeersOf({ metadata, heartbeats })
  const { preparedExecuted, regularExecuted } = executor.stats
  const links = network.linkStats()
  const cpu = process.cpuUsage()
  return {
    requests: preparedExecuted + regularExecuted,
    clients: protocol.connectionCount,
    viewUpdates: views.pending,
    traffic: trafficMetrics(system, protocol.errors),
    cpuMicros: cpu.user + cpu.system,
    residentBytes: process.memoryUsage.rss(),
    uptimeMs: Math.round(process.uptime() * 1000),
    stoppedBy: failures.stoppedBy ?? admission.rejection?.reason ?? null,
    incomplete: damage.own().map(({ message }) => message),
    hintBytes: nodes.reduce((sum, { node }) => sum + hints.pendingBytes(node), 0),
    up: endpointsOf(up),
    ailing: ailing.map(({ endpoint }) => endpoint),
    ailments: Object.fromEntries(ailing.map(({ endpoint, cause }) => [endpoint, cause])),
    notStoring: endpointsOf(up.filter((node) => !heartbeats.canStore(node))),
    move: move && {
      kind: move.kind,
      nodes: endpointsOf(subjectsOf(move)),
      waitsFor: endpointsOf(awaitedDownNodes({ metadata, isAlive })),
    },
    sent: Object.fromEntries(links.map(({ node, outgoing }) => [endpoints.get(node) ?? "", outgoing.sentCount])),
    ring: nodes
      .flatMap(({ node, tokens }) =>
        tokens.map((token) => [ringPositionOf(BigInt(token)), endpoints.get(node) as string] as const),
      )
      .toSorted(([one], [other]) => one - other),
  }
}

function ringPositionOf(token: bigint): number {
  return Number(token + 2n ** 63n) / 2 ** 64
}

/** Returns a token's position on the ring, from 0 to 1. */
export function keyPosition(high: number, low: number): number {
  return (high + 2 ** 31 + (low >>> 0) / 2 ** 32) / 2 ** 32
}

/** The location of one partition: the response to GET /replicas. */
export interface KeyPlace {
  /** The partition's position on the ring, from 0 to 1. */
  readonly place: number
  readonly replicas: readonly string[]
  /** The value of each partition key column, as JSON text. */
  readonly key: readonly string[]
  readonly keyColumns: readonly string[]
  /** Whether any view derives from the table. */
  readonly feedsViews: boolean
  /**
   * The table's views, without the temporary copies of a view that is being rebuilt. `keySelectors` are the selectors
   * that compute a view's partition key in a SELECT from this table. Views with UNNEST or hop have none, and are left out.
   */
  readonly views: readonly { readonly name: string; readonly keySelectors: readonly string[] }[]
}

/**
 * Locates a partition of `table`, which has the form "keyspace.table". `keyInput` is either one JSON text per partition
 * key column, or a single string as a user types it, with ":" between the columns. Throws an Error whose message is
 * meant for the user.
 */
export function findKey({ metadata, ports }: NodeParts, table: string, keyInput: readonly string[] | string): KeyPlace {
  const snapshot = metadata.current()
  const [keyspace = "", name = ""] = table.split(".")
  const schema = snapshot.schema.table(keyspace, name)
  if (schema === null) throw new Error(`there is no table ${table}`)
  const keyColumns = schema.partitionKey.map((column) => column.name)
  const key =
    typeof keyInput !== "string"
      ? keyInput
      : (keyColumns.length === 1 ? [keyInput] : keyInput.split(":")).map((text) => JSON.stringify(text))
  if (key.length !== keyColumns.length)
    throw new Error(`the partition key of ${table} is ${keyColumns.map(unwrappedName).join(":")}`)
  const values = schema.partitionKey.map((column, index) => {
    const json = parseJson(key[index] as string)
    return typedKeyValue(schema, column, typeof json === "string" ? json : (key[index] as string), "json", (type) => {
      const bytes = encodeJson(type, json, () => ports.clock.nowMicros())
      if (bytes === null) throw new Error(`${column.name} has no value`)
      return bytes
    })
  })
  const bytes = partitionKeyOf(schema, values)
  murmur3Token(bytes, 0, bytes.length)
  // murmur3Token leaves its result in these module variables, to avoid an allocation.
  const [high, low] = [tokenHigh, tokenLow]
  const replicas = snapshot
    .placement(keyspace, high, low)
    .read.map((node) => snapshot.nodes.get(node))
    .filter((node) => node !== undefined)
  return {
    place: keyPosition(high, low),
    replicas: replicas.map(({ listenAddress, listenPort }) => formatEndpoint(listenAddress, listenPort)),
    key,
    keyColumns,
    feedsViews: viewsFedBy(snapshot.schema, schema).length > 0,
    views: schema.views
      .filter(({ view }) => view?.copy === undefined && view?.unnest === undefined)
      .map((view) => ({
        name: `${keyspace}.${view.name}`,
        keySelectors: view.partitionKey.map((column) => expressionCql(overBase(columnNode(column.name), view, schema))),
      })),
  }
}
