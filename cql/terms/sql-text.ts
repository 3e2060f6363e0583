// Prints SQL operators. Parentheses are added where substituting an expression for a column has made them necessary.
import type { Selectable, SqlNode, SqlOperator } from "../language/ast-terms.ts"
import { isQuantified, isSymbolOperator } from "../language/sql-symbols.ts"

const TEST_PRECEDENCE = 5
/** The precedence of CASE and of all CQL selectors, which bind more tightly than any SQL operator. */
const OPERAND_PRECEDENCE = 7
const PRECEDENCE: Readonly<Partial<Record<SqlOperator, number>>> = {
  or: 1,
  and: 2,
  not: 3,
  isNull: 4,
  isTrue: 4,
  isFalse: 4,
  isDistinct: 4,
  "||": 6,
  case: OPERAND_PRECEDENCE,
  caseOf: OPERAND_PRECEDENCE,
}

/** The parts of a CASE, as syntax nodes or as anything else that corresponds to its operands. */
export interface CaseParts<T> {
  readonly subject: T | undefined
  readonly tests: readonly T[]
  /** One result for each test, followed by that of ELSE if there is one. */
  readonly results: readonly T[]
}

export function caseParts<T>(operator: SqlOperator, operands: readonly T[]): CaseParts<T> {
  const branches = operator === "caseOf" ? operands.slice(1) : operands
  const isTest = (at: number): boolean => at % 2 === 0 && at + 1 < branches.length
  return {
    subject: operator === "caseOf" ? operands[0] : undefined,
    tests: branches.filter((_, at) => isTest(at)),
    results: branches.filter((_, at) => !isTest(at)),
  }
}

/** Whether the node needs parentheses as an operand of arithmetic, a type hint or a field selection. */
export function bindsLoosely(node: Selectable): boolean {
  return precedenceOf(node) < OPERAND_PRECEDENCE
}

export function sqlText(node: SqlNode, print: (operand: Selectable) => string): string {
  const { operator } = node
  const texts = node.operands.map((each, at) => (needsParentheses(node, each, at) ? `(${print(each)})` : print(each)))
  const [first, second, third] = texts
  const not = node.isNegated === true ? "NOT " : ""
  if (isQuantified(operator)) return `${first} ${operator.toUpperCase()} (${second})`
  switch (operator) {
    case "not":
      return `NOT ${first}`
    case "isNull":
      return `${first} IS ${not}NULL`
    case "isTrue":
      return `${first} IS ${not}TRUE`
    case "isFalse":
      return `${first} IS ${not}FALSE`
    case "isDistinct":
      return `${first} IS ${not}DISTINCT FROM ${second}`
    case "between":
      return `${first} ${not}BETWEEN ${second} AND ${third}`
    case "in":
      return `${first} ${not}IN (${texts.slice(1).join(", ")})`
    case "inList":
      return `${first} ${not}IN ${second}`
    case "like":
    case "ilike":
      return `${first} ${not}${operator.toUpperCase()} ${second}${third === undefined ? "" : ` ESCAPE ${third}`}`
    case "contains":
    case "containsKey":
      return `${first} ${not}CONTAINS ${operator === "containsKey" ? "KEY " : ""}${second}`
    case "case":
    case "caseOf": {
      const { subject, tests, results } = caseParts(operator, texts)
      const branches = results.map((result, at) =>
        at < tests.length ? `WHEN ${tests[at]} THEN ${result}` : `ELSE ${result}`,
      )
      return `CASE ${subject === undefined ? "" : `${subject} `}${branches.join(" ")} END`
    }
    default:
      return texts.join(` ${operator.toUpperCase()} `)
  }
}

function needsParentheses(parent: SqlNode, operand: Selectable, at: number): boolean {
  const { operator } = parent
  if (operator === "caseOf" && at === 0) return precedenceOf(operand) < TEST_PRECEDENCE
  if (!bindsLoosely(parent) || (operator === "in" && at > 0)) return false
  return precedenceOf(operand) < precedenceOf(parent) + (operator === "not" ? 0 : 1)
}

function precedenceOf(node: Selectable): number {
  if (node.kind !== "sql") return OPERAND_PRECEDENCE
  return PRECEDENCE[isSymbolOperator(node.operator) ? "||" : node.operator] ?? TEST_PRECEDENCE
}
