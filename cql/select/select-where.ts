// Compiles the WHERE clause of a SELECT into the partitions and slices to read and the remaining row filters.
//
// 1. Each relation becomes a restriction (select-restriction.ts). Restrictions on the same column are merged.
//    Dialects with uniform restrictions do this in uniform-collector.ts.
// 2. If all partition key columns are restricted by = or IN, the keys are read one by one. Otherwise a token range is
//    scanned.
// 3. A prefix of clustering columns restricted by = or IN, optionally followed by one range, becomes the slices to
//    read.
// 4. The remaining restrictions are looked up in an index (select-index.ts) or filter the merged rows. Filtering
//    requires ALLOW FILTERING, except on virtual tables.
import { pushAll } from "../../data/arrays.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Relation } from "../language/ast-relations.ts"
import {
  type CollectionCondition,
  type KeyRestriction,
  type Restriction,
  type TokenRestriction,
  columnNamed,
  compileComparison,
  compileContains,
  compileElement,
  compileIn,
  compileToken,
  compileTupleComparison,
  compileTupleIn,
  refuseExpression,
} from "./select-restriction.ts"
import { compileLike } from "./select-like.ts"
import {
  type IndexUse,
  type Searchable,
  chooseIndex,
  coversAll,
  indexesFor,
  isIndexedVector,
  withoutSharers,
} from "./select-index.ts"
import type { TermContext } from "../terms/term.ts"
import { type WherePredicate, compilePredicate } from "./where-predicates.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { dialectOf } from "../../data/dialect.ts"
import { UniformCollector } from "./uniform-collector.ts"
import { checkIndexedEntries, compileContainsRelation, compileValueRelation } from "./uniform-relation.ts"

const CLUSTERING_NEEDS_FILTERING =
  "Clustering column restrictions require the use of secondary indices or filtering for map-element restrictions " +
  "and for the following operators: CONTAINS, CONTAINS KEY, LIKE, ANN, NOT CONTAINS, NOT CONTAINS KEY"

export const NEEDS_FILTERING =
  "Cannot execute this query as it might involve data filtering and thus may have unpredictable performance. " +
  "If you want to execute this query despite the performance unpredictability, use ALLOW FILTERING"

export interface WhereClause {
  /** One restriction (= or IN) for each partition key column, in key order, or null for a scan. */
  readonly keys: readonly KeyRestriction[] | null
  readonly token: TokenRestriction | null
  /** True if the rules for scans apply, which in some dialects includes keys that are combined with a token. */
  readonly isRange: boolean
  /**
   * The restrictions on a prefix of the clustering columns, in order. All are = or IN, except that the last may be a
   * slice.
   */
  readonly clustering: readonly KeyRestriction[]
  readonly filters: readonly Restriction[]
  readonly conditions: readonly CollectionCondition[]
  /** The SQL conditions of a query on a view, which also filter rows. */
  readonly predicate: WherePredicate | null
  /** True if any clustering column is restricted, whether in `clustering` or by a filter. */
  readonly restrictsClustering: boolean
  readonly restrictsRegulars: boolean
  /** True if the query counts as an index query, even if `index` is null because reading the partition is cheaper. */
  readonly usesIndex: boolean
  /** The index lookup, or null if rows are read directly. */
  readonly index: IndexUse | null
  /** The clustering columns that are restricted to one value by `=`. */
  readonly fixed: ReadonlySet<ColumnSchema>
}

export const DISTINCT_WHERE =
  "SELECT DISTINCT with WHERE clause only supports restriction by partition key and/or static columns."

export interface WhereOptions {
  readonly allowFiltering: boolean
  /**
   * True for SELECT DISTINCT, whose error about clustering restrictions takes precedence over the ALLOW FILTERING
   * error.
   */
  readonly distinct?: boolean
  /** True if the query selects static columns and no clustering or regular columns. */
  readonly isStaticOnly?: boolean
  /** The vector column of ORDER BY ... ANN OF. */
  readonly ann?: ColumnSchema | null
  /** True for the WHERE clause of a write, which cannot use indexes. */
  readonly forWrite?: boolean
}

