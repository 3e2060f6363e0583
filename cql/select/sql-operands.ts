// Compiles the operands of SQL operators. Literals and bind markers take their types from the other operands.
import type { CqlType } from "../../data/cql-type.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Selectable, Term } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import type { CompiledTerm, TermContext } from "../terms/term.ts"
import { termText } from "../terms/term-text.ts"
import { inferType } from "../terms/test-assignment.ts"
import { testType } from "../terms/value-compatibility.ts"
import type { Expression, Scope } from "./select-expression.ts"
import { TEXT, commonType, isText, typeBeside } from "./sql-types.ts"

/** What SQL operators need from the SelectableCompiler. */
export interface OperandCompiler {
  readonly context: TermContext
  readonly terms: readonly CompiledTerm[]
  compile(node: Selectable): Expression
  isLiteral(node: Selectable): node is Term
  literal(term: Term, type: CqlType): Expression
}

/** Compiles a node. A literal or bind marker gets the given type if it can have it. */
export function operandBeside(node: Selectable, type: CqlType, compiler: OperandCompiler): Expression {
  if (!compiler.isLiteral(node)) return compiler.compile(node)
  const term = type.kind === "tuple" ? node : (withoutParentheses(node) as Term)
  return compiler.literal(term, isText(type) ? TEXT : typeBeside(term, type))
}

/** Compiles a node that must have the given type. `role` names it in the error. */
export function operandOfType(node: Selectable, type: CqlType, role: string, compiler: OperandCompiler): Expression {
  const operand = operandBeside(node, type, compiler)
  if (testType(operand.type, type) !== "none") return operand
  throw new InvalidRequestError(`${role} must be of type ${typeName(type)}, but got ${described(operand)}`)
}

/** Compiles nodes that are compared with each other, or are alternatives for one value. */
export function peerOperands(nodes: readonly Selectable[], compiler: OperandCompiler): Expression[] {
  const compiled = nodes.map((node) => (compiler.isLiteral(node) ? null : compiler.compile(node)))
  const known = compiled.flatMap((operand) => operand?.type ?? [])
  const types = known.length > 0 ? known : literalTypes(nodes as readonly Term[], compiler.context)
  const type = types.reduce((a, b) => commonType(a, b) ?? a)
  return nodes.map((node, at) => compiled[at] ?? operandBeside(node, type, compiler))
}

export function described({ name, type }: Pick<Expression, "name" | "type">): string {
  return `${name} of type ${typeName(type)}`
}

/** Makes `compute` run once per request rather than once per row, if all the operands that it reads are terms. */
export function oncePerRequest<T>(operands: readonly Expression[], compute: (scope: Scope) => T): (scope: Scope) => T {
  if (operands.some(({ term }) => term === undefined)) return compute
  const results = new WeakMap<Scope["terms"], T>()
  return (scope) => {
    if (!results.has(scope.terms)) results.set(scope.terms, compute(scope))
    return results.get(scope.terms) as T
  }
}

function literalTypes(terms: readonly Term[], context: TermContext): CqlType[] {
  const types = terms.flatMap((term) => inferType(term, context) ?? [])
  if (types.length > 0) return types
  const untyped = terms.find((term) => withoutParentheses(term).kind !== "null")
  if (untyped === undefined) return [TEXT]
  throw new InvalidRequestError(`Cannot infer type for term ${termText(untyped)}: give it a type, as in (int) ?`)
}
