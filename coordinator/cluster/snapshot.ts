// The cluster metadata state machine: `applyChange` applies one log entry to the state (metadata-state.ts), of which
// state-snapshot.ts builds the Snapshot that the rest of the code queries. The functions are pure, so nodes that
// apply the same entries of the metadata log in the same order hold equal states. An epoch is a position in that log,
// and a move is a range movement (moves.ts). For other terms, see docs/reference/glossary.md.
import { resultsFedBy } from "../../data/views/stages.ts"
import { maxOf } from "../../data/support/arrays.ts"
import type { Epoch, SchemaDescriptor, TableId } from "../../data/schema/schema.ts"
import { changedDescriptors, withEditedTables } from "../../data/schema/schema-changes.ts"
import { NO_ROLES } from "../../data/schema/roles.ts"
import { patchRoles } from "../../data/schema/roles-patch.ts"
import { rolesAfterSchema } from "../../cql/permissions/resources.ts"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { ViewBuild } from "./build-index.ts"
import { type DamageChange, NO_DAMAGE, withMarks } from "./cluster-damage.ts"
import { type Change, StaleSchemaError } from "./cluster-metadata.ts"
import { withPlacedMachines } from "./machines.ts"
import type { MoveChange } from "./move.ts"
import { applyMove, atCopyStart, checkNoLostNodes, withCentres } from "./moves.ts"
import { protectionAfter } from "./protection.ts"
import { RELEASE } from "./release.ts"
import { gapsBetween } from "./removal-gaps.ts"
import { hasHomes } from "./replication.ts"
import { type SchemaChange, movedKeyspace, replicationsAfter, revertedReplications } from "./replication-changes.ts"
import { patchSchema } from "./schema-patch.ts"
import {
  type JobStep,
  NO_VIEW_JOBS,
  applyJobStep,
  applyViewChanges,
  isBuilt,
  schemaAfterStep,
  viewsOf,
} from "./view-jobs.ts"
import { withEmptiedViewsMarked } from "./emptied-views.ts"
import { NO_FILLS, recordsWithin, withFillRecord } from "./fill-records.ts"
import { withEpochs } from "./table-epochs.ts"
import { changesScope } from "./home.ts"
import { type MetadataState, unfencedRingEpoch } from "./metadata-state.ts"
import { buildSnapshot } from "./state-snapshot.ts"

export function emptyState(clusterName: string, clusterId = ""): MetadataState {
  return {
    clusterName,
    clusterId,
    epoch: 0,
    schemaEpoch: 0,
    ringEpoch: 0,
    schema: { keyspaces: [], nextTableId: 1000 },
    replicationEpochs: {},
    nodes: [],
    lastNode: 0,
    move: null,
    viewBuilds: [],
    systemTruncations: {},
    term: 0,
    voters: [],
    proposers: {},
  }
}

/** Returns the state after one more log entry. Throws StaleSchemaError if the change does not fit the state. */
export function applyChange(state: MetadataState, change: Change): MetadataState {
  const changed = withViewStateUpdated(state, applyDirectEffects(state, change))
  const next = changed.ringEpoch !== changed.epoch && changesScope(state, changed) ? fenced(changed) : changed
  // No keyspace is spread before the upgrade, so fixing the machines of the existing members moves no replica.
  const nodes = next.release === undefined ? next.nodes : withPlacedMachines(next.nodes)
  return nodes === next.nodes ? next : { ...next, nodes }
}

/** Updates view builds and view jobs after a change to the schema, the builds or the nodes. */
function withViewStateUpdated(before: MetadataState, after: MetadataState): MetadataState {
  if (after.schema === before.schema && after.viewBuilds === before.viewBuilds) return after
  const views = viewsOf(after.schema)
  // Drop the build statuses of deferred views (those that are not built until requested). Cancelling a build defers the
  // view, and a node may still report that build afterwards.
  const isDeferred = ({ view }: ViewBuild): boolean => views.get(view)?.view?.maintenance?.isDeferred === true
  const { viewBuilds } = after
  const state = viewBuilds.some(isDeferred)
    ? { ...after, viewBuilds: viewBuilds.filter((each) => !isDeferred(each)) }
    : after
  const viewJobs = applyViewChanges(state.viewJobs ?? NO_VIEW_JOBS, before.schema, state)
  return viewJobs === NO_VIEW_JOBS ? state : { ...state, viewJobs }
}

