// Compiles the selectors of a SELECT into expressions: columns, functions, casts, parts of collections and UDTs,
// writetime() and ttl(). Each column gets a slot, its index in `fetched`. Aggregates and terms (literals and bind
// markers, whose values do not depend on the row) get indexes in the Scope that expressions are evaluated in. All are
// numbered in order of appearance.
import { asBuffer } from "../../data/support/bytes.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import type { ColumnSchema, MaskDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError, causedBy } from "../errors.ts"
import { COUNT_ROWS } from "../functions/aggregates.ts"
import { type FunctionArgument, type ScalarFunction, qualifiedName } from "../functions/function.ts"
import { withOneSign } from "../functions/intervals.ts"
import type { Operation } from "../functions/operations.ts"
import { resolveFunction } from "../functions/registry.ts"
import { inViews, revised } from "../functions/semantics.ts"
import { isLocalTime } from "../functions/time/local-times.ts"
import type { CountRowsNode, ElementNode, FunctionNode, Selectable, SqlNode, Term } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { arrayOfOne, listedElements } from "../language/parse-arrays.ts"
import { isTerm } from "../language/term-nodes.ts"
import type { BoundValues } from "../request.ts"
import { NO_VALUES } from "../terms/bind-variables.ts"
import { compileTerm, constantTerm, calledAt } from "../terms/compile-term.ts"
import { columnsIn, expressionCql, isFixed } from "../terms/expression-tree.ts"
import { type Inherited, inheritedIn } from "../terms/inherited-expressions.ts"
import { maskArguments } from "../terms/masks.ts"
import { castFor, castTarget, negationFor, operationFor, stringOperandType } from "../terms/operators.ts"
import { selectedText, termText } from "../terms/term-text.ts"
import { type CompiledTerm, type TermContext, type TermValue, UNSET, columnReceiver } from "../terms/term.ts"
import { functionSite, inferType, resolveTypeNode } from "../terms/test-assignment.ts"
import { sqlTypeName } from "../values/json-type.ts"
import { numericName } from "../values/numbers.ts"
import { testType } from "../values/value-compatibility.ts"
import { compileCall, needsCallCompiler } from "./aggregate-calls.ts"
import { ofDefinition } from "./failing-expressions.ts"
import { decimalEvaluator } from "./decimal-expressions.ts"
import type { AggregateCall, Expression, Scope } from "./select-expression.ts"
import { columnNamed } from "./select-restriction.ts"
import { cellAttributeExpression } from "./selectable-cells.ts"
import {
  elementsExpression,
  mapsAsUdtLiterals,
  tupleExpression,
  typeHintExpression,
  untypedError,
} from "./selectable-literals.ts"
import {
  elementExpression,
  fieldExpression,
  listElement,
  rowField,
  sliceExpression,
  setAsList,
} from "./selectable-parts.ts"
import { isSortedCall } from "./sorted-calls.ts"
import {
  conditionExpression,
  isBuiltInSqlCall,
  misplacedFilter,
  sqlExpression,
  withoutFilter,
} from "./sql-expressions.ts"
import { type OperandCompiler, bareLiteral, comparedOperand, functionArgument, peerOperands } from "./sql-operands.ts"
import { isClockFunction } from "../functions/time-functions.ts"
import { outsideRowWork } from "../functions/json/row-work.ts"
import { WORK, spendWork } from "../language/work-budget.ts"
import { narrowingSum } from "../functions/sum-overflow.ts"
import { allowsParameters } from "../terms/parameters.ts"

export { isTerm }

const NESTED_AGGREGATES = "aggregate functions cannot be used as arguments of aggregate functions"

export class SelectableCompiler {
  readonly fetched: ColumnSchema[] = []
  readonly aggregates: AggregateCall[] = []
  readonly terms: CompiledTerm[] = []
  needsCells = false
  readonly #slots = new Map<ColumnSchema, number>()
  readonly #table: TableSchema
  #context: TermContext
  /** The number of nodes around the one being compiled. */
  #depth = 0
  /** The number of SQL operators around the node being compiled. Their operands may never be evaluated. */
  #sqlDepth = 0