export function compileWhere(
  table: TableSchema,
  relations: readonly Relation[],
  options: WhereOptions,
  context: TermContext,
): WhereClause {
  const filtering = options.allowFiltering || table.kind === "virtual"
  const isUniform = dialectOf(context.functions).hasUniformRestrictions
  const collector = isUniform ? new UniformCollector(table, filtering, context) : new Collector()
  for (const relation of relations) {
    if (collector instanceof UniformCollector) collector.add(relation)
    else collect(table, relation, context, options.forWrite === true, collector)
  }
  if (isUniform && options.forWrite !== true) checkIndexedEntries(table, collector.conditions, filtering)
  const planned = planWhere(table, collector, { ...options, allowFiltering: filtering })
  const where =
    collector instanceof Collector ? withExclusions(planned, collector.exclusions, options, filtering) : planned
  const { predicates } = collector
  return predicates.length === 0 ? where : filteredBy(where, compilePredicate(table, predicates, context), filtering)
}

function planWhere(table: TableSchema, collector: Collector | UniformCollector, options: WhereOptions): WhereClause {
  const filtering = options.allowFiltering
  const isUniform = collector instanceof UniformCollector
  const { conditions, token } = collector
  const all = collector.restrictions()
  const ann = options.ann ?? null
  const reads = options.forWrite !== true
  const hasIndex =
    ann !== null || (reads && [...all, ...conditions].some((restriction) => indexesFor(table, restriction).length > 0))
  if (!isUniform)
    checkClusteringMerge(
      all.filter((restriction) => !reads || indexesFor(table, restriction).length === 0),
      filtering,
    )
  if (!isUniform && !filtering && !hasIndex) checkClusteringConditions(all, conditions)
  const ofKind = (...kinds: ColumnSchema["kind"][]): Restriction[] =>
    all.filter((restriction) => kinds.includes(kindOf(restriction)))
  const partition = ofKind("partition_key")
  const clustering = ofKind("clustering").sort((a, b) => firstPosition(a) - firstPosition(b))
  const others = ofKind("regular", "static")
  if (options.distinct === true && clustering.length > 0) throw new InvalidRequestError(DISTINCT_WHERE)

  const keys = keyRestrictions(table, partition, conditions, filtering, hasIndex)
  const prefix = clusteringPrefix(clustering)
  const rest = clustering.slice(prefix.length)
  const conditionsOf = (...kinds: ColumnSchema["kind"][]): CollectionCondition[] =>
    conditions.filter(({ column }) => kinds.includes(column.kind))
  const planning: Planning = {
    table,
    ann,
    hasIndex,
    filtering,
    token,
    partition: [...partition, ...conditionsOf("partition_key")],
    keysAreComplete: keys !== null,
    isRange: keys === null || (token !== null && !isUniform),
    clustering: [...clustering, ...conditionsOf("clustering")],
    clusteringIsPrefix: rest.length === 0 && conditionsOf("clustering").length === 0,
    others: [...others, ...conditionsOf("regular", "static")],
  }
  if (options.isStaticOnly === true && planning.clustering.length > 0)
    throw new InvalidRequestError("Cannot restrict clustering columns when selecting only static columns")
  if (
    isUniform &&
    !filtering &&
    !hasIndex &&
    planning.clustering.some((each) => each.kind === "like" || "column" in each)
  )
    throw new InvalidRequestError(CLUSTERING_NEEDS_FILTERING)
  if (ann !== null) checkAnn(planning)
  else if (reads) checkNoVectorRestriction(planning)
  if (rest.length > 0 && !filtering && !hasIndex) refuseGap(table, clustering)
  const usesIndex = checkFiltering(planning, clustering.length > 0, isUniform)
  if (usesIndex && partition.some(({ kind }) => kind === "in")) {
    throw new InvalidRequestError("Select on indexed columns and with IN clause for the PRIMARY KEY are not supported")
  }
  const grouped = { all, conditions, partition, clustering, others, keys, prefix, rest }
  return buildWhereClause(planning, grouped, usesIndex)
}

