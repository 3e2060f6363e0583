// Evaluates one view on one live row of its base table: the values that readers would find in its entries, without
// building those. Totals therefore need none of the context by which entries converge.
import { evaluatorOf, failedComputations } from "../../../cql/expressions/computation.ts"
import { isTrue } from "../../../cql/expressions/sql-logic.ts"
import { excessCount } from "../../../data/support/excess-count.ts"
import { normalizePartitionKey } from "../../../data/schema/key-forms.ts"
import type { KeyedRow } from "../../../data/store/local-store.ts"
import { partitionKeyOf } from "../../../data/ring/partition-key.ts"
import { encodeClustering } from "../../../data/rows/row-format.ts"
import type { ColumnSchema, Computation, Schema, TableSchema, ViewDescriptor } from "../../../data/schema/schema.ts"
import { MIN_TOKEN } from "../../../data/ring/token.ts"
import { RowElements, elementTable } from "../../../data/entries/view-elements.ts"
import { matchesFilters } from "../../../data/entries/view-key.ts"
import {
  type ViewShape,
  baseColumnOf,
  conditionColumn,
  isElement,
  viewShape,
} from "../../../data/entries/view-shape.ts"
import { type CellValue, columnValue, keyValue } from "../../../data/entries/view-values.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { holdsFailure, isOmitted } from "../entries/omission.ts"
import { missingRowOf } from "../entries/missing-keys.ts"
import { OmittedRowFailure } from "../../../cql/functions/view-failure.ts"
import { plainRow } from "../entries/plain-row.ts"
import { GroupKeys } from "./group-keys.ts"
import { tolerantSchema } from "../entries/tolerant-schema.ts"
import { storedFailure } from "../../../cql/functions/failure-functions.ts"
import { storesFailures } from "../../../cql/views/stored/failures.ts"
import { isNullIfEmpty } from "../../../data/views/empty-values.ts"

const TRUE = Buffer.of(1)

export interface InputRow {
  readonly primaryKey: readonly Buffer[]
  readonly cell: CellValue
  /** Decodes the whole row, which few rows need. */
  keyed(): KeyedRow
}

export class RowStep {
  readonly groups: GroupKeys
  /** The view as it is evaluated after a failure. */
  readonly tolerant: TableSchema
  #key: readonly Buffer[] = []
  #cell: CellValue = () => null
  readonly #schema: Schema
  readonly #base: TableSchema
  readonly #view: TableSchema
  #shape: ViewShape
  readonly #condition: ColumnSchema | null
  readonly #emit: () => void

  /** `emit` is called while each row of the view is the current one. */
  constructor(schema: Schema, base: TableSchema, view: TableSchema, emit: () => void, groupColumns = 0) {
    this.#schema = schema
    this.#base = base
    this.#view = view
    this.tolerant =
      view.semantics === "sql" ? (tolerantSchema(schema, "toleratesFailures").tableById(view.id) as TableSchema) : view
    this.#shape = viewShape(view)
    this.#condition = conditionColumn(view.descriptor)
    this.#emit = emit
    this.groups = new GroupKeys(this.#shape, groupColumns)
  }

  /** The primary key of the current row. */
  get key(): readonly Buffer[] {
    return this.#key
  }

  /** Skips the filters that test these conditions. REQUIRES: every row meets them. */
  assume(conditions: readonly Computation[]): void {
    const { filters, computed } = this.#shape
    const isAssumed = (own: Computation | undefined): boolean =>
      conditions.some(({ text, sources }) => text === own?.text && sources.join() === own.sources.join())
    this.#shape = {
      ...this.#shape,
      filters: filters.filter((each) => !isAssumed(computed.get(each.baseColumn)) || !each.accepts(TRUE)),
    }
  }

