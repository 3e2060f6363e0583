// Resolves a method or constructor call in a Java UDF to an overload and generates its JavaScript, in which `J` is the
// runtime library (runtime.ts). Resolution follows the three phases of the Java Language Specification 15.12.2: without
// boxing, with boxing, and with varargs. If several overloads apply, the most specific one wins. If none is most
// specific, the first is used instead of reporting an ambiguity.
import type { Member } from "./class-table.ts"
import { commonType } from "./class-table.ts"
import {
  type ClassType,
  type JavaType,
  OBJECT,
  boxed,
  isReference,
  substitute,
  typeText,
  upperBound,
} from "./java-type.ts"
import { JavaError, type JavaNode } from "./syntax.ts"
import { type Value, convertForAssignment, classes, isAssignable, methodText, nullCheckedCode } from "./values.ts"

interface Candidate {
  readonly member: Member
  readonly owner: ClassType
}
interface Choice extends Candidate {
  readonly parameters: readonly JavaType[]
  readonly bindings: ReadonlyMap<string, JavaType>
  /** True for a varargs call, in which the last parameter collects the remaining arguments. */
  readonly isSpread: boolean
}

type Phase = "strict" | "loose" | "variable"

/**
 * Translates a call of the method `name` of `owner`; the name "new" means a constructor. `receiver` is null for a
 * static method or a constructor. `expected` is the type that the result is assigned to, if known, and is used for type
 * inference.
 */
export function call(
  owner: ClassType,
  name: string,
  receiver: Value | null,
  args: readonly Value[],
  at: JavaNode,
  expected: JavaType | null = null,
): Value {
  const candidates = classes()
    .membersOf(owner, name)
    .filter(
      (each) =>
        !each.member.isField &&
        (name === "new" ? each.owner.name === owner.name : receiver !== null || each.member.isStatic),
    )
  const chosen = choose(candidates, args, expected)
  if (chosen === null) return rejectCall(owner, name, candidates, args, at)
  const { member, parameters, bindings } = chosen
  const codes = groupVarargs(chosen, args).map((arg, index) =>
    Array.isArray(arg)
      ? packVarargs(arg as readonly Value[], parameters[index] as JavaType, at)
      : convertForAssignment(arg as Value, parameters[index] as JavaType, at, true).code,
  )
  const erased = member.parameters.map((type) => (type.kind === "variable" ? OBJECT : type))
  const text = methodText(owner, name, erased)
  const object = receiver === null || member.isStatic ? "" : nullCheckedCode(receiver, `Cannot invoke ${text}`)
  const type = name === "new" ? owner : upperBound(substitute(member.returns, bindings))
  const isNonNull = name === "new" || type.kind === "primitive"
  return {
    type: type.kind === "variable" ? OBJECT : type,
    code: fillTemplate(member.template, object, codes),
    origin: `the return value of ${text}`,
    isNonNull,
  }
}

function fillTemplate(template: string, object: string, codes: readonly string[]): string {
  return template.replaceAll(/\$(\d)/g, (_, digit: string) =>
    digit === "0" ? object : (codes[Number(digit) - 1] as string),
  )
}

function choose(candidates: readonly Candidate[], args: readonly Value[], expected: JavaType | null): Choice | null {
  for (const phase of ["strict", "loose", "variable"] as const) {
    const fitting = candidates.map((each) => fittingChoice(each, args, phase, expected)).filter((each) => each !== null)
    if (fitting.length > 0)
      return fitting.find((one) => fitting.every((other) => isMoreSpecific(one, other))) ?? (fitting[0] as Choice)
  }
  return null
}

function fittingChoice(
  { member, owner }: Candidate,
  args: readonly Value[],
  phase: Phase,
  expected: JavaType | null,
): Choice | null {
  const isSpread = phase === "variable"
  const count = member.parameters.length
  if (isSpread ? !member.isVarargs || args.length < count - 1 : args.length !== count) return null
  const bindings = classes().bindings(owner)
  // A method's own type parameters shadow those of its class.
  for (const name of member.typeParameters) bindings.delete(name)
  const wanted = (index: number): JavaType => {
    const parameter = member.parameters[Math.min(index, count - 1)] as JavaType
    return isSpread && index >= count - 1 && parameter.kind === "array" ? parameter.element : parameter
  }
  args.forEach((arg, index) => infer(wanted(index), arg.type, bindings))
  if (expected !== null) infer(member.returns, expected, bindings, true)
  for (const name of member.typeParameters) if (!bindings.has(name)) bindings.set(name, OBJECT)
  if (!args.every((arg, index) => isAssignable(arg, substitute(wanted(index), bindings), phase === "strict")))
    return null
  return { member, owner, parameters: member.parameters.map((type) => substitute(type, bindings)), bindings, isSpread }
}