/** Adds NOT IN as plain filters, which never select slices. */
function withExclusions(
  where: WhereClause,
  exclusions: readonly Restriction[],
  options: WhereOptions,
  filtering: boolean,
): WhereClause {
  if (exclusions.length === 0) return where
  if ((options.ann ?? null) !== null) throw new InvalidRequestError("ANN ordering does not support NOT IN")
  if (!filtering) throw new InvalidRequestError(NEEDS_FILTERING)
  const kinds = exclusions.map(kindOf)
  return {
    ...where,
    filters: [...where.filters, ...exclusions],
    restrictsClustering: where.restrictsClustering || kinds.includes("clustering"),
    restrictsRegulars: where.restrictsRegulars || kinds.includes("regular"),
  }
}

function filteredBy(where: WhereClause, predicate: WherePredicate, filtering: boolean): WhereClause {
  if (!filtering) throw new InvalidRequestError(NEEDS_FILTERING)
  const kinds = predicate.columns.map(({ kind }) => kind)
  return {
    ...where,
    predicate,
    restrictsClustering: where.restrictsClustering || kinds.includes("clustering"),
    restrictsRegulars: where.restrictsRegulars || kinds.includes("regular"),
  }
}

/** The restrictions of a WHERE clause, grouped by the kind of column that they restrict. */
interface GroupedRestrictions {
  readonly all: readonly Restriction[]
  readonly conditions: readonly CollectionCondition[]
  readonly partition: readonly Restriction[]
  readonly clustering: readonly Restriction[]
  /** The restrictions on regular and static columns. */
  readonly others: readonly Restriction[]
  /** `partition` in key order if it names whole partition keys, otherwise null. */
  readonly keys: readonly KeyRestriction[] | null
  /** The leading part of `clustering` that selects slices of a partition. */
  readonly prefix: readonly KeyRestriction[]
  /** The remainder of `clustering`, which filters rows. */
  readonly rest: readonly Restriction[]
}

/** Chooses the index and the filters for restrictions that have passed validation. */
function buildWhereClause(
  { table, ann, token, isRange }: Planning,
  { all, conditions, partition, clustering, others, keys, prefix, rest }: GroupedRestrictions,
  usesIndex: boolean,
): WhereClause {
  const conditionKinds = conditions.map((condition) => condition.column.kind)
  const isOneRow =
    prefix.length > 0 &&
    prefix.every(({ kind }) => kind === "eq") &&
    prefix.reduce((sum, { columns }) => sum + columns.length, 0) === table.clustering.length
  const searchable = [...all, ...conditions]
  return {
    keys,
    token,
    isRange,
    clustering: prefix,
    conditions,
    predicate: null,
    usesIndex,
    index:
      !usesIndex || (keys !== null && (isOneRow || table.clustering.length === 0))
        ? null
        : chooseIndex(table, searchable, keys !== null),
    filters: [...(keys === null ? partition : []), ...rest, ...others],
    restrictsClustering: clustering.length > 0 || conditionKinds.includes("clustering"),
    restrictsRegulars:
      ann !== null ||
      others.some((restriction) => kindOf(restriction) === "regular") ||
      conditionKinds.includes("regular"),
    fixed: new Set(clustering.flatMap((restriction) => (restriction.kind === "eq" ? restriction.columns : []))),
  }
}

/** The inputs for deciding whether a query uses an index, filters rows or is rejected. */
interface Planning {
  readonly table: TableSchema
  readonly ann: ColumnSchema | null
  readonly hasIndex: boolean
  readonly filtering: boolean
  readonly token: TokenRestriction | null
  readonly partition: readonly Searchable[]
  readonly keysAreComplete: boolean
  readonly isRange: boolean
  readonly clustering: readonly Searchable[]
  /** True if all clustering restrictions can be expressed as slices of the partition. */
  readonly clusteringIsPrefix: boolean
  readonly others: readonly Searchable[]
}

