import type { Selectable, SqlNode, Window as Over } from "../../language/ast-terms.ts"
import { allOf } from "../../language/conditions.ts"
import { type RankingFunction, isRankingCall } from "../../language/parse-windows.ts"
import { expressionCql, nodesIn } from "../../terms/expression-tree.ts"
import { type Operator, type Output, type Print, type Replace, nodesOf, replacedOutputs } from "./operator.ts"
import { outputsText } from "./project.ts"

export interface Ranking extends Over {
  readonly function: RankingFunction
}

/**
 * Ranks the rows of each partition, and returns those that meet `qualify`. DISTINCT ON and LIMIT are rankings too. In
 * `outputs` and `qualify`, a call of the ranking function without OVER stands for the rank.
 */
export class Window implements Operator {
  readonly inputs: readonly [Operator]
  readonly outputs: readonly Output[]
  readonly ranking: Ranking
  readonly qualify: readonly Selectable[]

  constructor(input: Operator, outputs: readonly Output[], ranking: Ranking, qualify: readonly Selectable[]) {
    this.inputs = [input]
    this.outputs = outputs
    this.ranking = ranking
    this.qualify = qualify
  }

  get names(): string[] {
    return this.outputs.map(({ name }) => name)
  }

  get expressions(): Selectable[] {
    return [...nodesOf(this.outputs), ...this.terms, ...this.qualify]
  }

  /** What the rows are partitioned and ordered by. */
  get terms(): Selectable[] {
    return [...this.ranking.partitionBy, ...this.ranking.orderBy.map(({ expression }) => expression)]
  }

  /** Names the last row that readers see. REQUIRES: the first condition is the limit, as in a decoded view. */
  get extent(): string {
    const limit = expressionCql((this.qualify[0] as SqlNode).operands[1] as Selectable)
    const { function: name } = this.ranking
    return name === "row_number" ? `row ${limit}` : `${name}() ${limit}, with all ties`
  }

  over([input]: readonly [Operator], replace: Replace): Window {
    const outputs = replacedOutputs(this.outputs, replace)
    const partitionBy = this.ranking.partitionBy.map(replace)
    const orderBy = this.ranking.orderBy.map((key) => ({ ...key, expression: replace(key.expression) }))
    return new Window(input, outputs, { ...this.ranking, partitionBy, orderBy }, this.qualify.map(replace))
  }

  selecting(outputs: readonly Output[]): Window {
    return new Window(this.inputs[0], outputs, this.ranking, this.qualify)
  }

  describe(print: Print): string {
    const { function: name, ...over } = this.ranking
    const call = print({ kind: "function", name: { keyspace: null, name }, arguments: [], over })
    return `Window ${outputsText(this.outputs, print)} BY ${call} QUALIFY ${print(allOf(this.qualify))}`
  }
}

export function usesRank(node: Selectable): boolean {
  return nodesIn(node).some(isRankingCall)
}
