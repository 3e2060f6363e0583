import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { type Operator, type Output, type Print, type Replace, nodesOf, replacedOutputs } from "./operator.ts"

/** One row of computed columns for each row of the input. */
export class Project implements Operator {
  readonly inputs: readonly [Operator]
  readonly outputs: readonly Output[]
  /** True for `SELECT *` from a table, which also selects the columns that the table gains later. */
  readonly isStar: boolean

  constructor(input: Operator, outputs: readonly Output[], isStar = false) {
    this.inputs = [input]
    this.outputs = outputs
    this.isStar = isStar
  }

  get names(): string[] {
    return this.outputs.map(({ name }) => name)
  }

  get expressions(): Selectable[] {
    return nodesOf(this.outputs)
  }

  over([input]: readonly [Operator], replace: Replace): Project {
    return new Project(input, replacedOutputs(this.outputs, replace))
  }

  selecting(outputs: readonly Output[]): Project {
    return new Project(this.inputs[0], outputs)
  }

  describe(print: Print): string {
    return `Project ${outputsText(this.outputs, print)}`
  }
}

export function outputsText(outputs: readonly Output[], print: Print): string {
  const all = outputs.map(({ name, node }) => ({
    text: print(node),
    name: quoteIdentifier(name),
    isHidden: print.hides?.(name) === true,
  }))
  const named = new Set(all.flatMap(({ text, isHidden }) => (isHidden ? [] : text)))
  const texts = all.flatMap(({ text, name, isHidden }) => {
    if (isHidden) return named.has(text) ? [] : text
    return text === name ? name : `${text} AS ${name}`
  })
  return [...new Set(texts)].join(", ")
}
