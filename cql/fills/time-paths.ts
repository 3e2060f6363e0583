// Follows a column of a view through its plans to the column of a table that it is computed from.
//
// A path has only steps of one variable that keep the order of times, such as a rounding, a cast or a shift by a constant.
// Which buckets a path makes is left to evaluating it (find-bucket.ts), so that spellings need no rules.
import type { CqlType } from "../../data/types/cql-type.ts"
import type { FillBucket } from "../../data/schema/fill-descriptors.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type {
  Computation,
  ComputedColumn,
  KeyspaceDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { ViewSemantics } from "../../data/schema/view-descriptor.ts"
import { KEY_FUNCTIONS } from "../functions/key-functions.ts"
import { mergedRevision } from "../functions/semantics.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import {
  asOperand,
  columnNode,
  columnsIn,
  expressionCql,
  parseExpression,
  replaceColumns,
} from "../terms/expression-tree.ts"
import { inherit, inheritedIn } from "../terms/inherited-expressions.ts"
import { Aggregate } from "../views/plan/aggregate.ts"
import { decodeView } from "../views/plan/decode.ts"
import { Join } from "../views/plan/join.ts"
import type { Operator } from "../views/plan/operator.ts"
import { Project } from "../views/plan/project.ts"
import { Scan } from "../views/plan/scan.ts"
import { Unnest } from "../views/plan/unnest.ts"
import { lookupOf, tableWithId } from "../views/stored/dependencies.ts"
import { fillsOfTable } from "./filled-tables.ts"

const ORDERED_FUNCTIONS =
  /^(date_trunc|date_bin|floor|trunc|date|timezone|min_?timeuuid|to_?(date|timestamp|unix_?timestamp))$/
const ORDERED_TYPES = /^(timestamp|timestamptz|date|int|bigint|varint|decimal|double)$/
const COLUMN_TYPES = /^(timestamp|date|timeuuid|int|bigint)$/
const VARIABLE = columnNode("s0")

export interface Step {
  /** The expression, in which s0 stands for the result of the step before. */
  readonly node: Selectable
  readonly semantics: ViewSemantics
  /** The view that has the step, and the rules of its time zones. */
  readonly view: ViewDescriptor
}

export interface TimePath extends Pick<FillBucket, "source" | "column"> {
  readonly name: string
  readonly type: CqlType
  /** Whether the column is in the primary key of its table. */
  readonly isKey: boolean
  /** The innermost step comes first. */
  readonly steps: readonly Step[]
  /** Set if the column is the bucket of a filled table. */
  readonly below?: FillBucket
}

/** The text of the part that cannot be followed. */
export type Obstacle = string

export function timePathOf(keyspace: KeyspaceDescriptor, view: TableDescriptor, column: string): TimePath | Obstacle {
  return new TimeTracer(keyspace, view).ofView(column)
}

/** Returns consecutive steps as one computation. */
export function composed(steps: readonly Step[]): Computation & Pick<ComputedColumn, "isCorrected"> {
  let [node, semantics] = [VARIABLE, steps[0]?.semantics ?? "cql"]
  for (const step of steps) {
    const operand = inherit({ node, semantics }, step.semantics)
    node = replaceColumns(step.node, () => (step.node.kind === "arithmetic" ? asOperand(operand) : operand))
    semantics = step.semantics
  }
  const { isRevised, hasFullRanges, zones } = mergedRevision(steps.map(({ view }) => view))
  return {
    text: expressionCql(node),
    sources: [0],
    ...(semantics === "sql" && { semantics }),
    ...(isRevised && { isRevised }),
    ...(hasFullRanges && { hasFullRanges }),
    ...(zones && { zones }),
    ...(steps.some(({ view }) => view.computed?.some(({ isCorrected }) => isCorrected)) && { isCorrected: true }),
  }
}

/** Follows columns within the plan of one view. */
class TimeTracer {
  readonly #keyspace: KeyspaceDescriptor
  readonly #table: TableDescriptor
  readonly #view: ViewDescriptor

  constructor(keyspace: KeyspaceDescriptor, table: TableDescriptor) {
    this.#keyspace = keyspace
    this.#table = table
    this.#view = table.view as ViewDescriptor
  }

  ofView(name: string): TimePath | Obstacle {
    return this.#ofColumn(decodeView(this.#table, lookupOf(this.#keyspace)), name)
  }

