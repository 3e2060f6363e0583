// Type checking of terms, like Cassandra's testAssignment: whether a term is assignable to a type exactly, weakly or
// not at all. It runs before a term is compiled, to produce error messages and to resolve function overloads.
import type { CqlType } from "../../data/types/cql-type.ts"
import { dialectOf } from "../../data/schema/dialect.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError, causedBy } from "../errors.ts"
import { commonType } from "../functions/common-type.ts"
import type { FunctionArgument, FunctionSite } from "../functions/function.ts"
import { hasFunctionFactory, resolveFunction } from "../functions/registry.ts"
import { revised } from "../functions/semantics.ts"
import { LOCAL_TIMESTAMP, TIMESTAMP } from "../functions/time/local-times.ts"
import { isTimeType } from "../functions/time/time-input.ts"
import { userFunctionsOf } from "../functions/user-functions.ts"
import { TEXT } from "../functions/view-function-call.ts"
import type { Constant, FunctionNode, MapNode, Term, TypeNode } from "../language/ast-terms.ts"
import { isUnknownLiteral } from "../language/term-nodes.ts"
import { fieldIndex } from "../values/field-index.ts"
import { type Assignable, testConstant } from "../values/literals.ts"
import { freeze, resolveType } from "../values/types.ts"
import { testType } from "../values/value-compatibility.ts"
import { castTarget, constantType, literalParser, operationFor } from "./operators.ts"
import { termText } from "./term-text.ts"
import type { TermContext } from "./term.ts"
import { WORK, spendWork } from "../language/work-budget.ts"

export function testAssignment(term: Term, type: CqlType, context: TermContext): Assignable {
  spendWork(WORK.copy)
  switch (term.kind) {
    case "constant":
      return testLiteral(term, type, context)
    case "null":
    case "marker":
    case "reference":
      return "weak"
    case "list":
      if (type.kind === "vector")
        return term.elements.length === type.dimension ? testAll(term.elements, type.element, context) : "none"
      return type.kind === "list" ? testAll(term.elements, type.element, context) : "none"
    case "set":
      return type.kind === "set" ? testAll(term.elements, type.element, context) : "none"
    case "map":
      return testMap(term, type, context)
    case "udt":
      return testFields(term.fields, type, context)
    case "tuple":
      return testTuple(term.elements, type, context)
    case "function":
      return testCall(term, type, context)
    case "typeHint":
      return testType(resolveTypeNode(term.type, context), type)
    case "cast":
      return testType(resolveTypeNode(castTarget(term.type, context), context), type)
    case "arithmetic":
    case "negation": {
      const own = inferType(term, context)
      return own === null ? "weak" : testType(own, type)
    }
  }
}

function testLiteral(constant: Constant, type: CqlType, context: TermContext): Assignable {
  const test =
    isTimeType(type) || literalParser(constant, type, context) === null ? testConstant(constant, type) : "weak"
  if (test === "none" || context.semantics !== "sql") return test
  return testType(constantType(constant, { semantics: "sql" }), type) === "exact" ? "exact" : "weak"
}

/**
 * Tests a function call's return type. A call that cannot be resolved counts as weakly assignable, so that compiling it
 * reports a more precise error than the enclosing call would.
 */
function testCall(term: FunctionNode<Term>, type: CqlType, context: TermContext): Assignable {
  try {
    const returnType = functionReturnType(term, type, context)
    if (returnType === null) return "weak"
    const test = testType(returnType, type)
    return test === "exact" && hasFunctionFactory(term.name) ? "weak" : test
  } catch (error) {
    if (error instanceof InvalidRequestError) return "weak"
    throw error
  }
}

/** Returns the term's own type, or null if the type depends on its context. */
export function inferType(term: Term, context: TermContext): CqlType | null {
  spendWork(WORK.copy)
  switch (term.kind) {
    case "constant":
      return constantType(term, context)
    case "typeHint":
      return resolveTypeNode(term.type, context)
    case "cast":
      return resolveTypeNode(castTarget(term.type, context), context)
    case "function":
      return functionReturnType(term, null, context)
    case "negation":
      return inferType(term.operand, context)
    case "tuple": {
      const only = term.elements.length === 1 ? term.elements[0] : undefined
      return only === undefined
        ? revised(context, "ROW", () => rowLiteralType(term.elements, context))
        : inferType(only, context)
    }
    case "list":
      return revised(context, "ARRAY", () => arrayLiteralType(term.elements, context))
    case "arithmetic": {
      const left = inferType(term.left, context)
      const right = inferType(term.right, context)
      return left === null || right === null ? null : (operationFor(term.operator, left, right, context)?.type ?? null)
    }
    default:
      return null
  }
}

/** Strings and nulls take the type of the other elements, and are texts without any. */
function arrayLiteralType(elements: readonly Term[], context: TermContext): CqlType | null {
  const types = elements.filter((each) => !isUnknownLiteral(each)).map((each) => inferType(each, context))
  const element = types.reduce((a, b) => a && b && commonType(a, b, context), types[0] ?? TEXT)
  return element === null || elements.length === 0 ? null : { kind: "list", element: freeze(element), frozen: false }
}

function rowLiteralType(fields: readonly Term[], context: TermContext): CqlType | null {
  const elements = fields.map((each) => (isUnknownLiteral(each) ? TEXT : inferType(each, context)))
  return elements.every((type) => type !== null) ? { kind: "tuple", elements } : null
}

