// What Cassandra and Medusa record of a node.

export interface NodeRecord {
  /** An address or a host name. */
  readonly name: string
  /** Medusa does not record it. */
  readonly hostId: string | null
  /** Empty if it is unknown. */
  readonly dataCenter: string
  readonly rack: string
  /** In decimal, and sorted as text. */
  readonly tokens: readonly string[]
}

/** Two records may name one node differently, so its tokens identify it too. */
export function isSameNode(a: NodeRecord, b: NodeRecord): boolean {
  if (a.hostId !== null && b.hostId !== null) return a.hostId === b.hostId
  return a.name === b.name || (a.tokens[0] !== undefined && a.tokens[0] === b.tokens[0])
}
