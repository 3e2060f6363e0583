// Generates views with query_rewrite = true, and SELECTs on their base tables that the views can serve or only just
// cannot.
import { numericName } from "../../cql/values/numbers.ts"
import { referencesDuration } from "../../cql/values/types.ts"
import { isMultiCell } from "../../data/types/cql-type.ts"
import { keyFormOf } from "../../data/types/key-form.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { Choices } from "./choices.ts"
import { Expressions } from "./expressions.ts"
import { type Fragment, LITERAL, cql, join, write } from "./fragment.ts"
import { type Column, type Model, type RewriteView, type Table, columnsOf, keyColumns, nameOf } from "./model.ts"
import type { SchemaChange } from "./schema-changes.ts"
import type { Select } from "./selects.ts"
import { number } from "./writes.ts"

const MAX_VIEWS_PER_TABLE = 3
const RANGES = ["<", "<=", ">", ">="] as const

type Aggregate = NonNullable<RewriteView["aggregates"]>[number]

export class RewriteViews {
  readonly #choices: Choices
  readonly #model: Model

  constructor(choices: Choices, model: Model) {
    this.#choices = choices
    this.#model = model
  }

  /**
   * Returns a CREATE MATERIALIZED VIEW, or null if the table cannot have another such view. With `isUsual` the view is
   * the typical kind: it is partitioned by one regular column and keeps the table's key order, so most queries on that
   * column are rewritten.
   */
  create(table: Table, isUsual = false): SchemaChange | null {
    const choices = this.#choices
    if (table.isCounter || this.#model.rewriteViewsOf(table).length >= MAX_VIEWS_PER_TABLE) return null
    // Skip indexed columns, because a condition on one is never rewritten.
    const isIndexed = (column: Column): boolean => table.indexes.some((index) => index.column === column)
    const candidates = scalarColumns(table).filter((column) => !isIndexed(column))
    const searchable = candidates.filter(hasOneEncoding)
    const [first, second] = choices.shuffled(isUsual && searchable.length > 0 ? searchable : candidates)
    const isFiltered = !isUsual && second !== undefined && choices.chance(25)
    const operator = choices.one(["=", ...RANGES])
    const filter = isFiltered ? { column: second, operator, value: choices.one(second.pool) } : null
    const hasSecond = !isUsual && !isFiltered && choices.chance(25)
    const added = [first, hasSecond ? second : undefined].filter((each) => each !== undefined)
    const key = this.#key(table, added, isUsual)
    const hasGroups = !isUsual && choices.chance(50)
    const groupKey = choices.chance(50) ? key : choices.one([keyColumns(table), added])
    const view: RewriteView = {
      name: this.#model.name("x"),
      table,
      key: hasGroups ? groupKey.slice(0, choices.between(0, 3)) : key,
      partitionColumns: isUsual || choices.chance(70) ? 1 : 2,
      filter,
      aggregates: hasGroups ? this.#aggregates(table) : null,
    }
    const definition = hasGroups ? groupsDefinition(view) : this.#rowsDefinition(view, isUsual)
    const text = `CREATE MATERIALIZED VIEW ${view.name} AS ${definition} query_rewrite = true`
    return { text, accepted: () => void this.#model.rewriteViews.push(view) }
  }

  /**
   * Returns the view's key. It is usually a new column followed by the table's key, as users write it, and otherwise in
   * random order.
   */
  #key(table: Table, added: readonly Column[], isUsual: boolean): Column[] {
    const [first, ...others] = added
    const key = [...(first === undefined ? [] : [first]), ...keyColumns(table), ...others]
    return isUsual || this.#choices.chance(50) ? key : this.#choices.shuffled(key)
  }

  #aggregates(table: Table): Aggregate[] {
    const choices = this.#choices
    const numbers = scalarColumns(table).filter(({ type }) => numericName(type) !== null)
    const ofColumn = choices
      .some(scalarColumns(table))
      .slice(0, 2)
      .map((column): Aggregate => {
        const name = choices.one(["min", "max", "count", ...(numbers.includes(column) ? ["sum", "avg"] : [])])
        return choices.chance(85) ? () => `${name}(${nameOf(column)})` : () => `max(writetime(${nameOf(column)}))`
      })
    const [a, b] = [choices.maybe(numbers), choices.maybe(numbers)]
    if (a === null || b === null) return [() => "count(*)", ...ofColumn]
    // These ratios fail for some rows or groups, by dividing by zero.
    const ratios = [() => `sum(${nameOf(a)} / ${nameOf(b)})`, () => `sum(${nameOf(a)}) / min(${nameOf(b)})`]
    return choices.shuffled([() => "count(*)", ...ofColumn, choices.one(ratios)])
  }

