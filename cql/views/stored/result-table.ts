// Describes the hidden table that stores the result of a view (data/views/stages.ts). It has the key and columns that readers
// of that view see. It holds real values, so its columns carry the masks that the views on it inherit.
import { shownName } from "../../../data/schema/logical-schema.ts"
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { sideIndex } from "../../../data/views/join-sides.ts"
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import type {
  ColumnDescriptor,
  KeyspaceDescriptor,
  MaskDescriptor,
  TableDescriptor,
  TableId,
  TableOptions,
} from "../../../data/schema/schema.ts"
import { rowsTable, shownTable } from "../../../data/schema/shown-table.ts"
import { MIN_DELAY_SECONDS } from "../../../data/store/purge-mark.ts"
import { DEFAULT_TABLE_OPTIONS, hasTimeWindows } from "../../../data/schema/table-options.ts"
import { UnstorableResultError } from "../../errors.ts"
import { wrappedType } from "../../functions/key-functions.ts"
import { columnsIn, parseExpression } from "../../terms/expression-tree.ts"
import { freeze } from "../../values/types.ts"
import { decodeView } from "../plan/decode.ts"
import { Filter } from "../plan/filter.ts"
import { Join, innerConditions } from "../plan/join.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import { keyNameOf } from "../plan/nullable-keys.ts"
import { operatorsIn } from "../plan/operator.ts"
import { takeName } from "../plan/selection.ts"
import { storedParts, tableWithId } from "./dependencies.ts"
import { MASK_NULL } from "./masks.ts"
import { withCurrentRules } from "./rules.ts"
import { FAILURE_COLUMN, clockCanFail } from "./failures.ts"
import { nativeType } from "../../../data/types/type-name.ts"

const ROW_ID = {
  id: 0,
  name: "input$row",
  type: nativeType("blob"),
  kind: "partition_key",
  position: 0,
  reversed: false,
  hidden: null,
} as const

/** Returns true if a row of the view can depend on several base rows, so that views on it need its stored result. */
export function needsResult({ view }: TableDescriptor): boolean {
  return (view?.groups ?? view?.join ?? view?.ranking) !== undefined
}

/** Throws InvalidRequestError if the result of `source` cannot be stored. */
export function resultTable(
  keyspace: KeyspaceDescriptor,
  source: TableDescriptor,
  id: TableId,
  uuid: string,
): TableDescriptor {
  const obstacle = stateObstacle(keyspace, source) ?? keyObstacle(source)
  if (obstacle !== null) {
    const what = source.name === shownName(source) ? `'${source.name}', which` : "an intermediate result that"
    throw new UnstorableResultError(`Cannot create a materialized view on ${what} ${obstacle}`)
  }
  const nullable = nullableClustering(keyspace, source)
  return tableOf(source, { id, uuid, columns: resultColumns(keyspace, source, nullable) }, nullable)
}

/**
 * Returns the table as which a computed query sees a view, and the columns of the view's `*`. It has no failed rows. If
 * the view's key is secret or does not identify its rows, they get ids.
 */
export function inputTable(
  keyspace: KeyspaceDescriptor,
  source: TableDescriptor,
  id: TableId,
  uuid: string,
  hidesKey: boolean,
): { input: TableDescriptor; listed: readonly string[] } {
  const hasRowIds = hidesKey || keyObstacle(source) !== null
  const nullable = hasRowIds ? [] : nullableClustering(keyspace, source)
  const listed = source.view?.listed ?? shownTable(resolveTable(source)).columns.map(({ name }) => name)
  const shown = resultColumns(keyspace, source, nullable).filter(({ hidden }) => hidden === null)
  const name = `${source.name}$input`
  if (!hasRowIds) return { input: { ...tableOf(source, { id, uuid, columns: shown }, nullable), name }, listed }
  const values = shown
    .filter((column) => listed.includes(column.name))
    .map(({ isApart: _apart, isKeyForm: _form, ...column }, at): ColumnDescriptor => ({
      ...column,
      id: at + 1,
      kind: "regular",
      position: -1,
      reversed: false,
    }))
  return {
    input: { ...tableOf({ ...source, bareKey: [] }, { id, uuid, columns: [ROW_ID, ...values] }, []), name },
    listed,
  }
}

