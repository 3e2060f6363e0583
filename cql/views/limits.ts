// Bounds the size of a new definition, because a node compiles it on its only thread. Most limits are checked on the
// syntax tree, before any other work. Views that exist or are restored are read from their descriptors, so no limit
// refuses them.
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { conjunctsOf } from "../language/conditions.ts"
import { joinsOf, leavesOf, selectsIn } from "../language/query-tree.ts"
import { expressionCql, visitNodes } from "../terms/expression-tree.ts"
import { atPosition } from "../language/source-spans.ts"

/** Compilation takes time in proportion to this count. A query of WITH counts once for each use. */
const MAX_NODES = 10_000
/** In one FROM. Each table can add a stage. */
const MAX_TABLES = 32
/** These lists form keys, and their items are compared with each other. */
const MAX_KEY_TERMS = 200
/** Each use of an alias, or of a column that a subquery computes, copies its expression. */
const MAX_EXPANDED_LENGTH = 250_000
/** A select list outgrows its tables only by repeating names. With `SELECT *, *`, each subquery doubles it. */
const MAX_REPEATED_NAMES = 2000

/** Counts the expressions that one compilation substitutes for names, which the syntax tree does not show. */
export class Expansions {
  #length = 0
  #repeatedNames = 0

  /** Counts a column of `*` whose name is already in its select list. Throws InvalidRequestError. */
  addRepeatedName(): void {
    if (++this.#repeatedNames <= MAX_REPEATED_NAMES) return
    throw new InvalidRequestError(
      `The stars of a materialized view cannot repeat more than ${MAX_REPEATED_NAMES} column names: list the columns that are needed`,
    )
  }

  /** Returns the length of the expression's text. Throws InvalidRequestError. */
  add(expression: Selectable): number {
    const { length } = expressionCql(expression)
    if ((this.#length += length) <= MAX_EXPANDED_LENGTH) return length
    throw new InvalidRequestError(
      `The aliases and whole rows of a materialized view cannot expand to more than ${MAX_EXPANDED_LENGTH} characters: use long expressions less often, or create several views`,
    )
  }
}

/** Throws InvalidRequestError. */
export function checkDefinitionSize(statement: CreateViewStatement): void {
  let count = 0
  const tally = (size: number): void => {
    if ((count += size) <= MAX_NODES) return
    throw new InvalidRequestError(
      `A materialized view cannot have more than ${MAX_NODES} names, constants and operators: create several views, or keep a long list of values in a table and join it`,
    )
  }
  visitNodes(statement as unknown as Selectable, (node) => {
    tally(1)
    if ("over" in node) checkTerms([...node.over.partitionBy, ...node.over.orderBy], "terms in OVER")
  })
  for (const query of selectsIn(statement.query)) {
    const { groupBy, distinctOn = [], orderBy = [], where } = query
    const items = leavesOf(query)
    const excess = items[MAX_TABLES]
    if (excess !== undefined)
      throw new InvalidRequestError(
        `A materialized view can join at most ${MAX_TABLES} tables, but has another${atPosition(excess)}: create several views`,
      )
    checkTerms(groupBy, "terms in GROUP BY or SELECT DISTINCT")
    checkTerms([...distinctOn, ...orderBy], "terms in DISTINCT ON and ORDER BY")
    const on = joinsOf(query).flatMap((step): readonly unknown[] =>
      step.on === undefined ? (step.using ?? []) : conjunctsOf(step.on),
    )
    if (items.filter(({ form }) => form !== "call").length > 1)
      checkTerms([...on, ...where], "conditions between ANDs in one join")
  }
  const { partitionKey, clustering } = statement.primaryKey
  tally(partitionKey.length + clustering.length + statement.clusteringOrder.length)
}

function checkTerms({ length }: readonly unknown[], what: string): void {
  if (length > MAX_KEY_TERMS)
    throw new InvalidRequestError(`A materialized view cannot have more than ${MAX_KEY_TERMS} ${what} (got ${length})`)
}
