// The successor of a refresh is derived from the schema of its start. Its switch would undo any later change to its view,
// and would leave a new dependent view behind. So after such a change the refresh starts again.
import { canonicalJson } from "../../data/support/canonical-json.ts"
import { ownerOf } from "../../data/schema/logical-schema.ts"
import type { KeyspaceDescriptor, SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { findKeyspace, withKeyspace } from "../catalog/edit.ts"
import { lookupOf, versionOf } from "../views/stored/dependencies.ts"
import {
  copiesWith,
  groupOf,
  innerReadersOf,
  successorOf,
  withRefresh,
  withoutVersions,
} from "../views/stored/versions.ts"

/** `before` is the keyspace that the change to `next` began with. */
export function withValidRefreshes(
  before: KeyspaceDescriptor,
  next: SchemaDescriptor,
  nowMicros: number,
): SchemaDescriptor {
  return before.tables
    .filter(({ view }) => view?.rebuild?.kind === "refresh")
    .reduce((all, successor) => revalidated(before, successor, all, nowMicros), next)
}

function revalidated(
  before: KeyspaceDescriptor,
  successor: TableDescriptor,
  schema: SchemaDescriptor,
  nowMicros: number,
): SchemaDescriptor {
  const [after, byId] = [findKeyspace(schema, before.name) as KeyspaceDescriptor, lookupOf(before)]
  const head = byId(successor.view?.rebuild?.head as number)
  const view = after.tables.find(({ id }) => id === ownerOf(head, byId).id)
  // The statement has dropped the view, or has replaced it.
  if (view === undefined || (successorOf(after, view) ?? head).id !== head.id) return schema
  const kept = after.tables.find(({ id }) => id === successor.id)
  if (kept !== undefined && basisOf(before, successor) === basisOf(after, kept)) return schema
  const rest = withoutVersions(
    after,
    groupOf(after, head).flatMap((root) => copiesWith(after, root)),
  )
  // The leader of the metadata log starts an automatic rebuild again.
  if (head.view?.rebuild?.isAutomatic === true) return withKeyspace(schema, rest)
  return withRefresh(withKeyspace(schema, rest), view, Math.floor(nowMicros / 1e6))
}

/** Describes what the successor was derived from. */
function basisOf(keyspace: KeyspaceDescriptor, successor: TableDescriptor): string {
  const byId = lookupOf(keyspace)
  const view = ownerOf(successor, byId)
  const views = versionOf(keyspace, view).filter(({ stage }) => stage === undefined)
  return canonicalJson([views, innerReadersOf(keyspace, view)])
}
