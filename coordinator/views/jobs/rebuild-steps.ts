// A pure function that picks the next step in rebuilding views that are stored with outdated rules
// (cql/views/stored/rules.ts). A rebuild fills a hidden copy of the view, the successor, and then switches to
// it. The old view is kept for a while as the predecessor, for paged reads that began before the switch.
//
//   the view                 its copies                            step
//   stores the right rows    a successor                           drop the successor
//   is outdated              no successor, or one that differs     create the successor
//                            a successor that is built             switch: the view becomes the predecessor
//
// Each step depends only on the metadata, so a new metadata leader can continue a rebuild. The target descriptor is
// derived again for every step, so the switch preserves any ALTER made in the meantime.
import {
  type Parts,
  asCopy,
  copyOf,
  withIds,
  wholeViews,
  withSwitchedView,
} from "../../../cql/views/stored/rule-copies.ts"
import { storedParts } from "../../../cql/views/stored/dependencies.ts"
import { withCurrentRules } from "../../../cql/views/stored/rules.ts"
import { canonicalJson } from "../../../data/support/canonical-json.ts"
import type {
  KeyspaceDescriptor,
  SchemaDescriptor,
  TableDescriptor,
  TableId,
  TableSchema,
  ViewDescriptor,
  ViewMaintenance,
} from "../../../data/schema/schema.ts"
import { maintenanceOf } from "../../../data/views/view-maintenance.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { buildState } from "../state/view-state.ts"
import { withReplaced } from "../../../cql/views/stored/versions.ts"

export interface StepContext {
  readonly snapshot: Snapshot
  readonly nowSeconds: number
}

export interface RebuildStep {
  readonly schema: SchemaDescriptor
  /** A description of the step, for the log. */
  readonly text: string
}

interface KeyspaceStep {
  readonly next: KeyspaceDescriptor
  readonly text: string
}

/**
 * A view that is outdated or still has a successor. `wanted` is its definition under the current rules.
 * `Parts` lists the descriptors that make up one view: the view itself and, for a join, its hidden right side.
 */
export interface Rebuild {
  readonly keyspace: KeyspaceDescriptor
  readonly current: Parts
  readonly wanted: Parts
}

/** Examines only the views whose ids are in `candidates`. */
export function openRebuilds({ keyspaces }: SchemaDescriptor, candidates: ReadonlySet<TableId>): Rebuild[] {
  if (candidates.size === 0) return []
  return keyspaces.flatMap((keyspace) => {
    const owners = new Set(
      keyspace.tables.filter(({ view }) => view?.copy === "successor").map(({ view }) => view?.partOf),
    )
    return wholeViews(keyspace)
      .filter(({ id }) => candidates.has(id))
      .flatMap((view) => {
        const rebuild = { keyspace, current: storedParts(keyspace, view), wanted: withCurrentRules(keyspace, view) }
        return owners.has(view.id) || isOutdated(rebuild) ? [rebuild] : []
      })
  })
}

export function isOutdated({ current, wanted }: Rebuild): boolean {
  return wanted.some((part, index) => part !== current[index])
}

/**
 * Returns the next schema change, or null if all rebuilds are waiting. REQUIRES: `rebuilds` come from the snapshot's
 * schema.
 */
export function nextRebuildStep(rebuilds: readonly Rebuild[], context: StepContext): RebuildStep | null {
  const schema = context.snapshot.schemaDescriptor
  for (const rebuild of rebuilds) {
    const step = stepOf(rebuild, context)
    if (step === null) continue
    const keyspaces = schema.keyspaces.map((each) => (each === rebuild.keyspace ? step.next : each))
    const nextTableId = step.next.tables.reduce((next, { id }) => Math.max(next, id + 1), schema.nextTableId)
    const name = `${rebuild.keyspace.name}.${rebuild.current[0]?.name}`
    return { schema: { ...schema, keyspaces, nextTableId }, text: `Materialized view ${name} ${step.text}` }
  }
  return null
}

function stepOf(rebuild: Rebuild, context: StepContext): KeyspaceStep | null {
  const { keyspace, current, wanted } = rebuild
  const view = current[0] as TableDescriptor
  const successor = copyOf(keyspace, view, "successor")
  // view-switches.ts ends these.
  if (copyOf(keyspace, view, "predecessor").length > 0 || successor[0]?.view?.rebuild !== undefined) return null
  if (layoutOf(wanted) === layoutOf(current)) {
    return { next: withReplaced(keyspace, [...current, ...successor], wanted), text: "needs no rebuild" }
  }
  if (layoutOf(successor) !== layoutOf(wanted)) {
    const text = "is being rebuilt under the current rules for IS NOT NULL and equal values"
    return { next: withReplaced(keyspace, successor, newSuccessor(rebuild, context)), text }
  }
  const { snapshot, nowSeconds } = context
  const state = buildState(snapshot, snapshot.schema.tableById(successor[0]?.id ?? 0) as TableSchema)
  // Also wait for a range movement to end. `buildState` ignores a joining node, but that node must build the successor
  // while it still receives every write.
  if (state === "building" || snapshot.move !== null) return null
  // The successor has received every write, so for a view that is updated by refreshes, the switch counts as a refresh.
  const dated = maintenanceOf(view).refresh === "immediate" ? wanted : maintained(wanted, { sinceSeconds: nowSeconds })
  const next = withIds(
    dated,
    successor.map(({ id }) => id),
  )
  return { next: withSwitchedView(keyspace, current, next), text: "has been rebuilt" }
}

/**
 * Creates the successor's descriptors. A successor is updated on every write regardless of the view's refresh option,
 * so that it is never staler than the view.
 */
function newSuccessor({ current, wanted }: Rebuild, { snapshot }: StepContext): TableDescriptor[] {
  const ids = wanted.map((_, index) => snapshot.schemaDescriptor.nextTableId + index)
  const immediate = maintained(wanted, { refresh: "immediate", maxStalenessSeconds: 0 })
  return asCopy(withIds(immediate, ids), (current[0] as TableDescriptor).id, "successor")
}

function maintained(parts: Parts, changes: Partial<ViewMaintenance>): TableDescriptor[] {
  return parts.map((part) => ({
    ...part,
    view: { ...(part.view as ViewDescriptor), maintenance: { ...maintenanceOf(part), ...changes } },
  }))
}

/**
 * Returns a text that is equal for two views if they store the same rows and agree on whether they are deferred and
 * synchronous. It ignores names, column masks and storage options.
 */
function layoutOf(parts: Parts): string {
  return canonicalJson(
    parts.map((part) => {
      const {
        keyColumns,
        selected,
        context,
        virtual,
        witness,
        filters,
        equalForms = null,
      } = part.view as ViewDescriptor
      const { isDeferred, isSynchronous } = maintenanceOf(part)
      return [keyColumns, selected, context, virtual, witness, filters, equalForms, isDeferred, isSynchronous]
    }),
  )
}
