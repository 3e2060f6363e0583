// Builds the tables of a preview in memory: a view's entries as a backfill derives them, and a result as its stage would.
import { failedComputations } from "../../../cql/expressions/computation.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { excessCount } from "../../../data/excess-count.ts"
import type { KeyedRow } from "../../../data/local-store.ts"
import { CELL_KIND, type Row } from "../../../data/row.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { FULL_RANGE } from "../../../data/token.ts"
import { keysOfNewRow, projectEntry } from "../../../data/view-entry.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { boundAfterRow, laterPartitions, restOfPartition } from "../../reads/read-position.ts"
import { isRowLive } from "../../reads/row-liveness.ts"
import { viewPartitionKey } from "../entries/entry-mutation.ts"
import { holdsFailure, isOmitted } from "../entries/omission.ts"
import type { StageDeps } from "../stages/stage-deps.ts"
import { type ResultRow, StageRows } from "../stages/stage-rows.ts"
import { livePages, targetsOf } from "./base-scan.ts"
import { MemoryTable } from "./memory-table.ts"
import type { PreviewRun } from "./preview-run.ts"
import { MAX_PREVIEW_BYTES, type Workspaces } from "./workspaces.ts"

type Add = (table: TableSchema, key: Buffer, row: Row) => void

const WRITTEN = { timestampHigh: 0, timestampLow: 1, ttlSeconds: 0, expiresAt: 0 }

/** Fills the tables that the run's workspace lacks. Rejects with RequestErrors. */
export async function fillTables(run: PreviewRun, memory: Workspaces): Promise<void> {
  const { workspace } = run
  const { tables, schema } = run.request.plan
  const rowsOf = ({ id }: TableSchema): MemoryTable => workspace.tables.get(id) as MemoryTable
  const add: Add = (table, key, row) => memory.charge(workspace, rowsOf(table).add(key, row))
  for (const table of tables) {
    if (workspace.tables.has(table.id)) continue
    const base = table.view && schema.tableById(table.view.baseTable)
    // One scan serves all views of a table, so that they agree on its rows.
    const filled = base === null ? [table] : tables.filter(({ view }) => view?.baseTable === base.id)
    for (const each of filled) workspace.tables.set(each.id, new MemoryTable(each))
    await (base === null ? fillResult(run, table, add) : fillViews(run, base, filled, add))
    for (const each of filled) await run.drive(rowsOf(each).sort())
  }
}

async function fillViews(run: PreviewRun, base: TableSchema, views: readonly TableSchema[], add: Add): Promise<void> {
  for await (const rows of livePages(run, base, targetsOf(base, views))) {
    for (const view of views) {
      for (const row of rows) {
        for (const viewKey of viewKeysOf(run, base, view, row)) {
          const [key, entry] = [viewPartitionKey(view, viewKey), projectEntry(base, view, row, viewKey)]
          if (isRowLive(view, key, entry, run.nowSeconds)) add(view, key, entry)
          if (run.isDue) await run.pause()
        }
        if (run.isDue) await run.pause()
      }
    }
  }
}

/** Also counts the row if the view omits it. */
function* viewKeysOf(
  run: PreviewRun,
  base: TableSchema,
  view: TableSchema,
  row: KeyedRow,
): Generator<readonly Buffer[]> {
  const problems = excessCount() + failedComputations()
  yield* keysOfNewRow(base, view, row)
  const isSuspect = excessCount() + failedComputations() > problems || holdsFailure(base, row)
  if (isSuspect && isOmitted(run.request.plan.schema, base, view, row)) run.workspace.omittedRows++
}

async function fillResult(run: PreviewRun, result: TableSchema, add: Add): Promise<void> {
  const { plan, clock, functions } = run.request
  const coordinator: Pick<StageDeps["coordinator"], "readHere"> = { readHere: run.read }
  // Computing rows on one node takes no other dependencies.
  const deps = { self: 0, clock, sizes: run.sizes, functions, coordinator } as StageDeps
  const stage = new StageRows(deps, plan.schema, result)
  const extents: Extent[] = [{ target: { kind: "range", range: FULL_RANGE }, slices: null, after: null }]
  for (let extent = extents.pop(); extent !== undefined; extent = extents.pop()) {
    const bookmarks = extent.target.kind === "partition" ? stage.bookmarks : null
    const request = { extent, nodes: [deps.self], nowMs: run.workspace.nowMs, ...(bookmarks && { bookmarks }) }
    const { rows, end } = await stage.computed({ ...request, maxBytes: MAX_PREVIEW_BYTES }, {})
    // The stage records a timeout or a cancellation as a failed row, so check again here.
    run.check()
    for (const row of rows) {
      add(result, row.key, storedRow(stage, row))
      if (run.isDue) await run.pause()
    }
    if (end === null) continue
    const command = stage.commandFor(extent, run.nowSeconds)
    const position = { token: end.token, key: end.key, bound: boundAfterRow(end.prefix, false) }
    const [later, rest] = [laterPartitions(command, position), restOfPartition(command, position)]
    if (later !== null) extents.push(later)
    if (rest === null) continue
    bookmarks?.passOn(extent, end, rest)
    extents.push(rest)
  }
}

function storedRow({ columns }: StageRows, { prefix, values }: ResultRow): Row {
  const cells = columns
    .map(({ id }, at) => ({ column: id, path: null, kind: CELL_KIND.plain, value: values[at] ?? null, ...WRITTEN }))
    .filter(({ value }) => value !== null)
  return { isStatic: false, clustering: prefix, marker: WRITTEN, deletion: null, complexDeletions: [], cells }
}