/** Returns true if the query uses an index. Throws if it needs filtering and filtering is not allowed. */
function checkFiltering(planning: Planning, restrictsClustering: boolean, isUniform: boolean): boolean {
  const { table, ann, hasIndex, filtering, token, partition, keysAreComplete, clustering, clusteringIsPrefix, others } =
    planning
  const { isRange } = planning
  const filtersKeys = partition.length > 0 && !keysAreComplete
  // The restrictions that the primary key does not serve, so that an index or a filter must.
  const unserved: Searchable[] = []
  let usesIndex = hasIndex && ((partition.length === 0 && token === null) || filtersKeys)
  if (usesIndex || filtersKeys) pushAll(unserved, partition)
  if (hasIndex && !clusteringIsPrefix) usesIndex = true
  if (hasIndex && isRange && clustering.some((restriction) => indexesFor(table, restriction).length > 0))
    usesIndex = true
  if (usesIndex || !clusteringIsPrefix) pushAll(unserved, clustering)
  if (others.length > 0 || ann !== null) {
    if (hasIndex) usesIndex = true
    pushAll(unserved, others)
  }
  if (filtering) return usesIndex
  if (unserved.length > 0 || ann !== null) {
    const needed = isUniform ? withoutSharers(table, unserved) : unserved
    if (!usesIndex || !coversAll(table, needed, ann !== null)) throw new InvalidRequestError(NEEDS_FILTERING)
  } else if (isRange && restrictsClustering) throw new InvalidRequestError(NEEDS_FILTERING)
  return usesIndex
}

/**
 * Validates the restrictions of an ANN query. Each must be served by an index or by the primary key, because every
 * matching row's vector is compared.
 */
function checkAnn({ table, partition, keysAreComplete, clustering, clusteringIsPrefix, others }: Planning): void {
  const refuse = (): never => {
    throw new InvalidRequestError("ANN ordering by vector requires all restricted column(s) to be indexed")
  }
  if (partition.length > 0 && !keysAreComplete) refuse()
  const isIndexed = (restriction: Searchable): boolean => {
    const columns = "columns" in restriction ? restriction.columns : [restriction.column]
    return columns.every((column) => table.indexes.some((index) => index.column === column))
  }
  if (!others.every(isIndexed)) refuse()
  if (!clustering.every(isIndexed) && (!keysAreComplete || !clusteringIsPrefix)) refuse()
}

/** Rejects a restriction on an indexed vector column in a query without ANN ordering. */
function checkNoVectorRestriction({ table, others }: Planning): void {
  if (
    others.some(
      (restriction) => "columns" in restriction && isIndexedVector(table, restriction.columns[0] as ColumnSchema),
    )
  ) {
    throw new InvalidRequestError("Vector indexes only support ANN queries")
  }
}

function kindOf(restriction: Restriction): ColumnSchema["kind"] {
  return (restriction.columns[0] as ColumnSchema).kind
}
function firstPosition(restriction: Restriction): number {
  return (restriction.columns[0] as ColumnSchema).position
}