function applyViewJob(state: MetadataState, step: JobStep, epoch: Epoch): MetadataState {
  const schema = schemaAfterStep(step, state)
  const next = schema === null ? { ...state, epoch } : applySchema(state, state.schemaEpoch, { schema }, epoch)
  const viewJobs = applyJobStep(state.viewJobs ?? NO_VIEW_JOBS, step, next)
  if (viewJobs === null) throw new StaleSchemaError("the view is gone, or too many jobs are running")
  return { ...next, viewJobs }
}

function applyDirectEffects(state: MetadataState, change: Change): MetadataState {
  const epoch = state.epoch + 1
  switch (change.kind) {
    case "schema":
      return withPermissionsUpdated(state, applySchema(state, change.expected, change, epoch), change.owner)
    case "schemaPatch":
      // Check the epoch first, because a patch only applies to the schema from which it was computed.
      checkSchemaEpoch(state, change.expected)
      return withPermissionsUpdated(
        state,
        applySchema(state, change.expected, { ...change, schema: patchSchema(state.schema, change.patch) }, epoch),
        change.owner,
      )
    case "node":
      return applyNode(state, change.node, epoch)
    case "addresses":
      return applyAddresses(state, change, epoch)
    case "batch":
      return {
        ...change.changes.reduce((next, one) => applyChange({ ...next, epoch: state.epoch }, one), state),
        epoch,
      }
    case "remove":
      return applyRemove(state, change.node, epoch)
    case "upgrade":
      if (change.release > RELEASE) throw newerChangeError(change)
      return { ...state, epoch, release: Math.max(state.release ?? 0, change.release) }
    case "voterCentre":
      return applyVoterCentre(state, change.dataCenter, epoch)
    case "marks":
    case "fence":
    case "assassinate":
      return applyDamage(state, change, epoch)
    case "giveUp":
    case "beginMove":
    case "beginJointMove":
    case "joinersUp":
    case "nextStep":
    case "revertSwitch":
    case "replaceInMove":
    case "abortMove":
    case "abandonMove":
      return applyRingChange(state, change, epoch)
    case "stepDone":
    case "stepFailed":
      return { ...state, ...applyMove(state, change, epoch), epoch }
    case "truncate":
      return applyTruncate(state, change.table, epoch)
    case "roles":
      if (change.expected !== (state.rolesEpoch ?? 0))
        throw new StaleSchemaError(`the roles have changed at epoch ${state.rolesEpoch}, expected ${change.expected}`)
      return { ...state, epoch, roles: patchRoles(state.roles ?? NO_ROLES, change.patch), rolesEpoch: epoch }
    case "protection":
    case "disableLogins":
      return { ...state, epoch, protection: protectionAfter(state, change, epoch) }
    case "viewJob":
      return applyViewJob(state, change, epoch)
    case "fill": {
      const fills = withFillRecord(state.fills ?? NO_FILLS, change, { schema: state.schema, epoch })
      if (fills === null) throw new StaleSchemaError("the record of the filled table has changed")
      return { ...state, epoch, fills }
    }
    case "viewBuild":
      return applyViewBuild(state, change, epoch)
    default:
      throw newerChangeError(change satisfies never)
  }
}

function applyVoterCentre(
  { voterCentre: _, ...state }: MetadataState,
  name: string | null,
  epoch: Epoch,
): MetadataState {
  return { ...state, epoch, ...(name !== null && { voterCentre: name }) }
}

function applyViewBuild(state: MetadataState, { view, node, status }: ViewBuild, epoch: Epoch): MetadataState {
  const others = state.viewBuilds.filter((other) => other.view !== view || other.node !== node)
  return { ...state, epoch, viewBuilds: [...others, { view, node, status }] }
}

/** Skipping an unknown change would make this node's state diverge from that of the other nodes. */
function newerChangeError({ kind }: Change): Error {
  return new Error(`the metadata change "${kind}" comes from a newer release: upgrade this node`)
}

