// Resolves the tree of FROM into a chain of items, and the names that it provides.
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { Aliased, CallItem, FromItem, JoinItem, QueryItem, TableItem } from "../../language/ast-view-query.ts"
import { TRUE_NODE, conjunctsOf, sqlNode } from "../../language/conditions.ts"
import { atPosition, withSpanOf } from "../../language/source-spans.ts"
import { callNode, expressionCql } from "../../terms/expression-tree.ts"
import { callItem } from "../lower/set-calls.ts"
import { fullNameOf } from "../plan/join.ts"
import type { Output } from "../plan/operator.ts"
import {
  type Item,
  type Query,
  type Source,
  columnsOf,
  isReference,
  mapBranches,
  reference,
  referencesOf,
  selectOf,
  sourceOf,
} from "../query/query.ts"
import { isProduct } from "./direct.ts"
import { resolveExpression } from "./expressions.ts"
import type { Resolver, Use } from "./resolver.ts"
import {
  type Column,
  type Level,
  NO_NAMES,
  type Range,
  type Scope,
  columnIn,
  findColumn,
  joinedLevel,
} from "./scope.ts"
import { mayReturnArrays } from "./arrays.ts"
import { hasEqualRowKeys } from "../../functions/sql/equal-keys.ts"

/** A column that is added to a subquery, to tell whether an outer join found a row of it. */
const PRESENCE = "row$found"

interface Part {
  readonly items: readonly Item[]
  readonly level: Level
}

/** Methods throw InvalidRequestError. */
export class From {
  readonly level: Level
  readonly #items: readonly Item[]
  readonly #root: FromItem | null
  readonly #resolver: Resolver
  readonly #outer: Scope
  readonly #use: Use
  readonly #aliases: string[] = []
  /** The aliases of the subqueries that need PRESENCE. */
  readonly #counted = new Set<string>()

  /** `use` applies to its tables and subqueries. */
  constructor(root: FromItem | null, outer: Scope, use: Use, resolver: Resolver) {
    this.#root = root
    this.#resolver = resolver
    this.#outer = outer
    this.#use = use
    const { items, level } = root === null ? { items: [], level: NO_NAMES } : this.#part(root, NO_NAMES)
    this.#items = items
    this.level = { ...level, conditions: items.flatMap(({ on }) => on) }
  }

  /** REQUIRES: all expressions of the SELECT are resolved. */
  items(items = this.#items): Item[] {
    return items.map((item) => {
      if (item.isGroup !== true && !this.#counted.has(item.alias)) return item
      const rows = mapBranches(item.rows as Query, (each) =>
        item.isGroup
          ? { ...each, from: this.items(each.from) }
          : { ...each, columns: [...each.columns, { name: PRESENCE, node: TRUE_NODE }] },
      )
      return { ...item, rows }
    })
  }

  /** `before` has the items to the left, which LATERAL can name. */
  #part(item: FromItem, before: Level): Part {
    if (item.form === "call") return this.#call(item, before)
    if (item.form !== "join")
      return this.#withWindows(item, item.form === "table" ? this.#table(item) : this.#subquery(item, before))
    const { items, level } = this.#join(item, before)
    if (item.alias === undefined) return { items, level }
    const markers = (): Selectable[] =>
      [...level.ranges.values()].map(({ presence }) => callNode("nullif", [sqlNode("isNull", [presence()]), TRUE_NODE]))
    const range = { alias: item.alias, presence: (): Selectable => callNode("coalesce", markers()), isTable: false }
    return { items, level: { ...levelOf(item.alias, renamed(level.columns, item), range), aliases: level.aliases } }
  }