function collect(
  table: TableSchema,
  relation: Relation,
  context: TermContext,
  forWrite: boolean,
  into: Collector,
): void {
  switch (relation.kind) {
    case "comparison":
      return into.add(compileComparison(table, relation, context))
    case "in":
      return into.add(compileIn(table, relation, context))
    case "tupleComparison":
      return into.add(compileTupleComparison(table, relation, context))
    case "tupleIn":
      return into.add(compileTupleIn(table, relation, context))
    case "contains":
      return into.condition(compileContains(table, relation, context))
    case "notIn":
    case "tupleNotIn":
      return void into.exclusions.push(compileValueRelation(table, relation, context))
    case "notContains":
      return into.condition(compileContainsRelation(table, relation, context))
    case "element":
      return into.condition(compileElement(table, relation, context))
    case "token":
      return into.addToken(compileToken(table, relation, context), table)
    case "isNotNull":
      throw new InvalidRequestError(`Unsupported restriction: ${columnNamed(table, relation.column).name} IS NOT NULL`)
    case "like":
      return into.add(compileLike(table, relation, context, forWrite))
    case "predicate":
      return void into.predicates.push(relation.expression)
    case "customIndex":
      throw refuseExpression(table, relation.index.name)
  }
}

/** Collects restrictions, merging those on the same columns. */
class Collector {
  readonly exclusions: Restriction[] = []
  readonly conditions: CollectionCondition[] = []
  readonly predicates: Selectable[] = []
  token: TokenRestriction | null = null
  readonly #restrictions: Restriction[] = []
  /** The index of the first restriction of each column. */
  readonly #firstOf = new Map<ColumnSchema, number>()

  restrictions(): readonly Restriction[] {
    return this.#restrictions
  }

  condition(condition: CollectionCondition): void {
    this.conditions.push(condition)
  }