function applyRingChange(state: MetadataState, change: MoveChange, epoch: Epoch): MetadataState {
  const isUndone =
    change.kind === "abortMove" ||
    (change.kind === "nextStep" && change.from === "revert" && state.move?.kind === "replication")
  const reverted = isUndone ? revertedReplications(state, epoch) : null
  const restored = reverted && { ...reverted, schemaEpoch: epoch }
  const next = { ...state, ...applyMove(state, change, epoch), ...restored, epoch, ringEpoch: epoch }
  const isStart = change.kind === "beginMove" || change.kind === "beginJointMove"
  if (isStart && next.move !== null && hasHomes(state)) next.move = withCentres(next.move, next.nodes, state.move)
  const members = next.nodes.map(({ node }) => node)
  const endsCleanup = state.move?.step === "clean" && state.move.handovers !== undefined && next.move === null
  const cleanup = endsCleanup ? { cleanup: { epoch, ringEpoch: state.ringEpoch } } : {}
  return { ...next, ...cleanup, lastNode: maxOf(members, state.lastNode), viewBuilds: buildsOfMembers(state, members) }
}

function applyDamage(state: MetadataState, change: DamageChange, epoch: Epoch): MetadataState {
  const { damage = NO_DAMAGE } = state
  if (change.kind === "marks") return { ...state, epoch, damage: withMarks(damage, change) }
  if (change.kind === "fence") return fenced({ ...state, epoch })
  const next = applyRemove(state, change.node, epoch)
  const before = buildSnapshot(state, [], null)
  const gaps = [...damage.gaps, ...gapsBetween(before, buildSnapshot(next, [], before))]
  return { ...next, damage: { ...damage, gaps: gaps.filter(({ node }) => node !== change.node) } }
}

/** Makes the state's epoch count as a change of owners, although none has changed. */
function fenced(state: MetadataState): MetadataState {
  const { epoch } = state
  return { ...state, ringEpoch: epoch, fence: { epoch, ringEpoch: unfencedRingEpoch(state) } }
}

/**
 * The build statuses after a change of membership. A new node inherits SUCCESS for every view that is fully built,
 * because the move streams the view's rows to it.
 */
function buildsOfMembers(state: MetadataState, members: readonly number[]): ViewBuild[] {
  const results = state.schema.keyspaces.flatMap(({ tables }) =>
    tables.flatMap(({ id, stage }) => (stage === undefined ? [] : id)),
  )
  const built = [...viewsOf(state.schema).keys(), ...results].filter((view) => isBuilt(view, state))
  const newMembers = members.filter((member) => !state.nodes.some(({ node }) => node === member))
  const inherited = newMembers.flatMap((node) => built.map((view): ViewBuild => ({ view, node, status: "SUCCESS" })))
  const remaining = new Set(members)
  return [...state.viewBuilds.filter(({ node }) => remaining.has(node)), ...inherited]
}

function checkSchemaEpoch({ schemaEpoch }: MetadataState, expected: Epoch): void {
  if (expected !== schemaEpoch)
    throw new StaleSchemaError(`the schema has changed at epoch ${schemaEpoch}, expected ${expected}`)
}

function withPermissionsUpdated(
  before: MetadataState,
  after: MetadataState,
  owner: string | null = null,
): MetadataState {
  if (before.roles === undefined) return after
  const roles = rolesAfterSchema(before.roles, before.schema, after.schema, owner)
  return roles === before.roles ? after : { ...after, roles, rolesEpoch: after.epoch }
}

function applySchema(state: MetadataState, expected: Epoch, change: SchemaChange, epoch: Epoch): MetadataState {
  checkSchemaEpoch(state, expected)
  const { schema } = change
  const isMove = movedKeyspace(state.schema, change) !== undefined
  // Replication cannot change during a move. A node that has finished streaming would lack its additional ranges, and a
  // node that is cleaning up would remove data that it is about to own again.
  if (isMove && state.move !== null) throw new StaleSchemaError("a range movement is in progress")
  if (isMove) checkNoLostNodes(state)
  return {
    ...state,
    epoch,
    schemaEpoch: epoch,
    schema: withEpochs(state.schema, schema, epoch),
    ...replicationsAfter(state, change, epoch),
    ...(isMove ? { ringEpoch: epoch, move: atCopyStart({ kind: "replication", node: 0, replaced: 0 }, epoch) } : {}),
    viewBuilds: buildsWithin(state.viewBuilds, schema),
    ...(state.fills && { fills: recordsWithin(state.fills, schema) }),
  }
}

/** Drops the statuses of views and indexes that are not in the schema. Returns `builds` itself if there are none. */
function buildsWithin(builds: readonly ViewBuild[], schema: SchemaDescriptor): readonly ViewBuild[] {
  if (builds.length === 0) return builds
  const gone = new Set(builds.map(({ view }) => view))
  for (const { tables } of schema.keyspaces) {
    for (const { id, indexes = [] } of tables) {
      gone.delete(id)
      for (const index of indexes) gone.delete(index.id)
    }
  }
  return gone.size === 0 ? builds : builds.filter(({ view }) => !gone.has(view))
}