/**
 * Returns the options of a result whose view has these. Its rows are rewritten and deleted, which time windows do not suit.
 * With a grace of 0 it would accept a write however late.
 */
export function resultOptions(ofView: TableOptions): TableOptions {
  return {
    ...DEFAULT_TABLE_OPTIONS,
    gcGraceSeconds: Math.max(ofView.gcGraceSeconds, MIN_DELAY_SECONDS),
    compaction: (hasTimeWindows(ofView) ? DEFAULT_TABLE_OPTIONS : ofView).compaction,
    compression: ofView.compression,
    allowAutoSnapshot: false,
    incrementalBackups: false,
  }
}

export function isRowId({ name }: ColumnDescriptor): boolean {
  return name === ROW_ID.name
}

function tableOf(
  source: TableDescriptor,
  { id, uuid, columns }: Pick<TableDescriptor, "id" | "uuid" | "columns">,
  nullable: readonly number[],
): TableDescriptor {
  return {
    id,
    uuid,
    keyspace: source.keyspace,
    name: `${source.name}$result`,
    columns,
    nextColumnId: columns.length,
    droppedColumns: [],
    options: resultOptions(source.options),
    view: null,
    stage: { source: source.id, ...(nullable.length === 0 ? {} : { nullable }) },
    ...(source.bareKey?.length ? { bareKey: source.bareKey } : {}),
    epoch: 0,
    truncationEpoch: 0,
  }
}

/** The key holds the `nullable` clustering columns, by position, in wrapped form. Their values follow the key. */
export function resultColumns(
  keyspace: KeyspaceDescriptor,
  source: TableDescriptor,
  nullable: readonly number[],
): ColumnDescriptor[] {
  const stored = resolveTable(source)
  const maskOf = masksOf(keyspace, source)
  const apart = shownTable(stored).view?.equalForms?.apart ?? []
  const shown = shownTable(stored).columns.map((column): Omit<ColumnDescriptor, "id"> => {
    const { name, type, kind, position, reversed } = column
    const mask = maskOf(column)
    const isKeyForm = kind === "partition_key" && (stored.keyForms.partition?.[position] ?? null) !== null
    return {
      name,
      type: isMultiCell(type) ? freeze(type) : type,
      kind,
      position,
      reversed,
      hidden: null,
      ...(isKeyForm ? { isKeyForm } : {}),
      ...(apart.includes(column.id) && { isApart: true }),
      ...(mask === undefined ? {} : { mask }),
    }
  })
  const taken = new Set(shown.map(({ name }) => name))
  const wrapped = shown.filter(({ kind, position }) => kind === "clustering" && nullable.includes(position))
  const key = shown.flatMap((column) => {
    if (!wrapped.includes(column)) return column.kind === "regular" ? [] : column
    const name = takeName(keyNameOf(column.name), "result", taken)
    return {
      ...column,
      name,
      type: wrappedType([column.type]),
      ...(column.mask === undefined ? {} : { mask: MASK_NULL }),
    }
  })
  const values = wrapped.map(({ isApart: _, ...column }) => ({
    ...column,
    kind: "regular" as const,
    position: -1,
    reversed: false,
  }))
  const { hasListedColumns, listed } = source.view ?? {}
  const regulars = shown.filter(({ kind, name }) => kind === "regular" && (!hasListedColumns || listed?.includes(name)))
  const columns = [...key, ...values, ...regulars].map((column, id) => ({
    id,
    ...column,
  }))
  const visible = [...columns, ...clockColumns(source, columns)]
  const canFail = storedParts(keyspace, source).some(({ view }) => view?.canFail === true) || clockCanFail(stored)
  if (!canFail) return visible
  const failure = { name: FAILURE_COLUMN, type: nativeType("text"), kind: "regular", hidden: "failure" } as const
  return [...visible, { id: visible.length, ...failure, position: -1, reversed: false }]
}

