// Moves views from one version to the next (cql/views/stored/versions.ts). The leader of the metadata log proposes each
// step as a schema change. The steps follow from the schema alone, so a new leader continues, and only repeats the wait.
//
//   the schema has                          the leader waits until         and then
//   a view with `needsRebuild`                                             starts a successor
//   a group of successors                   they are built and current     switches to them
//   an index that is building               it is built and current        lets reads use it
//   a view with `isFilling`                 it is built and current        lets reads use it
//   a predecessor                           paged reads have had time      removes it
import { findKeyspace, withKeyspace, withTables } from "../../../cql/catalog/edit.ts"
import { withFields } from "../../../cql/views/draft.ts"
import { tableWithId } from "../../../cql/views/stored/dependencies.ts"
import { copiesWith, groupOf, refreshGroup, withRefresh, withoutVersions } from "../../../cql/views/stored/versions.ts"
import { isHidden, shownFullName, shownName } from "../../../data/schema/logical-schema.ts"
import type {
  KeyspaceDescriptor,
  SchemaDescriptor,
  TableDescriptor,
  TableId,
  TableSchema,
} from "../../../data/schema/schema.ts"
import { collectFromTables } from "../../../data/schema/schema-changes.ts"
import { reportIfBug } from "../../../runtime/bugs.ts"
import { ScheduledTask } from "../../../runtime/scheduled-task.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { jobId } from "../../cluster/view-jobs.ts"
import { deferredIn, withIndexViews } from "../state/view-state.ts"
import type { RebuildDeps } from "./view-rebuilds.ts"
import { overtakenRebuildsIn } from "../../../cql/lifecycle/automatic-rebuilds.ts"
import { afterSwitch, successorsReadBy } from "../../../cql/lifecycle/planned-schema.ts"
import { maintenanceOf } from "../../../data/views/view-maintenance.ts"

const POLL_MS = 500
/** How long paged reads that began before a switch can continue on the predecessor. */
export const PREDECESSOR_LIFETIME_MS = 600_000

/** A step, and the table that it is about. */
type Step = readonly [kind: "start" | "switch" | "index" | "fill" | "remove", table: TableId]

const stepsOf = collectFromTables((table): Step[] => {
  const { id, name, view } = table
  if (view?.copy === "predecessor") return name === `${shownName(table)}$old` ? [["remove", id]] : []
  if (view === null || isHidden(table)) return view?.rebuild?.head === id ? [["switch", id]] : []
  const building = (view.indexes ?? []).filter(({ isBuilding }) => isBuilding)
  const steps = building.map((index): Step => ["index", index.table as TableId])
  if (table.descriptor.isFilling === true) return [...steps, ["fill", id]]
  return view.needsRebuild === true ? [...steps, ["start", id]] : steps
})

export class ViewSwitches {
  readonly #deps: RebuildDeps
  readonly #waitFor: (view: TableSchema) => Promise<void>
  readonly #task: ScheduledTask
  readonly #running = new Set<TableId>()
  /** When this node, as the leader, first saw each predecessor. */
  readonly #seenAtMs = new Map<TableId, number>()

  /** `waitFor` resolves once the view has all writes from before the call, and keeps its guarantee. */
  constructor(deps: RebuildDeps, waitFor: (view: TableSchema) => Promise<void>) {
    this.#deps = deps
    this.#waitFor = waitFor
    this.#task = new ScheduledTask(deps.clock, async () => this.#poll())
  }

  follow({ schema }: Snapshot): void {
    if (stepsOf(schema).length > 0) this.#task.runAfter(0)
  }

  stop(): void {
    this.#task.stop()
  }

