// Aggregates the rows of a computed query's view as they arrive, so that only its groups take memory.
import { isEvaluationFailure } from "../../../cql/expressions/failing-expressions.ts"
import type { AggregateCall, Scope } from "../../../cql/expressions/select-expression.ts"
import { type Selection, bindTerms } from "../../../cql/expressions/selection.ts"
import type { Accumulator } from "../../../cql/functions/accumulators.ts"
import { beginRowWork, endRowWork, workLimitOf } from "../../../cql/functions/json/row-work.ts"
import { viewAggregates } from "../../../cql/select/run/view-aggregates.ts"
import { currentParameters } from "../../../cql/terms/parameters.ts"
import type { ColumnSchema, TableSchema } from "../../../data/schema.ts"
import { groupDepth } from "../../../data/view-groups.ts"
import { type GroupName, STATE_BYTES, TOTAL_BYTES, type Total, groupName } from "../totals/group-totals.ts"
import { RowStep } from "../totals/row-step.ts"
import type { ComputingRequest } from "./computing-request.ts"

/** The query must run again and hold its rows, because only their reader knows what a failed expression means. */
export class NeedsRowsError extends Error {}

const selections = new WeakMap<TableSchema, Selection>()

export class GroupCounter {
  readonly step: RowStep
  readonly groups = new Map<GroupName, Total & { valueBytes: number }>()
  readonly #run: ComputingRequest
  readonly #view: TableSchema
  readonly #keyLength: number
  readonly #calls: readonly AggregateCall[]
  readonly #scope: Scope

  /** REQUIRES: the request's parameters are current. */
  constructor(run: ComputingRequest, base: TableSchema, view: TableSchema) {
    const { schema } = run.options
    const selection = selections.get(view) ?? viewAggregates(view, schema)
    selections.set(view, selection)
    this.step = new RowStep(schema, base, view, () => this.#run.charge(this.#tryAdd()))
    this.#run = run
    this.#view = view
    this.#keyLength = view.partitionKey.length + groupDepth(view)
    this.#calls = selection.aggregates
    const row = { value: (slot: number) => this.step.value(selection.fetched[slot] as ColumnSchema), cells: () => [] }
    this.#scope = { row, terms: bindTerms(selection, currentParameters()), aggregates: [], nowSeconds: 0 }
  }

  #tryAdd(): number {
    this.#scope.row.unpacked = undefined
    beginRowWork(workLimitOf(this.#view))
    try {
      return this.step.meetsCondition ? this.#add() : 0
    } catch (error) {
      throw isEvaluationFailure(error) ? new NeedsRowsError() : error
    } finally {
      endRowWork()
    }
  }

  /** Returns by how many bytes the groups have grown. A state such as a maximum may keep the largest arguments. */
  #add(): number {
    const name = groupName(this.step.key, this.#keyLength)
    let total = this.groups.get(name)
    const before = total === undefined ? 0 : total.bytes + total.valueBytes
    if (total === undefined) {
      const states = this.#calls.map((call) => call.function.newState() as Accumulator)
      total = {
        rows: 0,
        failures: null,
        states,
        bytes: TOTAL_BYTES + STATE_BYTES * states.length + name.length,
        valueBytes: 0,
      }
      this.groups.set(name, total)
    }
    let valueBytes = 0
    for (let at = 0; at < this.#calls.length; at++) {
      const values = (this.#calls[at] as AggregateCall).arguments.map((each) => each.evaluate(this.#scope))
      for (const value of values) valueBytes += value?.length ?? 0
      total.states[at]?.add(values)
    }
    total.rows++
    total.valueBytes = Math.max(total.valueBytes, valueBytes)
    return total.bytes + total.valueBytes - before
  }
}