  #ofColumn(operator: Operator, name: string): TimePath | Obstacle {
    const input = operator.inputs[0] as Operator
    const semantics = this.#view.semantics ?? "cql"
    if (operator instanceof Aggregate || operator instanceof Project) {
      const output = operator.outputs.find((each) => each.name === name)
      return output === undefined ? name : this.#ofExpression(output.node, semantics, input)
    }
    if (operator instanceof Join) {
      const { side, column } = operator.named(name)
      return this.#ofColumn(operator.inputs[side] as Scan, column.name)
    }
    if (operator instanceof Scan) return this.#ofTable(tableWithId(this.#keyspace, operator.table.id), name)
    if (operator instanceof Unnest && operator.clause.names.includes(name)) {
      const { hop } = this.#view.unnest ?? {}
      if (hop === undefined || hop.slideMs !== hop.sizeMs || name !== operator.clause.names[0]) return name
      const path = this.#ofExpression(operator.clause.argument, semantics, input)
      return this.#extended(path, parseExpression(`floor(s0, ${hop.sizeMs}ms)`), semantics)
    }
    return operator.inputs.length === 1 ? this.#ofColumn(input, name) : name
  }

  #ofTable(table: TableDescriptor, name: string): TimePath | Obstacle {
    const view = table.stage === undefined ? table : tableWithId(this.#keyspace, table.stage.source)
    if (view.view !== null) return timePathOf(this.#keyspace, view, name)
    const { partitionKey, clustering, columnByName } = resolveTable(table)
    const column = columnByName.get(name)
    if (column === undefined || !COLUMN_TYPES.test(typeName(column.type))) return name
    const path = {
      source: table.id,
      column: column.id,
      name,
      type: column.type,
      isKey: column.kind === "partition_key" || column.kind === "clustering",
      steps: [],
    }
    const below = fillsOfTable(this.#keyspace, table)?.bucket
    return below !== undefined && [...partitionKey, ...clustering][below.position] === column
      ? { ...path, below }
      : path
  }

  #ofExpression(written: Selectable, semantics: ViewSemantics, input: Operator): TimePath | Obstacle {
    const node = withoutParentheses(written)
    if (node.kind === "column") return this.#ofColumn(input, node.name)
    const inherited = inheritedIn(node)
    if (inherited !== null) return this.#ofExpression(inherited.node, inherited.semantics, input)
    if (node.kind === "function" && KEY_FUNCTIONS.has(node.name.name) && node.arguments.length === 1)
      return this.#ofExpression(node.arguments[0] as Selectable, semantics, input)
    const step = splitStep(node)
    if (step === null) return expressionCql(node)
    return this.#extended(this.#ofExpression(step.operand, semantics, input), step.node, semantics)
  }

  #extended(path: TimePath | Obstacle, node: Selectable, semantics: ViewSemantics): TimePath | Obstacle {
    return typeof path === "string" ? path : { ...path, steps: [...path.steps, { node, semantics, view: this.#view }] }
  }
}

/** Takes the one variable operand out of a node. Returns null unless the node keeps the order of that operand. */
function splitStep(node: Selectable): { readonly node: Selectable; readonly operand: Selectable } | null {
  const isVariable = (each: Selectable): boolean => columnsIn(each).length > 0
  if (node.kind === "cast")
    return node.type.kind === "native" && ORDERED_TYPES.test(node.type.name)
      ? { node: { ...node, operand: VARIABLE }, operand: node.operand }
      : null
  if (node.kind === "arithmetic") {
    const { operator, left, right } = node
    if (operator !== "%" && !isVariable(right)) return { node: { ...node, left: VARIABLE }, operand: left }
    return "+*".includes(operator) && !isVariable(left) ? { node: { ...node, right: VARIABLE }, operand: right } : null
  }
  if (node.kind !== "function") return null
  const { name } = node.name
  const at = name.startsWith("date_") || name === "timezone" ? 1 : 0
  const isEpoch = name === "date_part" && /^'epoch'/i.test(expressionCql(node.arguments[0] as Selectable))
  if (
    !(isEpoch || ORDERED_FUNCTIONS.test(name)) ||
    node.arguments.some((each, index) => isVariable(each) !== (index === at))
  )
    return null
  return { node: { ...node, arguments: node.arguments.with(at, VARIABLE) }, operand: node.arguments[at] as Selectable }
}