  /**
   * Returns the definition of a view without aggregates. It ends in WITH or AND, so that the caller can append the last
   * option.
   */
  #rowsDefinition(view: RewriteView, isUsual: boolean): string {
    const choices = this.#choices
    const { table, key, partitionColumns } = view
    const hasAliases = choices.chance(25)
    const nameInView = (column: Column): string => nameOf({ name: hasAliases ? `a_${column.name}` : column.name })
    const selectors = columnsOf(table, "partition_key", "clustering", "regular").map((column) =>
      hasAliases ? `${nameOf(column)} AS ${nameInView(column)}` : nameOf(column),
    )
    const clustering = key.slice(partitionColumns)
    const primaryKey = [`(${key.slice(0, partitionColumns).map(nameInView).join(", ")})`, ...clustering.map(nameInView)]
    const directions = clustering.map((column) => `${nameInView(column)} ${choices.one(["ASC", "DESC"])}`)
    const hasOrder = !isUsual && directions.length > 0 && choices.chance(50)
    const order = hasOrder ? ` CLUSTERING ORDER BY (${directions.join(", ")}) AND` : ""
    const from = `FROM ${table.name}${whereOf(view)}`
    return `SELECT ${selectors.join(", ")} ${from} PRIMARY KEY (${primaryKey.join(", ")}) WITH${order}`
  }

  /** Returns a SELECT aimed at one of the rewrite views. At least one must exist. */
  select(): Select {
    const choices = this.#choices
    // Prefer the table with the most rows, whose views were created first.
    const { rewriteViews } = this.#model
    const view = choices.one(choices.chance(60) ? rewriteViews.slice(0, 3) : rewriteViews)
    const { table, aggregates } = view
    const operators = this.#operators(view)
    const partition = columnsOf(table, "partition_key")
    const isOrdered = partition.every((column) => ["=", "IN"].includes(operators.get(column) ?? ""))
    const relations = [...operators].map(([column, operator]) => this.#relation(view, column, operator))
    const where = relations.length === 0 ? [] : cql` WHERE ${join(choices.shuffled(relations), " AND ")}`
    // A view with a boolean partition key misses a true that is not encoded as the byte 1, so it is used only for
    // queries that the base table rejects. ALLOW FILTERING avoids that case.
    const hasBooleanKey = view.key.some(({ type }) => typeName(type) === "boolean")
    // The same applies to a view whose groups merge base partitions with equal keys, such as 1.5 and 1.50.
    const mergesPartitions = aggregates !== null && !partition.every(hasOneEncoding)
    const filtering = hasBooleanKey || mergesPartitions || choices.chance(85) ? " ALLOW FILTERING" : ""
    const common = { table, isOrdered, isUnpaged: false }
    if (aggregates !== null) {
      const grouped = view.key
        .filter((column) => operators.get(column) !== "=" || (column.kind !== "regular" && choices.chance(30)))
        .map(nameOf)
      const selectors = [...grouped, ...choices.some(aggregates, 1).map((aggregate) => aggregate())].join(", ")
      const groupBy = grouped.length === 0 ? "" : ` GROUP BY ${grouped.join(", ")}`
      const fragment = cql`SELECT ${selectors} FROM ${table.name}${where}${groupBy}${filtering}`
      return { ...common, fragment, isRepeatable: true }
    }

    const expressions = new Expressions(choices, this.#model, table)
    const isAggregating = choices.chance(15)
    const selectors = choices.many(1, 2, () => expressions.any(0, isAggregating))
    const keys = isAggregating ? [] : keyColumns(table).map((column): Fragment => [nameOf(column)])
    const selection = join([...keys, ...selectors.map(({ fragment }) => fragment)], ", ")
    const json = choices.chance(10) ? "JSON " : ""
    const tail = isOrdered && choices.chance(50) ? this.#orderAndLimit(table) : []
    return {
      ...common,
      fragment: cql`SELECT ${json}${selection} FROM ${table.name}${where}${tail}${filtering}`,
      isRepeatable: selectors.every(({ isDeterministic }) => isDeterministic),
      showsPartitionKey: !isAggregating && json === "",
    }
  }

  /** Chooses the columns to restrict, with an operator for each: those that the view requires, and some others. */
  #operators({ table, key, partitionColumns, filter, aggregates }: RewriteView): Map<Column, string> {
    const choices = this.#choices
    const operators = new Map<Column, string>()
    // The base table can group only by its primary key, so the other columns of a group's key are usually restricted to
    // one value.
    const listPercent = aggregates === null ? 20 : 5
    const isKeyed = aggregates === null && choices.chance(35)
    if (isKeyed) for (const column of columnsOf(table, "partition_key")) operators.set(column, "=")
    key.forEach((column, index) => {
      // Cassandra rejects IN on only a part of the partition key.
      const named = choices.chance(listPercent) && column.kind !== "partition_key" ? "IN" : "="
      if (index < partitionColumns) operators.set(column, named)
      else if (!operators.has(column) && (column.kind === "regular" || choices.chance(20))) {
        operators.set(column, choices.chance(aggregates === null ? 50 : 90) ? named : choices.one(RANGES))
      }
    })
    if (filter !== null) operators.set(filter.column, choices.chance(80) ? filter.operator : choices.one(RANGES))
    const other = aggregates === null && choices.chance(15) ? choices.maybe(scalarColumns(table)) : null
    if (other !== null && !operators.has(other)) operators.set(other, choices.one(["=", ...RANGES]))
    return operators
  }

  #relation({ filter }: RewriteView, column: Column, operator: string): Fragment {
    const choices = this.#choices
    const list = (): Fragment =>
      join(
        choices.many(1, 3, () => [choices.one(column.pool)]),
        ", ",
      )
    if (operator === "IN") return cql`${nameOf(column)} IN (${list()})`
    const value = filter?.column === column && choices.chance(80) ? filter.value : choices.one(column.pool)
    return cql`${nameOf(column)} ${operator} ${value}`
  }

  #orderAndLimit(table: Table): Fragment {
    const choices = this.#choices
    const [first] = columnsOf(table, "clustering")
    if (first === undefined) return []
    const limit = choices.chance(60) ? cql` LIMIT ${number("int", choices.between(1, 5))}` : []
    return cql` ORDER BY ${nameOf(first)} ${choices.one(["ASC", "DESC"])}${limit}`
  }
}

