// Translates a query from the inside out. Every expression keeps its type, so the columns of each subquery keep theirs.
import type { KeyspaceDescriptor, TableDescriptor, ViewSemantics } from "../../../data/schema/schema.ts"
import type { CqlType } from "../../../data/types/cql-type.ts"
import { nativeType, typeName } from "../../../data/types/type-name.ts"
import { findTable } from "../../catalog/edit.ts"
import { InvalidRequestError } from "../../errors.ts"
import { commonType } from "../../functions/common-type.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { CallItem, FromItem, SelectQuery, SetOperation, ViewQuery } from "../../language/ast-view-query.ts"
import { conditionOf } from "../../language/conditions.ts"
import { selectorsOf, starsOf } from "../../language/query-tree.ts"
import { constantType } from "../../terms/operators.ts"
import { typeBeside } from "../../expressions/sql-types.ts"
import { withoutTables } from "../query/query.ts"
import { ExpressionTypes, type Facts, UNKNOWN } from "./expression-types.ts"
import type { Column, Scope } from "./scope.ts"
import { castTo } from "./sql-expressions.ts"
import { type Definition, SqlSelect, type Translated, type Use } from "./sql-select.ts"
import { StoredColumns, columnsOfTable } from "./stored-columns.ts"

export class SqlQuery implements Definition {
  readonly types: ExpressionTypes
  readonly stored: StoredColumns
  readonly leavesOutNulls: boolean
  readonly #keyspace: KeyspaceDescriptor

  constructor(view: TableDescriptor, keyspace: KeyspaceDescriptor, dropsNulls: boolean) {
    this.types = new ExpressionTypes(view)
    this.stored = new StoredColumns(keyspace, view)
    this.leavesOutNulls = dropsNulls
    this.#keyspace = keyspace
  }

  subquery(query: ViewQuery, outer: Scope): Translated {
    return this.query(query, outer, {})
  }

  query(query: ViewQuery, outer: Scope, use: Use): Translated {
    if ("branches" in query) return this.#setOperation(query, outer, use)
    if ("rows" in query) {
      const rows = query.rows.map((row) => row.map((node) => this.#over(outer).expression(node)))
      const columns = (rows[0] ?? []).map((node, at) => ({ name: `column${at + 1}`, ...this.types.factsOf(node) }))
      return { query: { rows }, columns }
    }
    const conditions = query.where.map((each) => withoutTables(conditionOf(each)))
    const from = query.from && this.#item(query.from, [[], ...outer], conditions)
    const select = { ...query, from: from?.query ?? null }
    return new SqlSelect(select, [from?.columns ?? [], ...outer], this).translated(use)
  }

  #setOperation(query: SetOperation, outer: Scope, use: Use): Translated {
    const first = this.query(query.branches[0] as ViewQuery, outer, { ...use, isOutermost: false, isBranch: true })
    const positionOf = (key: Selectable | number): number =>
      typeof key === "number" ? key : first.columns.findIndex(({ name }) => key.kind === "column" && name === key.name)
    const later = { key: use.key?.map(positionOf) ?? [], isUnnamed: true, isBranch: true }
    const all = [first, ...query.branches.slice(1).map((each) => this.query(each, outer, later))]
    const listed = all.map(({ columns }) => columns.filter(({ isUnlisted }) => isUnlisted !== true))
    const columns = (listed[0] as Column[]).map(({ name }, at) => {
      const own = listed.map((each) => each[at] ?? UNKNOWN)
      const nodes = all.map(({ query: branch }) =>
        "from" in branch && starsOf(branch).length === 0 ? selectorsOf(branch)[at]?.selectable : undefined,
      )
      const [type, inSql] = [unifiedType(own, nodes, "cql"), unifiedType(own, nodes, "sql")]
      const differs = Boolean(type && inSql && typeName(type) !== typeName(inSql))
      return { name, type: type ?? null, isNullable: own.some(({ isNullable }) => isNullable), differs }
    })
    const branches = all.map(({ query: branch }) => {
      if (!("from" in branch) || starsOf(branch).length > 0) return branch
      const selectors = selectorsOf(branch).map((selector, at) => {
        const { name, type, differs } = columns[at] ?? {}
        const selectable = differs && type ? castTo(selector.selectable, type, this.types) : selector.selectable
        return selectable === selector.selectable ? selector : { ...selector, selectable, alias: name ?? null }
      })
      return { ...branch, selectors }
    })
    return { query: { ...query, branches }, columns }
  }

  /** The first level of `before` has the items to the left. `conditions` are those of the SELECT. */
  #item(item: FromItem, before: Scope, conditions: readonly Selectable[]): Translated<FromItem> {
    const { query, columns } =
      item.form === "join"
        ? this.#join(item, before, conditions)
        : item.form === "call"
          ? this.#call(item, before)
          : this.#rows(item, before, conditions)
    const table = item.alias ?? (item.form === "table" ? item.table.name : item.form === "call" ? item.name : undefined)
    if (item.form === "join" && table === undefined) return { query, columns }
    return {
      query,
      columns: columns.map((each, at) => ({
        isUnlisted: false,
        ...each,
        name: item.columnNames?.[at] ?? each.name,
        table,
      })),
    }
  }

