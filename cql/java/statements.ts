// Translates the statements of a Java UDF to JavaScript, while checking reachability and definite assignment (Java
// Language Specification 14.22 and 16). In the generated code, `J` is the runtime library (runtime.ts).
//
// INVARIANT: `#isReached` is true before each translated statement, because Java rejects unreachable code.
// `scope.assigned` holds the variables that are definitely assigned at that point. The analysis is stricter than
// Java's: an assignment in the right operand of && or || never counts.
import { pushAll } from "../../data/support/arrays.ts"
import { UNCHECKED } from "./library-exceptions.ts"
import { commonType } from "./class-table.ts"
import {
  BOOLEAN,
  type ClassType,
  type JavaType,
  OBJECT,
  VOID,
  classType,
  erasedText,
  primitiveOf,
  typeText,
  upperBound,
} from "./java-type.ts"
import { type Constant, constantCode, fits } from "./constants.ts"
import { Expressions, rejectNode, typeOf } from "./expressions.ts"
import { type Local, type Scope, assignedOnAllPaths } from "./scope.ts"
import { JavaError, type JavaNode, child, partOf, partsOf } from "./syntax.ts"
import { type Value, convertForAssignment, classes, constantValue, nullCheckedCode, unboxed } from "./values.ts"

/** A statement that a break or continue can target, and the jumps to it that were found so far. */
interface JumpTarget {
  readonly label: string | null
  readonly isLoop: boolean
  readonly isSwitch: boolean
  /** The definitely assigned variables at each break. Empty if no break targets this statement. */
  readonly breaks: Set<Local>[]
  isContinued: boolean
}

/** A translated loop, switch or labelled statement, with the jumps that target it. */
interface TranslatedBreakable {
  readonly code: string
  readonly jump: JumpTarget
  /** The JavaScript label to put before the code, or "" if there is none. */
  readonly prefix: string
}

const EXPRESSION_STATEMENTS = new Set([
  "AssignmentExpression",
  "UpdateExpression",
  "MethodInvocation",
  "ObjectCreationExpression",
])

export class Statements {
  readonly #scope: Scope
  readonly #expressions: Expressions
  readonly #returns: JavaType
  readonly #jumps: JumpTarget[] = []
  /** The exception types that the enclosing try statements catch. */
  readonly #caught: JavaType[] = []
  #isReached = true
  #label: string | null = null

  constructor(scope: Scope, returns: JavaType) {
    this.#scope = scope
    this.#expressions = new Expressions(scope)
    this.#returns = returns
  }

  /** Translates a whole function body. */
  body(program: JavaNode): string {
    const code = this.#all(program.children)
    if (this.#isReached)
      throw new JavaError(
        { line: program.text.split("\n").length },
        `This method must return a result of type ${typeText(this.#returns)}`,
      )
    return code
  }

  #all(nodes: readonly JavaNode[]): string {
    return nodes
      .filter(({ name }) => name !== "{" && name !== "}")
      .map((node) => this.#statement(node))
      .join("\n")
  }

  #statement(node: JavaNode): string {
    if (!this.#isReached) throw new JavaError(node, "Unreachable code")
    if (node.name === ";") return ""
    switch (node.name) {
      case "Block":
        return this.#scoped(() => `{ ${this.#all(node.children)} }`)
      case "LocalVariableDeclaration":
        return this.#declaration(node)
      case "ExpressionStatement":
        return `${this.#effect(child(node, 0))};`
      case "IfStatement":
        return this.#if(node)
      case "WhileStatement":
        return this.#loop(node, { test: child(node, 1), body: node.children.at(-1) as JavaNode })
      case "DoStatement":
        return this.#do(node)
      case "ForStatement":
        return this.#for(node)
      case "EnhancedForStatement":
        return this.#forEach(node)
      case "SwitchStatement":
        return this.#switch(node)
      case "LabeledStatement":
        return this.#labeled(node)
      case "BreakStatement":
      case "ContinueStatement":
        return this.#jump(node)
      case "ReturnStatement":
        return this.#return(node)
      case "ThrowStatement":
        return this.#throw(node)
      case "TryStatement":
        return this.#try(node)
      default:
        return rejectNode(node)
    }
  }

  #scoped(translate: () => string): string {
    this.#scope.enter()
    try {
      return translate()
    } finally {
      this.#scope.leave()
    }
  }

