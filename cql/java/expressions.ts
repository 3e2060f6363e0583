// Translates the expressions of a Java UDF from the syntax tree into typed JavaScript fragments (`Value` in values.ts),
// innermost first. In the generated code, `J` is the runtime library (runtime.ts).
//
// `expected` is the target type, where it is known. Expressions such as new ArrayList<>() and Collections.emptyList()
// infer their type arguments from it.
import { call, staticField } from "./calls.ts"
import { commonType, parseType } from "./class-table.ts"
import { constantCode, floatingLiteral, integerLiteral, unescaped } from "./constants.ts"
import {
  BOOLEAN,
  CHAR,
  type ClassType,
  INT,
  type JavaType,
  NULL,
  STRING,
  classType,
  primitive,
  primitiveOf,
  typeText,
} from "./java-type.ts"
import { binary, conditionalType, unary } from "./operators.ts"
import type { Local, Scope } from "./scope.ts"
import { JavaError, type JavaNode, child, partOf, partsOf } from "./syntax.ts"
import {
  type Value,
  convertForAssignment,
  box,
  cast,
  classes,
  constantValue,
  nullCheckedCode,
  toPrimitive,
} from "./values.ts"

/**
 * Java constructs that the parser accepts but UDFs do not support, by node name, with their names for error messages.
 */
const UNSUPPORTED_NODES: Readonly<Record<string, string>> = {
  LambdaExpression: "A lambda expression",
  MethodReference: "A method reference",
  SwitchExpression: "A switch expression",
  TextBlock: "A text block",
  this: "this",
  ClassBody: "An anonymous class",
}

export function rejectNode(node: JavaNode): never {
  const description =
    UNSUPPORTED_NODES[node.name] ??
    node.name
      .replaceAll(/(?<=[a-z])(?=[A-Z])/g, " ")
      .toLowerCase()
      .replace(/^(?=[aeiou])/, "An ")
      .replace(/^(?=[^A])/, "A ")
  throw new JavaError(node, `${description} is not available in functions`)
}

/** Resolves the type that a syntax node names. */
export function typeOf(node: JavaNode): JavaType {
  const found = parseType(node.text.replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, ""), (name) => {
    const known = classes().find(name)
    return known === null ? null : classType(known.name)
  })
  if (typeof found === "string") throw new JavaError(node, `${found} cannot be resolved to a type`)
  return found
}

export class Expressions {
  readonly scope: Scope

  constructor(scope: Scope) {
    this.scope = scope
  }

  value(node: JavaNode, expected: JavaType | null = null): Value {
    switch (node.name) {
      case "IntegerLiteral": {
        const { type, value } = integerLiteral(node, false)
        return constantValue(primitive(type), value)
      }
      case "FloatingPointLiteral": {
        const { type, value } = floatingLiteral(node)
        return constantValue(primitive(type), value)
      }
      case "BooleanLiteral":
        return constantValue(BOOLEAN, node.text === "true")
      case "CharacterLiteral":
        return this.#character(node)
      case "StringLiteral":
        return constantValue(STRING, unescaped(node))
      case "null":
        return { type: NULL, code: "null", origin: '"null"' }
      case "Identifier":
        return this.#variable(node)
      case "ParenthesizedExpression":
        return this.value(child(node, 0), expected)
      case "BinaryExpression":
        return this.#binary(node)
      case "UnaryExpression":
        return this.#unary(node)
      case "TernaryExpression":
        return this.#conditional(node, expected)
      case "CastExpression":
        return this.#cast(node)
      case "InstanceofExpression":
        return this.#instanceOf(node)
      case "AssignmentExpression":
        return this.#assignment(node)
      case "UpdateExpression":
        return this.update(node, true)
      case "FieldAccess":
        return this.#field(node)
      case "ArrayAccess":
        return this.#element(node)
      case "MethodInvocation":
        return this.#invocation(node, expected)
      case "ObjectCreationExpression":
        return this.#creation(node, expected)
      case "ArrayCreationExpression":
        return this.#newArray(node)
      case "ClassLiteral": {
        const type = typeOf(child(node, 0))
        return type.kind === "class"
          ? { type: classType("java.lang.Class", [type]), code: constantCode(type.name), isNonNull: true }
          : rejectNode(node)
      }
      default:
        return rejectNode(node)
    }
  }

  condition(node: JavaNode): Value {
    return convertForAssignment(this.value(node), BOOLEAN, node)
  }

