// What one node tells of itself to whoever watches the cluster: GET /watch and GET /replicas on its admin port. Nodes are named by
// the "address:port" where they listen to each other.
import { encodeJson, parseJson } from "../../cql/values/json-values.ts"
import { murmur3Token, tokenHigh, tokenLow } from "../../data/murmur3.ts"
import { serializePartitionKey } from "../../data/partition-key.ts"
import type { LinkFigures } from "../../runtime/real/ws-network.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { columnNode, expressionCql } from "../../cql/select/expression-tree.ts"
import { overBase } from "../../cql/schema/view-source.ts"

export interface NodeWatch {
  /** The failure of its disk since which it serves nobody. */
  readonly stoppedBy: string | null
  /** Statements since the start, as this node was asked for them by clients. */
  readonly requests: number
  readonly clients: number
  readonly viewUpdates: number
  readonly hintBytes: number
  /** Whom it takes for alive, itself included. */
  readonly up: readonly string[]
  /** Messages sent to each peer since the start. */
  readonly sent: Readonly<Record<string, number>>
  /** Where each token is, from 0 to 1, and whose it is. */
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
}: NodeParts): NodeWatch {
  const nodes = [...metadata.current().nodes.values()]
  const places = new Map(nodes.map(({ node, listenAddress, listenPort }) => [node, `${listenAddress}:${listenPort}`]))
  const { preparedExecuted, regularExecuted } = executor.figures
  const links: readonly LinkFigures[] = network.linkFigures?.() ?? []
  return {
    requests: preparedExecuted + regularExecuted,
    clients: protocol.connectionCount,
    viewUpdates: views.pending,
    stoppedBy: failures.stoppedBy ?? admission.refusal?.reason ?? null,
    hintBytes: nodes.reduce((sum, { node }) => sum + hints.pendingBytes(node), 0),
    up: nodes.filter(({ node }) => heartbeats.isAlive(node)).map(({ node }) => places.get(node) as string),
    sent: Object.fromEntries(links.map(({ node, outgoing }) => [places.get(node) ?? "", outgoing.sentCount])),
    ring: nodes
      .flatMap(({ node, tokens }) => tokens.map((token) => [place(BigInt(token)), places.get(node) as string] as const))
      .toSorted(([one], [other]) => one - other),
  }
}

function place(token: bigint): number {
  return Number(token + 2n ** 63n) / 2 ** 64
}

export interface KeyPlace {
  /** On the ring, from 0 to 1. */
  readonly place: number
  readonly replicas: readonly string[]
  /** A JSON text for each column of the partition key. */
  readonly key: readonly string[]
  readonly keyColumns: readonly string[]
  /** `keySelectors`: what gives the view's partition key in a SELECT from this table. */
  readonly views: readonly { readonly name: string; readonly keySelectors: readonly string[] }[]
}

/**
 * Where a partition is. `table`: "ks.t"; `given`: a JSON text for each column of the partition key, or one text as people write it, with ":"
 * between the columns if there are several. Throws an Error for the user.
 */
export function findKey({ metadata, ports }: NodeParts, table: string, given: readonly string[] | string): KeyPlace {
  const snapshot = metadata.current()
  const [keyspace = "", name = ""] = table.split(".")
  const schema = snapshot.schema.table(keyspace, name)
  if (schema === null) throw new Error(`there is no table ${table}`)
  const keyColumns = schema.partitionKey.map((column) => column.name)
  const key =
    typeof given !== "string"
      ? given
      : (keyColumns.length === 1 ? [given] : given.split(":")).map((text) => JSON.stringify(text))
  if (key.length !== keyColumns.length) throw new Error(`the partition key of ${table} is ${keyColumns.join(":")}`)
  const values = schema.partitionKey.map(({ type, name: column }, index) => {
    const bytes = encodeJson(type, parseJson(key[index] as string), () => ports.clock.nowMicros())
    if (bytes === null) throw new Error(`${column} has no value`)
    return bytes
  })
  const bytes = serializePartitionKey(values)
  murmur3Token(bytes, 0, bytes.length)
  const [high, low] = [tokenHigh, tokenLow]
  const replicas = snapshot
    .placement(keyspace, high, low)
    .read.map((node) => snapshot.nodes.get(node))
    .filter((node) => node !== undefined)
  return {
    place: (high + 2 ** 31 + (low >>> 0) / 2 ** 32) / 2 ** 32,
    replicas: replicas.map(({ listenAddress, listenPort }) => `${listenAddress}:${listenPort}`),
    key,
    keyColumns,
    views: schema.views
      .filter(({ view }) => view?.copy === undefined)
      .map((view) => ({
        name: `${keyspace}.${view.name}`,
        keySelectors: view.partitionKey.map((column) => expressionCql(overBase(columnNode(column.name), view, schema))),
      })),
  }
}
