// A node's home is its own data centre. Most views and stages stay there: the centre derives them from its own base replicas,
// as if it were a cluster by itself (docs/internals/data-centres.md). `Snapshot.scopeOf` gives such a table that cluster.
//
// INVARIANT: a table begins or ceases to stay at home only at an epoch that counts as a change of owners. Messages, builds,
// scrubs and waits from before that epoch are therefore void, and the scrub that follows removes the other centres' entries.
import type { Placement } from "../../data/ring/topology.ts"
import type { KeyspaceDescriptor, SchemaDescriptor, TableId, TableSchema } from "../../data/schema/schema.ts"
import { derivedApartIn } from "../../data/views/derived-apart.ts"
import type { Snapshot } from "./cluster-metadata.ts"
import type { PlacedRange } from "./placement.ts"
import { isUpgradedTo } from "./release.ts"
import { type Replication, type ReplicationOptions, hasHomes, parseReplication } from "./replication.ts"

interface State {
  readonly release?: number
  readonly schema: SchemaDescriptor
  readonly readReplications?: Readonly<Record<string, ReplicationOptions>>
}

/**
 * Returns the tables that stay at home. None of a keyspace does while its replication changes, because a new centre has no
 * base replicas to derive from yet.
 */
export function homeTablesOf(state: State): ReadonlySet<TableId> {
  const isHome = ({ name, replication }: KeyspaceDescriptor): boolean =>
    spansCentres(replication) && !Object.hasOwn(state.readReplications ?? {}, name)
  const keyspaces = hasHomes(state) ? state.schema.keyspaces.filter(isHome) : []
  return new Set(keyspaces.flatMap((keyspace) => [...derivedApartIn(keyspace)]))
}

/** Whether a table that exists in both states stays at home in only one. */
export function changesScope(before: State, after: State): boolean {
  const hasSameReaders = before.readReplications === after.readReplications
  if (hasSameReaders && before.schema === after.schema && before.release === after.release) return false
  const changed = homeTablesOf(before).symmetricDifference(homeTablesOf(after))
  const idsOf = ({ schema }: State): Set<TableId> =>
    new Set(schema.keyspaces.flatMap(({ tables }) => tables.map(({ id }) => id)))
  return changed.size > 0 && !changed.intersection(idsOf(before)).isDisjointFrom(idsOf(after))
}

/**
 * Whether a centre's copy of the table may depend on that centre's base replicas alone. Unlike staying at home, that also
 * holds while the keyspace's replication changes.
 */
export function isDerivedApart(snapshot: Snapshot, { id, keyspace }: TableSchema): boolean {
  const { dataCenters, readers } = snapshot.replication(keyspace)
  if (dataCenters.size < 2 && (readers?.dataCenters.size ?? 0) < 2) return false
  const descriptor = snapshot.schemaDescriptor.keyspaces.find(({ name }) => name === keyspace)
  return isUpgradedTo("0.10.0", snapshot) && descriptor !== undefined && derivedApartIn(descriptor).has(id)
}

function spansCentres(options: ReplicationOptions): boolean {
  return parseReplication(options, 0).dataCenters.size > 1
}

/** Cuts the parts of a ring down to one data centre. Equal parts give the same object, because callers cache by identity. */
export class HomeRing {
  readonly centre: string
  readonly #placements = new WeakMap<Placement, Placement>()
  readonly #ranges = new WeakMap<readonly PlacedRange[], readonly PlacedRange[]>()
  readonly #replications = new WeakMap<Replication, Replication>()

  constructor(centre: string) {
    this.centre = centre
  }

  /** Whether the keyspace has replicas in this centre and in another. */
  cuts({ dataCenters, readers }: Replication): boolean {
    return dataCenters.size > 1 && readers === null && dataCenters.has(this.centre)
  }

  placement(whole: Placement, homeNodes: ReadonlyMap<number, unknown>): Placement {
    let placement = this.#placements.get(whole)
    if (placement === undefined) this.#placements.set(whole, (placement = placementAmong(whole, homeNodes)))
    return placement
  }

  ranges(whole: readonly PlacedRange[], homeNodes: ReadonlyMap<number, unknown>): readonly PlacedRange[] {
    return this.#ranges.getOrInsertComputed(whole, () =>
      whole.map((range) => ({ ...range, placement: this.placement(range.placement, homeNodes) })),
    )
  }

  replication(whole: Replication): Replication {
    const factor = whole.dataCenters.get(this.centre) ?? 0
    return this.#replications.getOrInsertComputed(whole, () => ({
      ...whole,
      factor,
      dataCenters: new Map([[this.centre, factor]]),
    }))
  }
}

function placementAmong(whole: Placement, nodes: ReadonlyMap<number, unknown>): Placement {
  const only = (all: readonly number[]): number[] => all.filter((node) => nodes.has(node))
  const [read, next] = [only(whole.read), only(whole.next)]
  const isMoving = next.length !== read.length || next.some((node) => !read.includes(node))
  return {
    read,
    write: only(whole.write),
    pending: only(whole.pending),
    next: isMoving ? next : read,
    since: whole.since,
  }
}
