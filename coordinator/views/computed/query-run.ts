// One page of a computed query. If its workspace is new, it reads the inputs and computes each stage from them.
import type { Select } from "../../../cql/plan.ts"
import type { CompiledPreview } from "../../../cql/preview/compile-preview.ts"
import type { QueryOptions } from "../../../cql/request.ts"
import { limitOfPagingState } from "../../../cql/select/run/paging-state.ts"
import { boundLimit, boundOffset } from "../../../cql/select/run/select-limit.ts"
import type { AggregatesSink } from "../../../cql/select/run/view-aggregates.ts"
import type { KeyedRow, RowSink } from "../../../data/store/local-store.ts"
import { type ReadCommand, copyReadCommand } from "../../../data/store/read-command.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { baseKeyValues, keyValue } from "../../../data/entries/view-values.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { InputRow } from "../totals/row-step.ts"
import { livePages, targetsOf } from "./base-scan.ts"
import { ComputedReader, refuseAggregates } from "./computed-reader.ts"
import { type ComputingOptions, ComputingRequest } from "./computing-request.ts"
import { Dataflow } from "./dataflow.ts"
import { resultPages } from "./fill-tables.ts"
import { NeedsRowsError } from "./group-counter.ts"
import { type GuardRead, InputReader } from "./input-reader.ts"
import { MAX_WORKSPACE_BYTES, type Workspace } from "./workspaces.ts"

type Page = ReturnType<Select["result"]>

/** If the first rows of an input give too short a result, this many times more are read. */
const GROWTH = 8

export class QueryRun extends ComputingRequest {
  readonly #plan: CompiledPreview
  readonly #sources: ComputedReader
  readonly #guard: GuardRead

  /** `options` has the real schema. */
  constructor(plan: CompiledPreview, options: ComputingOptions, workspace: Workspace, guard: GuardRead) {
    super({ ...options, schema: plan.schema }, workspace)
    this.#plan = plan
    this.#sources = new ComputedReader(options, workspace)
    this.#guard = guard
  }

  /** `options.values` are the parameters. Rejects with a RequestError. */
  async page(options: QueryOptions): Promise<Page> {
    try {
      if (this.workspace.tables.size + this.workspace.groups.size === 0) await this.#compute(options, false)
      return await this.#select(options)
    } catch (error) {
      if (!(error instanceof NeedsRowsError)) throw error
      await this.#compute(options, true)
      return await this.#select(options)
    } finally {
      for (const warning of this.#sources.warnings) this.warnings.add(warning)
      this.#sources.close()
      this.close()
    }
  }

  async read(borrowed: ReadCommand, sink: RowSink & Partial<AggregatesSink>): Promise<void> {
    const command = copyReadCommand(borrowed)
    const [rows, groups] = [this.workspace.tables.get(command.table.id), this.workspace.groups.get(command.table.id)]
    if (rows === undefined && groups === undefined)
      return this.#sources.read({ ...command, table: this.#stored(command.table) }, sink)
    if (this.isDue) await this.pause()
    this.check()
    if (command.aggregateLevel !== undefined)
      return groups === undefined
        ? refuseAggregates(command, sink)
        : this.drive(groups.read(command, sink as AggregatesSink))
    if (rows === undefined) throw new NeedsRowsError()
    return this.readMemory(rows, command, sink)
  }

  async #compute(options: QueryOptions, holdsRows: boolean): Promise<void> {
    const plan = this.#plan
    const { definition } = plan.select
    const { count, offset } = plan.limit ?? {
      count: boundLimit(definition.limit, "limit", options.values, definition.minLimit),
      offset: boundOffset(definition.offset, options.values),
    }
    // Unless its reader has the limit, the result is a ranking, whose pages show the first rows as they are now.
    const resumed = definition.limit === null ? null : options.pagingState
    const wanted = resumed === null ? count : limitOfPagingState(plan.select.table.id, resumed)
    for (let rows = offset + count; ; rows *= GROWTH) {
      this.options.memory.clear(this.workspace)
      const flow = this.within(() => new Dataflow(this, plan, holdsRows))
      const inputs = new InputReader(this.#sources, plan.reads, flow, this.#guard, {
        count: rows,
        isResumed: resumed !== null,
      })
      await inputs.readAll()
      for (const { input } of plan.reads) await this.drive(flow.finish(input.table))
      for (const table of plan.tables)
        await this.#pass(
          table.view === null ? table : (plan.schema.tableById(table.view.baseTable) as TableSchema),
          flow,
        )
      if (!inputs.mayLackRows) return
      if ((await this.#select({ ...options, pageSize: 0, pagingState: resumed })).count >= wanted) return
    }
  }

  /** Passes on the rows of a stage's result, or of a stored table for which the query names a plain view. */
  async #pass(table: TableSchema, flow: Dataflow): Promise<void> {
    const { tables } = this.#plan
    if (flow.finished.has(table.id)) return
    const views = tables.filter(({ view }) => view?.baseTable === table.id)
    const pages = tables.includes(table)
      ? resultPages(this, table)
      : livePages(this.#sources, this.#stored(table), targetsOf(table, views))
    for await (const rows of pages)
      await this.drive(
        flow.push(
          table,
          rows.map((row) => inputRow(table, row)),
        ),
      )
    await this.drive(flow.finish(table))
  }

  /** The private schema may have the table in another keyspace. */
  #stored(table: TableSchema): TableSchema {
    return this.#sources.options.schema.tableById(table.id) ?? table
  }

  async #select(options: QueryOptions): Promise<Page> {
    const bounded = { ...options, maxResultBytes: MAX_WORKSPACE_BYTES }
    const select = this.within(() => this.#plan.select.bind(bounded, this.nowSeconds))
    const next = (): ReadCommand | null => this.within(() => select.next())
    for (let command = next(); command !== null; command = next()) await this.read(command, select)
    const page = this.within(() => select.result())
    // Another request may bind the plan before this one resumes.
    return { ...page, rows: Buffer.from(page.rows), pagingState: page.pagingState && Buffer.from(page.pagingState) }
  }
}

/** `cell` knows only single cells. */
function inputRow(table: TableSchema, row: KeyedRow): InputRow {
  return { primaryKey: baseKeyValues(table, row), cell: (id) => keyValue(row.row, null, id), keyed: () => row }
}