function applyNode(state: MetadataState, descriptor: NodeDescriptor, epoch: Epoch): MetadataState {
  const node = { ...descriptor, epoch }
  const old = state.nodes.find((other) => other.node === node.node)
  // Two successive leaders may have assigned the same node id to different hosts.
  if (old !== undefined && old.hostId !== node.hostId) throw new StaleSchemaError(`node ${node.node} is ${old.hostId}`)
  const nodes = [...state.nodes.filter((other) => other !== old), node].sort((a, b) => a.node - b.node)
  return {
    ...state,
    epoch,
    ringEpoch: ringSignature(old) === ringSignature(node) ? state.ringEpoch : epoch,
    nodes,
    lastNode: Math.max(state.lastNode, node.node),
  }
}

function applyAddresses(state: MetadataState, change: Change & { kind: "addresses" }, epoch: Epoch): MetadataState {
  const { hostId, listenAddress, listenPort, nativeAddress, nativePort } = change.node
  const moved = ({ machine: recorded, ...node }: NodeDescriptor): NodeDescriptor => {
    const { machine = recorded ?? null } = change
    return {
      ...node,
      listenAddress,
      listenPort,
      nativeAddress,
      nativePort,
      epoch,
      ...(machine === null ? {} : { machine }),
      ...(change.adminPort !== undefined && { adminPort: change.adminPort }),
    }
  }
  return { ...state, epoch, nodes: state.nodes.map((node) => (node.hostId === hostId ? moved(node) : node)) }
}

function applyRemove(state: MetadataState, gone: number, epoch: Epoch): MetadataState {
  const stays = ({ node }: { readonly node: number }): boolean => node !== gone
  const next = { ...state, epoch, nodes: state.nodes.filter(stays), viewBuilds: state.viewBuilds.filter(stays) }
  if (ringSignature(state.nodes.find(({ node }) => node === gone)) === "") return next
  // The ranges to stream have changed, so a copy step in progress restarts.
  return { ...next, ringEpoch: epoch, move: state.move?.step === "copy" ? atCopyStart(state.move, epoch) : state.move }
}

/** The node's properties that affect the ring, as a string for comparison. Empty if the node has no tokens. */
function ringSignature(node: NodeDescriptor | undefined): string {
  if (node === undefined || (node.nextTokens ?? node.tokens).length === 0) return ""
  return JSON.stringify([node.state, node.dataCenter, node.rack, node.tokens])
}

function applyTruncate(state: MetadataState, id: TableId, epoch: Epoch): MetadataState {
  // Stages refill their results with whatever derives from other tables.
  const results = state.schema.keyspaces.flatMap(({ tables }) => resultsFedBy(tables, id))
  const emptied = new Set([id, ...results.map((result) => result.id)])
  const found = state.schema.keyspaces.flatMap(({ tables }) =>
    tables.filter((table) => table.id === id || emptied.has(table.view?.baseTable ?? table.id)),
  )
  if (found.length === 0) return { ...state, epoch, systemTruncations: { ...state.systemTruncations, [id]: epoch } }
  const schema = withEditedTables(state.schema, found, (table) => ({ ...table, truncationEpoch: epoch }))
  const marked = withEmptiedViewsMarked(schema, found)
  return { ...state, epoch, schema: marked, ...(marked !== schema && { schemaEpoch: epoch }) }
}

/** Whether going from `before` to `after` discards data: a table was truncated or dropped, or an index was dropped. */
export function discardsData(before: MetadataState, after: MetadataState): boolean {
  // Compare by value, because a state received from another node shares no objects with the local one.
  if (Object.entries(after.systemTruncations).some(([id, epoch]) => epoch > (before.systemTruncations[id] ?? 0)))
    return true
  const { removed, added } = changedDescriptors(before.schema, after.schema)
  const tables = new Map(added.map((table) => [table.id, table]))
  return removed.some((table) => {
    const now = tables.get(table.id)
    const indexes = new Set(now?.indexes?.map(({ id }) => id))
    return (
      now === undefined ||
      now.truncationEpoch > table.truncationEpoch ||
      (table.indexes ?? []).some(({ id }) => !indexes.has(id))
    )
  })
}
