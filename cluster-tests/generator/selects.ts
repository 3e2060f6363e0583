// Generates every form of SELECT: plain rows, aggregates, DISTINCT, GROUP BY, JSON and vector search.
import { nativeType } from "../../data/types/type-name.ts"
import type { Choices } from "./choices.ts"
import { indexHints } from "./dialect-statements.ts"
import { type Expression, Expressions } from "./expressions.ts"
import { type Fragment, cql, join } from "./fragment.ts"
import { type Model, type Table, columnsOf, nameOf, valueColumns } from "./model.ts"
import { RandomValues } from "./random-values.ts"
import { type Where, Wheres } from "./where.ts"
import { number } from "./writes.ts"

export interface Select {
  readonly table: Table
  readonly fragment: Fragment
  /** Whether the query names its partitions, so that the order of all its rows is defined. */
  readonly isOrdered: boolean
  /** Whether the first result columns are known to be the partition key. Defaults to false. */
  readonly showsPartitionKey?: boolean
  /** Whether repeating the query gives the same result, with any page size. */
  readonly isRepeatable: boolean
  /** Whether the query must run without paging, because Cassandra and Belvedere reject it otherwise. */
  readonly isUnpaged: boolean
}

interface Selection {
  readonly fragment: Fragment
  readonly isDeterministic: boolean
  readonly isAggregate: boolean
}

export class Selects {
  readonly #choices: Choices
  readonly #model: Model
  readonly #wheres: Wheres

  constructor(choices: Choices, model: Model) {
    this.#choices = choices
    this.#model = model
    this.#wheres = new Wheres(choices, model)
  }

  /** Returns a random SELECT. The model must have a table. */
  next(): Select {
    const choices = this.#choices
    const table = choices.one(this.#model.tables)
    const vectors = table.indexes.filter(
      ({ column, isStorageAttached }) => column.type.kind === "vector" && isStorageAttached,
    )
    return choices.weighted([
      [12, () => this.#rows(table)],
      [3, () => this.#groups(table)],
      [2, () => this.#partitions(table)],
      [
        vectors.length > 0 && !choices.profile.isComparable ? 3 : 0,
        () => this.#nearest(table, nameOf(choices.one(vectors).column)),
      ],
    ])()
  }

  #selection(table: Table, aggregates: boolean): Selection {
    const choices = this.#choices
    const json = choices.chance(10) ? "JSON " : ""
    if (!aggregates && choices.chance(25)) return { fragment: [`${json}*`], isDeterministic: true, isAggregate: false }
    const expressions = new Expressions(choices, this.#model, table)
    const selectors = choices.many(1, 4, () => expressions.any(0, aggregates))
    return selectionOf(json, selectors, (index) => (choices.chance(15) ? ` AS a${index}` : ""))
  }

  #rows(table: Table): Select {
    const choices = this.#choices
    const selection = this.#selection(table, choices.chance(25))
    const where = this.#wheres.any(table)
    const order = where.keys === "none" || where.usesIndex || !choices.chance(35) ? [] : this.#order(table, where)
    const perPartition =
      selection.isAggregate || !choices.chance(12)
        ? []
        : cql` PER PARTITION LIMIT ${number("int", choices.between(1, 3))}`
    return this.#whole(
      table,
      selection,
      where,
      cql`${order}${perPartition}`,
      order.length > 0 && where.keys === "several",
    )
  }

  #whole(
    table: Table,
    { fragment, isDeterministic }: Selection,
    where: Where,
    tail: Fragment,
    isUnpaged: boolean,
  ): Select {
    const condition = where.relations.length === 0 ? [] : cql` WHERE ${join(where.relations, " AND ")}`
    const limit = this.#choices.chance(20) ? cql` LIMIT ${number("int", this.#choices.between(1, 5))}` : []
    const filtering = where.filters ? " ALLOW FILTERING" : ""
    const isHinted = this.#choices.dialect.hasIndexHints && this.#choices.chance(where.usesIndex ? 20 : 1)
    const hints = isHinted ? indexHints(this.#choices, table) : ""
    const whole = cql`SELECT ${fragment} FROM ${table.name}${condition}${tail}${limit}${filtering}${hints}`
    return { table, fragment: whole, isOrdered: where.keys !== "none", isRepeatable: isDeterministic, isUnpaged }
  }

  /**
   * Returns an ORDER BY that starts at the first clustering column, or at the first that is not restricted to one
   * value. Its columns are either all in clustering order or all reversed.
   */
  #order(table: Table, where: Where): Fragment {
    const choices = this.#choices
    const clustering = columnsOf(table, "clustering")
    const from = choices.chance(50) ? 0 : Math.min(where.fixed, clustering.length)
    const columns = clustering.slice(from, from + choices.between(1, 3))
    if (columns.length === 0) return []
    const isBackwards = choices.chance(50)
    return cql` ORDER BY ${columns.map((column) => `${nameOf(column)} ${isBackwards === column.reversed ? "ASC" : "DESC"}`).join(", ")}`
  }

  #groups(table: Table): Select {
    const keys = [...columnsOf(table, "partition_key"), ...columnsOf(table, "clustering")]
    const count = this.#choices.between(columnsOf(table, "partition_key").length, keys.length)
    const where = this.#choices.chance(60) ? this.#wheres.byKey(table, true) : this.#wheres.partitions(table)
    const selection = this.#selection(table, true)
    const names = keys.slice(0, count).map(nameOf)
    const last = keys[count - 1]
    // Time columns can be grouped into intervals with floor().
    const isTime =
      last?.kind === "clustering" &&
      last.type.kind === "native" &&
      ["date", "timestamp", "timeuuid"].includes(last.type.name)
    if (isTime && this.#choices.chance(50))
      names.push(`floor(${names.pop()}, ${this.#choices.one(["1d", "2d", "1mo"])})`)
    return this.#whole(table, selection, where, cql` GROUP BY ${names.join(", ")}`, false)
  }

  #partitions(table: Table): Select {
    const choices = this.#choices
    const columns = [...columnsOf(table, "partition_key"), ...choices.some(columnsOf(table, "static"))]
    const fragment: Fragment = [`${choices.chance(20) ? "JSON " : ""}DISTINCT ${columns.map(nameOf).join(", ")}`]
    return this.#whole(
      table,
      { fragment, isDeterministic: true, isAggregate: false },
      this.#wheres.partitions(table),
      [],
      false,
    )
  }

  #nearest(table: Table, name: string): Select {
    const column = valueColumns(table).find((each) => nameOf(each) === name)
    const value = new RandomValues(this.#choices).of(column?.type ?? nativeType("int"))
    const selection = this.#selection(table, false)
    const limit = number("int", this.#choices.between(1, 5))
    const order = cql`ORDER BY ${name} ANN OF ${value}`
    const fragment = cql`SELECT ${selection.fragment} FROM ${table.name} ${order} LIMIT ${limit}`
    return { table, fragment, isOrdered: false, isRepeatable: false, isUnpaged: true }
  }
}

function selectionOf(json: string, selectors: readonly Expression[], alias: (index: number) => string): Selection {
  return {
    fragment: cql`${json}${join(
      selectors.map(({ fragment }, index) => cql`${fragment}${alias(index)}`),
      ", ",
    )}`,
    isDeterministic: selectors.every((each) => each.isDeterministic),
    isAggregate: selectors.some((each) => each.isAggregate),
  }
}
