// Collects the tables that one CREATE MATERIALIZED VIEW adds: result tables, inner views, and finally the view itself.
//
// The code that emits a view knows nothing of stages. It is given a keyspace in which each result table is an
// ordinary table under the name of its source, so its rules, texts and errors are those of a view on a table.
import { isHidden } from "../../data/schema/logical-schema.ts"
import { pushAll } from "../../data/support/arrays.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type { KeyspaceDescriptor, Schema, TableDescriptor, TableId, ViewDescriptor } from "../../data/schema/schema.ts"
import { baseTablesOf } from "../../data/entries/view-shape.ts"
import { assert } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import { evaluatorOf } from "../expressions/computation.ts"
import { findTable, withTables } from "../catalog/edit.ts"
import { inputTable, isRowId, needsResult, resultTable } from "./stored/result-table.ts"
import { checkStagedDefinition } from "./stored/stage-checks.ts"
import { withInnerOptions, withoutUnusedStages } from "./stored/stage-changes.ts"
import type { CompiledView } from "./emit/view.ts"
import { tableWithId } from "./stored/dependencies.ts"
import { withJoinMasks } from "./stored/masks.ts"
import { isRefreshed } from "../../data/views/view-maintenance.ts"
import type { PreviewRules } from "./query/query.ts"

export interface DraftInput {
  readonly schema: Schema
  readonly keyspace: KeyspaceDescriptor
  readonly firstId: TableId
  readonly newUuid: () => string
  /** Set to store every key that can be null in a stage. */
  readonly stagesNullKeys?: true
  /** Set to keep the columns of every key under their own names where that is possible, even if a plan without them is cheaper. */
  readonly showsKeyColumns?: true
  /** Set when an index of this view is compiled. */
  readonly indexed?: TableId
  readonly preview?: PreviewRules | undefined
}

/** A method that throws leaves the draft as it was. */
export class ViewDraft {
  /** The schema and keyspace that views are compiled against. */
  schema: Schema
  keyspace: KeyspaceDescriptor
  /** The keyspace as it is to be stored. */
  stored: KeyspaceDescriptor
  nextId: TableId
  warnings: string[] = []
  /** Why the plan is not a cheaper one, and what to change. Only EXPLAIN shows this. */
  readonly advice: string[] = []
  readonly #input: DraftInput
  readonly #inner: TableId[] = []

  constructor(input: DraftInput) {
    this.#input = input
    this.schema = input.schema
    this.keyspace = this.stored = input.keyspace
    this.nextId = input.firstId
    if (this.stored.tables.some(({ stage }) => stage !== undefined)) this.#showResults()
  }

  /** Returns what `FROM name` reads, after adding a result table if necessary. Throws InvalidRequestError. */
  source(name: string): TableDescriptor {
    const named = findTable(this.stored, name)
    if (named === null || isHidden(named)) throw new InvalidRequestError(`Base table '${name}' doesn't exist`)
    const read = findTable(this.keyspace, name) as TableDescriptor
    const { indexed, preview, newUuid } = this.#input
    // An index must have the rows of the last refresh, and not those of the base table.
    const isOfRefresh = read.id === indexed && isRefreshed(read)
    if (read.view !== null && preview?.read.has(read.id) === true) {
      const { input, listed } = inputTable(
        this.stored,
        named,
        this.nextId++,
        newUuid(),
        preview.secretKeys.has(read.id),
      )
      const source = preview.isSelect || input.columns.some(isRowId) ? withFields(named, { listed }) : named
      this.stored = withTables(this.stored, input, source)
      this.#showResults()
    } else if (needsResult(read) || isOfRefresh) this.#addResult(this.stored, named, this.nextId)
    return findTable(this.keyspace, name) as TableDescriptor
  }

  /** Adds a hidden view and its result table, and returns the latter. */
  addInner(compiled: CompiledView): TableDescriptor {
    const views = this.#marked(compiled)
    const owner = (views[0] as TableDescriptor).name
    const name = `${owner}$${this.#inner.length + 1}`
    const renamed = views.map((each) => ({ ...each, name: name + each.name.slice(owner.length) }))
    const next = withJoinMasks(withTables(this.stored, renamed))
    const inner = tableWithId(next, this.nextId)
    checkStagedDefinition(next, inner)
    this.#addResult(next, inner, inner.id + views.length)
    this.#inner.push(inner.id)
    pushAll(this.warnings, compiled.warnings)
    return findTable(this.keyspace, name) as TableDescriptor
  }

  /** Adds the visible view, which completes the draft. */
  add(compiled: CompiledView, extra: Partial<ViewDescriptor> = {}): void {
    const views = this.#marked(compiled)
    const owner = withFields(views[0] as TableDescriptor, extra)
    const inner = this.#inner.map((id) => withFields(tableWithId(this.stored, id), { innerOf: owner.id }))
    const next = withJoinMasks(withTables(this.stored, owner, views.slice(1), inner))
    checkStagedDefinition(next, owner)
    this.stored = withoutUnusedStages(withInnerOptions(next, owner))
    this.nextId += views.length
    pushAll(this.warnings, compiled.warnings)
  }

  #marked({ views }: CompiledView): TableDescriptor[] {
    assert(views[0]?.id === this.nextId, "a view is emitted with the draft's next id")
    const bases = baseTablesOf(views[0].view as ViewDescriptor)
    if (bases.every((id) => tableWithId(this.stored, id).stage === undefined)) return views
    return views.map((each) => withFields(each, { isStaged: true, needsSqlViews: true }))
  }

  #addResult(keyspace: KeyspaceDescriptor, source: TableDescriptor, id: TableId): void {
    const result = resultTable(keyspace, source, id, this.#input.newUuid())
    const forIndexes = {
      name: `${source.name}$indexed`,
      stage: { ...result.stage, source: source.id, isForIndexes: true as const },
    }
    this.stored = withTables(keyspace, source.id === this.#input.indexed ? { ...result, ...forIndexes } : result)
    this.nextId = id + 1
    this.#showResults()
  }

  /** Swaps the names of each result table and its source. */
  #showResults(): void {
    const swapped = this.stored.tables.flatMap((table) => {
      if (table.stage === undefined) return []
      if (table.id < this.#input.firstId && this.#input.preview?.read.has(table.stage.source) === true) return []
      if ((table.stage.isForIndexes === true) !== (table.stage.source === this.#input.indexed)) return []
      const source = tableWithId(this.stored, table.stage.source)
      return [
        { ...table, name: source.name },
        { ...source, name: table.name },
      ]
    })
    this.keyspace = withTables(this.stored, swapped)
    const others = [...this.schema.keyspaces.values()].filter(({ name }) => name !== this.keyspace.name)
    this.schema = resolveSchema(
      { keyspaces: [this.keyspace], nextTableId: this.nextId },
      others,
      evaluatorOf,
      this.schema,
    )
  }
}

export function withFields(table: TableDescriptor, fields: Partial<ViewDescriptor>): TableDescriptor {
  return { ...table, view: { ...(table.view as ViewDescriptor), ...fields } }
}