  #poll(): void {
    const { metadata, isLeader, reportBug } = this.#deps
    const { schema } = metadata.current()
    for (const id of this.#seenAtMs.keys()) if (schema.tableById(id) === null) this.#seenAtMs.delete(id)
    for (const [kind, id] of isLeader() ? stepsOf(schema) : []) {
      if (this.#running.has(id)) continue
      this.#running.add(id)
      void this.#take(kind, schema.tableById(id) as TableSchema)
        .catch((error: unknown) => reportIfBug(error, reportBug, "the rebuild of views"))
        .then(() => this.#running.delete(id))
    }
    if (stepsOf(schema).length > 0) this.#task.runAfter(POLL_MS)
  }

  async #take(kind: Step[0], table: TableSchema): Promise<void> {
    const { metadata, clock, log } = this.#deps
    if (!this.#isDue(kind, table)) return
    // The first wait lasts as long as the build, and the second covers the writes of that time.
    const awaited = awaitedBy(kind, table, metadata.current())
    for (const view of [...awaited, ...awaited]) await this.#waitFor(view)
    const { schema, schemaDescriptor, schemaEpoch } = metadata.current()
    const isOpen = stepsOf(schema).some(([each, id]) => each === kind && id === table.id)
    if (this.#task.isStopped || !isOpen || !this.#isDue(kind, table)) return
    // Meanwhile a statement may have changed the group, or a source that was deferred may have been filled.
    const current = schema.tableById(table.id) as TableSchema
    const basisOf = (views: readonly TableSchema[]): string =>
      JSON.stringify(views.map((each) => [each.id, maintenanceOf(each)]))
    if (basisOf(awaitedBy(kind, current, metadata.current())) !== basisOf(awaited)) return
    const next = afterStep(kind, current.descriptor, schemaDescriptor, Math.floor(clock.nowMicros()))
    await metadata.propose({ kind: "schema", expected: schemaEpoch, schema: next })
    log(`Materialized view ${shownFullName(table)} ${LOG_TEXTS[kind]}`)
  }

  #isDue(kind: Step[0], table: TableSchema): boolean {
    const snapshot = this.#deps.metadata.current()
    const { id, descriptor } = snapshot.schema.tableById(table.id) as TableSchema
    if (kind === "remove") {
      const nowMs = this.#deps.clock.monotonicMs()
      this.#seenAtMs.set(id, this.#seenAtMs.get(id) ?? nowMs)
      return nowMs - (this.#seenAtMs.get(id) as number) >= PREDECESSOR_LIFETIME_MS
    }
    const keyspace = keyspaceOf(snapshot.schemaDescriptor, table)
    if (kind === "fill") return snapshot.move === null && successorsReadBy(keyspace, descriptor).length === 0
    if (kind !== "switch" && deferredIn(snapshot, table) !== null) return false
    if (kind === "start") return refreshGroup(keyspace, descriptor) !== null
    if (kind === "switch" && overtakenRebuildsIn(keyspace).some(({ view }) => view?.rebuild?.head === id)) return false
    const jobs = (kind === "switch" ? groupOf(keyspace, descriptor) : [table]).map((each) => jobId("build", each.id))
    // A joining node does not count for a build, but must finish its part before it serves reads.
    return snapshot.move === null && jobs.every((job) => snapshot.viewJobs.controls[job]?.isPaused !== true)
  }
}

const LOG_TEXTS: Readonly<Record<Step[0], string>> = {
  start: "is being rebuilt after a change of its tables",
  switch: "has switched to its new version",
  index: "has built an index",
  fill: "is built, and serves reads",
  remove: "no longer keeps its rows from before the rebuild",
}

function awaitedBy(kind: Step[0], table: TableSchema, snapshot: Snapshot): TableSchema[] {
  if (kind !== "switch" && kind !== "fill") return kind === "index" ? [table] : []
  return (kind === "fill" ? [table] : groupOf(keyspaceOf(snapshot.schemaDescriptor, table), table.descriptor))
    .flatMap(({ id }) => withIndexViews(snapshot, snapshot.schema.tableById(id) as TableSchema))
    .filter((view) => deferredIn(snapshot, view) === null)
}

function afterStep(
  kind: Step[0],
  table: TableDescriptor,
  schema: SchemaDescriptor,
  nowMicros: number,
): SchemaDescriptor {
  const keyspace = keyspaceOf(schema, table)
  switch (kind) {
    case "start":
      return withRefresh(schema, table, Math.floor(nowMicros / 1e6))
    case "switch":
      return afterSwitch(schema, table, nowMicros)
    case "fill": {
      const { isFilling: _, ...filled } = table
      return withKeyspace(schema, withTables(keyspace, filled))
    }
    case "remove":
      return withKeyspace(schema, withoutVersions(keyspace, copiesWith(keyspace, table)))
    case "index": {
      const view = tableWithId(keyspace, table.view?.innerOf as TableId)
      const indexes = (view.view?.indexes ?? []).map((index) => {
        const { isBuilding: _, ...built } = index
        return index.table === table.id ? built : index
      })
      return withKeyspace(schema, withTables(keyspace, withFields(view, { indexes })))
    }
  }
}

function keyspaceOf(schema: SchemaDescriptor, { keyspace }: Pick<TableSchema, "keyspace">): KeyspaceDescriptor {
  return findKeyspace(schema, keyspace) as KeyspaceDescriptor
}