  #rows(
    item: Extract<FromItem, { form: "table" | "query" }>,
    before: Scope,
    conditions: readonly Selectable[],
  ): Translated<FromItem> {
    const inner =
      item.form === "query" ? this.query(item.query, item.isLateral ? before : before.slice(1), { conditions }) : null
    const columns = inner?.columns ?? columnsOfTable(this.#table(item as Extract<FromItem, { form: "table" }>))
    const added = item.windows?.names.map((name) => ({ name, type: nativeType("timestamp"), isNullable: false })) ?? []
    const windows = item.windows && {
      windows: { ...item.windows, argument: this.#over([columns]).expression(item.windows.argument) },
    }
    return { query: { ...item, ...(inner && { query: inner.query }), ...windows }, columns: [...columns, ...added] }
  }

  #table({ table: { name } }: Extract<FromItem, { form: "table" }>): TableDescriptor {
    const table = findTable(this.#keyspace, name)
    if (table === null) throw new InvalidRequestError(`Base table '${name}' doesn't exist`)
    return table
  }

  #join(
    join: Extract<FromItem, { form: "join" }>,
    [siblings = [], ...outer]: Scope,
    conditions: readonly Selectable[],
  ): Translated<FromItem> {
    const left = this.#item(join.left, [siblings, ...outer], conditions)
    const right = this.#item(join.right, [[...siblings, ...left.columns], ...outer], conditions)
    const on = join.on && this.#over([[...left.columns, ...right.columns, ...siblings], ...outer]).expression(join.on)
    const side = ({ columns }: Translated<FromItem>, outerType: string): Column[] =>
      columns.map((each) =>
        [outerType, "full"].includes(join.joinType) ? { ...each, isNullable: true, isOuter: true } : each,
      )
    return {
      query: { ...join, left: left.query, right: right.query, ...(on && { on }) },
      columns: [...side(left, "right"), ...side(right, "left")],
    }
  }

  #call(item: CallItem, before: Scope): Translated<FromItem> {
    const args = item.arguments.map((node) => this.#over(before).expression(node))
    const parts = args.flatMap((node): (CqlType | null)[] => {
      const { type } = this.types.factsOf(node)
      if (item.name !== "unnest") return []
      return type?.kind === "map"
        ? [type.key, type.value]
        : [type?.kind === "list" || type?.kind === "set" ? type.element : null]
    })
    const values =
      parts.length > 0
        ? parts
        : [item.name === "generate_series" ? this.types.factsOf(args[0] as Selectable).type : null]
    const columns = [
      ...values.map((type) => ({ name: item.alias ?? item.name, type })),
      ...(item.hasOrdinality
        ? [{ name: "ordinality", type: nativeType(item.name === "unnest" && args.length === 1 ? "int" : "bigint") }]
        : []),
    ]
    return { query: { ...item, arguments: args }, columns: columns.map((each) => ({ ...each, isNullable: false })) }
  }

  #over(scope: Scope): SqlSelect {
    return new SqlSelect({ selectors: [], from: null, where: [], groupBy: [] } satisfies SelectQuery, scope, this)
  }
}

/** A literal takes the type of the other branches' columns, if it can. */
function unifiedType(
  columns: readonly Facts[],
  nodes: readonly (Selectable | undefined)[],
  semantics: ViewSemantics,
): CqlType | null {
  const common = (a: CqlType | null, b: CqlType): CqlType | null => a && commonType(a, b, { semantics })
  const constants = nodes.filter((node) => node?.kind === "constant")
  const fixed = columns.flatMap(({ type }, at) => (nodes[at]?.kind === "constant" ? [] : (type ?? [])))
  const known = fixed.length > 0 ? fixed : constants.map((node) => constantType(node, { semantics }))
  return constants.reduce(
    (type, node) => type && common(type, typeBeside(node, type, { semantics })),
    known.reduce(common, known[0] ?? null),
  )
}