/**
 * Memoizes the resolution of each call in a statement, by the name of the receiver's type. Every overload tests its
 * arguments, so nested calls would otherwise take exponential time.
 */
const resolvedCalls = new WeakMap<
  FunctionNode<Term>,
  { readonly variables: TermContext["variables"]; readonly outcomes: Map<string, CqlType | InvalidRequestError | null> }
>()

function functionReturnType(term: FunctionNode<Term>, receiver: CqlType | null, context: TermContext): CqlType | null {
  let known = resolvedCalls.get(term)
  if (known?.variables !== context.variables) {
    known = { variables: context.variables, outcomes: new Map() }
    resolvedCalls.set(term, known)
  }
  const name = receiver === null ? "" : typeName(receiver)
  let outcome = known.outcomes.get(name)
  if (outcome === undefined) {
    try {
      outcome =
        resolveFunction(term.name, functionArguments(term, context), functionSite(context, receiver))?.returnType ??
        null
    } catch (error) {
      if (!(error instanceof InvalidRequestError)) throw error
      outcome = causedBy(term, error)
    }
    known.outcomes.set(name, outcome)
  }
  if (outcome instanceof InvalidRequestError) throw outcome
  return outcome
}

export function functionArguments(term: FunctionNode<Term>, context: TermContext): FunctionArgument[] {
  return term.arguments.map((argument) => ({
    test: (type: CqlType) => testAssignment(argument, type, context),
    text: termText(argument),
    type: inferType(argument, context),
  }))
}

export function functionSite(context: TermContext, receiver: CqlType | null): FunctionSite {
  const keyspace = context.table?.keyspace ?? context.keyspace
  const userFunctions: FunctionSite["userFunctions"] = (name) => {
    const owner = context.schema.keyspaces.get(name.keyspace ?? keyspace ?? "") ?? null
    const found = userFunctionsOf(owner, name.name, context.functions)
    if (owner !== null && found.length > 0) context.variables.addUserFunction(owner.name, name.name)
    return found
  }
  return {
    table: context.tokenTable ?? context.table,
    receiver,
    userFunctions,
    view: viewUse(context),
    semantics: context.semantics,
    allowsSql: context.allowsSql,
    // A query that was rewritten from a table has that table's results.
    keepsFaults: context.keepsFaults === true || context.tokenTable !== undefined,
    differences: context.differences,
    corrections: context.corrections,
    isUnrevised: context.isUnrevised,
    keepsZerosApart: context.keepsZerosApart,
    keepsNarrowRanges: context.keepsNarrowRanges,
    revisions: context.revisions,
    zones: context.zones,
    usedZones: context.usedZones,
    dialect: dialectOf(context.functions),
  }
}

export function viewUse({ functions, table, tokenTable, allowsSql }: TermContext): FunctionSite["view"] {
  if (functions.isViewDefinition === true) return "definition"
  const isOnView = allowsSql === true || ((tokenTable ?? table)?.view ?? null) !== null
  return isOnView && functions.hasViewExtensions === true ? "query" : undefined
}

/** User types are looked up in the table's keyspace, or the session's. */
export function resolveTypeNode(node: TypeNode, context: TermContext): CqlType {
  if (node.kind === "list" && node.element.kind === "native" && node.element.name.startsWith("timestamp"))
    return { kind: "list", element: resolveTypeNode(node.element, context), frozen: false }
  if (node.kind === "native" && node.name === "timestamptz") return TIMESTAMP
  if (node.kind === "native" && node.name === "timestamp")
    return revised(context, "timestamps without time zone", () => LOCAL_TIMESTAMP) ?? TIMESTAMP
  const keyspace = context.table?.keyspace ?? context.keyspace ?? ""
  return resolveType(node, { keyspace, types: context.schema.keyspaces.get(keyspace)?.types ?? new Map() })
}

/** Returns the weakest result among the terms. */
function testAll(terms: readonly Term[], type: CqlType, context: TermContext): Assignable {
  // An empty collection has no element that could determine its type.
  if (terms.length === 0) return "weak"
  return weakest(terms.map((term) => testAssignment(term, type, context)))
}

function weakest(tests: readonly Assignable[]): Assignable {
  return tests.includes("none") ? "none" : tests.includes("weak") ? "weak" : "exact"
}

function testMap(term: MapNode<Term>, type: CqlType, context: TermContext): Assignable {
  if (type.kind === "set" && term.entries.length === 0) return "weak"
  if (type.kind !== "map") return "none"
  const keys = testAll(
    term.entries.map(({ key }) => key),
    type.key,
    context,
  )
  const values = testAll(
    term.entries.map(({ value }) => value),
    type.value,
    context,
  )
  return weakest([keys, values])
}

function testFields(
  fields: readonly { readonly name: string; readonly value: Term }[],
  type: CqlType,
  context: TermContext,
): Assignable {
  if (type.kind !== "udt") return "none"
  for (const { name, value } of fields) {
    const field = type.fields[fieldIndex(type.fields, name)]
    // An unknown field is reported later, when the term is compiled.
    if (field !== undefined && testAssignment(value, field.type, context) === "none") return "none"
  }
  return "weak"
}

function testTuple(elements: readonly Term[], type: CqlType, context: TermContext): Assignable {
  if (type.kind !== "tuple" || elements.length > type.elements.length) return "none"
  const fits = elements.every(
    (element, index) => testAssignment(element, type.elements[index] as CqlType, context) !== "none",
  )
  return fits ? "weak" : "none"
}
