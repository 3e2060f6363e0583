// The rules for filling views (data/views/fills.ts) that the result of every schema statement must meet.
import { canonicalJson } from "../../data/support/canonical-json.ts"
import type { FillBucket, ViewFills } from "../../data/schema/fill-descriptors.ts"
import { safeAgeSeconds } from "../../data/views/fills.ts"
import { unwrappedType } from "../../data/schema/logical-columns.ts"
import { isHidden, shownName } from "../../data/schema/logical-schema.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type {
  ColumnSchema,
  KeyspaceDescriptor,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
} from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { rootTables, upstreamOf } from "../../data/views/stages.ts"
import { quoteIdentifier, typeName } from "../../data/types/type-name.ts"
import { isImmediate } from "../../data/views/view-maintenance.ts"
import { findTable } from "../catalog/edit.ts"
import { primaryKeyText } from "../describe/create-text-tables.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStored } from "../language/parse.ts"
import { selectorsOf } from "../language/query-tree.ts"
import { selectorName } from "../terms/expression-tree.ts"
import { lookupOf } from "../views/stored/dependencies.ts"
import { secondsText } from "../views/stored/refresh-option.ts"
import { filledColumns, fillerOf } from "../fills/filled-tables.ts"
import { TimeBuckets } from "../fills/time-buckets.ts"

/** The least time for which a bucket is both written and open. */
const MIN_MARGIN_SECONDS = 30
const KEEP_TABLE = "to keep the table, select"

/** Throws InvalidRequestError. */
export function checkFills(before: KeyspaceDescriptor, after: KeyspaceDescriptor): void {
  const filling = after.tables.filter(({ view }) => view?.fills !== undefined && view.copy !== "predecessor")
  const wasFilling = ({ id, view }: TableDescriptor): boolean =>
    before.tables.some(
      (each) => each.id === id && canonicalJson(each.view?.fills ?? null) === canonicalJson(view?.fills),
    )
  // The statement's own view comes first, so that a conflict is reported for that one.
  for (const view of filling.toSorted((a, b) => Number(wasFilling(a)) - Number(wasFilling(b)))) {
    const reason = whyNotFilling(after, view, !wasFilling(view))
    if (reason === null) continue
    const [name, table] = [`${view.keyspace}.${shownName(view)}`, view.view?.fills?.table]
    throw new InvalidRequestError(
      wasFilling(view)
        ? `Materialized view ${name} could no longer fill table ${table}: alter it WITH fills = {} or drop it first. After this statement, ${reason}`
        : `Materialized view ${name} cannot fill table ${table}, because ${reason}`,
    )
  }
}

/** Returns null if a view with the option can fill its table. */
function whyNotFilling(keyspace: KeyspaceDescriptor, descriptor: TableDescriptor, isNew: boolean): string | null {
  const fills = descriptor.view?.fills as ViewFills
  const [view, table] = [resolveTable(descriptor), findTable(keyspace, fills.table)]
  const obstacle = chainObstacle(keyspace, descriptor) ?? keyObstacle(view, fills)
  if (obstacle !== null) return obstacle
  const needed = isNew ? `. It needs ${createTableText(view, fills)}` : ""
  if (table === null || isHidden(table)) return `that table does not exist${needed}`
  if (tablesBelow(keyspace, descriptor).has(table)) return "its own rows derive from that table"
  const misfit = misfitOf(view, resolveTable(table))
  if (misfit !== null) return misfit + (misfit.includes(KEEP_TABLE) ? needed.replace(". It", ". Otherwise it") : needed)
  const other = keyspace.tables.find(
    ({ uuid, view: each }) =>
      each?.fills?.table === table.name && each.copy !== "predecessor" && uuid !== descriptor.uuid,
  )
  return other === undefined ? ageObstacle(keyspace, descriptor, table) : `${shownName(other)} already fills that table`
}

function chainObstacle(keyspace: KeyspaceDescriptor, view: TableDescriptor): string | null {
  for (const each of upstreamOf(view, lookupOf(keyspace))) {
    const subject = shownName(each) === shownName(view) ? "it" : `its source ${shownName(each)}`
    if (each.view === null) continue
    if (!isImmediate(each)) return `${subject} is deferred or refreshed, and so does not follow every write`
    if (each.unstored !== undefined) return `${subject} has aggregation = 'totals'`
    if (each.view.clock !== undefined) return `${subject} reads the clock, so rows would leave their open buckets`
    if (each.view.ranking !== undefined)
      return `${subject} has a ranking or a window function, which expiry would change: use those in a view on the table`
  }
  return null
}

function keyObstacle(view: TableSchema, { bucket }: ViewFills): string | null {
  const { partitionKey, clustering, keyForms } = shownTable(view)
  const columns = filledColumns(view)
  for (const [at, { type, kind, position }] of [...partitionKey, ...clustering].entries()) {
    const name = quoteIdentifier((columns[at] as ColumnSchema).name)
    if (view.view?.listed?.includes((columns[at] as ColumnSchema).name) === false)
      return "it does not select every column of its key"
    if (kind === "partition_key" && (keyForms.partition?.[position] ?? null) !== null)
      return `it compares ${name} by value, whereas a table compares a partition key by its bytes`
    if (unwrappedType(type) === null) continue
    if (at !== bucket.position) return `its key column ${name} can be null: add IS NOT NULL, or use coalesce`
    if (kind === "partition_key" && view.descriptor.bareKey?.includes(position) !== true)
      return `its partition key has ${name}, which needs a written PRIMARY KEY`
  }
  return null
}

