// Builds tables in memory: a view's entries as a backfill derives them, and a result as its stage would.
import { failedComputations } from "../../../cql/expressions/computation.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { excessCount } from "../../../data/excess-count.ts"
import { joinSides } from "../../../data/join-sides.ts"
import type { KeyedRow } from "../../../data/local-store.ts"
import type { Row } from "../../../data/row.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { FULL_RANGE } from "../../../data/token.ts"
import { keysOfNewRow, projectEntry } from "../../../data/view-entry.ts"
import { isImmediate } from "../../../data/view-maintenance.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { boundAfterRow, laterPartitions, restOfPartition } from "../../reads/read-position.ts"
import { isRowLive } from "../../reads/row-liveness.ts"
import { viewPartitionKey } from "../entries/entry-mutation.ts"
import { holdsFailure, isOmitted } from "../entries/omission.ts"
import type { StageDeps } from "../stages/stage-deps.ts"
import { type ChangeTracker, StageRows } from "../stages/stage-rows.ts"
import { livePages, targetsOf } from "./base-scan.ts"
import { MemoryTable } from "./memory-table.ts"
import type { ComputingRequest } from "./computing-request.ts"
import { MAX_WORKSPACE_BYTES } from "./workspaces.ts"
import { plainRow } from "../entries/plain-row.ts"
import { WRAPPED_SUM } from "../../../cql/functions/wrapped-sums.ts"

type Add = (table: TableSchema, key: Buffer, row: Row) => void

/** Returns the table's rows from the workspace, after filling them in if it lacks them. Rejects with RequestErrors. */
export async function filledTable(run: ComputingRequest, table: TableSchema): Promise<MemoryTable> {
  const { workspace, options } = run
  if (!workspace.tables.has(table.id)) {
    const base = table.view && options.schema.tableById(table.view.baseTable)
    // One scan serves all of a preview's views of a table, so that they agree on its rows.
    const others = options.tables.filter(
      ({ id, view }) => base !== null && view?.baseTable === base.id && !workspace.tables.has(id),
    )
    const filled = new Map([table, ...others].map((each) => [each, new MemoryTable(each)]))
    const add: Add = (each, key, row) => run.charge((filled.get(each) as MemoryTable).add(key, row))
    await (base === null ? fillResult(run, table, add) : fillViews(run, base, [...filled.keys()], add))
    for (const [{ id }, rows] of filled) {
      await run.drive(rows.sort())
      workspace.tables.set(id, rows)
    }
  }
  return workspace.tables.get(table.id) as MemoryTable
}

async function fillViews(
  run: ComputingRequest,
  base: TableSchema,
  views: readonly TableSchema[],
  add: Add,
): Promise<void> {
  const pagesOf = isStreamed(run, base) ? resultPages : livePages
  for await (const rows of pagesOf(run, base, targetsOf(base, views))) {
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

/** A refreshed view can be as large as a table, so a preview scans its rows without holding them, unless a join looks them up. */
export function isStreamed({ options }: ComputingRequest, table: TableSchema): boolean {
  const { stage } = table.descriptor
  if (stage === undefined || !options.tables.includes(table)) return false
  const sides = options.tables.flatMap(({ view, descriptor }) =>
    view?.join === undefined ? [] : joinSides(descriptor),
  )
  return (
    sides.every((side) => side.table !== table.id) &&
    !isImmediate(options.schema.tableById(stage.source) as TableSchema)
  )
}

/** Also counts the row if the view omits it. */
function* viewKeysOf(
  run: ComputingRequest,
  base: TableSchema,
  view: TableSchema,
  row: KeyedRow,
): Generator<readonly Buffer[]> {
  const problems = excessCount() + failedComputations()
  yield* keysOfNewRow(base, view, row)
  const isSuspect = excessCount() + failedComputations() > problems || holdsFailure(base, row)
  if (isSuspect && isOmitted(run.options.schema, base, view, row)) run.workspace.omittedRows++
}

async function fillResult(run: ComputingRequest, result: TableSchema, add: Add): Promise<void> {
  for await (const rows of resultPages(run, result, [{ kind: "range", range: FULL_RANGE }])) {
    for (const { key, row } of rows) {
      add(result, key, row)
      if (run.isDue) await run.pause()
    }
  }
}

/** A result has the partition keys of its source. */
async function* resultPages(
  run: ComputingRequest,
  result: TableSchema,
  targets: readonly Extent["target"][],
): AsyncGenerator<readonly (KeyedRow & { readonly key: Buffer })[]> {
  const { schema, clock, functions } = run.options
  const coordinator: Pick<StageDeps["coordinator"], "readHere"> = {
    readHere: (command, sink) => run.read(command, sink),
  }
  const tracker: ChangeTracker = {
    expires: (_table, _key, _clustering, seconds) => run.expires(seconds),
    changes: (_row, atMs) => run.expires(Math.ceil(atMs / 1000)),
    wraps: () => run.warnings.add(WRAPPED_SUM),
  }
  // Computing rows on one node takes no other dependencies.
  const deps = { self: 0, clock, sizes: run.sizes, functions, coordinator } as StageDeps
  const stage = new StageRows(deps, schema, result, run.options.refreshedAt)
  const extents: Extent[] = targets.map((target) => ({ target, slices: null, after: null }))
  for (let extent = extents.pop(); extent !== undefined; extent = extents.pop()) {
    const bookmarks = extent.target.kind === "partition" ? stage.bookmarks : null
    const request = { extent, nodes: [deps.self], nowMs: run.workspace.nowMs, ...(bookmarks && { bookmarks }) }
    const { rows, end } = await stage.computed({ ...request, maxBytes: MAX_WORKSPACE_BYTES }, tracker)
    // The stage records an exceeded limit as a failed row, so check again here.
    run.check()
    yield rows.map(({ token, key, prefix, values }) => ({ token, key, row: plainRow(prefix, stage.columns, values) }))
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
