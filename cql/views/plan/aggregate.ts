import type { Selectable } from "../../language/ast-terms.ts"
import { allOf } from "../../language/conditions.ts"
import type { Operator, Output, Print, Replace, Term } from "./operator.ts"
import { nodesOf, replacedOutputs, replacedTerms } from "./operator.ts"
import { outputsText } from "./project.ts"

/** One row for each group of input rows. Without `groupBy`, all rows form one group. */
export class Aggregate implements Operator {
  readonly inputs: readonly [Operator]
  /** The terms of GROUP BY, and expressions over aggregates and those terms. */
  readonly outputs: readonly Output[]
  /** The names of the outputs that are terms of GROUP BY. */
  readonly groupBy: readonly string[]
  readonly having: readonly Term[]
  /** Set until placement has wrapped the terms (rewrite/null-keys.ts). A stored key leaves out a row with a null term. */
  readonly needsNullGroups: boolean

  constructor(
    input: Operator,
    outputs: readonly Output[],
    groupBy: readonly string[],
    having: readonly Term[],
    needsNullGroups = false,
  ) {
    this.needsNullGroups = needsNullGroups
    this.inputs = [input]
    this.outputs = outputs
    this.groupBy = groupBy
    this.having = having
  }

  get names(): string[] {
    return this.outputs.map(({ name }) => name)
  }

  get expressions(): Selectable[] {
    return nodesOf([...this.outputs, ...this.having])
  }

  /** The terms of GROUP BY, in its order. */
  get keys(): Output[] {
    const byName = new Map(this.outputs.map((output) => [output.name, output]))
    return this.groupBy.map((name) => byName.get(name) as Output)
  }

  /** The other outputs. */
  get values(): Output[] {
    const keys = new Set(this.groupBy)
    return this.outputs.filter(({ name }) => !keys.has(name))
  }

  over([input]: readonly [Operator], replace: Replace): Aggregate {
    const outputs = replacedOutputs(this.outputs, replace)
    return new Aggregate(input, outputs, this.groupBy, replacedTerms(this.having, replace), this.needsNullGroups)
  }

  selecting(outputs: readonly Output[]): Aggregate {
    return new Aggregate(this.inputs[0], outputs, this.groupBy, this.having, this.needsNullGroups)
  }

  describe(print: Print): string {
    const { keys, values, having } = this
    return [
      "Aggregate",
      values.length === 0 ? [] : outputsText(values, print),
      keys.length === 0 ? [] : `GROUP BY ${outputsText(keys, print)}`,
      having.length === 0 ? [] : `HAVING ${print(allOf(nodesOf(having)))}`,
    ]
      .flat()
      .join(" ")
  }
}
