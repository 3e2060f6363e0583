// Routes the read commands of one request. A stored table is read from the cluster. Any other is computed when it is first
// read, and then stays the same for the rest of the request.
import type { AggregatesSink } from "../../../cql/select/run/view-aggregates.ts"
import type { RowSink } from "../../../data/store/local-store.ts"
import { partitionKeyValues } from "../../../data/ring/partition-key.ts"
import { type ReadCommand, copyReadCommand } from "../../../data/store/read-command.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { SCAN_LEVEL } from "../../../data/views/view-groups.ts"
import { hasTotals, belongsToTotalsView } from "../../../data/views/view-forms.ts"
import { type GroupName, groupName } from "../totals/group-totals.ts"
import { RowCounter } from "../totals/row-counter.ts"
import { ComputingRequest } from "./computing-request.ts"
import { filledTable } from "./fill-tables.ts"
import { GroupTable } from "./group-table.ts"
import { readTotals } from "./read-totals.ts"
import { topGroups, topGroupsOf } from "./top-groups.ts"

export class ComputedReader extends ComputingRequest {
  readonly #groups = new Map<TableId, { readonly prefix: GroupName; readonly table: GroupTable }>()

  async read(borrowed: ReadCommand, sink: RowSink & Partial<AggregatesSink>): Promise<void> {
    const { schema, readStored, deadlineMs } = this.options
    const command = copyReadCommand(borrowed)
    const table = schema.tableById(command.table.id) ?? command.table
    if (this.isDue) await this.pause()
    this.check()
    if (!belongsToTotalsView(table)) return readStored({ ...command, deadlineMs }, sink).finally(() => this.check())
    if (command.aggregateLevel === undefined) {
      if (hasTotals(table))
        this.delay = "a mask, a failing expression, an omitted row or this query needs the single rows of its table"
      return this.readMemory(await filledTable(this, table), command, sink)
    }
    if (hasTotals(table) && !this.workspace.tables.has(table.id))
      return this.drive((await this.#groupsOf(table, command)).read(command, sink as AggregatesSink))
    refuseAggregates(command, sink)
  }

  /** Asks the replicas at most twice: for the first partition that is read, and for all groups if another follows. */
  async #groupsOf(view: TableSchema, { target }: ReadCommand): Promise<GroupTable> {
    const isKeyed = target.kind === "partition" && view.keyForms.partition === null
    const wanted = isKeyed ? groupName(partitionKeyValues(view, target.key)) : ""
    const known = this.#groups.get(view.id)
    if (known !== undefined && wanted.startsWith(known.prefix)) return known.table
    const prefix = known === undefined ? wanted : ""
    const totals = await readTotals(this, RowCounter.of(view, this.options.schema), prefix)
    const table = new GroupTable(view)
    // Only the rows tell which groups lack an omitted row.
    const failures = totals.failures + totals.omitted
    const top = prefix === "" && failures === 0 ? topGroupsOf(view, this.options.schema) : null
    function* fill(): Generator<void> {
      yield* table.fill(top === null ? { groups: totals.groups, failures } : yield* topGroups(top, totals))
    }
    await this.drive(fill())
    this.#groups.set(view.id, { prefix, table })
    return table
  }
}

/** The reader then falls back to the rows. */
export function refuseAggregates({ aggregateLevel }: ReadCommand, sink: Partial<AggregatesSink>): void {
  if (aggregateLevel === SCAN_LEVEL) sink.scanEnded?.(false)
  else sink.aggregates?.(null)
}
