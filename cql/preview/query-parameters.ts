// Turns the bind markers of a resolved query, and its uses of the clock, into parameters (terms/parameters.ts). The time
// is the parameter after the last marker.
import type { ViewSemantics } from "../../data/schema.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { BindMarker, Selectable, TypeNode } from "../language/ast-terms.ts"
import { CURRENT_DATE, clockCall } from "../language/clock-calls.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { parameterNode } from "../language/parse-terms.ts"
import { replaceSyntax } from "../language/query-tree.ts"
import { withSpanOf } from "../language/source-spans.ts"
import type { ColumnSpecification } from "../metadata.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { nodesIn } from "../terms/expression-tree.ts"
import { castTarget } from "../terms/operators.ts"
import type { Parameters } from "../terms/parameters.ts"
import type { CompileContext, CompiledTerm } from "../terms/term.ts"
import { type Query, isReference } from "../views/query/query.ts"

const native = (name: string): TypeNode => ({ kind: "native", name })

/** Returns the query itself if it has no parameters. */
export function parameterized(query: Query, markerCount: number, semantics: ViewSemantics): Query {
  const now = castOf(
    { kind: "typeHint", type: native("timestamp"), operand: parameterNode(markerCount) },
    "timestamptz",
  )
  const replaced = replaceSyntax(query, (part) => {
    const node = part as Selectable
    if (node.kind === "marker") return parameterNode(node.index)
    if (node.kind === "cast" && withoutParentheses(node.operand).kind === "marker") {
      const type = boundType(castTarget(node.type, { semantics }))
      const operand = { kind: "typeHint", type, operand: withoutParentheses(node.operand) }
      return withSpanOf(node, { ...node, operand })
    }
    const clock = clockCall(node) ?? (isConversionOf(node, now) ? now : null)
    return clock === null ? part : clock === CURRENT_DATE ? castOf(now, "date") : now
  })
  return replaced === query ? query : (replaceSyntax([replaced], withoutSpellings)[0] as Query)
}

/** Declares the markers as bind variables. Returns terms that validate their values, in the order of the markers. */
export function declareMarkers(
  markers: readonly BindMarker[],
  query: Query,
  { types }: Parameters,
  table: Pick<ColumnSpecification, "keyspace" | "table">,
  context: CompileContext,
): CompiledTerm[] {
  const names = new Map<number, string>()
  for (const node of nodesIn(query as unknown as Selectable)) {
    const column = node.kind === "sql" ? node.operands.find(isReference) : undefined
    if (node.kind !== "sql" || column === undefined) continue
    for (const each of node.operands) if (each.kind === "marker") names.set(each.index, column.field)
  }
  return markers.map((marker) => {
    const { index } = marker
    // Nothing depends on a marker without a type, as in a query of WITH that is never used.
    const own = { ...table, name: names.get(index) ?? "[operand]", type: types[index] ?? nativeType("text") }
    return compileTerm(marker, context.variables.specifications()[index] ?? own, { ...context, table: null })
  })
}

/** Restores the user's terms in an error. */
export function withWrittenParameters(error: unknown, markerCount: number): unknown {
  if (!(error instanceof InvalidRequestError)) return error
  const message = error.message
    .replaceAll(new RegExp(`(CAST\\()?\\(timestamp\\) ?:"?\\$${markerCount}\\b"?( AS timestamptz\\))?`, "g"), "now()")
    .replace(/materialized view 'query'/i, "the query")
    .replaceAll(/:"?\$\d+"?/g, "?")
  return message === error.message ? error : new InvalidRequestError(message)
}

function castOf(operand: Selectable, type: string): Selectable {
  return { kind: "cast", operand, type: native(type) }
}

/** Returns the type in which drivers send a value of an SQL type. */
function boundType(type: TypeNode): TypeNode {
  if (type.kind === "list") return { ...type, element: boundType(type.element) }
  if (type.kind !== "native") return type
  return native(type.name.replace(/^jsonb?$/, "text").replace("timestamptz", "timestamp"))
}

/** Recognizes `to_timestamp(now())` once its argument has been replaced. */
function isConversionOf(node: Selectable, now: Selectable): boolean {
  return node.kind === "function" && /^to_?timestamp$/.test(node.name.name) && node.arguments[0] === now
}

/** A view would store these texts in place of the changed expressions. */
function withoutSpellings(part: object): object {
  if (!("spelling" in part || "spellings" in part)) return part
  const { spelling: _one, spellings: _all, ...rest } = part as Record<string, unknown>
  return rest
}
