// Bodies of functions in Java, as JavaScript for the sandbox.
//
// 1. syntax.ts parses the body.
// 2. statements.ts and expressions.ts walk the tree once. Every expression gets its type in Java, for + is four things, 7 / 2
//    is 3, and an int goes round after 2147483647; methods come from the class table (class-table.ts and the library-*.ts).
// 3. What comes out calls the runtime (runtime.ts), which the sandbox loads with the first function in Java.
//
// Whatever has no translation is refused by name, as the compiler refuses what is no Java: nothing is left to find out at run
// time but exceptions. INVARIANT: of the body's own text only constants reach the code, and those as JSON.
import type { CqlType } from "../../data/cql-type.ts"
import { type ClassType, classType } from "./java-type.ts"
import { Scope } from "./scope.ts"
import { javaShapeOf, javaTypeOf, userTypesIn } from "./shapes.ts"
import { Statements } from "./statements.ts"
import { type JavaNode, type JavaParser, parseBody, partsOf } from "./syntax.ts"

export interface JavaFunction {
  readonly argumentNames: readonly string[]
  readonly argumentTypes: readonly CqlType[]
  readonly returnType: CqlType
  readonly calledOnNullInput: boolean
  readonly body: string
}

const CONTEXT: ClassType = classType("org.apache.cassandra.cql3.functions.UDFContext")

/** A function expression that takes the runtime, the context and the arguments. Throws JavaError. */
export function translateJava(
  { argumentNames, argumentTypes, returnType, calledOnNullInput, body }: JavaFunction,
  parser: JavaParser,
): string {
  const program = parseBody(body, parser)
  const scope = new Scope(namesRead(program))
  scope.assigned.add(scope.field("udfContext", CONTEXT))
  scope.enter()
  argumentNames.forEach((name, index) => {
    scope.assigned.add(scope.parameter(name, javaTypeOf(argumentTypes[index] as CqlType, !calledOnNullInput), index))
  })
  const code = new Statements(scope, javaTypeOf(returnType, !calledOnNullInput)).body(program)
  const variables = scope.declared.length === 0 ? "" : `var ${scope.declared.join(", ")};`
  const parameters = ["J", "udfContext", ...argumentNames.map((_, index) => `p${index}`)]
  // Two functions that arithmetic calls again and again are found faster as variables.
  return `((imul, fround) => function (${parameters.join(", ")}) { "use strict"; ${variables}\n${code}\n})(Math.imul, Math.fround)`
}

/** What the runtime's `make` is told about a function, as JSON. */
export function describeFunction(
  { argumentNames, argumentTypes, returnType, calledOnNullInput }: JavaFunction,
  isEncoded: boolean,
): string {
  return JSON.stringify({
    names: argumentNames,
    types: argumentTypes.map(javaShapeOf),
    primitives: argumentTypes.map((type) => javaTypeOf(type, !calledOnNullInput).kind === "primitive"),
    returned: javaShapeOf(returnType),
    isEncoded,
    userTypes: userTypesIn([...argumentTypes, returnType]),
  })
}

/** Names whose values somebody wants: x = 1 and x++; alone are no use of x. */
function namesRead(program: JavaNode): ReadonlySet<string> {
  const names = new Set<string>()
  const visit = (node: JavaNode): void => {
    if (node.name === "Identifier") names.add(node.text)
    const parts = partsOf(node)
    const isWritten = node.name === "AssignmentExpression" && parts[0]?.name === "Identifier"
    const isCounted = node.name === "ExpressionStatement" && parts[0]?.name === "UpdateExpression"
    if (!isCounted) for (const part of isWritten ? parts.slice(1) : parts) visit(part)
  }
  visit(program)
  return names
}
