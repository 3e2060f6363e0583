// The identity of the counter shard that this node increments.
//
// A leader overwrites its shard with the new total, so it must hold the shard's latest value. Whenever it might not, it
// starts a new shard, and the old one keeps its value on the replicas that have it. This happens at every start (which
// covers a lost or restored disk), after data of the table becomes suspect, and after the node gains a range.
// It may have owned that range before, and the data streamed back may lack its last updates.
import { isCounterTable, shardPath } from "../../data/rows/counters.ts"
import type { LocalStore } from "../../data/store/local-store.ts"
import type { TableId, TableSchema } from "../../data/schema/schema.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"

export class OwnShard {
  readonly #self: NodeId
  readonly #random: Random
  readonly #store: LocalStore
  /** Each table's `DamageStore.versionOf` when the current shard was started. */
  readonly #versions = new Map<TableId, number>()
  #path: Buffer

  constructor({ self, random, metadata, store }: CoordinatorDeps) {
    this.#store = store
    this.#self = self
    this.#random = random.child("counter shard")
    this.#path = this.#newPath()
    metadata.subscribe((snapshot, previous) => {
      const keyspaces = [...snapshot.schema.keyspaces.keys()].filter((name) => previous.schema.keyspaces.has(name))
      if (keyspaces.some((keyspace) => hasGainedRange(self, keyspace, previous, snapshot))) this.#path = this.#newPath()
    })
  }

  /**
   * Returns the shard's cell path for an update of these tables. It is the same object until a new shard is started.
   */
  path(tables: readonly TableId[]): Buffer {
    for (const table of tables) {
      const version = this.#store.damage.versionOf(table)
      if (version === (this.#versions.get(table) ?? 0)) continue
      this.#versions.set(table, version)
      this.#path = this.#newPath()
    }
    return this.#path
  }

  #newPath(): Buffer {
    return shardPath(this.#self, this.#random.uint32())
  }
}

/** A new or truncated table has other shards than its snapshots, so that loaded counts add to those made since. */
export function shardPathIn({ descriptor }: TableSchema, path: Buffer): Buffer {
  return shardPath(path.readUInt32BE(0), (path.readUInt32BE(4) + descriptor.truncationEpoch) >>> 0)
}

function hasGainedRange(node: NodeId, keyspace: string, before: Snapshot, after: Snapshot): boolean {
  if (before.ownersEpoch(keyspace) === after.ownersEpoch(keyspace)) return false
  if (![...(after.schema.keyspaces.get(keyspace)?.tables.values() ?? [])].some(isCounterTable)) return false
  const isReadAt = (snapshot: Snapshot, high: number, low: number): boolean =>
    snapshot.placement(keyspace, high, low).read.includes(node)
  return [...before.ranges(keyspace), ...after.ranges(keyspace)].some(
    ({ endHigh, endLow }) => isReadAt(after, endHigh, endLow) && !isReadAt(before, endHigh, endLow),
  )
}