/** Returns the definition of an aggregate view. It ends in WITH, so that the caller can append the options. */
function groupsDefinition(view: RewriteView): string {
  const { table, key, partitionColumns, aggregates } = view
  const names = key.map(nameOf)
  const selectors = [...names, ...(aggregates ?? []).map((aggregate, index) => `${aggregate()} AS a${index}`)]
  const primaryKey = [`(${names.slice(0, partitionColumns).join(", ")})`, ...names.slice(partitionColumns)].join(", ")
  const groups = key.length === 0 ? "" : ` GROUP BY ${names.join(", ")} PRIMARY KEY (${primaryKey})`
  return `SELECT ${selectors.join(", ")} FROM ${table.name}${whereOf(view)}${groups} WITH`
}

function whereOf({ filter }: RewriteView): string {
  if (filter === null) return ""
  return write(cql` WHERE ${nameOf(filter.column)} ${filter.operator} ${filter.value}`, LITERAL).text
}

/** Whether equal values have the same bytes. If not, query rewrite avoids a view that is partitioned by the column. */
function hasOneEncoding({ type }: Column): boolean {
  return keyFormOf(type) === null
}

/** Returns the regular columns that are comparable and can be part of a key. */
function scalarColumns(table: Table): Column[] {
  return columnsOf(table, "regular").filter(({ type }) => !isMultiCell(type) && !referencesDuration(type))
}
