// Collects the restrictions of a WHERE clause in a dialect with uniform restrictions. Each relation is checked against
// the earlier ones as it is added, so the first wrong relation decides the error.
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { operatorText } from "../terms/relation-text.ts"
import type { TermContext } from "../terms/term.ts"
import { type ColumnUse, RelationConflicts } from "./relation-conflicts.ts"
import { type Searchable, indexesFor } from "./select-index.ts"
import { compileLike } from "./select-like.ts"
import {
  type CollectionCondition,
  type Restriction,
  type TokenRestriction,
  refuseExpression,
} from "./select-restriction.ts"
import {
  compileContainsRelation,
  compileElementRelation,
  compileTokenRelation,
  compileValueRelation,
} from "./uniform-relation.ts"

type SliceRestriction = Extract<Restriction, { kind: "slice" }>

export class UniformCollector {
  readonly conditions: CollectionCondition[] = []
  readonly predicates: Selectable[] = []
  token: TokenRestriction | null = null
  readonly #table: TableSchema
  readonly #context: TermContext
  readonly #allowsFiltering: boolean
  readonly #restrictions: Restriction[] = []
  readonly #conflicts = new RelationConflicts()
  readonly #tokenConflicts = new RelationConflicts()
  /** The clustering columns at which relations start, and whether all of those relations are slices. */
  readonly #starts = new Map<ColumnSchema, boolean>()
  #lastStart: ColumnSchema | null = null

  constructor(table: TableSchema, allowsFiltering: boolean, context: TermContext) {
    this.#table = table
    this.#allowsFiltering = allowsFiltering
    this.#context = context
  }

  /** Returns the restrictions, with the bounds and gaps of each column merged into one slice. */
  restrictions(): readonly Restriction[] {
    const groups = Map.groupBy(this.#restrictions, (each) => (each.kind === "slice" ? each.columns[0] : each))
    return [...groups.values()].flatMap((group) =>
      group.length === 1 ? group : mergeSlices(group as SliceRestriction[]),
    )
  }

  add(relation: Relation): void {
    const table = this.#table
    const context = this.#context
    switch (relation.kind) {
      case "contains":
      case "notContains":
        return this.#restrict(relation, compileContainsRelation(table, relation, context))
      case "element":
        return this.#restrict(relation, compileElementRelation(table, relation, context))
      case "like":
        return this.#restrict(relation, compileLike(table, relation, context, false))
      case "token":
        return this.#restrictToken(relation, compileTokenRelation(table, relation, context))
      case "predicate":
        return void this.predicates.push(relation.expression)
      case "isNotNull":
        throw new InvalidRequestError(`Unsupported restriction: ${quoteIdentifier(relation.column)} IS NOT NULL`)
      case "customIndex":
        throw refuseExpression(table, relation.index.name)
      default:
        return this.#restrict(relation, compileValueRelation(table, relation, context))
    }
  }

  #restrictToken(relation: Relation, { eq, lower, upper }: TokenRestriction): void {
    this.#tokenConflicts.add({
      kind: eq === null ? "slice" : "eq",
      columns: this.#table.partitionKey,
      bounds: boundsOf(relation),
    })
    this.token = { eq, lower: this.token?.lower ?? lower, upper: this.token?.upper ?? upper }
  }

  #restrict(relation: Relation, restriction: Searchable): void {
    const columns = "columns" in restriction ? restriction.columns : [restriction.column]
    this.#conflicts.add({ kind: restriction.kind, columns, bounds: boundsOf(relation) })
    if (columns[0]?.kind === "clustering" && !this.#allowsFiltering) this.#checkNotAfterSlice(columns[0], restriction)
    if ("columns" in restriction) this.#restrictions.push(restriction)
    else this.conditions.push(restriction)
  }

  /** Without filtering or an index, a slice must be on the last of the restricted clustering columns. */
  #checkNotAfterSlice(start: ColumnSchema, restriction: Searchable): void {
    const last = this.#lastStart ?? start
    const isSlice = restriction.kind === "slice"
    this.#starts.set(start, isSlice && this.#starts.get(start) !== false)
    this.#lastStart = start.position > last.position ? start : last
    if (indexesFor(this.#table, restriction).length > 0) return
    if (start.position > last.position && this.#starts.get(last) === true) throw afterSlice("Clustering", start, last)
    if (start.position >= last.position || !isSlice) return
    const next = this.#table.clustering.slice(start.position + 1).find((column) => this.#starts.has(column))
    throw afterSlice("PRIMARY KEY", next ?? last, start)
  }
}

function afterSlice(what: string, column: ColumnSchema, sliced: ColumnSchema): InvalidRequestError {
  return new InvalidRequestError(
    `${what} column "${column.name}" cannot be restricted (preceding column "${sliced.name}" is restricted by a non-EQ relation)`,
  )
}

/** The first half of a BETWEEN stands for both of its bounds. */
function boundsOf(relation: Relation): ColumnUse["bounds"] {
  if (!("operator" in relation)) return []
  const isLower = relation.operator.startsWith(">")
  if (operatorText(relation) === "BETWEEN") return isLower ? ["start", "end"] : []
  return isLower ? ["start"] : relation.operator.startsWith("<") ? ["end"] : []
}

function mergeSlices(slices: readonly SliceRestriction[]): SliceRestriction {
  const gaps = slices.flatMap(({ excluded }) => excluded ?? [])
  return {
    kind: "slice",
    columns: slices.reduce((a, b) => (b.columns.length > a.columns.length ? b : a)).columns,
    lower: slices.find(({ lower }) => lower !== null)?.lower ?? null,
    upper: slices.find(({ upper }) => upper !== null)?.upper ?? null,
    excluded:
      gaps.length === 0 ? undefined : (values, isFilter) => gaps.flatMap((excluded) => excluded(values, isFilter)),
  }
}
