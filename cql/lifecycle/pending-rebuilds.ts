// A successor is derived from the schema of its start. A switch would undo any later change to its view, and would leave
// a new dependent view behind. So after such a statement a refresh starts again, and during a replacement it is refused.
import { canonicalJson } from "../../data/canonical-json.ts"
import { ownerOf, shownFullName } from "../../data/logical-schema.ts"
import type { KeyspaceDescriptor, SchemaDescriptor, TableDescriptor } from "../../data/schema.ts"
import { rootTables } from "../../data/stages.ts"
import { findKeyspace, withKeyspace } from "../catalog/edit.ts"
import { InvalidRequestError } from "../errors.ts"
import type { SchemaPlan } from "../plan.ts"
import { lookupOf, readersOf, versionOf } from "../views/stored/dependencies.ts"
import {
  copiesWith,
  groupOf,
  innerReadersOf,
  successorOf,
  withRefresh,
  withoutVersions,
} from "../views/stored/versions.ts"

export function withValidSuccessors(transform: SchemaPlan["transform"]): SchemaPlan["transform"] {
  return (schema, descriptor, nowMicros, ...rest) => {
    const outcome = transform(schema, descriptor, nowMicros, ...rest)
    const before = outcome.event && findKeyspace(descriptor, outcome.event.keyspace)
    if (before === null || findKeyspace(outcome.next, before.name) === null) return outcome
    const next = before.tables
      .filter(({ view }) => view?.rebuild !== undefined)
      .reduce((all, successor) => revalidated(before, successor, all, nowMicros), outcome.next)
    return { ...outcome, next }
  }
}

export function beingReplacedError(keyspace: KeyspaceDescriptor, successor: TableDescriptor): InvalidRequestError {
  const head = lookupOf(keyspace)(successor.view?.rebuild?.head as number)
  return new InvalidRequestError(
    `Materialized view ${shownFullName(head)} is being replaced: use WAIT FOR VIEW first, or cancel job build-${head.id}`,
  )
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
  if (successor.view?.rebuild?.kind === "replace") throw beingReplacedError(before, successor)
  const rest = withoutVersions(
    after,
    groupOf(after, head).flatMap((root) => copiesWith(after, root)),
  )
  return withRefresh(withKeyspace(schema, rest), view, Math.floor(nowMicros / 1e6))
}

/** Describes what the successor was derived from. */
function basisOf(keyspace: KeyspaceDescriptor, successor: TableDescriptor): string {
  const byId = lookupOf(keyspace)
  const view = ownerOf(successor, byId)
  const views = versionOf(keyspace, view).filter(({ stage }) => stage === undefined)
  if (successor.view?.rebuild?.kind === "refresh") return canonicalJson([views, innerReadersOf(keyspace, view)])
  const readers = readersOf(keyspace, view).filter((each) => each.view?.copy !== "predecessor")
  return canonicalJson([views, readers.map(({ id }) => id), rootTables(successor, byId).map(({ columns }) => columns)])
}