  /** Returns true if the view omits the row. */
  run(input: InputRow): boolean {
    const problems = excessCount() + failedComputations()
    if (this.#shape.unnest === null) this.#project(this.#base, input.primaryKey, input.cell)
    else Array.from(this.#projectElements(input))
    return excessCount() + failedComputations() > problems && this.#isOmitted(input)
  }

  /** Like `run`, but yields after each row of the view. Throws OmittedRowFailure. */
  *runAll(inputs: readonly InputRow[]): Generator<void> {
    const mayHoldFailures = storesFailures(this.#base)
    for (const input of inputs) {
      const problems = excessCount() + failedComputations()
      if (this.#shape.unnest === null) this.#project(this.#base, input.primaryKey, input.cell)
      else yield* this.#projectElements(input)
      const isSuspect =
        excessCount() + failedComputations() > problems || (mayHoldFailures && holdsFailure(this.#base, input.keyed()))
      if (isSuspect && this.#isOmitted(input)) {
        const { cause, name } = missingRowOf(this.#schema, this.#base, this.#view, input.keyed())
        throw new OmittedRowFailure(this.#view, cause, name)
      }
      yield
    }
  }

  *#projectElements(input: InputRow): Generator<void> {
    const elements = new RowElements(this.#base, this.#shape, input.keyed())
    const table = elementTable(this.#base, this.#shape.unnest as NonNullable<ViewShape["unnest"]>)
    for (const path of elements.paths()) {
      const { row } = elements.at(path)
      yield this.#project(table, input.primaryKey, (id) => (isElement(id) ? keyValue(row, null, id) : input.cell(id)))
    }
  }

  #isOmitted(input: InputRow): boolean {
    return isOmitted(this.#schema, this.#base, this.#view, input.keyed())
  }

  /** Tests the view's read condition. Like the next method, it throws the error of an expression. */
  get meetsCondition(): boolean {
    return this.#condition === null || isTrue(this.value(this.#condition))
  }

  value(column: ColumnSchema, view: TableSchema = this.#view): Buffer | null {
    const { id, computed } = column
    if (computed === undefined) {
      const value = this.#key[id] ?? this.#cell(baseColumnOf(view.view as ViewDescriptor, id) ?? -1)
      return value?.length === 0 && isNullIfEmpty(view.view, column) ? null : value
    }
    return evaluatorOf(
      view,
      computed,
    )(computed.sources.map((source) => this.value(view.columnById[source] as ColumnSchema, view)))
  }

  /** Returns the current row as a stage would store it, with its error, or null if the read condition excludes it. */
  resultRow(result: TableSchema): InputRow | null {
    try {
      return this.meetsCondition ? this.#resultRow(result, this.#view, null) : null
    } catch (error) {
      const failure = storesFailures(result) ? storedFailure(error) : null
      if (failure === null) throw error
      return this.#resultRow(result, this.tolerant, failure)
    }
  }

  #resultRow(result: TableSchema, view: TableSchema, failure: Buffer | null): InputRow {
    const valueOf = ({ name }: ColumnSchema): Buffer | null =>
      this.value(view.columnByName.get(name) as ColumnSchema, view)
    const partition = normalizePartitionKey(this.#view.keyForms.partition, result.partitionKey.map(valueOf) as Buffer[])
    const clustering = result.clustering.map(valueOf) as Buffer[]
    const row = plainRow(
      encodeClustering(clustering),
      [...result.regulars, ...result.hidden],
      [...result.regulars.map(valueOf), failure],
    )
    return {
      primaryKey: [...partition, ...clustering],
      cell: (id) => keyValue(row, null, id),
      keyed: () => ({ token: MIN_TOKEN, key: partitionKeyOf(result, partition), row }),
    }
  }

  #project(base: TableSchema, primaryKey: readonly Buffer[], cell: CellValue): void {
    const shape = this.#shape
    if (!matchesFilters(base, shape, primaryKey, cell)) return
    if (shape.nulls !== null)
      for (const id of shape.nulls.absent) if (columnValue(base, shape, primaryKey, id, cell) !== null) return
    for (const id of shape.nonEmpty)
      if (shape.projections.some((each) => each.view === id && cell(each.base) === null)) return
    const key = this.groups.of(base, primaryKey, cell)
    if (key === null) return
    this.#key = key
    this.#cell = cell
    this.#emit()
  }
}
