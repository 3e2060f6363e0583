import type { Operator } from "./operator.ts"

/** The rows of all inputs. Columns are matched by position, and named by the first input. */
export class Union implements Operator {
  readonly inputs: readonly Operator[]
  readonly expressions = []

  constructor(inputs: readonly Operator[]) {
    this.inputs = inputs
  }

  get names(): readonly string[] {
    return (this.inputs[0] as Operator).names
  }

  over(inputs: readonly Operator[]): Union {
    return new Union(inputs)
  }

  describe(): string {
    return "Union"
  }
}