  #effect(node: JavaNode): string {
    if (!EXPRESSION_STATEMENTS.has(node.name))
      throw new JavaError(node, "The left-hand side of an assignment must be a variable")
    return (node.name === "UpdateExpression" ? this.#expressions.update(node, false) : this.#expressions.value(node))
      .code
  }

  #declaration(node: JavaNode): string {
    const modifiers = partOf(node, "Modifiers")
    if (modifiers !== null && modifiers.text !== "final")
      throw new JavaError(node, "Illegal modifier for a local variable; only final is permitted")
    const written = partsOf(node).find(({ name }) => name !== "Modifiers") as JavaNode
    return node.children
      .filter(({ name }) => name === "VariableDeclarator")
      .map((declarator) => {
        const name = child(declarator, 0).text
        const dimensions = declarator.children.filter((each) => each.name === "Dimension").length
        const initializer = partOf(declarator, "AssignOp") === null ? null : (partsOf(declarator).at(-1) as JavaNode)
        return this.#declared(name, this.#declaredType(written, dimensions, initializer), initializer, {
          node,
          isFinal: modifiers !== null,
        })
      })
      .join(" ")
  }

  #declaredType(written: JavaNode, dimensions: number, initializer: JavaNode | null): JavaType {
    if (written.name !== "var")
      return Array.from({ length: dimensions }).reduce<JavaType>(
        (element) => ({ kind: "array", element }),
        typeOf(written),
      )
    if (initializer === null) throw new JavaError(written, "Cannot use 'var' on variable without initializer")
    const before = new Set(this.#scope.assigned)
    const { type } = this.#expressions.value(initializer)
    this.#scope.assigned = before
    return type.kind === "null" || type.kind === "void" ? OBJECT : type
  }

  #declared(
    name: string,
    type: JavaType,
    initializer: JavaNode | null,
    { node, isFinal }: { readonly node: JavaNode; readonly isFinal: boolean },
  ): string {
    if (type === VOID) throw new JavaError(node, `void is an invalid type for the variable ${name}`)
    // Translate the initializer before declaring the variable, so that the initializer cannot refer to it.
    const value = initializer === null ? null : this.#expressions.initializer(initializer, type)
    const constant = isFinal && (type.kind === "primitive" || typeText(type) === "String") ? value?.constant : undefined
    const local = this.#scope.declare(name, type, node, { isFinal, ...(constant === undefined ? {} : { constant }) })
    if (value === null) return ""
    this.#scope.assigned.add(local)
    return `${local.code} = ${value.code};`
  }

  /**
   * Translates two alternative branches. Afterwards a variable is definitely assigned if every branch that completes
   * normally assigns it.
   */
  #either(first: () => string, second: () => string): [string, string] {
    const before = new Set(this.#scope.assigned)
    const a = first()
    const [isFirstReached, afterFirst] = [this.#isReached, this.#scope.assigned]
    this.#scope.assigned = before
    this.#isReached = true
    const b = second()
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- Compiling the branch changes it.
    if (!this.#isReached) this.#scope.assigned = afterFirst
    else if (isFirstReached) this.#scope.assigned = assignedOnAllPaths([afterFirst, this.#scope.assigned])
    this.#isReached ||= isFirstReached
    return [a, b]
  }

  #if(node: JavaNode): string {
    const [, test, ifTrue, , ifFalse] = node.children as [
      JavaNode,
      JavaNode,
      JavaNode,
      JavaNode | undefined,
      JavaNode | undefined,
    ]
    const condition = this.#expressions.condition(test)
    const [a, b] = this.#either(
      () => this.#scoped(() => this.#statement(ifTrue)),
      () => (ifFalse === undefined ? "" : this.#scoped(() => this.#statement(ifFalse))),
    )
    return `if (${condition.code}) { ${a} }${ifFalse === undefined ? "" : ` else { ${b} }`}`
  }

  /** Translates a statement that a break can exit, and records the jumps that target it. */
  #breakable(
    more: Pick<JumpTarget, "isLoop" | "isSwitch">,
    translate: () => string,
    label: string | null = this.#takeLabel(),
  ): TranslatedBreakable {
    const jump: JumpTarget = { label, ...more, breaks: [], isContinued: false }
    this.#jumps.push(jump)
    const code = translate()
    this.#jumps.pop()
    return { code, jump, prefix: label === null ? "" : `${javaScriptLabel(label)}: ` }
  }

  #takeLabel(): string | null {
    const label = this.#label
    this.#label = null
    return label
  }

  #leave({ breaks }: JumpTarget, isReachedOtherwise: boolean): void {
    const ways = isReachedOtherwise ? [this.#scope.assigned, ...breaks] : breaks
    this.#isReached = ways.length > 0
    if (this.#isReached) this.#scope.assigned = assignedOnAllPaths(ways)
  }

  #loop(
    node: JavaNode,
    {
      test,
      body,
      update = [],
    }: { readonly test: JavaNode | null; readonly body: JavaNode; readonly update?: readonly JavaNode[] },
  ): string {
    const condition = test === null ? constantValue(BOOLEAN, true) : this.#expressions.condition(test)
    if (condition.constant === false) throw new JavaError(node, "Unreachable code")
    const after = new Set(this.#scope.assigned)
    const { code, jump, prefix } = this.#breakable({ isLoop: true, isSwitch: false }, () => {
      const inner = this.#scoped(() => this.#statement(body))
      const steps = update.map((each) => this.#effect(each)).join(", ")
      return `for (; ${condition.code}; ${steps}) { ${inner} }`
    })
    this.#scope.assigned = after
    this.#leave(jump, condition.constant !== true)
    return prefix + code
  }

  #do(node: JavaNode): string {
    const [, body, , test] = node.children as [JavaNode, JavaNode, JavaNode, JavaNode]
    const { code, jump, prefix } = this.#breakable({ isLoop: true, isSwitch: false }, () => {
      const inner = this.#scoped(() => this.#statement(body))
      const isTested = this.#isReached || (this.#jumps.at(-1) as JumpTarget).isContinued
      const condition = this.#expressions.condition(test)
      this.#isReached = isTested && condition.constant !== true
      return `do { ${inner} } while (${condition.code})`
    })
    this.#leave(jump, this.#isReached)
    return `${prefix}${code};`
  }

  #for(node: JavaNode): string {
    const spec = partOf(node, "ForSpec") as JavaNode
    const body = node.children.at(-1) as JavaNode
    return this.#scoped(() => {
      const inside = spec.children.slice(1, -1)
      const declaration = inside[0]?.name === "LocalVariableDeclaration" ? (inside[0] as JavaNode) : null
      const rest = declaration === null ? inside : inside.slice(1)
      const firstEnd = declaration === null ? rest.findIndex(({ name }) => name === ";") : -1
      const testEnd = rest.findIndex(({ name }, index) => name === ";" && index > firstEnd)
      const expressions = (from: number, to: number): readonly JavaNode[] =>
        rest.slice(from, to).filter(({ name }) => name !== ",")
      const start =
        declaration === null
          ? expressions(0, firstEnd)
              .map((each) => `${this.#effect(each)};`)
              .join(" ")
          : this.#declaration(declaration)
      return `${start} ${this.#loop(node, { test: expressions(firstEnd + 1, testEnd)[0] ?? null, body, update: expressions(testEnd + 1, rest.length) })}`
    })
  }

  #forEach(node: JavaNode): string {
    const spec = partOf(node, "ForSpec") as JavaNode
    const body = node.children.at(-1) as JavaNode
    const parts = partsOf(spec).filter(({ name }) => name !== "Modifiers")
    const [written, definition] = parts as [JavaNode, JavaNode]
    const values = this.#expressions.value(parts.at(-1) as JavaNode)
    return this.#scoped(() => {
      const element = this.#elementOf(values, node)
      const type = written.text === "var" ? element : typeOf(written)
      const [from, at, one] = [this.#scope.temporary(), this.#scope.temporary(), this.#scope.temporary()]
      const local = this.#scope.declare(definition.text, type, node)
      this.#scope.reserve(values.type.kind === "array" ? 3 : 1)
      const value = convertForAssignment({ type: element, code: one }, type, node)
      const after = new Set(this.#scope.assigned)
      this.#scope.assigned.add(local)
      const { code, jump, prefix } = this.#breakable({ isLoop: true, isSwitch: false }, () =>
        this.#scoped(() => this.#statement(body)),
      )
      this.#scope.assigned = after
      this.#leave(jump, true)
      const [start, test, next] =
        values.type.kind === "array"
          ? [
              `${from} = ${nullCheckedCode(values, "Cannot read the array length")}, ${at} = 0`,
              `${at} < ${from}.length`,
              `${from}[${at}++]`,
            ]
          : [
              `${from} = ${nullCheckedCode(values, `Cannot invoke "${erasedText(values.type)}.iterator()"`)}.iterator()`,
              `${from}.hasNext()`,
              `${from}.next()`,
            ]
      return `${prefix}for (${start}; ${test};) { ${one} = ${next}; ${local.code} = ${value.code}; ${code} }`
    })
  }

  #elementOf({ type }: Value, at: JavaNode): JavaType {
    if (type.kind === "array") return type.element
    const iterable = type.kind === "class" ? classes().asSupertype(type, "java.lang.Iterable") : null
    if (iterable === null)
      throw new JavaError(at, "Can only iterate over an array or an instance of java.lang.Iterable")
    return upperBound(iterable.args[0] ?? OBJECT)
  }

  #switch(node: JavaNode): string {
    const value = this.#expressions.value(child(node, 1))
    const type = primitiveOf(value.type)
    if (type === null || !["byte", "short", "char", "int"].includes(type)) {
      throw new JavaError(
        child(node, 1),
        `Cannot switch on a value of type ${typeText(value.type)}. Only convertible int values, strings or enum variables are permitted`,
      )
    }
    const before = new Set(this.#scope.assigned)
    const cases = new Set<Constant | null>()
    const { code, jump } = this.#breakable({ isLoop: false, isSwitch: true }, () =>
      this.#scoped(() => {
        this.#isReached = false
        return (partOf(node, "SwitchBlock") as JavaNode).children
          .filter(({ name }) => !["{", "}", ":"].includes(name))
          .map((part) => {
            if (part.name === "SwitchRule")
              throw new JavaError(part, "Arrow in case statement supported from Java 14 onwards only")
            if (part.name !== "SwitchLabel") return this.#statement(part)
            this.#scope.assigned = this.#isReached
              ? assignedOnAllPaths([before, this.#scope.assigned])
              : new Set(before)
            this.#isReached = true
            return this.#case(part, type, cases)
          })
          .join("\n")
      }),
    )
    const isReached = this.#isReached || !cases.has(null) || cases.size === 0
    if (!cases.has(null)) this.#scope.assigned = before
    this.#leave(jump, isReached)
    return `switch (${unboxed(value).code}) { ${code} }`
  }

  #case(label: JavaNode, type: string, cases: Set<Constant | null>): string {
    const values = partsOf(label).slice(1)
    if (values.length === 0) {
      if (cases.has(null)) throw new JavaError(label, "The default case is already defined")
      cases.add(null)
      return "default:"
    }
    return values
      .map((each) => {
        const { constant, type: own } = this.#expressions.value(each)
        if (constant === undefined) throw new JavaError(each, "case expressions must be constant expressions")
        if (!fits(constant, type as "int"))
          throw new JavaError(each, `Type mismatch: cannot convert from ${typeText(own)} to ${type}`)
        if (cases.has(constant)) throw new JavaError(each, "Duplicate case")
        cases.add(constant)
        return `case ${constantCode(constant)}:`
      })
      .join(" ")
  }

  #labeled(node: JavaNode): string {
    const label = child(node, 0).text
    const body = node.children.at(-1) as JavaNode
    if (this.#jumps.some((jump) => jump.label === label)) throw new JavaError(node, `Duplicate label ${label}`)
    if (["WhileStatement", "DoStatement", "ForStatement", "EnhancedForStatement"].includes(body.name)) {
      this.#label = label
      return this.#statement(body)
    }
    const { code, jump, prefix } = this.#breakable(
      { isLoop: false, isSwitch: false },
      () => this.#scoped(() => this.#statement(body)),
      label,
    )
    this.#leave(jump, this.#isReached)
    return `${prefix}{ ${code} }`
  }

  #jump(node: JavaNode): string {
    const isBreak = node.name === "BreakStatement"
    const label = partOf(node, "Label")?.text ?? null
    const target = this.#jumps.findLast((jump) =>
      label === null ? jump.isLoop || (isBreak && jump.isSwitch) : jump.label === label,
    )
    if (target === undefined)
      throw new JavaError(
        node,
        label === null
          ? `${isBreak ? "break" : "continue"} cannot be used outside of a loop${isBreak ? " or a switch" : ""}`
          : `The label ${label} is missing`,
      )
    if (!isBreak && !target.isLoop) throw new JavaError(node, "continue cannot be used outside of a loop")
    if (isBreak) target.breaks.push(new Set(this.#scope.assigned))
    else target.isContinued = true
    this.#isReached = false
    return `${isBreak ? "break" : "continue"}${label === null ? "" : ` ${javaScriptLabel(label)}`};`
  }

  #return(node: JavaNode): string {
    const [, written] = partsOf(node)
    if (written === undefined)
      throw new JavaError(node, `This method must return a result of type ${typeText(this.#returns)}`)
    const value = convertForAssignment(this.#expressions.value(written, this.#returns), this.#returns, written)
    this.#isReached = false
    return `return ${value.code};`
  }

  #throw(node: JavaNode): string {
    const value = this.#expressions.value(child(node, 1))
    const { type } = value
    if (type.kind !== "null" && !classes().isSubtype(type, THROWABLE))
      throw new JavaError(
        node,
        `No exception of type ${typeText(type)} can be thrown; an exception type must be a subclass of Throwable`,
      )
    const local = child(node, 1).name === "Identifier" ? this.#scope.find(child(node, 1).text) : null
    const isChecked = type.kind !== "null" && !UNCHECKED.some((name) => classes().isSubtype(type, classType(name)))
    if (isChecked && local?.isCaught !== true && !this.#caught.some((caught) => classes().isSubtype(type, caught)))
      throw new JavaError(node, `Unhandled exception type ${typeText(type)}`)
    this.#isReached = false
    return `throw ${nullCheckedCode(value, "Cannot throw exception")};`
  }

  #try(node: JavaNode): string {
    const clauses = node.children.filter(({ name }) => name === "CatchClause")
    const last = partOf(node, "FinallyClause")
    if (clauses.length === 0 && last === null)
      throw new JavaError(node, 'Syntax error, insert "Finally" to complete BlockStatements')
    const types = clauses.map((clause) =>
      partsOf(partOf(child(clause, 1), "CatchType") as JavaNode).map((each) => this.#thrownType(each)),
    )
    const before = new Set(this.#scope.assigned)
    pushAll(this.#caught, types.flat())
    let code = `try ${this.#statement(child(node, 1))}`
    this.#caught.length -= types.flat().length
    const ways = this.#isReached ? [this.#scope.assigned] : []
    const name = this.#scope.temporary()
    const branches = clauses.map((clause, index) => {
      this.#scope.assigned = new Set(before)
      this.#isReached = true
      const branch = this.#catch(clause, types[index] as readonly ClassType[], name)
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- Compiling the branch changes it.
      if (this.#isReached) ways.push(this.#scope.assigned)
      return branch
    })
    if (branches.length > 0)
      code += ` catch (thrown) { ${name} = thrown; ${branches.join(" else ")} else throw thrown }`
    this.#isReached = ways.length > 0
    this.#scope.assigned = ways.length > 0 ? assignedOnAllPaths(ways) : before
    return last === null ? code : `${code} finally ${this.#finally(last, before)}`
  }

  #finally(clause: JavaNode, before: ReadonlySet<Local>): string {
    const [isReached, after] = [this.#isReached, this.#scope.assigned]
    this.#scope.assigned = new Set(before)
    this.#isReached = true
    const code = this.#statement(child(clause, 1))
    this.#scope.assigned = new Set([...after, ...this.#scope.assigned])
    this.#isReached &&= isReached
    return code
  }

  #catch(clause: JavaNode, types: readonly ClassType[], name: string): string {
    const names = types.flatMap((type) => classes().subclassesOf(type.name))
    return this.#scoped(() => {
      const definition = partOf(child(clause, 1), "Definition") as JavaNode
      const type = types.reduce<JavaType>(
        (all, each) => (classes().isSubtype(each, all) ? all : commonType(classes(), all, each)),
        types[0] as JavaType,
      )
      const local = this.#scope.declare(
        definition.text,
        classes().isSubtype(type, THROWABLE) ? type : classType("java.lang.Exception"),
        clause,
        { isCaught: true },
      )
      this.#scope.assigned.add(local)
      return `if (J.isThrown(${name}, ${JSON.stringify(names)})) { ${local.code} = ${name}; ${this.#statement(child(clause, 2))} }`
    })
  }

  #thrownType(node: JavaNode): ClassType {
    const type = typeOf(node)
    if (type.kind !== "class" || !classes().isSubtype(type, THROWABLE))
      throw new JavaError(
        node,
        `No exception of type ${typeText(type)} can be thrown; an exception type must be a subclass of Throwable`,
      )
    return type
  }
}

const THROWABLE = classType("java.lang.Throwable")
/**
 * Returns a safe JavaScript label. A Java label may be a reserved word in JavaScript, or contain characters that it
 * does not allow.
 */
const javaScriptLabel = (label: string): string =>
  `label_${label.replaceAll(/[^A-Za-z0-9]/gu, (character) => `$${character.codePointAt(0)}_`)}`