  #table(item: TableItem): Part {
    const { catalog, text } = this.#resolver
    const scan = catalog.named(item.table.name)
    const { columns, columnByName, partitionKey, clustering } = scan.table
    const written = item.alias ?? item.table.name
    const alias = this.#newAlias(written)
    const view = catalog.viewOf(scan)
    const key = [...partitionKey, ...clustering].map(({ name }) => name)
    const multiCell = columns.flatMap(({ name, type }) => (isMultiCell(type) ? name : []))
    const names = this.#resolver.columnsOf(scan, this.#use.isPositional || item.columnNames !== undefined)
    for (const { name, type } of columns) if (type.kind !== "native") this.#resolver.context.arrays.add(name)
    text.noteTable(item, names)
    const outputs = names.map((name) => {
      const type = item === this.#root && item.alias === undefined ? columnByName.get(name)?.type : undefined
      return {
        name,
        node: reference(alias, name),
        ...(type?.kind === "udt" && { fields: type.fields.map((each) => each.name) }),
      }
    })
    const rows = {
      table: item.table,
      key: view === null ? key : null,
      multiCell,
      ...(hasEqualRowKeys(scan.table) && { hasEqualKeys: true as const }),
      ...(view?.order && { order: view.order }),
    }
    const range = { alias, presence: (): Selectable => reference(alias, key[0] as string), isTable: true }
    return { items: [sourceOf(alias, rows)], level: levelOf(written, renamed(outputs, item), range) }
  }

  #subquery(item: QueryItem, before: Level): Part {
    const alias = this.#newAlias(item.alias ?? `subquery$${this.#aliases.length}`)
    const use = { ...this.#use, isPositional: this.#use.isPositional || item.columnNames !== undefined }
    const resolved = this.#resolver.resolve(item.query, item.isLateral ? [before, ...this.#outer] : this.#outer, use)
    const names = renamed(
      resolved.names.map((name) => ({ name })),
      item,
    ).map(({ name }) => name)
    const isRenamed = item.columnNames !== undefined && new Set(names).size === names.length
    const rows = isRenamed ? withColumnNames(resolved.rows, names) : resolved.rows
    const { arrays } = this.#resolver.context
    for (const [at, { name }] of columnsOf(rows).entries()) if (mayReturnArrays(rows, at, arrays)) arrays.add(name)
    const outputs = columnsOf(rows).map(({ name }, at) => ({ name: names[at] as string, node: reference(alias, name) }))
    const presence = (): Selectable => {
      this.#counted.add(alias)
      return reference(alias, PRESENCE)
    }
    return { items: [sourceOf(alias, rows)], level: levelOf(item.alias, outputs, { alias, presence, isTable: false }) }
  }

  #call(item: CallItem, before: Level): Part {
    const args = item.arguments.map((node) => resolveExpression(node, [before, ...this.#outer], this.#resolver))
    const { source, columns, presence } = callItem(
      withSpanOf(item, { ...item, arguments: args }),
      this.#resolver.context,
    )
    const range = {
      alias: source.alias,
      presence: (): Selectable => presence,
      isTable: false,
      isScalar: columns.length === 1 && item.fields === undefined,
    }
    if (item.name === "regexp_matches")
      for (const { field } of columns.flatMap(({ node }) => referencesOf(node)))
        this.#resolver.context.arrays.add(field)
    this.#aliases.push(source.alias)
    return { items: [source], level: levelOf(item.alias ?? item.name, renamed(columns, item), range) }
  }

  #withWindows({ windows }: TableItem | QueryItem, part: Part): Part {
    if (windows === undefined) return part
    const [source] = part.items as [Source]
    const [[name, range]] = [...part.level.ranges] as [[string, Range]]
    const unnest = {
      ...windows,
      argument: resolveExpression(windows.argument, [part.level, ...this.#outer], this.#resolver),
    }
    const added = windows.names.map((each) => ({ name: each, node: reference(source.alias, each) }))
    return { items: [{ ...source, unnest }], level: levelOf(name, [...range.columns, ...added], range) }
  }

  #join(join: JoinItem, before: Level): Part {
    const left = this.#part(join.left, before)
    const unnested = this.#withFirstUnnest(join, left)
    if (unnested !== null) return unnested
    const right = this.#part(join.right, joinedLevel(before, left.level))
    const { columns, equalities } = joinedColumns([left.level, before], right.level, join)
    const level = joinedLevel(left.level, right.level, columns)
    // Unlike in PostgreSQL, ON can also name the tables before a comma.
    const written = join.on && resolveExpression(join.on, [level, before, ...this.#outer], this.#resolver)
    const on =
      written === undefined ? equalities : conjunctsOf(written).filter((node) => expressionCql(node) !== "true")
    if (isProduct(join) && !right.items.some(({ keepsRight }) => keepsRight))
      return { items: [...left.items, ...right.items], level }
    const keepsRight = join.joinType === "right" || join.joinType === "full"
    const rows = selectOf({ from: right.items })
    if (keepsRight && referencesOf(rows).some(({ operand }) => left.level.aliases.includes(operand.name)))
      throw new InvalidRequestError(
        `A LATERAL subquery needs JOIN or LEFT JOIN, not RIGHT JOIN or FULL JOIN${atPosition(join.right)}`,
      )
    const item: Item =
      right.items.length === 1
        ? (right.items[0] as Item)
        : { ...sourceOf(this.#resolver.context.name("joined"), rows), isGroup: true }
    const isOuter = join.joinType === "left" || join.joinType === "full"
    const joined = { ...item, isOuter, on, ...(keepsRight && { keepsRight }), ...(join.using && { using: join.using }) }
    return { items: [...left.items, joined], level }
  }

  /** An UNNEST of the first table becomes a part of it, and keeps its names, which may be those of key columns. */
  #withFirstUnnest(join: JoinItem, left: Part): Part | null {
    const [source] = left.items as [Item]
    const { right } = join
    if (right.form !== "call" || right.name !== "unnest" || right.arguments.length !== 1) return null
    if (this.#aliases.length > 1 || source.unnest !== undefined || !isProduct(join)) return null
    const { alias = right.name, columnNames = [alias], hasOrdinality } = right
    const names = hasOrdinality && columnNames.length === 1 ? [...columnNames, "ordinality"] : columnNames
    const argument = resolveExpression(right.arguments[0] as Selectable, [left.level, ...this.#outer], this.#resolver)
    const isTaken = left.level.columns.some(({ name }) => names.includes(name))
    if (isTaken || referencesOf(argument).length === 0) return null
    const added = names.map((name) => ({ name, node: reference(source.alias, name) }))
    const range = {
      alias: source.alias,
      presence: (): Selectable => (added.at(-1) as Output).node,
      isTable: false,
      isScalar: added.length === 1,
    }
    const elements = { ...levelOf(alias, added, range), aliases: [] }
    // A view cannot store the non-frozen column that it unnests without a stage, so `*` omits it.
    const omitted =
      "table" in source.rows && isReference(argument) && source.rows.multiCell.includes(argument.field)
        ? argument.field
        : null
    const level = { ...joinedLevel(left.level, elements), ...(omitted !== null && { outsideStar: argument }) }
    return { items: [{ ...source, unnest: { argument, hasOrdinality, names } }], level }
  }

  #newAlias(wanted: string): string {
    let alias = wanted
    while (this.#aliases.includes(alias) || this.#outer.some(({ aliases }) => aliases.includes(alias))) alias += "$"
    this.#aliases.push(alias)
    return alias
  }
}

/** Renames the first columns. Their spellings, which may use the old names, are dropped. */
export function withColumnNames(query: Query, names: readonly string[]): Query {
  return mapBranches(query, ({ spellings: _, ...select }) => ({
    ...select,
    columns: select.columns.map(({ name, node }, at) => ({ name: names[at] ?? name, node })),
  }))
}

function levelOf(name: string | undefined, outputs: readonly Output[], range: Omit<Range, "columns">): Level {
  const columns = outputs.map((each) => ({
    ...each,
    text: name === undefined ? quoteIdentifier(each.name) : fullNameOf(name, each.name),
  }))
  return { ranges: new Map(name === undefined ? [] : [[name, { ...range, columns }]]), columns, aliases: [range.alias] }
}

function renamed<Named extends { readonly name: string }>(columns: readonly Named[], item: Aliased): Named[] {
  const { columnNames: names = [], alias } = item
  if (names.length > columns.length)
    throw new InvalidRequestError(
      `${alias}${atPosition(item)} has ${columns.length} columns, but ${names.length} names for them`,
    )
  return columns.map((each, at) => ({ ...each, name: names[at] ?? each.name }))
}

/** USING and NATURAL merge the columns that they compare. */
function joinedColumns(
  scope: readonly [Level, Level],
  right: Level,
  { using = [], isNatural, joinType }: JoinItem,
): { columns: Column[]; equalities: Selectable[] } {
  const [left] = scope
  const names = isNatural
    ? left.columns.map(({ name }) => name).filter((name) => findColumn(right.columns, name))
    : using
  const pairs = names.map((name) => {
    const [a, b] = [columnIn(scope, name), findColumn(right.columns, name)]
    if (a === undefined || b === undefined)
      throw new InvalidRequestError(`Column ${quoteIdentifier(name)} of USING must be on both sides of the join`)
    const node = joinType === "full" ? callNode("coalesce", [a.node, b.node]) : joinType === "right" ? b.node : a.node
    return { column: { name, node, text: quoteIdentifier(name) }, equality: sqlNode("=", [a.node, b.node]) }
  })
  const others = [...left.columns, ...right.columns].filter(({ name }) => !names.includes(name))
  return {
    columns: [...pairs.map(({ column }) => column), ...others],
    equalities: pairs.map(({ equality }) => equality),
  }
}