function misfitOf(view: TableSchema, table: TableSchema): string | null {
  const { view: definition, transactionalMode, fence, compact } = table.descriptor
  if (definition !== null) return "that is a view"
  if ((transactionalMode ?? fence) !== undefined) return "that table is transactional"
  if (compact === true || table.statics.length > 0) return "that table is compact or has static columns"
  const columns = filledColumns(view)
  const keyOf = (all: readonly ColumnSchema[]): string =>
    JSON.stringify(
      all.flatMap(({ name, kind, reversed }) =>
        kind === "regular" ? [] : [name, kind, kind === "clustering" && reversed],
      ),
    )
  if (keyOf(columns) !== keyOf(table.columns)) return "that table has another primary key or clustering order"
  for (const { name, type } of columns) {
    const column = table.columnByName.get(name)
    if (column === undefined) return `that table lacks the column ${quoteIdentifier(name)}`
    if (typeName(column.type) !== typeName(type))
      return `${quoteIdentifier(name)} has the type ${typeName(type)} in the view, and ${typeName(column.type)} in the table${castAdvice(view, table)}`
    if (column.constraints !== undefined) return `${quoteIdentifier(name)} has a constraint, which a view cannot check`
  }
  return null
}

/** Shows the casts that give the view's columns the types of the table. */
function castAdvice(view: TableSchema, table: TableSchema): string {
  const { queryText } = view.view as ViewDescriptor
  const parsed = queryText === undefined ? null : parseStored(`CREATE MATERIALIZED VIEW v AS ${queryText}`)
  const query = (parsed as CreateViewStatement | null)?.query
  const selectors = query !== undefined && "from" in query ? selectorsOf(query) : []
  const casts = filledColumns(view).flatMap(({ name, type }) => {
    const wanted = typeName(table.columnByName.get(name)?.type ?? type)
    if (wanted === typeName(type)) return []
    const text = selectors.find((each) => selectorName(each) === name)?.text ?? "..."
    // In SQL, `float` means CQL's double.
    return `CAST(${text} AS ${wanted === "float" ? "real" : wanted}) AS ${quoteIdentifier(name)}`
  })
  return `: ${KEEP_TABLE} ${casts.join(", ")}`
}

/** Returns the tables from which the view's rows derive, also through other filling views. */
function tablesBelow(keyspace: KeyspaceDescriptor, view: TableDescriptor): Set<TableDescriptor> {
  const found = new Set(rootTables(view, lookupOf(keyspace)))
  for (const table of found)
    for (const each of rootTables(fillerOf(keyspace, table) ?? table, lookupOf(keyspace))) found.add(each)
  return found
}

function ageObstacle(keyspace: KeyspaceDescriptor, view: TableDescriptor, table: TableDescriptor): string | null {
  const { afterSeconds = 0, untilSeconds, bucket } = (view.view as ViewDescriptor).fills as ViewFills
  const sources = rootTables(view, lookupOf(keyspace))
  // The last row of a filled source arrives when its own bucket opens, and that bucket may end after this one.
  const bucketsBy = ({ start }: FillBucket): TimeBuckets => new TimeBuckets(resolveTable(view), start)
  const delays = sources.map((source) => {
    const below = fillerOf(keyspace, source)?.view?.fills
    if (below === undefined) return 0
    const { lengthSeconds } = below.bucket
    return (
      (below.afterSeconds ?? lengthSeconds) - (bucketsBy(bucket).isMadeOf(bucketsBy(below.bucket)) ? lengthSeconds : 0)
    )
  })
  const completeSeconds = bucket.lengthSeconds + delays.reduce((a, b) => Math.max(a, b), 0)
  const minSeconds = Math.max(afterSeconds, completeSeconds) + MIN_MARGIN_SECONDS
  const [least, until] = [secondsText(minSeconds), secondsText(untilSeconds)]
  for (const { name, options } of [...sources, table]) {
    const safeSeconds = safeAgeSeconds(options.defaultTimeToLive)
    const limit = `the default_time_to_live of ${name} allows at most ${secondsText(safeSeconds)}`
    if (minSeconds > safeSeconds)
      return `'until' must be at least ${least}, and ${limit}: use a longer TTL, or shorter buckets and fill longer ones from those`
    if (untilSeconds > safeSeconds) return `'until' is ${until}, and ${limit}: rows could expire in an open bucket`
  }
  return untilSeconds < minSeconds
    ? `'until' is ${until}, and must be at least ${least}: it needs a margin above 'after' and the length of a bucket`
    : null
}

function createTableText(view: TableSchema, fills: ViewFills): string {
  const columns = filledColumns(view)
  const [partitionKey = [], clustering = []] = ["partition_key", "clustering"].map((kind) =>
    columns.filter((column) => column.kind === kind),
  )
  const definitions = columns.map(({ name, type }) => `${quoteIdentifier(name)} ${typeName(type)}`)
  const order = clustering.map(({ name, reversed }) => `${quoteIdentifier(name)} ${reversed ? "DESC" : "ASC"}`)
  return (
    `CREATE TABLE ${quoteIdentifier(view.keyspace)}.${quoteIdentifier(fills.table)} ` +
    `(${definitions.join(", ")}, ${primaryKeyText({ ...view, partitionKey, clustering })})` +
    (clustering.some(({ reversed }) => reversed) ? ` WITH CLUSTERING ORDER BY (${order.join(", ")})` : "")
  )
}
