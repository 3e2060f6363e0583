// Turns the bind markers of a resolved query, and its uses of the clock, into parameters (terms/parameters.ts). The time
// is the parameter after the last marker.
import type { TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import { InvalidRequestError } from "../errors.ts"
import { commonType } from "../functions/common-type.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { PreviewStatement } from "../language/ast.ts"
import type { Selectable, TypeNode } from "../language/ast-terms.ts"
import { CURRENT_DATE, clockCall } from "../language/clock-calls.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { parameterNode } from "../language/parse-terms.ts"
import { parseType } from "../language/parse-types.ts"
import { TokenStream } from "../language/token-stream.ts"
import { replaceSyntax } from "../language/query-tree.ts"
import { withSpanOf } from "../language/source-spans.ts"
import { resolveTypeNode } from "../terms/test-assignment.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { nodesIn } from "../terms/expression-tree.ts"
import { castTarget } from "../terms/operators.ts"
import type { Parameters } from "../terms/parameters.ts"
import { type CompileContext, type CompiledTerm, columnReceiver } from "../terms/term.ts"
import { type Query, isReference } from "../views/query/query.ts"

const native = (name: string): TypeNode => ({ kind: "native", name })

/** Returns the query itself if it has no parameters. */
export function parameterized(query: Query, markerCount: number): Query {
  const now = castOf(
    { kind: "typeHint", type: native("timestamp"), operand: parameterNode(markerCount) },
    "timestamptz",
  )
  const replaced = replaceSyntax(query, (part) => {
    const node = part as Selectable
    if (node.kind === "marker") return parameterNode(node.index)
    if (node.kind === "cast" && withoutParentheses(node.operand).kind === "marker") {
      const type = boundType(castTarget(node.type, { semantics: "sql" }))
      const operand = { kind: "typeHint", type, operand: withoutParentheses(node.operand) }
      return withSpanOf(node, { ...node, operand })
    }
    // A list with a cast can be written only as `= ANY`.
    if (node.kind === "sql" && node.operator === "inList" && node.operands[1]?.kind === "cast")
      return { ...node, operator: "contains", operands: node.operands.toReversed() }
    const clock = clockCall(node) ?? (isConversionOf(node, now) ? now : null)
    return clock === null ? part : clock === CURRENT_DATE ? castOf(now, "date") : now
  })
  return replaced === query ? query : (replaceSyntax([replaced], withoutSpellings)[0] as Query)
}

/**
 * Declares the markers as bind variables. Returns terms that validate their values, in the order of the markers.
 * `tables` are the query's view, its stages and its sources. Throws InvalidRequestError.
 */
export function declareMarkers(
  { markers, clauses }: Pick<PreviewStatement, "markers" | "clauses">,
  query: Query,
  { types }: Parameters,
  tables: readonly TableSchema[],
  given: CompileContext,
): CompiledTerm[] {
  const context = { ...given, table: null }
  const [names, hints] = [new Map<number, string>(), new Map<number, CqlType>()]
  for (const node of nodesIn(query as unknown as Selectable)) {
    if (node.kind === "typeHint" && node.operand.kind === "marker")
      hints.set(node.operand.index, types[node.operand.index] ?? resolveTypeNode(node.type, context))
    const operands = node.kind === "sql" ? node.operands : node.kind === "arithmetic" ? [node.left, node.right] : []
    const column = operands.find(isReference)
    for (const each of operands) if (each.kind === "marker" && column !== undefined) names.set(each.index, column.field)
  }
  for (const clause of ["limit", "offset"] as const)
    if (clauses[clause]?.kind === "marker") names.set(clauses[clause].index, `[${clause}]`)
  return markers.map((marker) => {
    const { index } = marker
    const name = names.get(index) ?? "[operand]"
    // The compiler never sees a marker on which nothing depends, as in the select list of EXISTS.
    const beside = tables.flatMap((table) => shownTable(table).columnByName.get(name)?.type ?? []).at(-1)
    const type = types[index] ?? hints.get(index) ?? beside
    const receiver =
      context.variables.specifications()[index] ?? (type && columnReceiver(tables[0] as TableSchema, { name, type }))
    if (receiver === undefined)
      throw new InvalidRequestError(
        `Bind marker ${index + 1} has no effect, and so no type: cast it, as in ?::text, or remove it`,
      )
    return compileTerm(marker, receiver, context)
  })
}

/** Casts each marker that was used with several types to the one that holds them all. */
export function withCommonTypes<Syntax>(query: Syntax, { types, conflicts }: Parameters): Syntax {
  const common = new Map<number, CqlType>()
  for (const { index, type } of conflicts)
    common.set(index, commonType(common.get(index) ?? types[index] ?? type, type, { semantics: "sql" }) ?? type)
  return replaceSyntax(query, (part) => {
    const node = part as Selectable
    const type = node.kind === "marker" ? common.get(node.index) : undefined
    return type === undefined ? part : { kind: "cast", type: parseType(new TokenStream(typeName(type))), operand: node }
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
