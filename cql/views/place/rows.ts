// Lays out a Project. Without PRIMARY KEY, it gets the key of its source. Key columns that it does not select are added,
// because drivers need a view's whole key.
import { NULLABLE_ELEMENT, isElement } from "../../../data/entries/view-shape.ts"
import { unwrappedName } from "../../../data/schema/logical-columns.ts"
import { isWrapperType } from "../../functions/key-functions.ts"
import type { PrimaryKeyDefinition } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { columnNode, columnsIn } from "../../terms/expression-tree.ts"
import { CONSTANT_KEY, type JoinKey, isSameExpression, joinKeys, unjoinedKeyColumns } from "../bind/join-keys.ts"
import { type Key, isGiven, withKeyNames } from "../bind/key.ts"
import { Join } from "../plan/join.ts"
import { isKeyName, isNullableElement, keyNameOf, nullableKey, wrappedIn } from "../plan/nullable-keys.ts"
import type { Project } from "../plan/project.ts"
import { Selection } from "../plan/selection.ts"
import { type Source, filterOf, whereOf } from "../rewrite/merge.ts"
import { type Layout, relationsIn } from "./layout.ts"
import { MAX_NEW_KEY_COLUMNS } from "../stored/key-inputs.ts"
import { Unnest } from "../plan/unnest.ts"
import { keyFormOf } from "../../../data/types/key-form.ts"

/** Throws InvalidRequestError. REQUIRES: the tables of a join have a common key. */
export function rowsLayout(project: Project, source: Source, given: Key): Layout {
  const rows = new Selection(source, project.outputs)
  const select = (name: string): string => rows.select(columnNode(name))
  const nullable = isGiven(given) ? undefined : source.table.columns.find(isNullableElement)
  const derived = (): PrimaryKeyDefinition => {
    if (source instanceof Join) return keyOfJoin(project, source, rows)
    const { partitionKey, clustering } = keyOfTable(source)
    const keyOf = (name: string): string =>
      name === nullable?.name ? rows.add(nullableKey(columnNode(name)), keyNameOf(name)) : select(name)
    return { partitionKey: partitionKey.map(keyOf), clustering: clustering.map(select) }
  }
  const written = isGiven(given) ? given : { ...given, primaryKey: derived() }
  const key = withWrappedKeys(
    withKeyNames(written, (name) => rows.keyName(name)),
    source,
    rows,
  )
  const selectors = project.isStar && nullable === undefined ? null : rows.selectors
  return { source, selectors, where: relationsIn(filterOf(project), project.names), ...key }
}

/** Adds the source's key columns that a statement cannot name: each `x$key`, and each `x` that this key holds as `x$key`. */
function withWrappedKeys(key: Key, source: Source, rows: Selection): Key {
  const { partitionKey, clustering } = key.primaryKey
  const isWrapped = (name: string): boolean => [...partitionKey, ...clustering].includes(keyNameOf(name))
  const wrapped = source.table.columns.filter(
    ({ name, position, type }) =>
      position >= 0 && (isWrapperType(type) || isWrapped(name)) && !(source instanceof Join),
  )
  return withClustering(
    key,
    wrapped.map(({ name }) => rows.select(columnNode(name))),
  )
}

/** Appends those of the columns that the key lacks. */
export function withClustering(key: Key, names: readonly string[]): Key {
  const { partitionKey, clustering } = key.primaryKey
  const missing = names.filter((name) => !partitionKey.includes(name) && !clustering.includes(name))
  const unordered = missing.filter(
    (name) => key.clusteringOrder.length > 0 && !key.clusteringOrder.some(({ column }) => column === name),
  )
  return {
    primaryKey: { partitionKey, clustering: [...clustering, ...missing] },
    clusteringOrder: [...key.clusteringOrder, ...unordered.map((column) => ({ column, descending: false }))],
  }
}

/** With UNNEST or windows, the first column that they add comes before the table's key, as the partition key. */
export function keyOfTable(source: Source): PrimaryKeyDefinition {
  const { table } = source
  const element =
    source instanceof Unnest && isKeyedByRow(source)
      ? undefined
      : table.descriptor.columns.find(({ id }) => isElement(id))
  const partitionKey = (element === undefined ? table.partitionKey : [element]).map(({ name }) => name)
  const clustering = [...table.partitionKey, ...table.clustering].flatMap(({ name, hidden }) =>
    hidden === "source" || partitionKey.includes(name) ? [] : [name],
  )
  return { partitionKey, clustering }
}

/** Elements such as 1.5 and 1.50 would be different keys. Those of a key column have no cells, so the key must hold them. */
function isKeyedByRow({ clause, table }: Unnest): boolean {
  const element = table.columnById[NULLABLE_ELEMENT] ?? null
  const hasCells = columnsIn(clause.argument).some((name) => table.columnByName.get(name)?.kind === "regular")
  return hasCells && (clause.isKeyedByRow === true || (element !== null && keyFormOf(element.type) !== null))
}

/** A join is keyed by its joined values, and then by the other key columns of all tables. */
function keyOfJoin(project: Project, join: Join, rows: Selection): PrimaryKeyDefinition {
  const nameOf = (equal: readonly Selectable[]): string => {
    const [selected] = equal.flatMap((each) => project.outputs.filter(({ node }) => isSameExpression(node, each)))
    if (selected === undefined && equal[0] === CONSTANT_KEY) return rows.add(CONSTANT_KEY, "all$key")
    return selected?.name ?? rows.add(equal.find(({ kind }) => kind === "column") ?? (equal[0] as Selectable))
  }
  const keys = storable(joinKeys(whereOf(project), join).keys, join)
  const partitionKey = keys.map(({ expressions }) => nameOf(expressions.filter((_, side) => !join.isOuter(side))))
  const others = unjoinedKeyColumns(join, keys)
  const added = others.filter(({ fullName }) => rows.find(columnNode(fullName)) === undefined)
  // Users know the key `a$key` as `a`, so its value takes that name before another table's key column can.
  for (const key of partitionKey.filter(isKeyName)) {
    const [name, value] = [unwrappedName(key), valueOfKey(rows.columns.get(key) as Selectable, join)]
    const isRival = ({ column, fullName }: (typeof added)[number]): boolean =>
      column.name === name && value !== null && !isSameExpression(value, columnNode(fullName))
    if (value !== null && !rows.columns.has(name) && added.some(isRival)) rows.select(value, name)
  }
  return { partitionKey, clustering: others.map(({ fullName }) => rows.select(columnNode(fullName))) }
}

/** Returns the value that a wrapped key holds, or null if the key comes from a stage that lacks the value. */
function valueOfKey(key: Selectable, join: Join): Selectable | null {
  if (key.kind !== "column") return wrappedIn(key)
  const { side, column } = join.named(key.name)
  const value = join.columns.find((each) => each.side === side && keyNameOf(each.column.name) === column.name)
  return value === undefined ? null : columnNode(value.fullName)
}

/** A view's key can add only a few columns to that of its table. The equalities beyond those are tested on rows. */
function storable(keys: readonly JoinKey[], join: Join): JoinKey[] {
  const added = (some: readonly JoinKey[], side: number): number =>
    some.filter(({ expressions }) =>
      columnsIn(expressions[side] as Selectable).some((name) => join.named(name).column.position < 0),
    ).length
  const fits = (some: readonly JoinKey[]): boolean =>
    join.sides.every((_, side) => added(some, side) <= MAX_NEW_KEY_COLUMNS)
  return keys.reduce<JoinKey[]>((kept, key) => (fits([...kept, key]) ? [...kept, key] : kept), [])
}
