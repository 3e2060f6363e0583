// The part of the metadata state machine (snapshot.ts) that tracks which replication applies to each keyspace.
//
// A keyspace is *spread* if its replicas are on different machines wherever there are enough (replica-walk.ts). A user's
// keyspace is spread if it was created after the upgrade gate opened, or once an ALTER KEYSPACE has asked for it. That is
// a property of this cluster's ring and not of the schema, so a backup does not carry it to another cluster.
//
// INVARIANT: the replicas of a keyspace with tables change only through a move (moves.ts). No schema change affects the former
// replication of a keyspace whose data is moving.
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import type { Epoch, KeyspaceSchema, SchemaDescriptor } from "../../data/schema/schema.ts"
import { ownValue } from "../../data/support/own-value.ts"
import { assert } from "../../runtime/pure.ts"
import type { Ownership } from "./move.ts"
import { type Replication, type ReplicationOptions, hasHomes, parseReplication } from "./replication.ts"

/** Serialized as JSON in the metadata state; property names are part of the format. */
export interface Replications extends Pick<Ownership, "readReplications"> {
  /** Epoch of the last change of each keyspace's replication, by keyspace name. */
  readonly replicationEpochs: Readonly<Record<string, Epoch>>
  /** Absent until the upgrade gate has opened. */
  readonly spreadKeyspaces?: readonly string[]
  /** The keyspace whose reads are not spread yet. It counts only while `readReplications` has it. */
  readonly spreadingKeyspace?: string | undefined
}

interface State extends Replications, Pick<Ownership, "move"> {
  readonly schema: SchemaDescriptor
  readonly release?: number
}

/** A new schema, and the existing keyspace that is to be spread with it, if any. */
export interface SchemaChange {
  readonly schema: SchemaDescriptor
  readonly spreads?: string | undefined
}

/**
 * Until a cluster is upgraded to 0.10.0, a keyspace without tables that becomes spread displaces `spreadingKeyspace`,
 * whose data is then never streamed. Only 0.9.0 proposes that, but logged entries must keep their result.
 */
const KEEPS_SPREADING_FROM_RELEASE = 14

/** The keyspace with tables whose replicas the change moves, if there is one. */
export function movedKeyspace(before: SchemaDescriptor, { schema, spreads }: SchemaChange): string | undefined {
  return before.keyspaces.find(({ name, tables, replication }) => {
    const next = schema.keyspaces.find((keyspace) => keyspace.name === name)
    return tables.length > 0 && next !== undefined && (name === spreads || !isSame(next.replication, replication))
  })?.name
}

/** REQUIRES: `change.spreads` is not spread yet. */
export function replicationsAfter(state: State, { schema, spreads }: SchemaChange, epoch: Epoch): Replications {
  const epochs: [string, Epoch][] = []
  const readers: [string, ReplicationOptions][] = []
  const spread = new Set(state.spreadKeyspaces)
  const keepsSpreading = (state.release ?? 0) >= KEEPS_SPREADING_FROM_RELEASE
  const spreadingKeyspace = keepsSpreading ? (spreadingOf(state) ?? spreads) : (spreads ?? spreadingOf(state))
  for (const { name, replication } of schema.keyspaces) {
    const old = state.schema.keyspaces.find((keyspace) => keyspace.name === name)
    if (name === spreads || (old === undefined && !isBuiltInKeyspace(name))) spread.add(name)
    const isKept = old !== undefined && name !== spreads && isSame(old.replication, replication)
    epochs.push([name, (isKept ? ownValue(state.replicationEpochs, name) : undefined) ?? epoch])
    // Without tables there is nothing that a new replica could lack.
    if (old === undefined || old.tables.length === 0) continue
    const former = formerOptions(state, name)
    const before = former ?? old.replication
    if (name === spreadingKeyspace || !isSame(before, replication)) readers.push([name, before])
    else
      assert(former === undefined || !keepsSpreading, "only the steps of its move end a keyspace's former replication")
  }
  const spreadKeyspaces = schema.keyspaces.map(({ name }) => name).filter((name) => spread.has(name))
  return {
    replicationEpochs: Object.fromEntries(epochs),
    readReplications: Object.fromEntries(readers),
    ...(state.release !== undefined && { spreadKeyspaces, spreadingKeyspace }),
  }
}

/** Reverts the ALTER KEYSPACE changes whose data is still moving. Returns null if there are none. */
export function revertedReplications(state: State, epoch: Epoch): Omit<State, "move"> | null {
  const altered = Object.keys(state.readReplications ?? {})
  if (altered.length === 0) return null
  const keyspaces = state.schema.keyspaces.map((keyspace) => ({
    ...keyspace,
    replication: formerOptions(state, keyspace.name) ?? keyspace.replication,
  }))
  const spreadKeyspaces = state.spreadKeyspaces?.filter((name) => name !== spreadingOf(state))
  return {
    schema: { ...state.schema, keyspaces },
    replicationEpochs: { ...state.replicationEpochs, ...Object.fromEntries(altered.map((name) => [name, epoch])) },
    ...(spreadKeyspaces && { spreadKeyspaces }),
  }
}

/** The replication of a user's or a built-in keyspace, as the token ring uses it. */
export function replicationIn(state: State, { name, replication }: KeyspaceSchema): Replication {
  const since = ownValue(state.replicationEpochs, name) ?? 0
  const isSpread = state.spreadKeyspaces?.includes(name) === true
  const altered = { ...parseReplication(replication, since), isSpread }
  const options = formerOptions(state, name)
  if (options === undefined) return altered
  const former = { ...parseReplication(options, since), isSpread: isSpread && name !== state.spreadingKeyspace }
  // In the switch step, reads use the new options, and the old ones only determine the additional write replicas.
  if (state.move?.step === "switch") return { ...former, readers: altered }
  const isShrinking = former.dataCenters
    .entries()
    .some(([centre, factor]) => factor > (altered.dataCenters.get(centre) ?? 0))
  const shrinksCentre = former.dataCenters.size > 1 && isShrinking && hasHomes(state)
  return { ...altered, readers: former, ...(shrinksCentre && { shrinksCentre }) }
}

function formerOptions({ readReplications = {} }: State, keyspace: string): ReplicationOptions | undefined {
  return ownValue(readReplications, keyspace)
}

function spreadingOf(state: State): string | undefined {
  const { spreadingKeyspace: name } = state
  return name !== undefined && formerOptions(state, name) !== undefined ? name : undefined
}

function isSame(a: ReplicationOptions, b: ReplicationOptions): boolean {
  return JSON.stringify(a) === JSON.stringify(b)
}
