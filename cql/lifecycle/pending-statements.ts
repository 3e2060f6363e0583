// Runs a schema statement while replacements are pending in its keyspace. The first of these ways that works is taken:
//
// 1. The statement changes the pending versions, and the serving versions continue beside them (switch-back.ts).
// 2. It drops something that a serving version needs. The drop then waits for the switch.
// 3. The replacements that are in its way switch at once, and their reads fail until they have caught up.
//
// INVARIANT: the statement has the errors that it has on the planned schema (planned-schema.ts), and its effect on that.
import { isHidden, shownName } from "../../data/schema/logical-schema.ts"
import type { KeyspaceDescriptor, SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import type { PendingDrop } from "../../data/schema/view-descriptor.ts"
import { findKeyspace, findTable, unchanged, withKeyspace, withTables } from "../catalog/edit.ts"
import { RequestError } from "../errors.ts"
import type { SchemaStatement } from "../language/ast-schema.ts"
import type { SchemaOutcome } from "../plan.ts"
import type { DdlContext } from "../schema/ddl-context.ts"
import { indexNamesOf } from "../schema/indexes.ts"
import { listedNames } from "../views/stored/dependencies.ts"
import { groupOf, replacementsIn, successorOf } from "../views/stored/versions.ts"
import { afterSwitch, dropText, dropsIn, plannedSchema, successorsReadBy } from "./planned-schema.ts"
import { withGroups } from "./replacement-groups.ts"
import { asFilling } from "./switch-back.ts"

export interface PendingStatement extends Pick<DdlContext, "nowMicros"> {
  readonly statement: SchemaStatement
  readonly keyspace: string
  /** Takes the first way. Throws RequestError. */
  run(stored: SchemaDescriptor): SchemaOutcome
}

/** Throws RequestError. */
export function besideReplacements(pending: PendingStatement, stored: SchemaDescriptor): SchemaOutcome {
  const { keyspace: name, nowMicros, run } = pending
  const keyspaceIn = (schema: SchemaDescriptor): KeyspaceDescriptor => findKeyspace(schema, name) as KeyspaceDescriptor
  const planned = plannedSchema(stored, name, nowMicros)
  const expected = run(planned)
  if (expected.event === null) return { ...expected, ...unchanged(stored, expected.warnings) }
  const outlineOf = ({ next }: SchemaOutcome): string =>
    outline(findKeyspace(plannedSchema(next, name, nowMicros), name))
  const attempt = (schema: SchemaDescriptor): SchemaOutcome | null => {
    try {
      const outcome = run(schema)
      // IF NOT EXISTS, for example, must not find what is about to be dropped.
      return outlineOf(outcome) === outlineOf(expected) ? outcome : null
    } catch (error) {
      if (error instanceof RequestError) return null
      throw error
    }
  }
  const direct = attempt(stored)
  if (direct !== null) return { ...direct, warnings: [...direct.warnings, ...delayNotice(pending, stored, direct)] }
  const drops = dropsOf(pending.statement, keyspaceIn(planned), keyspaceIn(expected.next))
  if (drops.length > 0) {
    const next = withGroups(stored, keyspaceIn(stored), [...dropsIn(keyspaceIn(stored)), ...drops], nowMicros)
    const head = replacementsIn(keyspaceIn(next)).find(({ view }) => view?.rebuild?.drops !== undefined)
    if (head === undefined) return { ...expected, next }
    const notice = `The drop of ${drops.map(dropText).join(", ")} ${atSwitchOf(head)}`
    return { next, event: { ...expected.event, change: "UPDATED" }, warnings: [notice] }
  }
  const heads = replacementsIn(keyspaceIn(stored))
  const hurried = (some: readonly TableDescriptor[]): SchemaDescriptor =>
    some.reduce((schema, head) => {
      const roots = groupOf(keyspaceIn(schema), head).map(asFilling)
      return afterSwitch(withKeyspace(schema, withTables(keyspaceIn(schema), roots)), head, nowMicros)
    }, stored)
  const chosen = heads.map((head) => [head]).find((one) => attempt(hurried(one)) !== null) ?? heads
  const switched = chosen.flatMap((head) => groupOf(keyspaceIn(stored), head))
  const warning = `The old versions of ${listedNames(switched)} cannot continue after this statement. Their reads fail until the new ones are built: WAIT FOR VIEW waits for that`
  return { ...run(hurried(chosen)), first: { schema: hurried(chosen), warning, switched } }
}

/** Describes the tables, views, columns and indexes that users see. */
function outline(keyspace: KeyspaceDescriptor | null): string {
  const columnsOf = ({ columns }: TableDescriptor): unknown[] =>
    columns.flatMap(({ name, type, hidden }) => (hidden === null ? [name, type] : []))
  const visible = keyspace?.tables.filter((each) => !isHidden(each)) ?? []
  return JSON.stringify(visible.map((each) => [each.name, each.view?.listed ?? columnsOf(each), indexNamesOf(each)]))
}

function dropsOf(statement: SchemaStatement, before: KeyspaceDescriptor, after: KeyspaceDescriptor): PendingDrop[] {
  if (statement.kind === "dropTable" || statement.kind === "dropView")
    return before.tables.flatMap((each) => (isHidden(each) || findTable(after, each.name) ? [] : { table: each.name }))
  if (statement.kind !== "alterTable" || statement.alteration.kind !== "drop") return []
  const { name: table } = statement.table
  const isTimed = statement.alteration.usingTimestamp !== null
  return (findTable(after, table) as TableDescriptor).droppedColumns
    .slice(findTable(before, table)?.droppedColumns.length)
    .map(({ name, droppedAtMicros }) => ({ table, column: name, ...(isTimed && { atMicros: droppedAtMicros }) }))
}

function delayNotice(
  { statement, keyspace: name }: PendingStatement,
  before: SchemaDescriptor,
  { next, event }: SchemaOutcome,
): string[] {
  const keyspace = findKeyspace(next, name)
  const view = event?.target === "TABLE" ? findTable(keyspace, event.name) : null
  if (keyspace === null || view === null) return []
  const altersVersion =
    statement.kind === "createIndex" || (statement.kind === "alterView" && statement.renameTo === undefined)
  const own = altersVersion ? successorOf(keyspace, view) : undefined
  const awaited = own?.view?.rebuild?.kind === "replace" ? own : successorsReadBy(keyspace, view)[0]
  // A statement that starts a replacement has its own notice.
  return awaited === undefined || awaited.id >= before.nextTableId ? [] : [`This statement ${atSwitchOf(awaited)}`]
}

function atSwitchOf(successor: TableDescriptor): string {
  return `takes effect when materialized view ${shownName(successor)} switches to its new version, unless that is cancelled`
}