function clockColumns({ view }: TableDescriptor, columns: readonly ColumnDescriptor[]): ColumnDescriptor[] {
  const masked = new Set(columns.flatMap(({ name, mask }) => (mask === undefined ? [] : name)))
  return (view?.clock?.columns ?? []).map(({ name, type, text }, at) => {
    const mask = columnsIn(parseExpression(text)).some((each) => masked.has(each)) ? { mask: MASK_NULL } : {}
    return {
      id: columns.length + at,
      name,
      type,
      kind: "regular",
      position: -1,
      reversed: false,
      hidden: null,
      ...mask,
    }
  })
}

/** An aggregate view applies masks to its rows, before it groups them. A stored aggregate has to be null. */
function masksOf(
  keyspace: KeyspaceDescriptor,
  source: TableDescriptor,
): (column: ColumnDescriptor) => MaskDescriptor | undefined {
  const groups = source.view?.groups
  if (groups === undefined) return ({ mask }) => mask
  const { columnByName } = rowsTable(resolveTable(source))
  // The argument of a distinct count may be stored only in a part, under another name.
  const hasMasks = storedParts(keyspace, source).some(({ columns }) => columns.some(({ mask }) => mask !== undefined))
  const isMasked = (name: string): boolean =>
    columnByName.has(name) ? columnByName.get(name)?.mask !== undefined : hasMasks
  return (column) => {
    const node = parseExpression(groups.selectors[groups.columns.indexOf(column)] as string)
    const own = node.kind === "column" ? columnByName.get(node.name)?.mask : undefined
    return own ?? (columnsIn(node).some(isMasked) ? MASK_NULL : undefined)
  }
}

function stateObstacle(keyspace: KeyspaceDescriptor, source: TableDescriptor): string | null {
  return withCurrentRules(keyspace, source)[0] === source ? null : "is being rebuilt: try again when that has finished"
}

/** The visible key has to identify each row, as a table's key does. */
function keyObstacle(source: TableDescriptor): string | null {
  const { clustering, view } = shownTable(resolveTable(source))
  if (view?.groups !== undefined) return null
  // Under 'cql', a later join on such a column would compare its bytes.
  const apart = view?.semantics === "sql" ? [] : (view?.equalForms?.apart ?? [])
  if (clustering.every(({ id, hidden }) => hidden === null && !apart.includes(id))) return null
  return "can have several rows with equal keys, such as repeated elements or 1.5 and 1.50: define it over a view with GROUP BY, or, to filter it, write its query as a subquery in FROM"
}

/** Returns the positions of the clustering columns that are null where a LEFT JOIN finds no match. */
function nullableClustering(keyspace: KeyspaceDescriptor, source: TableDescriptor): number[] {
  const { clustering, view } = shownTable(resolveTable(source))
  const optional = optionalSides(keyspace, source)
  const isOptional = ({ id }: ColumnDescriptor): boolean =>
    view?.join?.origins.some(({ shown, side }) => shown === id && optional.includes(sideIndex(side))) === true
  return clustering.filter(isOptional).map(({ position }) => position)
}

/** Returns the tables of LEFT JOINs, except where the view's conditions exclude the unmatched rows. */
function optionalSides(keyspace: KeyspaceDescriptor, source: TableDescriptor): number[] {
  if (source.view?.join === undefined) return []
  const operators = operatorsIn(decodeView(source, (id) => tableWithId(keyspace, id)))
  const join = operators.find((each) => each instanceof Join) as Join
  const where = operators.flatMap((each) => (each instanceof Filter ? each.expressions : []))
  const conditions = innerConditions(join, where)
  const isMatched = (side: number): boolean =>
    conditions.some((node) => columnsIn(node).some((name) => join.named(name).side === side && rejectsNull(node, name)))
  return [...join.sides.keys()].filter((side) => join.isOuter(side) && !isMatched(side))
}
