import type { Selectable } from "../../language/ast-terms.ts"
import { allOf } from "../../language/conditions.ts"
import { type Operator, type Print, type Replace, type Term, nodesOf, replacedTerms } from "./operator.ts"

/** The rows for which all conditions are true. Without conditions, it returns every row. */
export class Filter implements Operator {
  readonly inputs: readonly [Operator]
  readonly conditions: readonly Term[]

  constructor(input: Operator, conditions: readonly Term[]) {
    this.inputs = [input]
    this.conditions = conditions
  }

  static of(input: Operator, conditions: readonly Selectable[]): Filter {
    return new Filter(
      input,
      conditions.map((node) => ({ node })),
    )
  }

  get names(): readonly string[] {
    return this.inputs[0].names
  }

  get expressions(): Selectable[] {
    return nodesOf(this.conditions)
  }

  over([input]: readonly [Operator], replace: Replace): Filter {
    return new Filter(input, replacedTerms(this.conditions, replace))
  }

  describe(print: Print): string {
    return `Filter ${print(allOf(this.expressions))}`
  }
}
