// The first pass: turns the syntax tree of a definition into a Query (query/query.ts). Only this folder interprets names,
// aliases, positions and `*`. Each SELECT is flattened as soon as it is resolved (lower/flatten.ts).
import { declaredColumns } from "../../../data/schema/declared-columns.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import type { SetOperation, ValuesQuery, ViewQuery } from "../../language/ast-view-query.ts"
import { tablesIn } from "../../language/query-tree.ts"
import { atPosition } from "../../language/source-spans.ts"
import { type Key, withKeyNames } from "../bind/key.ts"
import { twoColumns } from "../bind/select.ts"
import { MAX_VALUES_ROWS, valuesQuery } from "../lower/set-calls.ts"
import { branchesOf, combinedQuery } from "../lower/set-operators.ts"
import type { Scan } from "../plan/scan.ts"
import { Context } from "../query/context.ts"
import { type Query, columnsOf, keyOf, reference } from "../query/query.ts"
import { isDirect } from "./direct.ts"
import { resolveExpression } from "./expressions.ts"
import { withColumnNames } from "./from.ts"
import { QueryText } from "./query-text.ts"
import type { Catalog, Resolved, Resolver, Use } from "./resolver.ts"
import { NO_NAMES, type Scope, findColumn } from "./scope.ts"
import { resolveSelect } from "./select.ts"

/** Methods throw InvalidRequestError. */
export class DefinitionResolver implements Resolver {
  readonly catalog: Catalog
  readonly context: Context
  readonly text: QueryText
  readonly #statement: CreateViewStatement

  constructor(statement: CreateViewStatement, catalog: Catalog) {
    this.#statement = statement
    this.catalog = catalog
    this.context = new Context(catalog.preview?.isSelect !== true && isDirect(statement.query))
    this.text = new QueryText(statement)
  }

  definition(): { query: Query; key: Key } {
    const { query: written, columnNames = [], view } = this.#statement
    const resolved = this.resolve(written, [], { isPositional: columnNames.length > 0, isOutermost: true })
    const names = resolved.names.map((name, at) => columnNames[at] ?? name)
    if (columnNames.length > names.length)
      throw new InvalidRequestError(
        `The column list of a materialized view has ${columnNames.length} names for ${names.length} columns`,
      )
    const isListed = columnNames.length > 0
    const repeated = names.find((name, at) =>
      isListed ? names.indexOf(name) < at : name !== columnsOf(resolved.rows)[at]?.name,
    )
    const { preview } = this.catalog
    if (repeated !== undefined && (isListed || preview === undefined)) throw twoColumns(view.name, repeated)
    const rows = isListed ? withColumnNames(resolved.rows, names) : resolved.rows
    const query = preview?.rewrite(rows, names) ?? rows
    return { query, key: withKeyNames(this.#statement, (name) => this.#keyName(name, { ...resolved, names })) }
  }

  /** Returns the text from which the view can be created again. REQUIRES: the query has been resolved. */
  queryText(): string {
    return this.catalog.preview === undefined ? this.text.written() : this.#statement.queryText
  }

  resolve(query: ViewQuery, outer: Scope, use: Use): Resolved {
    if ("branches" in query) return this.#setOperation(query, outer)
    return "rows" in query ? this.#values(query, outer) : resolveSelect(query, outer, use, this)
  }

  columnsOf(scan: Scan, isPositional: boolean): readonly string[] {
    const view = this.catalog.viewOf(scan)
    if (view !== null || !isPositional) return view?.listed ?? scan.names
    // Two tables with the same columns must agree on their order, although only one of them may have recorded it.
    const unknown = [scan, ...tablesIn(this.#statement.query).map(({ name }) => this.catalog.named(name))].find(
      (each) =>
        this.catalog.viewOf(each) === null &&
        declaredColumns(each.table) === null &&
        each.names.join() === scan.names.join(),
    )
    if (unknown === undefined) return declaredColumns(scan.table) as string[]
    if (scan.names.length > 1)
      this.context.warnings.add(
        `The columns of table ${scan.table.name} are matched by position as (${scan.names.join(", ")}), because ${unknown.table.name} was created by a release ` +
          "that did not record the order of CREATE TABLE. List the columns instead of * to choose their order",
      )
    return scan.names
  }

  #setOperation({ setOperator, branches }: SetOperation, outer: Scope): Resolved {
    const resolved = branches.map((each, branch) =>
      this.resolve(each, outer, { isPositional: true, isMerged: true, branch }),
    )
    const queries = resolved.map(({ rows }) => rows)
    const rows = this.context.isDirect
      ? { branches: queries.flatMap(branchesOf) }
      : combinedQuery(setOperator, queries, this.context)
    return { ...(resolved[0] as Resolved), rows }
  }

  #values(query: ValuesQuery, outer: Scope): Resolved {
    if (query.rows.length > MAX_VALUES_ROWS)
      throw new InvalidRequestError(
        `VALUES${atPosition(query)} cannot have more than ${MAX_VALUES_ROWS} rows: keep them in a table`,
      )
    if (new Set(query.rows.map(({ length }) => length)).size > 1)
      throw new InvalidRequestError(`The rows of VALUES${atPosition(query)} must all have the same length`)
    const values = query.rows.map((row) => row.map((node) => resolveExpression(node, [NO_NAMES, ...outer], this)))
    const rows = valuesQuery(values, this.context)
    return { rows, names: rows.columns.map(({ name }) => name), level: NO_NAMES, selected: [] }
  }

  /** Replaces `t.a` with the name under which the view selects it. Over a join, placement can add it otherwise. */
  #keyName(written: string, { names, level, selected }: Resolved): string {
    const qualified = this.#statement.qualifiedKeys.find(({ name }) => name === written)
    if (qualified === undefined) return written
    const { table, column } = qualified
    const range = level.ranges.get(table)
    if (range === undefined && level.ranges.size > 0)
      throw new InvalidRequestError(
        `Undefined column name ${written}: the table in FROM is called ${[...level.ranges.keys()].join(" or ")}`,
      )
    const node = range && (findColumn(range.columns, column)?.node ?? reference(range.alias, column))
    const at = selected.findIndex((each) => node !== undefined && keyOf(each.node) === keyOf(node))
    const isOfJoin = range === undefined ? tablesIn(this.#statement.query).length > 1 : level.aliases.length > 1
    return names[at] ?? (isOfJoin ? written : column)
  }
}
