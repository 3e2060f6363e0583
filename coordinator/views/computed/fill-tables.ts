// Builds tables in memory: a view's entries as a backfill derives them, and a result as its stage would.
import { failedComputations } from "../../../cql/expressions/computation.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { excessCount } from "../../../data/support/excess-count.ts"
import type { KeyedRow } from "../../../data/store/local-store.ts"
import type { Schema, TableSchema } from "../../../data/schema/schema.ts"
import { FULL_RANGE } from "../../../data/ring/token.ts"
import { keysOfNewRow, projectEntry } from "../../../data/entries/view-entry.ts"
import { viewParts } from "../../../data/views/view-parts.ts"
import { belongsToTotalsView } from "../../../data/views/view-forms.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { boundAfterRow, laterPartitions, restOfPartition } from "../../reads/read-position.ts"
import { isRowLive } from "../../reads/row-liveness.ts"
import { viewPartitionKey } from "../entries/entry-mutation.ts"
import { holdsFailure, isOmitted } from "../entries/omission.ts"
import { missingRowOf } from "../entries/missing-keys.ts"
import { withRow } from "../entries/missing-rows.ts"
import type { StageDeps } from "../stages/stage-deps.ts"
import { type ChangeTracker, StageRows } from "../stages/stage-rows.ts"
import { livePages, targetsOf } from "./base-scan.ts"
import { MemoryTable } from "./memory-table.ts"
import type { ComputingRequest } from "./computing-request.ts"
import { MAX_WORKSPACE_BYTES } from "./workspaces.ts"
import { plainRow } from "../entries/plain-row.ts"

/** Returns the table's rows from the workspace, after filling them in if it lacks them. Rejects with RequestErrors. */
export async function filledTable(run: ComputingRequest, table: TableSchema): Promise<MemoryTable> {
  const { workspace, options } = run
  const known = workspace.tables.get(table.id)
  if (known !== undefined) return known
  const memory = new MemoryTable(table)
  const base = table.view && options.schema.tableById(table.view.baseTable)
  function* addAll(rows: readonly KeyedRow[]): Generator<void> {
    for (const row of rows) {
      if (base === null) yield run.charge(memory.add(row.key as Buffer, row.row))
      else yield* addEntries(run, base, table, row, memory)
    }
  }
  const source = base ?? table
  // A result is held only for several readers, which must all see the same rows.
  const isComputed = base === null || (belongsToTotalsView(base) && readersOf(base, options.schema) === 1)
  const pages = isComputed ? resultPages(run, source) : livePages(run, source, targetsOf(source, [table]))
  for await (const rows of pages) await run.drive(addAll(rows))
  await run.drive(memory.sort())
  workspace.tables.set(table.id, memory)
  return memory
}

function readersOf({ id, keyspace }: TableSchema, { keyspaces }: Schema): number {
  let count = 0
  for (const { view } of keyspaces.get(keyspace)?.tables.values() ?? [])
    if (view !== null)
      count += Number(view.baseTable === id) + viewParts(view).filter(({ table }) => table === id).length
  return count
}

/** Also notes the row if the view omits it. */
export function* addEntries(
  run: ComputingRequest,
  base: TableSchema,
  view: TableSchema,
  row: KeyedRow,
  memory: MemoryTable,
): Generator<void> {
  const problems = excessCount() + failedComputations()
  for (const viewKey of keysOfNewRow(base, view, row)) {
    const [key, entry] = [viewPartitionKey(view, viewKey), projectEntry(base, view, row, viewKey)]
    if (isRowLive(view, key, entry, run.nowSeconds)) run.charge(memory.add(key, entry))
    yield
  }
  const isSuspect = excessCount() + failedComputations() > problems || holdsFailure(base, row)
  if (isSuspect && isOmitted(run.options.schema, base, view, row))
    memory.missing = withRow(memory.missing, missingRowOf(run.options.schema, base, view, row))
  yield
}

/** Computes the rows of a result table. */
export async function* resultPages(run: ComputingRequest, result: TableSchema): AsyncGenerator<readonly KeyedRow[]> {
  const { schema, clock, functions } = run.options
  const coordinator: Pick<StageDeps["coordinator"], "readHere"> = {
    readHere: (command, sink) => run.read(command, sink),
  }
  const tracker: ChangeTracker = {
    expires: (_table, _key, _clustering, seconds) => run.expires(seconds),
    changes: (_row, atMs) => run.expires(Math.ceil(atMs / 1000)),
  }
  // Computing rows on one node takes no other dependencies.
  const deps = { self: 0, clock, sizes: run.sizes, functions, coordinator } as StageDeps
  const { refreshedAt, parameters } = run.options
  const stage = new StageRows(deps, schema, result, { refreshedAt, parameters })
  const extents: Extent[] = [{ target: { kind: "range", range: FULL_RANGE }, slices: null, after: null }]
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
