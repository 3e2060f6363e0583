// Passes the rows of a computed query's tables to the views that select from them. Memory is taken only where rows must
// be read in another order: by the sides of joins, windows, the result, and groups.
import type { CompiledPreview } from "../../../cql/preview/compile-preview.ts"
import { type Access, isKeyed } from "../../../cql/preview/input-reads.ts"
import { joinSides } from "../../../data/views/join-sides.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { hasTotals } from "../../../data/views/view-forms.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { type InputRow, RowStep } from "../totals/row-step.ts"
import type { ComputingRequest } from "./computing-request.ts"
import { addEntries } from "./fill-tables.ts"
import { GroupCounter } from "./group-counter.ts"
import { GroupTable } from "./group-table.ts"
import { MemoryTable } from "./memory-table.ts"
import type { Input } from "../../../cql/preview/inputs.ts"

/** Both methods yield wherever the work can pause. */
interface Consumer {
  readonly step?: RowStep
  take(rows: readonly InputRow[]): Iterable<void>
  finish(): Iterable<void>
}

export class Dataflow {
  /** The tables that have passed on all their rows. */
  readonly finished = new Set<TableId>()
  readonly #run: ComputingRequest
  readonly #plan: CompiledPreview
  readonly #holdsRows: boolean
  readonly #consumers = new Map<TableId, Consumer[]>()
  readonly #copies = new Map<TableId, Consumer>()

  /** With `holdsRows`, views hold their rows even if they have totals. REQUIRES: the request's parameters are current. */
  constructor(run: ComputingRequest, plan: CompiledPreview, holdsRows: boolean) {
    this.#run = run
    this.#plan = plan
    this.#holdsRows = holdsRows
    const { schema, tables } = plan
    for (const table of tables) {
      const base = table.view && schema.tableById(table.view.baseTable)
      if (base !== null) this.#add(base, this.#consumerOf(base, table))
    }
    for (const id of new Set(tables.flatMap(({ descriptor }) => joinSides(descriptor).map((side) => side.table)))) {
      const side = schema.tableById(id) as TableSchema
      if (side.view === null && !this.#isLookedUp(side)) this.#copies.set(id, this.#copy(side))
    }
  }

  wants({ id }: TableSchema): boolean {
    return this.#consumers.has(id) || this.#copies.has(id)
  }

  /** Whether the table's own rows are held. */
  holds({ id }: TableSchema): boolean {
    return this.#copies.has(id)
  }

  /** Leaves the input's rows to the joins, if they can read them. */
  avoidCopy(input: Input): void {
    if (isAsStored(input)) this.#copies.delete(input.table.id)
  }

  /** REQUIRES: all rows of the input come from this access. */
  assume({ table }: Input, { bounds }: Access): void {
    for (const { step } of this.#consumers.get(table.id) ?? [])
      step?.assume(bounds.flatMap(({ condition }) => condition ?? []))
  }

  *push({ id }: TableSchema, rows: readonly InputRow[]): Generator<void> {
    for (const consumer of this.#consumers.get(id) ?? []) yield* consumer.take(rows)
    yield* this.#copies.get(id)?.take(rows) ?? []
  }

  /** Puts what has been computed from the table into the workspace. */
  *finish({ id }: TableSchema): Generator<void> {
    if (this.finished.has(id)) return
    this.finished.add(id)
    for (const consumer of this.#consumers.get(id) ?? []) yield* consumer.finish()
    yield* this.#copies.get(id)?.finish() ?? []
  }

  #add({ id }: TableSchema, consumer: Consumer): void {
    this.#consumers.set(id, [...(this.#consumers.get(id) ?? []), consumer])
  }

  /** A join reads whole partitions of a stored table itself, page by page. Only single rows and slices are fetched for it. */
  #isLookedUp(side: TableSchema): boolean {
    const reads = this.#plan.reads.filter(({ input }) => input.table.id === side.id)
    if (reads.length === 0) return !this.#plan.tables.includes(side)
    const isNarrow = (access: Access): boolean =>
      isKeyed(access) && (side.clustering.length === 0 || access.plan.definition.where.restrictsClustering)
    return reads.some(({ input, accesses }) => isAsStored(input) && !accesses.some(isNarrow))
  }

  #consumerOf(base: TableSchema, view: TableSchema): Consumer {
    const { tables, reads } = this.#plan
    if (this.#holdsRows) return this.#entries(base, view)
    if (hasTotals(view)) return this.#groups(base, view)
    const result = tables.find(({ descriptor }) => descriptor.stage?.source === view.id)
    const { groups, join, union, ranking, clock } = view.view ?? {}
    const hasValues = tables.includes(base) || reads.some(({ input }) => input.table.id === base.id)
    return result !== undefined && hasValues && (groups ?? join ?? union ?? ranking ?? clock) === undefined
      ? this.#projection(base, view, result)
      : this.#entries(base, view)
  }

  #copy(table: TableSchema): Consumer {
    const isOptional = this.#plan.reads.some(({ input }) => input.table.id === table.id && isAsStored(input))
    let bytes = 0
    return this.#inMemory(table, (memory, input) => {
      if (!this.holds(table)) return []
      const { key, row } = input.keyed()
      const size = memory.add(key as Buffer, row)
      bytes += size
      const isDropped = isOptional && bytes > this.#run.sizes.lookupBytes && this.#copies.delete(table.id)
      return [this.#run.charge(isDropped ? size - bytes : size)]
    })
  }

  #entries(base: TableSchema, view: TableSchema): Consumer {
    return this.#inMemory(view, (memory, row) => addEntries(this.#run, base, view, row.keyed(), memory))
  }

  #inMemory(table: TableSchema, add: (memory: MemoryTable, row: InputRow) => Iterable<void>): Consumer {
    const [memory, { workspace }] = [new MemoryTable(table), this.#run]
    return {
      *take(rows) {
        for (const row of rows) yield* add(memory, row)
      },
      *finish() {
        yield* memory.sort()
        workspace.tables.set(table.id, memory)
      },
    }
  }

  #groups(base: TableSchema, view: TableSchema): Consumer {
    const [{ step, groups }, { workspace }] = [new GroupCounter(this.#run, base, view), this.#run]
    return {
      step,
      take: (rows) => step.runAll(rows),
      *finish() {
        const table = new GroupTable(view)
        yield* table.fill({ groups, failures: 0 })
        workspace.groups.set(view.id, table)
      },
    }
  }

  /** Each row of such a view gives one of its result. */
  #projection(base: TableSchema, view: TableSchema, result: TableSchema): Consumer {
    const rows: InputRow[] = []
    const step: RowStep = new RowStep(this.#plan.schema, base, view, () => {
      const row = step.resultRow(result)
      if (row !== null) rows.push(row)
    })
    return {
      step,
      take: (inputs) => this.#project(step.runAll(inputs), result, rows),
      finish: () => this.finish(result),
    }
  }

  *#project(steps: Generator<void>, result: TableSchema, rows: InputRow[]): Generator<void> {
    while (steps.next().done !== true) {
      yield* this.push(result, rows.splice(0))
      yield
    }
  }
}

function isAsStored({ source, table }: Input): boolean {
  return source.descriptor === table.descriptor
}