  add(restriction: Restriction): void {
    // Where LIKE is a filter, a column may have other restrictions too.
    if (restriction.kind === "like" && restriction.filter !== null) return void this.#restrictions.push(restriction)
    let index = this.#restrictions.length
    for (const column of restriction.columns) index = Math.min(index, this.#firstOf.get(column) ?? index)
    const existing = this.#restrictions[index]
    this.#restrictions[index] = existing === undefined ? restriction : merge(existing, restriction)
    for (const column of restriction.columns) this.#firstOf.set(column, index)
  }

  addToken(token: TokenRestriction, table: TableSchema): void {
    const name = table.partitionKey.map((column) => column.name).join(", ")
    const existing = this.token
    if (existing === null) {
      this.token = token
      return
    }
    if (existing.eq !== null || token.eq !== null)
      throw new InvalidRequestError(`${name} cannot be restricted by more than one relation if it includes an Equal`)
    if (existing.lower !== null && token.lower !== null)
      throw new InvalidRequestError(`More than one restriction was found for the start bound on ${name}`)
    if (existing.upper !== null && token.upper !== null)
      throw new InvalidRequestError(`More than one restriction was found for the end bound on ${name}`)
    this.token = { eq: null, lower: existing.lower ?? token.lower, upper: existing.upper ?? token.upper }
  }
}

const INCLUDED = { eq: "an Equal", in: "a IN", like: "a LIKE" } as const

function merge(existing: Restriction, added: Restriction): Restriction {
  const name = existing.columns
    .filter((column) => added.columns.includes(column))
    .map((column) => column.name)
    .join(" ,")
  if (existing.kind !== "slice")
    throw new InvalidRequestError(
      `${name} cannot be restricted by more than one relation if it includes ${INCLUDED[existing.kind]}`,
    )
  if (added.kind !== "slice")
    throw new InvalidRequestError(
      `Column "${name}" cannot be restricted by both an equality and an inequality relation`,
    )
  if (existing.columns[0] !== added.columns[0]) {
    throw new InvalidRequestError(
      `Column "${name}" cannot be restricted by two inequalities not starting with the same column`,
    )
  }
  if (existing.lower !== null && added.lower !== null)
    throw new InvalidRequestError(`More than one restriction was found for the start bound on ${name}`)
  if (existing.upper !== null && added.upper !== null)
    throw new InvalidRequestError(`More than one restriction was found for the end bound on ${name}`)
  // In `(a, b) > ... AND a < ...`, each bound keeps its own length, and the merged restriction has the longer list of
  // columns.
  const columns = existing.columns.length >= added.columns.length ? existing.columns : added.columns
  return { kind: "slice", columns, lower: existing.lower ?? added.lower, upper: existing.upper ?? added.upper }
}

function keyRestrictions(
  table: TableSchema,
  partition: readonly Restriction[],
  conditions: readonly CollectionCondition[],
  filtering: boolean,
  hasIndex: boolean,
): readonly KeyRestriction[] | null {
  if (partition.length === 0) return null
  if (partition.some(({ kind }) => kind === "like")) {
    if (!filtering && !hasIndex) throw new InvalidRequestError(NEEDS_FILTERING)
    return null
  }
  const byColumn = new Map(partition.map((restriction) => [restriction.columns[0], restriction]))
  const keys = table.partitionKey.map((column) => byColumn.get(column))
  const complete = keys.every((restriction) => restriction !== undefined && restriction.kind !== "slice")
  if (complete && !conditions.some((condition) => condition.column.kind === "partition_key"))
    return keys as KeyRestriction[]
  if (!filtering && !hasIndex) throw new InvalidRequestError(NEEDS_FILTERING)
  return null
}

/** Returns the leading restrictions that can be expressed as slices of a partition. */
function clusteringPrefix(sorted: readonly Restriction[]): readonly KeyRestriction[] {
  let position = 0
  const prefix: KeyRestriction[] = []
  for (const restriction of sorted) {
    if (firstPosition(restriction) !== position || restriction.kind === "like") break
    prefix.push(restriction)
    if (restriction.kind === "slice") break
    position += restriction.columns.length
  }
  return prefix
}

/** Unless filtering is allowed, rejects a restriction on a clustering column that follows one restricted by a range. */
function checkClusteringMerge(restrictions: readonly Restriction[], filtering: boolean): void {
  if (filtering) return
  let last: Restriction | null = null
  for (const restriction of restrictions) {
    if (kindOf(restriction) !== "clustering") continue
    const column = restriction.columns[0] as ColumnSchema
    const before: ColumnSchema | null = last === null ? null : (last.columns[0] as ColumnSchema)
    if (last !== null && before !== null) {
      if (last.kind === "slice" && column.position > before.position) {
        throw new InvalidRequestError(
          `Clustering column "${column.name}" cannot be restricted (preceding column "${before.name}" is restricted by a non-EQ relation)`,
        )
      }
      if (restriction.kind === "slice" && column.position < before.position) {
        throw new InvalidRequestError(
          `PRIMARY KEY column "${before.name}" cannot be restricted (preceding column "${column.name}" is restricted by a non-EQ relation)`,
        )
      }
    }
    if (before === null || column.position > before.position) last = restriction
  }
}

/** Rejects collection conditions such as CONTAINS on clustering columns, because they cannot be expressed as slices. */
function checkClusteringConditions(
  restrictions: readonly Restriction[],
  conditions: readonly CollectionCondition[],
): void {
  for (const { column } of conditions) {
    if (column.kind !== "clustering") continue
    const before = restrictions.find(
      (restriction) =>
        restriction.kind === "slice" &&
        kindOf(restriction) === "clustering" &&
        firstPosition(restriction) < column.position,
    )?.columns[0]
    if (before !== undefined)
      throw new InvalidRequestError(
        `Clustering column "${column.name}" cannot be restricted (preceding column "${before.name}" is restricted by a non-EQ relation)`,
      )
    throw new InvalidRequestError(
      "Clustering columns can only be restricted with CONTAINS with a secondary index or filtering",
    )
  }
}

function refuseGap(table: TableSchema, sorted: readonly Restriction[]): never {
  const restricted = sorted.flatMap((restriction) => restriction.columns)
  for (const [index, column] of restricted.entries()) {
    const expected = table.clustering[index] as ColumnSchema
    if (column.position > index)
      throw new InvalidRequestError(
        `PRIMARY KEY column "${column.name}" cannot be restricted as preceding column "${expected.name}" is not restricted`,
      )
  }
  throw new InvalidRequestError(NEEDS_FILTERING)
}
