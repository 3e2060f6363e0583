import type { Selectable, Window as Over } from "../../language/ast-terms.ts"
import { allOf } from "../../language/conditions.ts"
import { type RankingFunction, isRankingCall, isWindowCall } from "../../language/parse-windows.ts"
import { nodesIn } from "../../terms/expression-tree.ts"
import { type Operator, type Output, type Print, type Replace, nodesOf, replacedOutputs } from "./operator.ts"
import { outputsText } from "./project.ts"

export interface Ranking extends Over {
  readonly function: RankingFunction
  /** Set in a decoded top-N view, whose first condition states it too. */
  readonly limit?: number
  /** Set unless the SELECT has only one ranking function, in a direct definition. Over a union, it then needs a stage. */
  readonly isGeneral?: true
  /** Set once placement has made the terms keys that cannot be null. */
  readonly isWrapped?: true
}

/**
 * Computes window functions over one order of the rows, and returns those that meet `qualify`. DISTINCT ON and LIMIT are
 * rankings too. In `outputs` and `qualify`, ranking functions have no OVER. The other functions keep theirs, which has the
 * window's partitions, and its order unless the frame is the whole partition.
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

  /** Names the last row that readers see. REQUIRES: the window was decoded. */
  get extent(): string {
    const { limit } = this.ranking
    if (limit === undefined) return "the last row"
    const { function: name } = this.ranking
    return name === "row_number" ? `row ${limit}` : `${name}() ${limit}, with all ties`
  }

  over([input]: readonly [Operator], replace: Replace): Window {
    const outputs = replacedOutputs(this.outputs, replace)
    return new Window(input, outputs, replacedRanking(this.ranking, replace), this.qualify.map(replace))
  }

  selecting(outputs: readonly Output[]): Window {
    return new Window(this.inputs[0], outputs, this.ranking, this.qualify)
  }

  withRanking(ranking: Ranking): Window {
    return new Window(this.inputs[0], this.outputs, ranking, this.qualify)
  }

  describe(print: Print): string {
    const { function: name, ...over } = this.ranking
    const call = print({ kind: "function", name: { keyspace: null, name }, arguments: [], over })
    const qualify = this.qualify.length === 0 ? "" : ` QUALIFY ${print(allOf(this.qualify))}`
    return `Window ${outputsText(this.outputs, print)} BY ${call}${qualify}`
  }
}

export function replacedRanking(ranking: Ranking, replace: Replace): Ranking {
  const partitionBy = ranking.partitionBy.map(replace)
  const orderBy = ranking.orderBy.map((key) => ({ ...key, expression: replace(key.expression) }))
  return { ...ranking, partitionBy, orderBy }
}

export function usesWindow(node: Selectable): boolean {
  return nodesIn(node).some((each) => isRankingCall(each) || isWindowCall(each))
}