  /**
   * Translates a variable initializer. This includes array initializers such as { 1, 2 }, which are not valid as
   * expressions.
   */
  initializer(node: JavaNode, type: JavaType): Value {
    if (node.name !== "ArrayInitializer") return convertForAssignment(this.value(node, type), type, node)
    if (type.kind !== "array") throw new JavaError(node, "Array constants can only be used in initializers")
    const codes = partsOf(node)
      .map((part) => this.initializer(part, type.element).code)
      .join(", ")
    return {
      type,
      code: type.element.kind === "primitive" ? `J.arrayOf("${type.element.name}", [${codes}])` : `[${codes}]`,
      isNonNull: true,
    }
  }

  #character(node: JavaNode): Value {
    const text = unescaped(node)
    if (text.length !== 1) throw new JavaError(node, "Invalid character constant")
    return constantValue(CHAR, text.charCodeAt(0))
  }

  #variable(node: JavaNode): Value {
    const local = this.scope.find(node.text)
    if (local === null) throw new JavaError(node, `${node.text} cannot be resolved to a variable`)
    if (!this.scope.assigned.has(local))
      throw new JavaError(node, `The local variable ${node.text} may not have been initialized`)
    return read(local)
  }

  #binary(node: JavaNode): Value {
    const [left, operator, right] = partsOf(node) as [JavaNode, JavaNode, JavaNode]
    const first = this.value(left)
    // The right operand of && or || may be skipped, so its assignments do not count as definite assignments.
    const before = operator.name === "LogicOp" ? new Set(this.scope.assigned) : null
    const second = this.value(right)
    if (before !== null) this.scope.assigned = before
    return binary(operator.text.replaceAll(/\s/g, ""), first, second, node)
  }

  #unary(node: JavaNode): Value {
    const [operator, operand] = partsOf(node) as [JavaNode, JavaNode]
    if (operator.text === "-" && operand.name === "IntegerLiteral") {
      const { type, value } = integerLiteral(operand, true)
      return constantValue(primitive(type), value)
    }
    return unary(operator.text, this.value(operand), node)
  }

  #conditional(node: JavaNode, expected: JavaType | null): Value {
    const [test, , ifTrue, ifFalse] = partsOf(node) as [JavaNode, JavaNode, JavaNode, JavaNode]
    const condition = this.condition(test)
    const before = new Set(this.scope.assigned)
    const first = this.value(ifTrue, expected)
    const afterFirst = this.scope.assigned
    this.scope.assigned = before
    const second = this.value(ifFalse, expected)
    this.scope.assigned = new Set([...afterFirst].filter((local) => this.scope.assigned.has(local)))
    const common = conditionalType(first, second)
    if (common?.kind === "primitive") {
      const [a, b] = [toPrimitive(first, common.name), toPrimitive(second, common.name)]
      if (condition.constant !== undefined && a.constant !== undefined && b.constant !== undefined)
        return condition.constant === true ? a : b
      return { type: common, code: `(${condition.code} ? ${a.code} : ${b.code})`, isNonNull: true }
    }
    const type =
      expected !== null && expected.kind !== "primitive" ? expected : commonType(classes(), first.type, second.type)
    const [a, b] = [convertForAssignment(first, type, ifTrue), convertForAssignment(second, type, ifFalse)]
    return {
      type,
      code: `(${condition.code} ? ${a.code} : ${b.code})`,
      isNonNull: a.isNonNull === true && b.isNonNull === true,
    }
  }

  #cast(node: JavaNode): Value {
    const [target, operand, more] = partsOf(node) as [JavaNode, JavaNode, JavaNode | undefined]
    if (more !== undefined) return rejectNode(node)
    // The parser reads (A) - b as a cast, but it is a subtraction if A is a variable.
    const local = this.scope.find(target.text)
    if (local !== null && operand.name === "UnaryExpression")
      return binary(child(operand, 0).text, read(local), this.value(child(operand, 1)), node)
    const type = typeOf(target)
    return cast(this.value(operand, type.kind === "class" ? type : null), type, node)
  }

  #instanceOf(node: JavaNode): Value {
    const [operand, , target] = partsOf(node) as [JavaNode, JavaNode, JavaNode]
    if (target.name === "TypePattern") return rejectNode(target)
    const [value, type] = [this.value(operand), typeOf(target)]
    if (type.kind !== "class") return rejectNode(node)
    if (value.type.kind === "primitive" || !classes().isCastable(value.type, type))
      throw new JavaError(node, `Incompatible conditional operand types ${typeText(value.type)} and ${typeText(type)}`)
    return {
      type: BOOLEAN,
      code: `J.is(${value.code}, ${JSON.stringify(classes().subclassesOf(type.name))})`,
      isNonNull: true,
    }
  }

  #assignment(node: JavaNode): Value {
    const [left, operator, right] = partsOf(node) as [JavaNode, JavaNode, JavaNode]
    const target = unwrapped(left)
    if (operator.text !== "=")
      return this.#compound(target, operator.text.slice(0, -1), (type) => this.value(right, type), node, false)
    if (target.name === "ArrayAccess") {
      const { array, index, element } = this.#arraySlot(target, "store to")
      return {
        type: element,
        code: `J.store(${array}, ${index}, ${convertForAssignment(this.value(right, element), element, node).code})`,
      }
    }
    const local = this.#target(target)
    const value = convertForAssignment(this.value(right, local.type), local.type, node)
    this.scope.assigned.add(local)
    return { type: local.type, code: `(${local.code} = ${value.code})` }
  }

  /** Translates ++ and --. `isUsed` is false if the value of the expression is discarded. */
  update(node: JavaNode, isUsed: boolean): Value {
    const [first, second] = partsOf(node) as [JavaNode, JavaNode]
    const [operator, target] = first.name === "UpdateOp" ? [first, second] : [second, first]
    return this.#compound(
      unwrapped(target),
      operator.text[0] as string,
      () => constantValue(INT, 1),
      node,
      isUsed && operator === second,
    )
  }

  /**
   * Translates a compound assignment: reads the target, applies the operator, implicitly casts the result back to the
   * target's type, and stores it. With `isPostfix`, the expression yields the previous value, as i++ does.
   */
  #compound(
    target: JavaNode,
    operator: string,
    operand: (type: JavaType) => Value,
    node: JavaNode,
    isPostfix: boolean,
  ): Value {
    const place = target.name === "ArrayAccess" ? this.#arraySlot(target, "load from") : null
    const names = place === null ? null : [this.scope.temporary(), this.scope.temporary()]
    const local = place === null ? this.#target(target) : null
    if (local !== null && !this.scope.assigned.has(local))
      throw new JavaError(target, `The local variable ${local.name} may not have been initialized`)
    const before: Value =
      place === null ? read(local as Local) : { type: place.element, code: `J.load(${names?.join(", ")})` }
    const old = isPostfix ? this.scope.temporary() : null
    const from: Value = old === null ? before : { ...before, code: old }
    const result = binary(operator, from, operand(before.type), node)
    const to = primitiveOf(before.type)
    const whole = to === null ? convertForAssignment(result, before.type, node) : toPrimitive(result, to)
    const { code } = before.type.kind === "primitive" ? whole : box(whole)
    const written = place === null ? `${(local as Local).code} = ${code}` : `J.store(${names?.join(", ")}, ${code})`
    const steps = [
      ...(place === null ? [] : [`${names?.[0]} = ${place.array}`, `${names?.[1]} = ${place.index}`]),
      ...(old === null ? [written] : [`${old} = ${before.code}`, written, old]),
    ]
    return { type: before.type, code: `(${steps.join(", ")})` }
  }

  #target(node: JavaNode): Local {
    if (node.name !== "Identifier")
      throw new JavaError(
        node,
        node.name === "FieldAccess"
          ? `The field ${node.text} cannot be assigned`
          : "The left-hand side of an assignment must be a variable",
      )
    const local = this.scope.find(node.text)
    if (local === null) throw new JavaError(node, `${node.text} cannot be resolved to a variable`)
    if (local.isFinal && this.scope.assigned.has(local))
      throw new JavaError(
        node,
        `The final local variable ${node.text} cannot be assigned. It must be blank and not using a compound assignment`,
      )
    return local
  }

  #arraySlot(
    node: JavaNode,
    action: string,
  ): { readonly array: string; readonly index: string; readonly element: JavaType } {
    const array = this.value(child(node, 0))
    if (array.type.kind !== "array")
      throw new JavaError(
        node,
        `The type of the expression must be an array type but it resolved to ${typeText(array.type)}`,
      )
    const { element } = array.type
    const index = convertForAssignment(this.value(child(node, 1)), INT, node)
    return {
      array: nullCheckedCode(array, `Cannot ${action} ${element.kind === "primitive" ? element.name : "object"} array`),
      index: index.code,
      element,
    }
  }

  #element(node: JavaNode): Value {
    const { array, index, element } = this.#arraySlot(node, "load from")
    return { type: element, code: `J.load(${array}, ${index})` }
  }

  #field(node: JavaNode): Value {
    const name = child(node, partsOf(node).length - 1).text
    const owner = this.#classNamed(child(node, 0))
    if (owner !== null) {
      const field = staticField(owner, name)
      if (field === null) throw new JavaError(node, `${name} cannot be resolved or is not a field`)
      return field
    }
    const isInPackage =
      /^(?:javax?|org|com)(?:\.\w+)+$/.test(node.text) && this.scope.find(node.text.split(".")[0] as string) === null
    if (isInPackage) throw new JavaError(node, `${node.text} cannot be resolved to a type`)
    const object = this.value(child(node, 0))
    if (object.type.kind === "array" && name === "length")
      return { type: INT, code: `${nullCheckedCode(object, "Cannot read the array length")}.length`, isNonNull: true }
    throw new JavaError(node, `${name} cannot be resolved or is not a field`)
  }

  /** Resolves a name as a class. Returns null if there is no such class, or if a variable shadows it. */
  #classNamed(node: JavaNode): ClassType | null {
    if (
      !/^[\w$]+(?:\s*\.\s*[\w$]+)*$/.test(node.text) ||
      this.scope.find(node.text.split(".")[0]?.trim() ?? "") !== null
    )
      return null
    const found = classes().find(node.text.replaceAll(/\s/g, ""))
    return found === null ? null : classType(found.name)
  }

  #invocation(node: JavaNode, expected: JavaType | null): Value {
    const name = (partOf(node, "MethodName") as JavaNode).text
    const list = partOf(node, "ArgumentList") as JavaNode
    const [target] = partsOf(node) as [JavaNode]
    const owner = target.name === "MethodName" ? null : this.#classNamed(target)
    if (target.name === "super") return rejectNode(target)
    if (owner === null && target.name === "Identifier" && this.scope.find(target.text) === null)
      throw new JavaError(target, `${target.text} cannot be resolved`)
    const object = target.name === "MethodName" || owner !== null ? null : this.value(target)
    const args = partsOf(list).map((arg) => this.value(arg))
    if (owner !== null) return call(owner, name, null, args, node, expected)
    const given = args.map(({ type }) => typeText(type)).join(", ")
    if (object === null) throw new JavaError(node, `The method ${name}(${given}) is undefined for the type JavaUDF`)
    if (object.type.kind === "primitive")
      throw new JavaError(node, `Cannot invoke ${name}(${given}) on the primitive type ${object.type.name}`)
    if (object.type.kind === "array")
      return name === "clone"
        ? {
            type: object.type,
            code: `${nullCheckedCode(object, 'Cannot invoke "Object.clone()"')}.slice()`,
            isNonNull: true,
          }
        : call(classType("java.lang.Object"), name, object, args, node)
    if (object.type.kind !== "class")
      throw new JavaError(node, `Cannot invoke ${name}(${given}) on ${typeText(object.type)}`)
    return call(object.type, name, object, args, node, expected)
  }

  #creation(node: JavaNode, expected: JavaType | null): Value {
    const body = partOf(node, "ClassBody")
    if (body !== null) return rejectNode(body)
    const list = partOf(node, "ArgumentList") as JavaNode
    const written = partsOf(node).find(({ name }) => name.endsWith("Type") || name.endsWith("TypeName"))
    if (written === undefined) return rejectNode(node)
    const isDiamond = /<\s*>$/.test(written.text)
    const type = typeOf({ ...written, text: written.text.replace(/<\s*>$/, "") })
    if (type.kind !== "class") return rejectNode(node)
    const args = partsOf(list).map((arg) => this.value(arg))
    return call(
      isDiamond && expected?.kind === "class" ? classType(type.name, expected.args) : type,
      "new",
      null,
      args,
      node,
    )
  }

  #newArray(node: JavaNode): Value {
    const [, written] = partsOf(node) as [JavaNode, JavaNode]
    const dimensions = node.children.filter(({ name }) => name === "Dimension")
    const element = typeOf(written)
    const type = dimensions.reduce<JavaType>((inner) => ({ kind: "array", element: inner }), element)
    const values = partOf(node, "ArrayInitializer")
    if (values !== null) return this.initializer(values, type)
    const lengths = dimensions
      .flatMap((dimension) => partsOf(dimension))
      .map((length) => convertForAssignment(this.value(length), INT, length).code)
    const innermost = lengths.length === dimensions.length ? element : null
    return {
      type,
      code: `J.newArray("${innermost?.kind === "primitive" ? innermost.name : ""}", [${lengths.join(", ")}], ${innermost === BOOLEAN ? "false" : "null"})`,
      isNonNull: true,
    }
  }
}

function read({ type, code, constant, origin }: Local): Value {
  return constant === undefined
    ? { type, code, ...(origin === undefined ? {} : { origin }), isNonNull: type.kind === "primitive" }
    : constantValue(type, constant)
}

function unwrapped(node: JavaNode): JavaNode {
  return node.name === "ParenthesizedExpression" ? unwrapped(child(node, 0)) : node
}
