// What a SELECT is once it is compiled: plain data that its runs share.
import type { Buffer } from "../../runtime/pure.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import type { ResultMetadata } from "../metadata.ts"
import type { EqualValues } from "./equal-values.ts"
import type { FilterSource } from "./row-filter.ts"
import type { SlowRows } from "./pace.ts"
import type { Expression } from "./select-expression.ts"
import type { WhereClause } from "./select-where.ts"
import type { AcrossGroups } from "./select-across-groups.ts"
import type { AnnOrder } from "./select-ann.ts"
import type { Selection } from "./selection.ts"
import type { CompiledTerm } from "../terms/term.ts"
import type { JoinTables } from "./joined-row.ts"

/** What GROUP BY groups by: the partition key and this many clustering columns, the last perhaps by what a function makes of it. */
export interface Grouping {
  readonly clusteringColumns: number
  readonly last: ((value: Buffer) => Uint8Array | null) | null
}

/** Conditions on what is computed of a group. */
export interface GroupFilter {
  /** Their values, by the slots that the filters know. */
  readonly expressions: readonly Expression[]
  readonly filters: readonly FilterSource[]
}

export interface SelectDefinition {
  readonly table: TableSchema
  /** Set when the rows of `table` are not stored, but joined from these. */
  readonly join: JoinTables | null
  readonly where: WhereClause
  /** Set when the partition key is restricted by = alone: one partition. */
  readonly equalKey: EqualValues | null
  /** Set when clustering columns are restricted by = alone: one slice. */
  readonly equalClustering: EqualValues | null
  readonly selection: Selection
  readonly metadata: ResultMetadata
  readonly distinct: boolean
  readonly reversed: boolean
  /** ORDER BY with IN on the partition key: after all partitions are read, rows are sorted by so many clustering columns. 0: not. */
  readonly sortColumns: number
  /** ORDER BY ... ANN OF: rows with the nearest vectors come first; null: not asked for. */
  readonly ann: AnnOrder | null
  readonly grouping: Grouping | null
  /** Null: every group is shown. */
  readonly groupFilter: GroupFilter | null
  /** Of a view with groups: where each aggregate is among the figures that replicas keep. Null: rows are read. */
  readonly figureIndexes: readonly number[] | null
  /** Set when the groups of a view are ranked or added up: then `selection` gives what that needs, not the result. */
  readonly across: AcrossGroups | null
  readonly limit: CompiledTerm | null
  readonly perPartitionLimit: CompiledTerm | null
  /** Filters, and the columns that they need. */
  readonly filters: readonly FilterSource[]
  readonly filterColumns: readonly ColumnSchema[]
  /** A partition with only a static row gives a result row. */
  readonly showsStaticOnly: boolean
  readonly warnings: readonly string[]
  /** Null: rows take no time worth counting. */
  readonly slowRows: SlowRows | null
  readonly sizes: InternalSizes
}