  constructor(table: TableSchema, context: TermContext) {
    this.#table = table
    this.#context = context
  }

  slotOf(column: ColumnSchema): number {
    const slot = this.#slots.get(column) ?? this.fetched.push(column) - 1
    this.#slots.set(column, slot)
    return slot
  }

  column(column: ColumnSchema): Expression {
    const slot = this.slotOf(column)
    const expression: Expression = { type: column.type, name: column.name, evaluate: (scope) => scope.row.value(slot) }
    PLAIN_COLUMNS.set(expression, column)
    return this.#context.hidesMasked === true && column.mask !== undefined
      ? this.#masked(column.mask, expression)
      : expression
  }

  /** Wraps a column in its masking function, so that every expression on the column sees only the masked value. */
  #masked(mask: MaskDescriptor, column: Expression): Expression {
    const values = maskArguments(mask)
    const operands = [
      column,
      ...mask.argumentTypes.map((type, index): Expression => ({
        type,
        name: `arg${index + 1}`,
        evaluate: () => values[index] ?? null,
      })),
    ]
    const args = operands.map(({ type, name }): FunctionArgument => ({
      text: name,
      type,
      test: (wanted) => testType(type, wanted),
    }))
    const found = resolveFunction(mask, args, functionSite(this.#context, null))
    if (found === null) throw new InvalidRequestError(`Unable to find masking function for ${column.name}`)
    return { ...this.#call(found as ScalarFunction, operands, column.name), type: column.type }
  }

  /**
   * Compiles a selector. A node from a view's definition under 'cql' yields null if it fails. `original` is the node
   * that `node` is a copy of. Throws InvalidRequestError.
   */
  compile(node: Selectable, original: Selectable = node): Expression {
    spendWork(WORK.compile)
    const outer = this.#context
    const isOfView = outer.viewNodes?.has(original) === true
    if (isOfView && outer.viewRules !== undefined)
      this.#context = { ...outer, ...outer.viewRules, viewRules: undefined }
    this.#depth++
    let compiled: Expression
    try {
      compiled = this.#compile(node)
    } catch (error) {
      throw causedBy(original, error)
    }
    this.#context = outer
    const expression = --this.#depth === 0 && node.kind !== "column" ? asDuration(compiled) : compiled
    return isOfView ? ofDefinition(expression, { node, table: this.#table }, outer.semantics ?? "cql") : expression
  }

  /** Like `compile`, for an expression that must be a boolean. */
  condition(node: Selectable): Expression {
    return conditionExpression(node, this.#operandCompiler())
  }

  /** Like `compile`, for an operand that is compared with a value of this type. */
  compared(node: Selectable, type: CqlType): Expression {
    return comparedOperand(node, type, this.#operandCompiler())
  }

  /** `receiver` is the name that bind markers get. */
  #operandCompiler(receiver = "[operand]"): OperandCompiler {
    return {
      context: this.#context,
      terms: this.terms,
      compile: (node) => this.compile(node),
      isLiteral: isTerm,
      literal: (term, type) => this.#termExpression(term, type, receiver),
    }
  }

  #sql(node: SqlNode | FunctionNode<Selectable>): Expression {
    this.#sqlDepth++
    const expression = sqlExpression(node, this.#operandCompiler())
    this.#sqlDepth--
    return expression
  }

  #anyCall(node: FunctionNode<Selectable> | CountRowsNode): Expression {
    const isOfView = node.kind === "function" && node.name.view === "definition"
    const inherited = isOfView || this.#context.functions.isViewDefinition === true ? inheritedIn(node) : null
    if (inherited !== null) return this.#inherited(inherited)
    if (node.kind === "function" && needsCallCompiler(node, this.#context)) return this.#modifiedCall(node)
    if (node.filter !== undefined) {
      const call = withoutFilter(node, node.filter)
      const expression = this.#function(call)
      const last = this.aggregates.at(-1)
      if (last?.node !== call || last.function.keyspace !== undefined) throw misplacedFilter(node)
      return { ...expression, name: expressionCql(node) }
    }
    if (node.kind === "function") return isBuiltInSqlCall(node, this.#context) ? this.#sql(node) : this.#function(node)
    return { ...this.#aggregate({ node, function: COUNT_ROWS, arguments: [] }), name: "count" }
  }

  #inherited({ node, ...rules }: Inherited): Expression {
    const outer = this.#context
    // Release 0.4.0 does not know the call that asks for its own results.
    if (rules.isUnrevised === true) outer.revisions?.add("an inherited expression")
    this.#context = { ...outer, ...rules, differences: undefined }
    const expression = this.compile(node)
    this.#context = outer
    return rules.semantics === "cql" ? ofDefinition(expression, { node, table: this.#table }, "cql") : expression
  }

  #modifiedCall(node: FunctionNode<Selectable>): Expression {
    const name = expressionCql(node)
    const apart = (): SelectableCompiler =>
      new SelectableCompiler(this.#table, { ...this.#context, hidesMasked: false })
    // The hidden part is sorted by the real values, so it cannot aggregate the masked ones.
    const isMasked = (column: string): boolean => columnNamed(this.#table, column).mask !== undefined
    if (this.#context.hidesMasked === true && isSortedCall(node) && columnsIn(node).some(isMasked))
      return { ...this.#anyCall({ kind: "countRows" }), type: apart().compile(node).type, name, evaluate: () => null }
    const before = this.aggregates.length
    const call = compileCall(node, {
      context: this.#context,
      compile: (each) => this.compile(each),
      condition: (each) => this.condition(each),
      plain: (each) => {
        this.#function(each)
        return this.aggregates.pop() as AggregateCall
      },
      constant: (each) => {
        if (!isFixed(each) && allowsParameters())
          throw new InvalidRequestError(`${expressionCql(each)} must be a constant in ${name}`)
        const compiler = apart()
        const { type, evaluate } = compiler.compile(each)
        const terms = compiler.terms.map((term) => term.value(NO_VALUES) as Buffer | null)
        return {
          type,
          value: evaluate({ row: { value: () => null, cells: () => [] }, terms, aggregates: [], nowSeconds: 0 }),
        }
      },
    })
    if (this.aggregates.length > before) throw new InvalidRequestError(NESTED_AGGREGATES)
    return { ...this.#aggregate(call), name }
  }

  #compile(node: Selectable): Expression {
    switch (node.kind) {
      case "sql":
        return this.#sql(node)
      case "column":
        return this.column(columnNamed(this.#table, node.name))
      case "countRows":
      case "function":
        return this.#anyCall(node)
      case "cast":
        return this.#cast(node)
      case "cellAttribute":
        this.needsCells = true
        return cellAttributeExpression(this.#table, node, this, this.#context.hidesMasked)
      case "field": {
        const operand = this.compile(node.operand)
        return (
          revised(this.#context, "fields of rows", () => rowField(operand, node.field)) ??
          fieldExpression(operand, node.field)
        )
      }
      case "element":
        return this.#element(node)
      case "slice": {
        const operand = this.compile(node.operand)
        const bound =
          (term: Term | null) =>
          (type: CqlType): number | null =>
            term === null ? null : this.term(term, type, partName(operand))
        return sliceExpression(
          operand,
          bound(node.from),
          bound(node.to),
          `${node.from === null ? "" : termText(node.from)}..${node.to === null ? "" : termText(node.to)}`,
        )
      }
      case "arithmetic":
        return this.#arithmetic(node)
      case "negation": {
        const operand = isTerm(node.operand) ? this.#termOperand(node.operand, null) : this.compile(node.operand)
        const negation = negationFor(operand.type, this.#context)
        if (negation === null) throw new InvalidRequestError(`the '-' operation is not supported on ${operand.name}`)
        return {
          type: operand.type,
          name: `-${operand.name}`,
          evaluate: (scope) => ifPresent(operand.evaluate(scope), (value) => negation.calculate(value, value)),
        }
      }
      case "typeHint":
        return typeHintExpression(node, this.#operandCompiler("[selection]"))
      case "tuple": {
        const only = node.elements.length === 1 ? node.elements[0] : undefined
        if (only !== undefined) {
          const inner = isTerm(only) ? this.#termOperand(only, null) : this.compile(only)
          return { ...inner, name: `(${inner.name})` }
        }
        return tupleExpression(node, this.#operandCompiler("[selection]"))
      }
      case "list":
      case "set":
        return elementsExpression(node, this.#operandCompiler("[selection]"))
      default:
        if (node.kind !== "constant" || this.#context.allowsSql !== true) throw untypedError(node)
        return peerOperands([node], this.#operandCompiler())[0] as Expression
    }
  }

  #element(node: ElementNode): Expression {
    const array = this.#context.semantics === "sql" && !this.#table.columnByName.has("array") ? arrayOfOne(node) : node
    if (array !== node) return this.compile(array)
    const collection = this.compile(node.operand)
    const operand = revised(this.#context, "positions in sets", () => setAsList(collection, node.key)) ?? collection
    const key = (type: CqlType): number =>
      this.term(
        operand.type.kind === "list" ? (withoutParentheses(node.key) as Term) : node.key,
        type,
        partName(operand),
      )
    const ofList = inViews(this.#context, () => listElement(operand, key, termText(node.key)))
    return ofList ?? elementExpression(operand, key, termText(node.key))
  }

  #cast(node: Extract<Selectable, { kind: "cast" }>): Expression {
    const target = castTarget(node.type, this.#context)
    const elements = listedElements(node)
    const isSql = this.#context.semantics === "sql"
    if (isSql && elements !== null && elements.length > 0) return this.compile({ kind: "list", elements })
    if (elements !== null || (withoutParentheses(node.operand).kind === "null" && this.#context.allowsSql === true))
      return typeHintExpression(
        {
          operand: elements?.length === 0 ? { kind: "list", elements } : withoutParentheses(node.operand),
          type: target,
          kind: "typeHint",
        },
        this.#operandCompiler("[selection]"),
      )
    const operand = this.compile(node.operand)
    const type = resolveTypeNode(target, this.#context)
    // Drop a cast to the same type, except on a descending numeric column, whose type differs in Cassandra.
    const isDescending = node.operand.kind === "column" && columnNamed(this.#table, node.operand.name).reversed
    if (sqlTypeName(operand.type) === sqlTypeName(type) && !(isDescending && numericName(type) !== null))
      return isLocalTime(operand.type) === isLocalTime(type) ? operand : { ...operand, type }
    const cast = castFor(operand.type, type, operand.name, this.#context)
    return this.#call(
      node.narrowsSum === true ? narrowingSum(cast, castFor(type, operand.type, operand.name, this.#context)) : cast,
      [operand],
      `cast(${operand.name} as ${typeName(type)})`,
    )
  }

  /** Compiles a term for a type; returns its index in the scope's terms. */
  term(term: Term, type: CqlType, name: string): number {
    return this.terms.push(compileTerm(term, columnReceiver(this.#table, { name, type }), this.#context)) - 1
  }

  #termExpression(term: Term, type: CqlType, receiver: string): Expression {
    const index = this.term(term, type, receiver)
    return termAt(index, type, selectedText(term))
  }

  /**
   * Constant folding. If all operands are terms, returns an expression that is evaluated once at bind time, so that it
   * fails even if there are no rows. Otherwise returns null.
   */
  #folded(
    type: CqlType,
    name: string,
    operands: readonly Expression[],
    calculate: (values: readonly (Uint8Array | null)[]) => Uint8Array | null,
  ): Expression | null {
    const terms = operands.flatMap(({ term }) => (term === undefined ? [] : [this.terms[term] as CompiledTerm]))
    if (terms.length === 0 || terms.length < operands.length || this.#sqlDepth > 0) return null
    const receiver = columnReceiver(this.#table, { name, type })
    // Only the folded term uses the operands. Blank out their own entries, so that each is evaluated once however long
    // the chain.
    for (const { term } of operands) this.terms[term as number] = constantTerm(receiver, null)
    const value = (values: BoundValues): TermValue => {
      const bound = terms.map((term) => term.value(values))
      return bound.includes(UNSET) ? UNSET : (calculate(bound as (Buffer | null)[]) as Buffer | null)
    }
    return termAt(this.terms.push({ receiver, marker: -1, constant: undefined, value }) - 1, type, name)
  }

  /**
   * Compiles a term used as an operand. A constant has its own type; null and bind markers take the type of the other
   * operand.
   */
  #termOperand(term: Term, other: Expression | null): Expression {
    const only = term.kind === "tuple" && term.elements.length === 1 ? term.elements[0] : undefined
    if (only !== undefined) {
      const inner = this.#termOperand(only, other)
      return { ...inner, name: `(${inner.name})` }
    }
    if (this.#context.semantics === "sql" && (term.kind === "tuple" || term.kind === "list")) return this.compile(term)
    const type =
      inferType(term, this.#context) ?? (term.kind === "null" || term.kind === "marker" ? (other?.type ?? null) : null)
    if (type === null) throw untypedError(term)
    return this.#termExpression(term, type, "[selection]")
  }

  #arithmetic(node: Extract<Selectable, { kind: "arithmetic" }>): Expression {
    const leftOperand = isTerm(node.left) ? null : this.compile(node.left)
    const typesLeft = node.left.kind === "marker" && node.left.isParameter === true && node.right.kind === "constant"
    const rightOperand = isTerm(node.right) && !typesLeft ? null : this.compile(node.right)
    const termBeside = (term: Term, other: Expression | null): Expression => {
      const type = other === null ? null : stringOperandType(term, node.operator, other.type, this.#context)
      return type === null ? this.#termOperand(term, other) : this.#termExpression(term, type, "[selection]")
    }
    const left = leftOperand ?? termBeside(node.left as Term, rightOperand)
    const right = rightOperand ?? termBeside(node.right as Term, left)
    const operation = operationFor(node.operator, left.type, right.type, this.#context)
    if (operation === null)
      throw new InvalidRequestError(
        `the '${node.operator}' operation is not supported between ${left.name} and ${right.name}`,
      )
    const name = `${left.name} ${node.operator} ${right.name}`
    const folded = this.#folded(operation.type, name, [left, right], ([a, b]) =>
      applyOperation(operation, a ?? null, b ?? null),
    )
    const evaluate: Expression["evaluate"] =
      operation.onDecimals === undefined
        ? (scope) => applyOperation(operation, left.evaluate(scope), right.evaluate(scope))
        : decimalEvaluator(operation.onDecimals, left, right)
    return folded ?? { type: operation.type, name, evaluate }
  }

  #function(node: FunctionNode<Selectable>): Expression {
    const before = this.aggregates.length
    const argumentNodes = node.arguments.map((argument) => {
      const bare = this.#context.semantics === "sql" && isTerm(argument) ? bareLiteral(argument) : argument
      return mapsAsUdtLiterals(bare)
    })
    const compiled = argumentNodes.map((each, at) => (isTerm(each) ? null : this.compile(each, node.arguments[at])))
    const args = argumentNodes.map((argument, index) =>
      functionArgument(compiled[index] ?? (argument as Term), this.#context),
    )
    const found = resolveFunction(node.name, args, functionSite(this.#context, null))
    const written = node.name.keyspace === null ? node.name.name : `${node.name.keyspace}.${node.name.name}`
    if (found === null) throw new InvalidRequestError(`Unknown function '${written}'`)
    if (found.kind === "aggregate" && this.aggregates.length > before) throw new InvalidRequestError(NESTED_AGGREGATES)
    const operands = compiled.map((expression, index): Expression => {
      const type = found.argumentTypes[index] as CqlType
      return expression ?? this.#termExpression(argumentNodes[index] as Term, type, "[selection]")
    })
    const name = `${qualifiedName(found)}(${operands.map((operand) => operand.name).join(", ")})`
    const { shownType } = found
    // In SQL, all rows see the same time. As on a table, calls around it are not folded, so they fail only for a row.
    if (this.#context.allowsSql === true && isClockFunction(found)) {
      const { type, evaluate } = this.#termExpression(node as Term, found.returnType, "[selection]")
      return { type, name, evaluate }
    }
    if (found.kind === "scalar") return { ...this.#call(calledAt(node, found), operands, name), shownType }
    return { ...this.#aggregate({ node, function: found, arguments: operands }), name, shownType }
  }

  #call(found: ScalarFunction, operands: readonly Expression[], name: string): Expression {
    const { functions } = this.#context
    if (!found.deterministic) this.#context.variables.isVolatile = true
    // Only native functions, which have no `keyspace`, are folded.
    const isPure = found.deterministic && found.keyspace === undefined
    const folded = isPure
      ? this.#folded(found.returnType, name, operands, (values) => found.execute(values, functions))
      : null
    if (folded === null) operands.forEach(({ term }, index) => this.#checkArgument(found, index, term))
    return folded ?? { type: found.returnType, name, evaluate: scalarEvaluator(found, operands, this.#context) }
  }

  /**
   * Makes an argument that is a term get validated at bind time, so that an invalid one fails even if there are no
   * rows.
   */
  #checkArgument(found: ScalarFunction, index: number, at: number | undefined): void {
    const term = at === undefined ? undefined : this.terms[at]
    if (found.checkArgument === undefined || term === undefined) return
    this.terms[at as number] = {
      ...term,
      constant: undefined,
      value: (values) => {
        const value = term.value(values)
        if (value !== UNSET) found.checkArgument?.(index, value)
        return value
      },
    }
  }

  #aggregate(call: AggregateCall): Expression {
    const index = this.aggregates.push(call) - 1
    return {
      type: call.function.returnType,
      name: call.function.name,
      evaluate: (scope) => outsideRowWork(() => scope.aggregates[index]?.compute() ?? null),
    }
  }
}

/** Returns the name of a bind marker that selects an element or slice of the operand. */
function partName({ type, name }: Expression): string {
  return `${type.kind === "map" ? "key" : "value"}(${name})`
}

/** Makes the result of interval arithmetic a valid duration. */
function asDuration(expression: Expression): Expression {
  if (typeName(expression.type) !== "duration") return expression
  return {
    ...expression,
    evaluate: (scope) => {
      const value = expression.evaluate(scope)
      return value === null ? null : withOneSign(asBuffer(value))
    },
  }
}

function termAt(index: number, type: CqlType, name: string): Expression {
  return { type, name, term: index, evaluate: (scope) => scope.terms[index] ?? null }
}

/** Applies `body` to the value, or returns null if the value is null or empty. */
function ifPresent(value: Uint8Array | null, body: (value: Buffer) => Uint8Array | null): Uint8Array | null {
  return value === null || value.length === 0 ? null : body(asBuffer(value))
}

function applyOperation(operation: Operation, left: Uint8Array | null, right: Uint8Array | null): Uint8Array | null {
  if (left === null || right === null) return null
  return operation.takesEmpty === true || (left.length > 0 && right.length > 0)
    ? operation.calculate(asBuffer(left), asBuffer(right))
    : null
}

function scalarEvaluator(
  found: ScalarFunction,
  operands: readonly Expression[],
  context: TermContext,
): (scope: Scope) => Uint8Array | null {
  return (scope) =>
    found.execute(
      operands.map((operand) => operand.evaluate(scope)),
      context.functions,
    )
}

const PLAIN_COLUMNS = new WeakMap<Expression, ColumnSchema>()

/** Returns the column whose stored value the expression is, without a mask or a cast. */
export function plainColumnOf(expression: Expression): ColumnSchema | undefined {
  return PLAIN_COLUMNS.get(expression)
}
