// The relational plan of a view: a tree of operators, one to a file. See docs/internals/view-compiler.md.
//
// An expression is a syntax tree whose column nodes hold column ids. The id of a column is its name in the operator's
// input, where names are unique. Expressions therefore have no aliases, positions, `*` or qualifiers.
import type { Selectable } from "../../language/ast-terms.ts"

export interface Operator {
  readonly inputs: readonly Operator[]
  /** The ids of the columns that the operator returns, in the order of `*`. */
  readonly names: readonly string[]
  /** Every expression that the operator evaluates. */
  readonly expressions: readonly Selectable[]
  /** Returns the same operator over other inputs. `replace` rewrites each expression for them. */
  over(inputs: readonly Operator[], replace: Replace): Operator
  /** Returns one line of EXPLAIN. */
  describe(print: Print): string
}

export type Replace = (expression: Selectable) => Selectable
export interface Print {
  (expression: Selectable): string
  /** Whether an output is printed without this name. */
  readonly hides?: (name: string) => boolean
}

export interface Term {
  readonly node: Selectable
  /** The text that the user wrote for `node`, which may name aliases. DESCRIBE prints it if it is stored unchanged. */
  readonly spelling?: string
}

/** A column that an operator computes. */
export interface Output extends Term {
  readonly name: string
}

export function replacedTerms(terms: readonly Term[], replace: Replace): Term[] {
  return terms.map(({ node }) => ({ node: replace(node) }))
}

export function replacedOutputs(outputs: readonly Output[], replace: Replace): Output[] {
  return outputs.map(({ name, node }) => ({ name, node: replace(node) }))
}

export function nodesOf(terms: readonly Term[]): Selectable[] {
  return terms.map(({ node }) => node)
}

/** Returns the operator and all those below it. */
export function operatorsIn(plan: Operator): Operator[] {
  return [plan, ...plan.inputs.flatMap(operatorsIn)]
}