/**
 * Infers type variables by binding each variable in `parameter` to the type at the same position in `given`. With
 * `isTarget`, `parameter` is the return type and `given` is the assignment target: subtyping is then checked in the
 * opposite direction, and only unbound variables are bound.
 */
function infer(parameter: JavaType, given: JavaType, bindings: Map<string, JavaType>, isTarget = false): void {
  if (parameter.kind === "variable") {
    const before = bindings.get(parameter.name)
    if (given.kind === "null" || given.kind === "void") return
    if (before === undefined) bindings.set(parameter.name, upperBound(boxed(given)))
    else if (!isTarget) bindings.set(parameter.name, commonType(classes(), before, given))
  } else if (parameter.kind === "array" && given.kind === "array")
    infer(parameter.element, given.element, bindings, isTarget)
  else if (parameter.kind === "class" && given.kind === "class") {
    const same = isTarget ? classes().asSupertype(parameter, given.name) : classes().asSupertype(given, parameter.name)
    if (same === null) return
    const [open, known] = isTarget ? [same, given] : [parameter, same]
    open.args.forEach((arg, index) =>
      infer(arg.kind === "wildcard" ? arg.bound : arg, upperBound(known.args[index] ?? OBJECT), bindings, isTarget),
    )
  }
}

function isMoreSpecific(one: Choice, other: Choice): boolean {
  return (
    one.parameters.length === other.parameters.length &&
    one.parameters.every((type, index) => {
      const than = other.parameters[index] as JavaType
      return classes().isSubtype(type, than) || (type.kind === "primitive" && isReference(than))
    })
  )
}

function groupVarargs({ member, isSpread }: Choice, args: readonly Value[]): readonly (Value | readonly Value[])[] {
  if (!isSpread) return args
  const fixed = member.parameters.length - 1
  return [...args.slice(0, fixed), args.slice(fixed)]
}

function packVarargs(args: readonly Value[], type: JavaType, at: JavaNode): string {
  const element = type.kind === "array" ? type.element : OBJECT
  const codes = args.map((arg) => convertForAssignment(arg, element, at, true).code).join(", ")
  return element.kind === "primitive" ? `J.arrayOf("${element.name}", [${codes}])` : `[${codes}]`
}

function rejectCall(
  owner: ClassType,
  name: string,
  candidates: readonly Candidate[],
  args: readonly Value[],
  at: JavaNode,
): never {
  const given = args.map(({ type }) => typeText(type)).join(", ")
  if (name === "new") {
    throw new JavaError(
      at,
      candidates.length > 0
        ? `The constructor ${typeText(owner)}(${given}) is undefined`
        : `Cannot instantiate the type ${typeText(owner)}`,
    )
  }
  const [only] = candidates
  if (only === undefined)
    throw new JavaError(at, `The method ${name}(${given}) is undefined for the type ${typeText(owner)}`)
  const wanted = only.member.parameters
    .map((type) => typeText(substitute(type, classes().bindings(only.owner))))
    .join(", ")
  throw new JavaError(
    at,
    `The method ${name}(${wanted}) in the type ${typeText(only.owner)} is not applicable for the arguments (${given})`,
  )
}

/** Translates a static field such as Integer.MAX_VALUE. Returns null if the class has no field of that name. */
export function staticField(owner: ClassType, name: string): Value | null {
  const found = classes()
    .membersOf(owner, name)
    .find(({ member }) => member.isField)?.member
  if (found === undefined) return null
  const { template, returns } = found
  if (returns.kind !== "primitive") return { type: returns, code: template, isNonNull: true }
  const constant =
    returns.name === "long" ? BigInt(template) : returns.name === "boolean" ? template === "true" : Number(template)
  return {
    type: returns,
    constant,
    code: returns.name === "long" ? `(${template}n)` : `(${template})`,
    isNonNull: true,
  }
}
