// Migrates the state file `metadata` of release 0.1.0, in which one fixed node ordered the metadata changes. The releases
// up to 0.8.0 leave the file in that form until they save the whole state.
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { applyChange, emptyState } from "../../coordinator/cluster/snapshot.ts"
import { withVectorsKept } from "../../cql/schema/upgraded-tables.ts"
import { maxOf } from "../../data/support/arrays.ts"
import type { Disk } from "../../runtime/disk.ts"
import { assert } from "../../runtime/pure.ts"
import { LogFile } from "../raft/log-file.ts"
import { readStateFile, writeStateFile } from "../support/state-file.ts"

/** The content of the file in any release. */
export interface SavedMembership {
  readonly self: number
  readonly state: MetadataState
  /** The number of the fixed leader. */
  readonly leader?: number
}

export async function migrateFixedLeader(disk: Disk, directory: string): Promise<void> {
  const saved = readStateFile(disk, `${directory}/metadata`) as SavedMembership | null
  if (saved?.leader === undefined) return
  const state = stateForRaft(saved)
  const marksVectors = saved.leader === saved.self && !LogFile.exists(disk, directory)
  await writeStateFile(disk, directory, "metadata", {
    self: saved.self,
    state: marksVectors ? withVectorMarks(state) : state,
  })
}

/**
 * The fixed leader saved each change before publishing it, so it has them all and becomes the only voter. It adds other
 * voters later. Without a cluster id, the members use the leader's host id, which all of them know.
 */
export function stateForRaft({ state, leader }: SavedMembership): MetadataState {
  if (leader === undefined) return state
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- An old file may lack it.
  const clusterId = state.clusterId ?? state.nodes.find(({ node }) => node === leader)?.hostId
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- An old file may lack it.
  assert(clusterId !== undefined, "the node that started the cluster is a member")
  return {
    ...emptyState(state.clusterName),
    ...state,
    clusterId,
    voters: [leader],
    lastNode: maxOf(state.nodes.map(({ node }) => node)),
  }
}

/**
 * Release 0.1.0 stored sets inside vectors as the client bound them, and its tables must keep that encoding. The fixed leader
 * marks them in one more schema change before the log begins. The other nodes receive the change with the leader's state.
 */
function withVectorMarks(state: MetadataState): MetadataState {
  const schema = withVectorsKept(state.schema)
  return schema === null ? state : applyChange(state, { kind: "schema", expected: state.schemaEpoch, schema })
}
